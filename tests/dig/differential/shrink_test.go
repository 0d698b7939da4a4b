package differential

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/zonegen"
)

// shrinker reduces a zone and a query for as long as they produce the same finding.
type shrinker struct {
	t       *testing.T
	finding finding
	best    exchange
	// fault, if not nil, is planted in every response from geodns.
	fault *fault
}

// shrink stops when no single record, label or option can be removed.
func (s *shrinker) shrink() {
	for progress := true; progress; {
		progress = s.best.zone.signing != nil && s.try(s.best.zone.source, nil)
		for size := len(s.best.zone.source.RRs) - 1; size > 0; size /= 2 {
			progress = s.remove(size) || progress
		}
	}
	s.try(s.best.zone.source, s.best.zone.signing)
}

// remove tries to remove each run of size records, keeping the SOA and one NS at the apex.
func (s *shrinker) remove(size int) (progress bool) {
	for end := len(s.best.zone.source.RRs); end > 1; end -= size {
		z := s.best.zone.source
		run := z.RRs[max(1, end-size):end]
		smaller := withValidApex(z.Without(func(rr dns.RR) bool { return slices.Contains(run, rr) }))
		if len(smaller.RRs) < len(z.RRs) && s.try(smaller, s.best.zone.signing) {
			progress, end = true, min(end, len(smaller.RRs)+size)
		}
	}
	return progress
}

// try serves a zone and reports whether the finding remains. If so, it also simplifies the query.
func (s *shrinker) try(z *zonegen.Zone, signing *zonegen.Signing) (remains bool) {
	candidate := newSample(s.t, z, signing, s.best.q)
	geodns, stop := start(s.t, harness.Geodns, candidate)
	defer stop()
	peer, stop := start(s.t, s.finding.peer, candidate)
	defer stop()
	for {
		all, err := candidate.exchanges(geodns, peer)
		if err != nil {
			s.t.Fatal(err)
		}
		i := slices.IndexFunc(all, func(x exchange) bool {
			if s.fault != nil {
				s.fault.plant(s.t, &x)
			}
			return slices.Contains(x.findings(map[string]int{}), s.finding)
		})
		if i < 0 {
			return remains
		}
		s.best, remains, candidate.queries = all[i], true, simpler(all[i].q)
	}
}

// simpler returns the queries that are one step simpler.
func simpler(q query) []query {
	all := slices.Repeat([]query{q}, 6)
	all[0] = query{name: q.name, typ: q.typ}
	all[1].name = zonegen.Up(q.name, 1)
	all[2].name = strings.ToLower(q.name)
	all[3].typ = dns.TypeA
	all[4].cookie = false
	all[5].do = false
	return slices.DeleteFunc(all, func(other query) bool { return other == q })
}

// questions returns the query in the notation of scenarios, expecting the peer's response.
func (s *shrinker) questions() string {
	q, want := s.best.q, s.best.peers[0].tcp
	text := fmt.Sprintf("> %s differs\nquestion %s TYPE%d\n", s.finding.what, strings.ReplaceAll(q.name, `\ `, `\032`), q.typ)
	if q.size > 0 {
		text += fmt.Sprint("opt size=", q.size)
		if q.do {
			text += " flags=0x8000"
		}
		if q.cookie {
			text += " 10:" + clientCookie
		}
		text += "\n"
	}
	if !s.finding.udp {
		text += "over tcp\n"
	} else if udp := s.best.peers[0].udp; udp.raw != nil {
		want = udp
	}
	reply, err := harness.ReplyOf(want.raw)
	if err != nil {
		s.t.Fatal(err)
	}
	if reply.EDNS != nil {
		reply.EDNS = []string{"any"}
	}
	return text + "=\n" + reply.String()
}

// scenario returns a file for tests/dig/bugs.
func (s *shrinker) scenario() string {
	return fmt.Sprintf(`# geodns differs from %s (%s), whose response is expected below.
# Replace this comment with the RFC clause that decides, and correct the response if necessary.
serve
ask questions

-- zones/%szone --
%s-- questions --
%s`, s.finding.peer, s.finding.what, s.best.zone.Apex, s.best.zone.Text(), s.questions())
}

// report fails the test with the smallest scenario for a finding.
func report(t *testing.T, f finding, x exchange) {
	s := &shrinker{t: t, finding: f, best: x}
	if !s.try(x.zone.source, x.zone.signing) {
		t.Errorf("%+v for %+v disappears when the zone is served alone", f, x.q)
		return
	}
	s.shrink()
	name := fmt.Sprintf("%s-differs-from-%s.txtar", f.what, f.peer)
	t.Errorf("GEODNS_TEST_WRITE=1 saves this as tests/dig/bugs/%s:\n%s", name, s.scenario())
	if suite.Writes() {
		if err := os.WriteFile(filepath.Join("..", "bugs", name), []byte(s.scenario()), 0o644); err != nil {
			t.Error(err)
		}
	}
}
