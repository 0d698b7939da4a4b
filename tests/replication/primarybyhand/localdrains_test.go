package primarybyhand

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

// These drills change the primary while a member has a local drain.

// promote repeats the command until the server accepts it, and returns its output.
func (c *cluster) promote(s *server) (out string) {
	c.Helper()
	c.awaitOutput("it is promoted", func(s *server) (err error) {
		out, err = s.Run("promote")
		return err
	}, s)
	return out
}

// expectPlain checks the addresses that a name has in the zone, which other software would answer.
func (s *server) expectPlain(name, want string) error {
	var text strings.Builder
	err := s.control.Export(s.c.Context(), origin, control.ExportRequest{All: true}, &text)
	var got []string
	parser := dns.NewZoneParser(strings.NewReader(text.String()), origin, "")
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		if a, isAddress := rr.(*dns.A); isAddress && a.Hdr.Name == absolute(name) {
			got = append(got, a.A.String())
		}
	}
	slices.Sort(got)
	return cmp.Or(err, parser.Err(), unless(strings.Join(got, " ") == want, text.String()))
}

const metricsAddress = "127.0.0.1:8053"

// expectNoDeadNames checks the metric that alert rules use for names without a live node.
func (s *server) expectNoDeadNames() error {
	out, err := s.Shell("curl -sS http://" + metricsAddress + "/metrics | grep ^geodns_steered_names")
	return cmp.Or(err, unless(strings.Contains(out, `{state="nothing-live"} 0`), out))
}

// Regression: a promotion applied the drain to all servers, and moved the mailboxes from a working site.
func TestLocalDrainOutlastsRoles(t *testing.T) {
	const dbAtFra, dbAtDub = "192.0.2.2", "192.0.2.18"
	c, ns1, ns2, ns3 := newCluster(t)
	c.fleet.Clone.Set("zone: {" + origin + ": {dnssec: on, alias: in-service}}")
	c.fleet.Clone.Set("http: " + metricsAddress)
	c.write("geodns.yaml", c.common()+c.list())
	c.write(zoneFile, c.zone("store ALIAS www", "mail ALIAS db", "portal ALIAS slow", "slow A 192.0.2.3", "slow A 192.0.2.19",
		`slow._steer TXT "v=steer2; check=none; policy=failover; order=fra,dub; failback=10m"`))
	c.begin()
	expectLocal := func(primary *server, term uint64) {
		t.Helper()
		c.awaitPrimary(primary, term)
		c.awaitAnswer("www", bothSites, ns1, ns3)
		c.must(ns2.expect("www", onlyDub))
		c.must(cmp.Or(ns2.expect("slow", "192.0.2.19"), ns1.expect("slow", "192.0.2.3"), ns3.expect("slow", "192.0.2.3")))
		for _, s := range c.servers {
			c.must(cmp.Or(s.expect("db", dbAtFra), s.expect("mail", dbAtFra)))
		}
		c.await("the aliases have the addresses in service", func(s *server) error {
			return cmp.Or(s.expectPlain("store", bothSites), s.expectPlain("mail", dbAtFra), s.expectPlain("portal", "192.0.2.3"))
		}, ns3)
		if got := ns2.drains("fra"); len(got) != 1 || !got[0].Local {
			t.Errorf("ns2 has %+v, want one local drain", got)
		}
	}
	ns2.MustRun("drain", "fra", "--local")
	out := strings.Join(strings.Fields(c.promote(ns2)), " ")
	expectLocal(ns2, 2)
	if !strings.Contains(out, "local drains stay local: fra; to apply one to all servers, run geodns drain fra") || strings.Contains(out, "is not up") {
		t.Errorf("promote prints %q, want the local drain, and no move", out)
	}
	ns2.Restart()
	expectLocal(ns2, 2)
	c.awaitWords("status --long", "This drain applies only to this name server", ns2)
	c.note(ns2.shows("status", "(on this server only)", "!is down", "!Switch to a live choice"))
	c.note(ns2.expectNoDeadNames())
	ns2.says("failback db."+origin, "fra is already active")
	ns2.says("drain "+dbAtDub+" --dry-run", "fra ("+dbAtFra+"; answered although drained) stays active")

	// A plain drain is for all, and so is an undrain from another member.
	ns2.says("drain fra", "from 2 live addresses")
	c.awaitAnswer("www", onlyDub)
	c.awaitAnswer("db", dbAtDub)
	c.await("the alias follows", func(s *server) error { return s.expectPlain("store", onlyDub) }, ns3)
	ns3.says("undrain fra", "from 1 live address (in dub) to 2", "fra has a local drain on ns2; run geodns undrain fra --local there")
	ns3.MustRun("failback", "db."+origin)
	for _, s := range []*server{ns1, ns3} {
		c.awaitAnswer("www", bothSites, s)
		s.MustRun("failback", "slow."+origin, "--local")
	}
	expectLocal(ns2, 2)

	c.promote(ns1)
	expectLocal(ns1, 3)
	c.promote(ns2)
	expectLocal(ns2, 4)
	ns2.MustRun("undrain", "fra")
	c.awaitAnswer("www", bothSites)
}

// Regression: a failover had moved to its working standby, but servers with a local drain of it reported no live node.
func TestFailoverToLocallyDrainedSite(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.fleet.Clone.Set("http: " + metricsAddress)
	c.write("geodns.yaml", c.common()+c.list())
	m := c.beginWithMailboxes("")
	ns2.MustRun("drain", "s2", "--local")
	ns3.MustRun("drain", "s2", "--local")
	ns3.refuses("drain s1 --local", "no live nodes left")
	c.promote(ns2)
	c.awaitPrimary(ns2, 2)
	c.awaitWords("status", "2 up, 0 down")
	c.note(ns2.shows("drain s1 --dry-run", "-> s2", "!no live nodes left"))

	m.stopFirst()
	c.awaitAnswer("imap", m.standby)
	c.awaitWords("status", "s1 is down")
	for _, s := range []*server{ns2, ns3} {
		c.note(s.shows("status --long", "!cannot move", "!no live node", "!no other live node", "!still failed over"))
		c.note(s.expectNoDeadNames())
	}
	c.awaitOutput("no server reports a failure", func(s *server) error {
		return s.shows("status", "s1 is down", "!still sends users", "!no live node")
	}, ns1)

	c.fleet.ServeWeb(m.first)
	c.awaitWords("status --long", "is still failed over", ns2)
	ns2.MustRun("drain", "s1")

	// A drain for all servers leaves the name without a live node.
	ns2.MustRun("drain", "s2", "--force")
	c.awaitWords("status --long", "has no live node")
}

// The previous release stores no mark with a local drain, and must read a drain that has one.
func TestLocalDrainOutlastsReleases(t *testing.T) {
	previous := cmp.Or(suite.Previous(t), target.Binary)
	suite.Extra.Case(t, previous != target.Binary) // TestLocalDrainOutlastsRoles stays
	c, ns1, ns2, ns3 := newCluster(t)
	ns2.InstallBinary(previous)
	c.begin()
	ns2.MustRun("drain", "192.0.2.1", "--local")
	for _, binary := range []string{target.Binary, previous, target.Binary} {
		ns2.InstallBinary(binary)
		ns2.Restart()
		c.must(ns2.expect("www", onlyDub))
		c.awaitPrimary(ns1, 1)
	}
	c.promote(ns2)
	c.awaitPrimary(ns2, 2)
	c.must(cmp.Or(ns2.expect("www", onlyDub), ns3.expect("www", bothSites)))
}
