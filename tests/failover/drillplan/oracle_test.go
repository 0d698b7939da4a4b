// Package drillplan compares geodns drill plan with the real loss of a site and its name server.
//
// The part "timings" adds the sample zones, the guide's fleet and the plan's times.
package drillplan

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

type question struct{ Name, Type string }

// plan is what a script reads of a plan.
type plan struct {
	Names   []forecast
	Dark    []question `json:"only-at-site"`
	Servers prospects  `json:"name-servers"`
}

type prospects struct{ Answers, Primary, Vote, Takeover string }

type forecast struct {
	question
	Lost      bool
	Unnoticed int
	Waits     string `json:"waits-for"`
	Kept      []string
	Moves     []struct {
		Clients []netip.Prefix
		To      struct{ Records []string }
	}
	Converge struct {
		Seconds float64 `json:"server-seconds"`
	}
}

// outage is the loss of the site lon or its like.
type outage struct {
	t         *testing.T
	site      string
	nets      []netip.Prefix
	zone      string // the text of the zone file
	survivors []*harness.Machine
	plans     map[string]plan // by source
}

// takePlan accepts any exit code, since a plan with lost names has 1.
func (o *outage) takePlan(source string, run func(...string) (string, error)) plan {
	o.t.Helper()
	out, failure := run("drill", "plan", "--lose", o.site, "-o", "json")
	var p plan
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&p); err != nil || len(p.Names) == 0 {
		o.t.Fatalf("the plan from %s is %q (%v, %v), want JSON with names", source, out, failure, err)
	}
	o.plans[source] = p
	return p
}

func (o *outage) listQuestions() (list []question) {
	parser := dns.NewZoneParser(strings.NewReader(strings.ReplaceAll(o.zone, "ALIAS www", "A 0.0.0.0")), "", "")
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		q := question{rr.Header().Name, dns.TypeToString[rr.Header().Rrtype]}
		leadsSomewhere := slices.Contains([]string{"A", "AAAA", "CNAME", "MX", "SRV", "NS"}, q.Type)
		if leadsSomewhere && !strings.Contains(q.Name, "_steer") && !slices.Contains(list, q) {
			list = append(list, q)
		}
	}
	if err := parser.Err(); err != nil {
		o.t.Fatal(err)
	}
	return list
}

// ask returns the addresses or hosts in a server's answer. client may be zero.
func ask(m *harness.Machine, q question, client netip.Prefix) (list []string) {
	query := new(dns.Msg).SetQuestion(q.Name, dns.StringToType[q.Type]).SetEdns0(1232, false)
	if a := client.Addr(); a.IsValid() {
		subnet := &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: uint8(a.BitLen()), Address: a.AsSlice()}
		if a.Is6() {
			subnet.Family = 2
		}
		query.IsEdns0().Option = []dns.EDNS0{subnet}
	}
	var reply *dns.Msg
	m.Site.Within(func() (err error) {
		reply, _, err = (&dns.Client{Net: "tcp", Timeout: harness.Patience}).Exchange(query, m.Addr+":53")
		return err
	})
	for _, rr := range reply.Answer {
		if rr.Header().Rrtype == query.Question[0].Qtype {
			list = append(list, dns.Field(rr, dns.NumField(rr)))
		}
	}
	return list
}

// areDead reports whether addresses or hosts all lead to the lost site.
func (o *outage) areDead(m *harness.Machine, records ...string) bool {
	return len(records) > 0 && !slices.ContainsFunc(records, func(record string) bool {
		a, err := netip.ParseAddr(record)
		if err != nil {
			return !o.areDead(m, ask(m, question{record, "A"}, netip.Prefix{})...)
		}
		return !slices.ContainsFunc(o.nets, func(n netip.Prefix) bool { return n.Contains(a) })
	})
}

// compareSteered returns how a server's answers differ from a forecast, or "".
func (o *outage) compareSteered(m *harness.Machine, f *forecast) string {
	for _, move := range f.Moves {
		got, want := ask(m, f.question, move.Clients[0]), move.To.Records
		unplanned := slices.ContainsFunc(got, func(record string) bool { return !slices.Contains(want, record) })
		if len(want) > 0 && (unplanned || got == nil) {
			return fmt.Sprintf("%s gets %v, want some of %v", move.Clients[0], got, want)
		}
	}
	got := ask(m, f.question, netip.Prefix{})
	dead := slices.DeleteFunc(slices.Clone(got), func(record string) bool { return !o.areDead(m, record) })
	slices.Sort(dead)
	warned := f.Lost || f.Unnoticed > 0 || f.Waits != ""
	if !warned && !slices.Equal(dead, slices.Sorted(slices.Values(f.Kept))) {
		return fmt.Sprintf("the answer has %v at the site, want %v", dead, f.Kept)
	}
	return ""
}

// compareName returns how a server's answers differ from a plan, and after how many seconds they should not.
func (o *outage) compareName(m *harness.Machine, p *plan, q question) (difference string, seconds float64) {
	if at := slices.IndexFunc(p.Names, func(f forecast) bool { return f.question == q }); at >= 0 {
		return o.compareSteered(m, &p.Names[at]), p.Names[at].Converge.Seconds
	}
	got := ask(m, q, netip.Prefix{})
	if dead, listed := o.areDead(m, got...), slices.Contains(p.Dark, q); dead != listed {
		difference = fmt.Sprintf("%v is only at the site: %t, but the plan says %t", got, dead, listed)
	}
	return difference, p.findLongest() // it may be an alias of a steered name
}

func (p *plan) findLongest() (seconds float64) {
	for _, f := range p.Names {
		seconds = max(seconds, f.Converge.Seconds)
	}
	return seconds
}

// judge asks the survivors for every name, until they agree with all plans. Call it just after the cut. Only the part
// timings enforces the plans' times, and watches until they are over.
func (o *outage) judge() {
	began, timed := time.Now(), suite.Timings.Chosen()
	questions := o.listQuestions()
	var differences []string
	harness.Within(time.Minute, 500*time.Millisecond, func() bool {
		differences = nil
		elapsed, over := time.Since(began).Seconds(), true
		for source, p := range o.plans {
			over = over && elapsed > p.findLongest()
			for _, m := range o.survivors {
				for _, q := range questions {
					if text, limit := o.compareName(m, &p, q); text != "" {
						differences = append(differences, fmt.Sprintf("%v on %s, %.1f s after the cut: %s (%s: %.1f s)", q, m, elapsed, text, source, limit))
						if timed && elapsed > limit {
							return true
						}
					}
				}
			}
		}
		return differences == nil && (over || !timed)
	})
	if differences != nil {
		o.t.Errorf("the answers differ from the plan:\n%s", strings.Join(differences, "\n"))
	}
	o.t.Logf("compared %d names with %d plans", len(questions), len(o.plans))
}
