package primarybyhand

import (
	"strings"
	"testing"
)

// These drills show who moves a failover with failback=manual, by the number of sites that each server hears.

// mailboxes is the name imap, with a probed node at each of the first two sites.
type mailboxes struct {
	first, standby string
	stopFirst      func()
}

// beginWithMailboxes starts the cluster. tags are added to the policy.
func (c *cluster) beginWithMailboxes(tags string) mailboxes {
	c.Helper()
	m := mailboxes{first: c.fleet.Web[0], standby: c.fleet.Web[1]}
	m.stopFirst = c.fleet.ServeWeb(m.first)
	c.fleet.ServeWeb(m.standby)
	c.write(zoneFile, c.zone(
		`s1._site TXT "v=site1; net=`+m.first+`/32"`, `s2._site TXT "v=site1; net=`+m.standby+`/32"`,
		"imap A "+m.first, "imap A "+m.standby,
		`imap._steer TXT "v=steer2; policy=failover; order=s1,s2; failback=manual; check=http`+tags+`"`))
	c.begin()
	c.awaitAnswer("imap", m.first)
	c.awaitWords("status", "2 up, 0 down")
	return m
}

// awaitWords waits until a command prints a text, wherever its lines are broken.
func (c *cluster) awaitWords(command, text string, servers ...*server) {
	c.Helper()
	c.awaitOutput("geodns "+command+" says: "+text, func(s *server) error {
		out, _, _ := s.streams(command)
		return unless(strings.Contains(strings.Join(strings.Fields(out), " "), text), out)
	}, servers...)
}

func TestCutOffPrimaryMovesNobody(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	m := c.beginWithMailboxes("; lead=self")
	ns1.setLink(false)
	c.awaitWords("status --long", "this server hears fewer than half of the sites", ns1)

	ns1.MustRun("drain", "s1", "--local", "--force")
	c.must(ns1.expect("imap", m.first))
	ns1.MustRun("undrain", "s1", "--local")

	m.stopFirst()
	c.awaitAnswer("imap", m.standby, ns2, ns3)
	c.awaitWords("status", "ns1 hears only 1 of 3 sites, so it may be the one that is cut off", ns1)
	c.awaitWords("status", "geodns failback imap."+strings.TrimSuffix(origin, ".")+" --to s2", ns1)
	c.must(ns1.expect("imap", m.first))

	c.fleet.ServeWeb(m.first)
	ns1.setLink(true)
	c.awaitAnswer("imap", m.standby)
}

func TestSurvivorsMoveWithoutPrimary(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	m := c.beginWithMailboxes("")
	if out, _, _ := ns2.streams("drill plan --lose s1"); !strings.Contains(out, "imap.") || strings.Contains(out, "waits for a person") {
		t.Errorf("two of three sites can move the name, but the plan says:\n%s", out)
	}
	ns1.Kill()
	m.stopFirst()
	c.awaitAnswer("imap", m.standby)

	// The last site may be the one that is cut off, so only a person moves its clients.
	c.fleet.ServeWeb(m.first)
	ns3.Kill()
	c.awaitWords("status --long", "this server hears fewer than half of the sites", ns2)
	c.awaitOutput("the first node can take the clients", func(s *server) error {
		_, err := s.Run("failback", "imap."+origin, "--to", "s1", "--local")
		return err
	}, ns2)

	// No probe can tell the returning member of that command.
	ns3.Start()
	c.awaitAnswer("imap", m.first)
	ns1.Start()
	c.awaitPrimary(ns1, 1)
	c.awaitAnswer("imap", m.first)
}

func TestMemberLearnsWhatLostPrimaryPublished(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	m := c.beginWithMailboxes("")
	ns3.Kill()
	c.awaitWords("drill plan --lose s1", "would hear fewer than half of the sites", ns2)
	ns1.MustRun("failback", "imap."+origin, "--to", "s2")
	c.awaitAnswer("imap", m.standby)
	ns1.Kill()
	ns3.Start()
	c.awaitAnswer("imap", m.standby)
}

// Regression: once the primary was lost, one member's local drain moved everyone's mailboxes, and undid a failback.
func TestSurvivorMovesOnlyForDrainOfAll(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	m := c.beginWithMailboxes("")
	ns3.MustRun("drain", "s1", "--local")
	ns1.Kill()
	c.awaitWords("status --long", "primary unreachable", ns2, ns3)
	c.must(ns3.expect("imap", m.first))

	ns2.MustRun("drain", "s1")
	c.must(ns2.expect("imap", m.standby))
	c.awaitAnswer("imap", m.standby)

	ns2.MustRun("undrain", "s1")
	ns2.MustRun("failback", "imap."+origin, "--to", "s1", "--local")
	c.awaitAnswer("imap", m.first)
}
