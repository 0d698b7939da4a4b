package innocent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
)

// judge waits until all is calm. The given problems of the secondary may remain, with its incident.
func (c *company) judge(tolerated ...problem.Code) {
	c.t.Helper()
	c.findPrimary()
	if c.members == 3 {
		c.AwaitProtected()
	}
	c.await(func() error { return cmp.Or(c.checkStatuses(tolerated), c.checkAnswers()) })
	for _, m := range c.chat.takeMessages() {
		if isAlarm(m.Incident) {
			c.t.Fatalf("the chat has got %q, want no warning", m.Text)
		}
	}
}

func isAlarm(x control.Incident) bool {
	return x.Level == control.LevelWarning || x.Level == control.LevelCritical
}

func (c *company) readStatus(m *harness.Machine) (s control.Status) {
	body, err := m.Get("status")
	c.must(cmp.Or(err, json.Unmarshal(body, &s)))
	return s
}

func (c *company) checkStatuses(tolerated []problem.Code) error {
	for _, m := range c.Members {
		s := c.readStatus(m)
		for _, p := range s.Problems {
			isAnnounced := p.Code == "zone-removed" || (p.Code == problem.ZoneOpened && c.wasLaunched(p.Zone)) // by the manual
			if !isAnnounced && !slices.Contains(tolerated, p.Code) {
				return fmt.Errorf("%s has the problem %s: %s; want none", m, p.Code, p)
			}
		}
		for _, x := range s.Incidents {
			isTolerated := x.Kind == "secondary" && tolerated != nil
			if isAlarm(x) && !isTolerated {
				return fmt.Errorf("%s has the incident %+v, want none", m, x)
			}
		}
	}
	return nil
}

type question struct {
	zone, name string
	kind       uint16
}

// answers holds lines such as "30 A 192.0.2.1".
type answers map[question][]string

func describe(rr dns.RR) string {
	h := rr.Header()
	return strings.ToLower(fmt.Sprint(h.Ttl, " ", dns.Type(h.Rrtype), " ", strings.TrimPrefix(rr.String(), h.String())))
}

func (c *company) listFiles(pattern string) []string {
	names, err := fs.Glob(os.DirFS(c.Clone.Dir), "zones/"+pattern)
	c.must(err)
	return names
}

func fileOf(zone string) string { return "zones/" + zone + ".zone" }

func zoneOf(file string) string {
	return strings.TrimSuffix(strings.TrimPrefix(file, "zones/"), ".zone")
}

// readCommit returns what the clone's files say. miekg/dns parses them, so this shares no code with the server.
func (c *company) readCommit() answers {
	all := answers{}
	var aliases []question
	for _, file := range c.listFiles("*.zone") {
		text := regexp.MustCompile(`\$INCLUDE \S+`).ReplaceAllStringFunc(c.Clone.Read(file), func(line string) string {
			return c.Clone.Read("zones/" + strings.Fields(line)[1])
		})
		parser := dns.NewZoneParser(strings.NewReader(strings.ReplaceAll(text, " ALIAS ", " PTR ")), zoneOf(file), file)
		for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
			switch q := (question{zoneOf(file), rr.Header().Name, rr.Header().Rrtype}); {
			case q.kind == dns.TypeSOA, strings.Contains(q.name, "._"): // steering records are hidden
			case q.kind == dns.TypeNS && q.name != q.zone+".": // the child answers
			case q.kind == dns.TypePTR:
				aliases = append(aliases, question{q.zone, q.name, dns.TypeA})
			default:
				all[q] = append(all[q], describe(rr))
			}
		}
		c.must(parser.Err())
	}
	c.aliases = map[question]bool{}
	for _, q := range aliases { // they all lead to www
		c.aliases[q] = true
		all[q] = all[question{mainZone, "www." + mainZone + ".", dns.TypeA}]
	}
	return all
}

func (c *company) checkAnswers() error {
	owed := c.readCommit()
	if c.challenge != "" {
		rr := c.makeChallenge()
		owed[question{mainZone, rr.Header().Name, dns.TypeTXT}] = []string{describe(rr)}
	}
	for q := range owed {
		c.asked[q] = true
	}
	for _, m := range c.listNameServers() {
		for q := range c.asked {
			if err := c.checkAnswer(m, q, slices.Clone(owed[q])); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *company) checkAnswer(m *harness.Machine, q question, want []string) error {
	private := strings.Contains(c.entries[q.zone], "query-allow")
	isDrained := func(line string) bool { return strings.HasSuffix(line, " "+c.drained) }
	if m == c.secondary {
		if c.followsService(q) {
			want = slices.DeleteFunc(want, isDrained)
		}
		if m.Group == 0 || private { // BIND has its own lists
			return nil
		}
		return expectAnswer(m, c.outsider, q, want)
	}
	want = slices.DeleteFunc(want, isDrained)
	want = slices.DeleteFunc(want, c.isStandby)
	if private {
		return cmp.Or(expectAnswer(m, c.insider, q, want), expectAnswer(m, c.outsider, q, nil))
	}
	return expectAnswer(m, c.outsider, q, want)
}

// ask returns the sorted records of an answer. SERVFAIL is an error.
func ask(m *harness.Machine, from string, q question) (got []string, err error) {
	client := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from)}}}
	r, _, err := client.Exchange(new(dns.Msg).SetQuestion(q.name, q.kind).SetEdns0(1232, false), m.Addr+":53")
	if err != nil {
		return nil, err
	}
	if r.Rcode == dns.RcodeServerFailure {
		return nil, errors.New("SERVFAIL")
	}
	for _, rr := range r.Answer {
		got = append(got, describe(rr))
	}
	slices.Sort(got)
	return got, nil
}

func expectAnswer(m *harness.Machine, from string, q question, want []string) error {
	got, err := ask(m, from, q)
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) {
		return fmt.Errorf("%s answers %s %s from %s with %q (error: %v), want %q", m, q.name, dns.Type(q.kind), from, got, err, want)
	}
	return nil
}
