package chaos

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// plantFaults changes the real servers without the checker's knowledge. It must report each change
// on each server.
func (r *run) plantFaults() {
	for subject, send := range []func(int) error{r.update, r.edit, r.drain} {
		must(r.t, send(r.versions[subject]+1))
	}
	var found string
	for _, s := range r.servers {
		for subject := range probed {
			name, _ := question(subject)
			want := regexp.MustCompile(s.String() + ", " + name + ": (never submitted|lost a change)")
			if !harness.Within(patience, 10*time.Millisecond, func() bool {
				found += r.takeProblems()
				return want.MatchString(found)
			}) {
				r.t.Fatalf("the checker missed a planted fault: %s", want)
			}
		}
	}
}

// script feeds a checker with invented events.
type script struct {
	*checker
	now time.Time
}

func (s *script) reply(server, subject int, a answer) {
	s.judge(server, subject, s.view(server), a, s.now)
}

func (s *script) serve(server, subject int, serial uint32, value string) {
	s.reply(server, subject, answer{0, true, serial, value})
}

func (s *script) probes(n int, gap time.Duration) { s.probesBy(2, n, gap) }

// probesBy has the first node pass n probes from each of the first servers.
func (s *script) probesBy(servers, n int, gap time.Duration) {
	for range n {
		s.now = s.now.Add(gap)
		for server := range servers {
			s.probe(server, 0, s.now)
		}
	}
}

// agree makes all servers give the newest answers.
func (s *script) agree() {
	for server := range sites {
		for subject, value := range []string{logValue(1), logValue(0), poolBut(0), nodesBut(-1), nodeAddress(0)} {
			s.serve(server, subject, 2, value)
		}
	}
}

// newScript begins after an update and a drain were submitted.
func newScript() *script {
	s := &script{newChecker(), time.Unix(1, 0)}
	s.submit(updated, logValue(1))
	s.submit(drained, poolBut(0))
	return s
}

func TestChecker(t *testing.T) {
	old, next, failure := logValue(0), logValue(1), answer{rcode: dns.RcodeServerFailure}
	for _, c := range []struct {
		name, want string
		play       func(*script)
	}{
		{"update in flight", "", func(s *script) { s.serve(0, updated, 1, old); s.serve(0, updated, 2, next) }},
		{"secondary lags", "", func(s *script) { s.acknowledge(updated); s.serve(1, updated, 1, old) }},
		{"answer read late", "", func(s *script) {
			before := s.view(0)
			s.acknowledge(updated)
			s.judge(0, updated, before, answer{0, true, 1, old}, s.now)
		}},
		{"lost update", "lost a change", func(s *script) { s.acknowledge(updated); s.serve(0, updated, 1, old) }},
		{"lost drain", "lost a change", func(s *script) { s.acknowledge(drained); s.serve(0, drained, 1, poolBut(-1)) }},
		{"secondary goes back", "lost a change", func(s *script) { s.agree(); s.serve(1, updated, 3, old) }},
		{"excused", "", func(s *script) { s.agree(); s.excuse(1, older); s.serve(1, updated, 3, old) }},
		{"half an update", "never submitted", func(s *script) { s.excuse(0, older); s.serve(0, updated, 2, old+" "+entryAddress(window)) }},
		{"lower serial", "serial went back", func(s *script) { s.agree(); s.serve(0, updated, 1, next) }},
		{"two versions", "serial reused", func(s *script) { s.serve(0, updated, 2, next); s.serve(1, updated, 2, old) }},
		{"another server's excuse", "not served", func(s *script) { s.excuse(1, unavailable); s.reply(0, edited, failure) }},
		{"another name's excuse", "not served", func(s *script) { s.excuse(0, unavailable, updated); s.reply(0, edited, failure) }},
		{"expired excuse", "not served", func(s *script) { s.excuse(0, unavailable); s.agree(); _ = s.converge(); s.reply(0, edited, failure) }},
		{"NXDOMAIN", "not served", func(s *script) { s.excuse(0, unavailable); s.reply(0, edited, answer{dns.RcodeNameError, true, 1, ""}) }},
		{"two steps", "exactly one", func(s *script) { s.serve(0, failover, 1, nodesBut(0)) }},
		{"foreign address", "unknown node", func(s *script) { s.serve(0, probed, 1, "192.0.2.1") }},
		{"dead node", "dead node", func(s *script) { s.setDead(1, true); s.probes(probesToFall, every); s.agree() }},
		{"node just died", "", func(s *script) { s.probes(50, every); s.setDead(1, true); s.probes(3, every); s.agree() }},
		{"missing node", "healthy node", func(s *script) { s.probes(probesToRise, every); s.serve(0, probed, 1, nodesBut(0)) }},
		{"outvoted server", "", func(s *script) { s.probesBy(1, 50, every); s.serve(0, probed, 1, nodesBut(0)) }},
		{"queued probes", "", func(s *script) { s.probes(50, time.Millisecond); s.serve(0, probed, 1, nodesBut(0)) }},
		{"stalling machine", "", func(s *script) { s.probes(50, 2*every); s.serve(0, probed, 1, nodesBut(0)) }},
	} {
		s := newScript()
		c.play(s)
		if got := s.takeProblems(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestConvergence(t *testing.T) {
	for name, plant := range map[string]func(*script){
		"unserved edit": func(s *script) { s.submit(edited, logValue(1)) },
		"other serial":  func(s *script) { s.serve(2, updated, 3, logValue(1)) },
		"other step":    func(s *script) { s.serve(2, failover, 2, nodeAddress(1)) },
	} {
		s := newScript()
		s.agree()
		must(t, s.converge())
		if plant(s); s.converge() == nil {
			t.Errorf("%s: not noticed", name)
		}
	}
	all := records(fileZone, zoneText(fileZone, 3))
	must(t, sameZone(fileZone, 3, all))
	if sameZone(fileZone, 3, all[:len(all)-1]) == nil || sameZone(fileZone, 3, append(all, records(fileZone, entry(0))[0])) == nil {
		t.Error("a missing or extra record is not noticed")
	}
}

func TestGrowth(t *testing.T) {
	for metric, allowed := range slack {
		var leak, bursts []float64
		for i := range 30 {
			leak, bursts = append(leak, float64(i)*allowed/10), append(bursts, float64(i%2*i)*allowed)
		}
		if _, _, found := growth(metric, leak); !found {
			t.Errorf("%s: a leak is not noticed", metric)
		}
		if _, _, found := growth(metric, bursts); found {
			t.Errorf("%s: bursts count as a leak", metric)
		}
	}
}
