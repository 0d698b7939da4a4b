package chaos

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestChaosWithPromotions runs the servers from one list, and moves the primary between the faults.
func TestChaosWithPromotions(t *testing.T) {
	r := newRun(t, true)
	surroundings := []fault{(*run).losePackets, (*run).partition, (*run).failNode}
	outages := []fault{(*run).kill, (*run).terminate, (*run).upgrade, (*run).freeze}
	for began, first := time.Now(), true; first || time.Since(began) < r.duration; first = false {
		r.switchOver()
		r.round(pick(r, surroundings...), pick(r, outages...))
		r.takeOver()
	}
	r.report()
	for _, s := range r.servers {
		s.stop(syscall.SIGTERM)
		s.checkLog()
	}
}

// listedConfiguration replaces the settings of a server's role by fleet.servers.
func listedConfiguration(id int) string {
	var text strings.Builder
	for line := range strings.Lines(configuration(firstPrimary)) {
		if key, _, _ := strings.Cut(strings.TrimSpace(line), ":"); !strings.Contains(" listen http identity site fleet notify decisions ", " "+key+" ") {
			text.WriteString(line)
		}
	}
	fmt.Fprintf(&text, "http: \"%s:8053\"\nfleet:\n  key-file: fleet.key\n  servers:\n", serverAddress(id))
	for site := range sites {
		fmt.Fprintf(&text, "    - {name: ns%d, address: %s, site: s%d}\n", site+1, serverAddress(site), site)
	}
	return text.String()
}

// promote makes a server the primary. A switchover may fail while the servers find each other again.
func (r *run) promote(s *server) {
	r.await(s.String()+" is promoted", func() error {
		text, err := body(s.control.Post("http://geodns/v1/promote", "application/json", strings.NewReader("{}")))
		if err != nil {
			return err
		}
		var result struct{ Refused string }
		must(r.t, json.Unmarshal([]byte(text), &result))
		return unless(result.Refused == "", text)
	})
	r.locked(func() { r.primary = s.id })
}

func (r *run) secondary() *server { return r.servers[(r.current().id+1+r.random.IntN(sites-1))%sites] }

// switchOver moves the primary while updates arrive. Their prerequisites fail if one is lost.
func (r *run) switchOver() {
	r.awaitFleet()
	from, to := r.current(), r.secondary()
	r.note("switchover", from, "to", to)
	r.excuse(from.id, older, updated) // after 1.5 s, it acknowledges what it has relayed without the new version
	finish := r.startChanges(updated)
	r.progress()
	r.promote(to)
	r.progress()
	finish()
	r.settle()
}

// takeOver kills the primary, and brings it back after another has made changes.
func (r *run) takeOver() {
	from, to := r.current(), r.secondary()
	r.note("takeover", from, "to", to)
	start := r.halt(from, syscall.SIGKILL)
	r.promote(to)
	r.startChanges()()
	start()
	r.settle()
}
