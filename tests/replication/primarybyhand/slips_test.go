package primarybyhand

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

const (
	otherFile  = "zones/other.example.zone"
	slipHosts  = "$GENERATE 1-40 h$ A 192.0.2.100"
	riskyTitle = "looks like a mistake"
)

func (c *cluster) slipZone() string {
	return c.zone("@ MX 10 mail", "@ MX 20 mx.example.net.", "mail A 192.0.2.25", "sub NS ns.sub", "ns.sub A 192.0.2.54", slipHosts)
}

// slip is a mistake of an administrator or a sync tool.
type slip struct {
	name string
	do   func(c *cluster)
	// says is part of what the status reports, or "" if no rule can see the slip.
	says string
	// causes is the headline of an outage that the slip causes if it is served. An outage comes before the slip itself.
	causes string
	// partial is true if the slip's first steps are accepted, and always if it runs in make test.
	partial, always bool
}

// relay sends one update to a secondary. A line is a record to add, or only a name to delete.
func relay(lines ...string) func(*cluster) {
	return func(c *cluster) {
		m := new(dns.Msg).SetUpdate(origin)
		for _, line := range lines {
			if !strings.Contains(line, " ") {
				m.RemoveRRset([]dns.RR{&dns.A{Hdr: dns.RR_Header{Name: absolute(line), Rrtype: dns.TypeA}}})
				continue
			}
			rr, err := dns.NewRR("$ORIGIN " + origin + "\n" + line)
			c.must(err)
			m.Insert([]dns.RR{rr})
		}
		if err := c.servers[2].send(m); err != nil && err.Error() != "REFUSED" {
			c.Fatalf("the update %q got %v, want NOERROR or REFUSED", lines, err)
		}
	}
}

func slips() []slip {
	edit := func(old, new string) func(*cluster) {
		return func(c *cluster) { c.write(zoneFile, strings.Replace(c.slipZone(), old, new, 1)) }
	}
	var hosts []string
	for i := range 40 {
		hosts = append(hosts, fmt.Sprint("h", i+1))
	}
	return []slip{
		{name: "empty-source", do: relay(hosts...), says: "removes 40 of 56 records"},
		{name: "one-by-one", says: "other updates", partial: true, do: func(c *cluster) {
			for _, host := range hosts {
				relay(host)(c)
			}
		}},
		{name: "mail-host", do: relay("mail"), says: "mail exchanger mail.", always: true},
		{name: "name-server", do: relay("ns1"), says: "name server ns1."},
		{name: "empty-www", do: relay("www"), says: "shop.example.expect:1", causes: "www.shop.example has no address left"},
		{name: "address-as-host", do: relay("h1 MX 5 192.0.2.25."), says: "looks like an IP address"},
		{name: "loop", do: relay("a CNAME b", "b CNAME a"), says: "points back to itself"},
		{name: "cut-file", do: edit(slipHosts, ""), says: "remove 40 of 56 records"},
		{name: "file-name-server", do: edit("ns1 60 A", "nsl 60 A"), says: "name server ns1."},
		{name: "final-dot", do: edit("example.net.", "example.net"), says: "mx.example.net.shop.example."},
		{name: "glue", do: edit("ns.sub A 192.0.2.54", ""), says: "no glue"},
		{name: "order", do: edit("fra,dub", "dub,fra"), says: "shop.example.expect:2"},
		{name: "quotes", do: edit(`"v=steer2; check=none; policy=all"`, "v=steer2; check=none; policy=all"), says: "shop.example.zone"},
		{name: "deleted-file", says: "other.example.zone", do: func(c *cluster) { c.must(os.Remove(c.servers[0].Path(otherFile))) }},
		{name: "origin", says: "other.example.zone", do: func(c *cluster) { c.write(otherFile, "$ORIGIN ohter.example.\n"+plainZone) }},
		{name: "rollback", says: "removes 20 of 23 records", do: func(c *cluster) {
			_, _ = c.servers[0].Run("zone", "rollback", "other.example", "1")
		}},
		{name: "query-allow", says: "query-allow", do: func(c *cluster) {
			for _, s := range c.servers {
				s.Replace("geodns.yaml", "dnssec: on", "dnssec: on, query-allow: []")
				_, _ = s.Run("reload")
			}
		}},
		{name: "wrong-address", do: edit("192.0.2.25", "192.0.2.52")},
		{name: "lone-name", do: relay("h7")},
	}
}

