package primarybyetcd

import (
	"fmt"
	"os"
	"slices"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/internal/change/gitdir"
	"geodns/tests/harness"
)

// scene is the cluster during one round of TestProtection.
type scene struct {
	*cluster
	ranked  []*machine // when the round began
	newZone string     // the zone that has just got its first key, or ""
}

// troubleKind is one way to degrade the fleet, at a machine or between it and a peer.
type troubleKind struct {
	name  string
	cause func(s *scene, at, peer *machine) (repair func())
	// harmless is true if the fleet must stay protected.
	harmless bool
	// outsideOnly is true for a mistake in the administration of an outside etcd.
	outsideOnly bool
}

// trouble is a kind with its place. at and peer are indexes of ranks.
type trouble struct {
	kind     *troubleKind
	at, peer int
}

func (t trouble) String() string {
	return fmt.Sprintf("%s (%s, %s)", t.kind.name, ranks[t.at], ranks[t.peer])
}

// troubleKinds is in the order in which troubles are caused: the earlier ones need what the later ones break.
var troubleKinds = []*troubleKind{
	{name: "broken zone", harmless: true, cause: func(s *scene, _, _ *machine) func() { return s.addBrokenZone(s.ranked[0]) }},
	{name: "new key", harmless: true, cause: func(s *scene, _, _ *machine) func() {
		s.newZone = s.addSignedZone(s.ranked[0])
		return func() {}
	}},
	{name: "new key that is held up", harmless: true, cause: func(s *scene, _, _ *machine) func() {
		repair := s.drop("to", fmt.Sprintf("10.%d.0.0/16", s.fleet.Network), "ipproto", "tcp", "dport", "7946")
		s.newZone = s.addSignedZone(s.ranked[0])
		return repair
	}},
	{name: "read-only credentials", outsideOnly: true, cause: func(_ *scene, at, _ *machine) func() { return at.forbidWrites() }},
	{name: "expired certificate", outsideOnly: true, cause: func(_ *scene, at, _ *machine) func() { return at.expireCertificate() }},
	{name: "full etcd", outsideOnly: true, cause: func(s *scene, _, _ *machine) func() { return s.fillEtcd() }},
	{name: "unwritable store", cause: func(_ *scene, at, _ *machine) func() { return at.FailWrites() }},
	{name: "full disk", cause: func(s *scene, at, _ *machine) func() {
		filler := at.Path(storeDir + "/filler")
		harness.Fill(s, filler)
		return func() { s.must(os.Remove(filler)) }
	}},
	{name: "cut link", cause: func(_ *scene, at, peer *machine) func() { return at.disconnect(peer) }},
	{name: "cut transfers", cause: func(s *scene, at, peer *machine) func() {
		return s.drop("from", at.Addr, "to", peer.Addr, "ipproto", "tcp", "dport", "53")
	}},
	{name: "cut gossip", cause: func(s *scene, at, peer *machine) func() {
		return s.drop("from", at.Addr, "to", peer.Addr, "ipproto", "udp", "dport", "7946")
	}},
}

// troublesOf returns the kinds that a layout can have.
func troublesOf(layout int) []*troubleKind {
	if layout != builtIn {
		return troubleKinds
	}
	frozen := &troubleKind{name: "frozen child", cause: func(_ *scene, at, _ *machine) func() {
		at.freezeChild()
		return func() { at.releaseChild(unix.SIGCONT) }
	}}
	return append(slices.DeleteFunc(slices.Clone(troubleKinds), func(k *troubleKind) bool { return k.outsideOnly }), frozen)
}

// drop discards the packets between the machines that match a selector of ip rule. Clients still reach all of them.
func (c *cluster) drop(selector ...string) (repair func()) {
	set := func(verb string) {
		for number := range c.machines {
			link := fmt.Sprintf("c%dns%d", c.fleet.Network, number+1)
			harness.MustRun(c, "ip", slices.Concat([]string{"rule", verb, "iif", link}, selector, []string{"blackhole"})...)
		}
	}
	set("add")
	return func() { set("del") }
}

// writeZone gives all servers the file of a zone.
func (c *cluster) writeZone(zone, text string) {
	for _, s := range c.servers {
		s.Write("zones/"+zone+"zone", text)
	}
}

// awaitZone waits until all servers answer a query for a zone's SOA with a response code.
func (c *cluster) awaitZone(zone string, rcode int) {
	c.Helper()
	for _, s := range c.servers {
		c.await(s.Name+" knows "+zone, func() error {
			r, err := s.ask(zone, dns.TypeSOA)
			if err == nil && r.Rcode != rcode {
				return fmt.Errorf("got %s, want %s", dns.RcodeToString[r.Rcode], dns.RcodeToString[rcode])
			}
			return err
		})
	}
}

// addBrokenZone adds a zone of which no server ever gets a version.
func (c *cluster) addBrokenZone(primary *machine) (repair func()) {
	zone := fmt.Sprintf("broken%d.example.", c.names.Add(1))
	c.writeZone(zone, zoneText+"mail A 192.0.2.400\n")
	_, _ = primary.RunWithConfig("reload") // it reports the mistake
	rcode := dns.RcodeServerFailure
	if gitdir.IsPulled(primary.Path("zones")) {
		rcode = dns.RcodeRefused // a commit's faulty new zone stays out of the answers
	}
	c.awaitZone(zone, rcode)
	return func() { c.writeZone(zone, zoneText) }
}

// addSignedZone adds a zone with "dnssec: on", and returns its name as soon as all servers have a version.
func (c *cluster) addSignedZone(primary *machine) (zone string) {
	zone = fmt.Sprintf("signed%d.example.", c.names.Add(1))
	c.writeZone(zone, zoneText)
	_, _ = primary.RunWithConfig("reload") // it fails while another zone is broken
	c.awaitZone(zone, dns.RcodeSuccess)
	return zone
}

// mountSmallDisk gives the store a file system that can be filled.
func (m *machine) mountSmallDisk() {
	dir, size := m.Path(storeDir), "32m"
	if m.c.builtIn {
		dir, size = m.Path(varDir), "64m" // above the store, so that a fault can remove that
	}
	m.c.must(os.MkdirAll(dir, 0o700))
	m.c.must(unix.Mount("none", dir, "tmpfs", 0, "mode=700,size="+size))
	m.c.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}
