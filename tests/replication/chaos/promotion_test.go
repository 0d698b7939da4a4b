package chaos

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// TestChaosWithPromotions runs the servers from one list, and moves the primary between the faults.
func TestChaosWithPromotions(t *testing.T) {
	how := promotions
	if suite.Random.Chosen() && suite.Rand(t, 1).IntN(2) == 0 {
		how = builtInEtcd
	}
	r := newRun(t, how)
	surroundings := []fault{(*run).losePackets, (*run).partition, (*run).failNode}
	outages := []fault{(*run).kill, (*run).terminate, (*run).upgrade, (*run).freeze}
	if how == builtInEtcd {
		// The checker must know the primary, so only takeOver may cost it its lease. TestNights has the other faults.
		surroundings = []fault{(*run).failNode}
		outages = []fault{(*run).upgrade}
	}
	for began, first := time.Now(), true; first || time.Since(began) < r.duration; first = false {
		r.switchOver()
		r.round(pick(r, surroundings...), pick(r, outages...))
		r.takeOver()
	}
	r.report()
	for _, s := range r.servers {
		s.Stop()
	}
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
	r.follow(s.Machine)
}

func (r *run) follow(primary *harness.Machine) {
	r.locked(func() { r.primary = slices.Index(r.fleet.Members, primary) })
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
	if r.setUp == builtInEtcd {
		r.follow(r.fleet.AwaitProtected())
	}
	r.note("takeover from", r.current())
	start := r.halt(r.current(), (*server).Kill)
	if r.setUp == builtInEtcd {
		r.follow(r.fleet.AwaitPrimary())
	} else {
		r.promote(r.secondary())
	}
	r.startChanges()()
	start()
	r.settle()
}