func newSlipCluster(t *testing.T, mode string) *cluster {
	c, ns1, _, _ := newCluster(t)
	c.write("geodns.yaml", harness.WithSettings(c.common()+c.list(), "risky-changes: "+mode))
	c.write(zoneFile, c.slipZone())
	c.write("zones/shop.example.expect", "world www A gets fra dub\nworld db A gets fra\n")
	c.write(otherFile, plainZone)
	c.begin()
	c.write(otherFile, plainZone+"$GENERATE 1-20 h$ 60 A 192.0.2.100\n")
	ns1.MustRun("reload")
	c.awaitAnswer("h20.other.example.", "192.0.2.100")
	return c
}

// authored returns the records that people have written, and two answers.
func (s *server) authored() string {
	shop, _ := s.Run("zone", "export", origin)
	other, _ := s.Run("zone", "export", "other.example")
	lines := regexp.MustCompile(`(?m)^\S*\s+(\d+\s+)?(IN\s+)?(A|NS|MX|CNAME|TXT)\s.*`).FindAllString(shop+other, -1)
	slices.Sort(lines)
	return fmt.Sprint(strings.Join(lines, "\n"), s.expect("db", "192.0.2.2"), s.expect("h1.other.example.", "192.0.2.100"))
}

// TestSlips makes mistakes on a fleet of three with a signed zone.
func TestSlips(t *testing.T) {
	t.Parallel()
	for _, x := range slips() {
		for _, mode := range []string{"warn", "strict"} {
			t.Run(x.name+"/"+mode, func(t *testing.T) {
				suite.Slips.Case(t, x.always && mode == "warn")
				x.try(newSlipCluster(t, mode), mode == "strict")
			})
		}
	}
}

func (x slip) try(c *cluster, refuse bool) {
	ns1 := c.servers[0]
	before := ns1.authored()
	c.must(unless(strings.Contains(before, "192.0.2.25"), "the export lacks the mail host: "+before))
	unchanged := func(s *server) error { return unless(s.authored() == before, "the zones have changed") }
	x.do(c)
	begin, headline := time.Now(), ""
	if x.says == "" {
		c.await("the slip is served", func(s *server) error { return unless(unchanged(s) != nil, "nothing has changed") })
		return
	}
	reported := func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		headline = status.Incidents[0].Headline
		return cmp.Or(unless(strings.Contains(fmt.Sprint(status.Problems), x.says), status.Problems),
			unless(refuse || regexp.MustCompile(cmp.Or(x.causes, riskyTitle+"|has errors|is held|Steering does not")).MatchString(headline), headline))
	}
	if !refuse || x.name != "rollback" { // only the command reports that refusal
		c.await("the status reports "+x.says, reported, ns1)
	}
	undoable := strings.Contains(headline, riskyTitle) || x.causes != "" && !refuse
	if undoable {
		c.await("the status reports "+x.says, reported)
	}
	if undoable && !refuse {
		// A problem of its own can name the same zone before the primary's warning arrives.
		c.await("ns3 names the server that can end the warning", func(s *server) error {
			status, err := s.status()
			if err != nil {
				return err
			}
			return unless(regexp.MustCompile("--force( --local)? on ns").MatchString(fmt.Sprint(status.Problems)), status.Problems)
		}, c.servers[2])
	}
	if x.partial {
		c.await("the loss is the headline", func(s *server) error {
			if err := reported(s); err != nil {
				return err
			}
			return unless(strings.Contains(headline, "is being served"), headline)
		})
	}
	c.Logf("after %.1f s: %s", time.Since(begin).Seconds(), headline)
	undoCommand := regexp.MustCompile(`zone (rollback \S+ \d+|restore [^;]+)`)
	status, err := ns1.status()
	c.must(err)
	if served := !refuse || x.partial; served && undoCommand.MatchString(fmt.Sprint(status.Problems)) {
		c.await("the log says how to undo the slip", func(s *server) error { return unless(undoCommand.MatchString(s.Log()), "see its log") }, ns1)
	}
	if refuse && !x.partial {
		c.await("the zones are as before", unchanged)
	} else if undo := undoCommand.FindString(ns1.Log()); undo != "" {
		out := ns1.MustRun(strings.Fields(undo)...)
		if want := strings.Contains(ns1.Log(), "an edit of shop."); strings.Contains(out, "edits will return") != want {
			c.Errorf("%s printed %q; want a warning about the file's edits: %t", undo, out, want)
		}
		c.await(undo+" has undone the slip", unchanged)
		c.awaitProblem(c.servers[2], "risky-change", false)
		c.awaitProblem(c.servers[2], "risky-update-refused", false)
	}
}

func TestRefusedFileStaysOut(t *testing.T) {
	c := newSlipCluster(t, "strict")
	ns1, ns2 := c.servers[0], c.servers[1]
	// A deleted name does not exist, although its signatures go only after the review.
	c.write("zones/shop.example.expect", "world h40 A gets NXDOMAIN\n")
	c.write(zoneFile, strings.Replace(c.slipZone(), "1-40", "1-39", 1))
	ns1.MustRun("reload")
	c.awaitAnswer("h40", "NXDOMAIN")
	ns1.add("stored") // waits for the file's version to be written
	c.write(zoneFile, strings.Replace(c.slipZone(), "mail A", "mial A", 1))
	refuses := func(s *server, command ...string) {
		t.Helper()
		s.add("by-" + s.Name)
		if out, err := s.Run(command...); err == nil || !strings.Contains(out, "fails geodns check") {
			t.Fatalf("%s on %s: got %q, want a refusal", command, s.Name, out)
		}
		c.must(s.expect("mail", "192.0.2.25"))
	}
	ns1.Kill()
	ns1.Start()
	refuses(ns1, "reload")
	ns1.Kill()
	ns2.MustRun("promote", "--force")
	refuses(ns2, "zone", "reload", origin)
	ns2.MustRun("zone", "reload", "--force", origin)
	c.awaitAnswer("mail", "NXDOMAIN")
}

// An update is refused, made on purpose, and accepted after a takeover, each time as the status advises.
func TestRiskyAdviceWorks(t *testing.T) {
	c := newSlipCluster(t, "strict")
	ns1, ns2, ns3 := c.servers[0], c.servers[1], c.servers[2]
	advises := func(text string, servers ...*server) {
		t.Helper()
		c.await("the status advises "+text, func(s *server) error {
			status, err := s.status()
			return cmp.Or(err, unless(strings.Contains(fmt.Sprint(status.Problems), text), status.Problems))
		}, servers...)
	}
	ns3.MustRun("promote", "--force", "--dry-run") // reads the files
	c.must(os.Remove(ns3.Path(otherFile)))
	ns3.says("promote --force --dry-run", "served without a file: other.example.")

	relay("mail")(c)
	advises("stop or correct the program", ns1)
	advises(`set "risky-changes: warn"`, ns1)
	c.write("geodns.yaml", harness.WithSettings(c.common()+c.list(), "risky-changes: warn"))
	for _, s := range c.servers {
		s.MustRun("reload")
	}
	relay("mail")(c)
	c.awaitAnswer("mail", "NXDOMAIN")
	const accept = "zone reload " + origin + " --force"
	advises(accept + " on ns1")

	ns1.Kill()
	ns2.MustRun("promote", "--force")
	advises(accept+" on ns2", ns2, ns3)
	ns2.Write(otherFile, plainZone)
	ns2.MustRun(strings.Fields(accept)...)
	c.awaitProblem(ns3, "risky-change", false)
	c.must(cmp.Or(ns2.expect("mail", "NXDOMAIN"), ns2.expect("h20.other.example.", "192.0.2.100")))
}
