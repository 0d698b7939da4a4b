package primarybyhand

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/control"
)

// These drills combine a primary that moves with other features.

// withZones returns the configuration with more entries in its "zone" section.
func (c *cluster) withZones(entries string) string {
	return strings.Replace(c.common(), "zone: {", "zone: {"+entries+", ", 1) + c.list()
}

// outside returns the settings for the secondary that bind starts.
func (c *cluster) outside() string {
	return fmt.Sprintf("transfer: {allow: [\"key:%s\"], notify: [{to: \"%s:53\", key: %[1]s}]}\n", keyName, c.fleet.Address(1, 1))
}

func (s *server) serial(name string) uint32 {
	s.c.Helper()
	r, err := s.ask(name, dns.TypeSOA)
	s.c.must(cmp.Or(err, unless(r != nil && len(r.Answer) > 0, r)))
	return r.Answer[0].(*dns.SOA).Serial
}

// A file that is not served when it is first read still reaches the other members.
func TestLateZonesJoinTheCatalog(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	c.write("geodns.yaml", c.withZones("signed.example: {dnssec: on}"))
	ns2.Write("zones/held.example.zone", plainZone)
	c.begin()
	ns1.Write("zones/signed.example.zone", plainZone)
	c.awaitAnswer("ns1.signed.example.", "192.0.2.53")
	c.await("the keys of both zones are here", func(s *server) error {
		files := s.files("state/keys/*.private")
		return unless(len(files) == 2, files)
	}, ns2)

	ns2.MustRun("promote")
	c.awaitPrimary(ns2, 2)
	ns2.says("reload", "held.example. is not loaded")
	ns1.says("reload", "only the primary, ns2, loads")
	ns2.MustRun("zone", "reload", "held.example")
	c.awaitAnswer("ns1.held.example.", "192.0.2.53")
	if strings.Contains(ns2.Log(), "the primary is changing") {
		t.Error("the switchover was logged as a failed refresh")
	}
}

// A promotion does not use up the next serial of a zone with "serial: strict".
func TestStrictSerial(t *testing.T) {
	const name, file = "strict.example.", "zones/strict.example.zone"
	c, ns1, ns2, ns3 := newCluster(t)
	// A deleted file is to remove its zone.
	c.omitGuards()
	c.write("geodns.yaml", c.withZones(name+": {serial: strict}"))
	c.write(file, plainZone)
	c.write("zones/kept.example.zone", plainZone)
	c.begin()
	c.awaitAnswer("ns1."+name, "192.0.2.53")
	ns2.MustRun("promote")
	c.awaitPrimary(ns2, 2)
	ns2.Kill()
	ns2.Start()
	ns2.add("restarted")
	if serial := ns2.serial(name); serial != 1 {
		t.Fatalf("the serial is %d after a switchover", serial)
	}
	c.write(file, strings.Replace(plainZone, " 1 3600", " 2 3600", 1)+"new 60 A 192.0.2.2\n")
	c.awaitAnswer("new."+name, "192.0.2.2")

	ns2.Kill()
	ns1.says("promote", "the serial cannot be raised for "+name)
	ns2.Start()
	c.awaitPrimary(ns1, 3)
	if serial := ns3.serial(name); serial != 2 {
		t.Errorf("the serial is %d after a takeover", serial)
	}
	c.must(os.Remove(ns1.Path(file)))
	c.awaitAnswer("new."+name, "REFUSED")
	if text := c.exports(); text != "" {
		t.Errorf("nothing was lost, but this was exported:\n%s", text)
	}
}

// A file's own ZONEMD record does not cover the stamp, so secondaries would refuse the zone with it.
func TestDigestInTheFile(t *testing.T) {
	const name, digest = "digest.example.", "3bca6bcbb6d19d5e78d37558141a224a05812f942f2e95f40fa78c990ae3c7aa57115d26080ed0295418c3fd6a7bb664"
	c, ns1, _, _ := newCluster(t)
	c.write("zones/digest.example.zone", plainZone+"@ 60 ZONEMD 1 1 1 "+digest+"\n")
	c.begin()
	c.awaitAnswer("ns1."+name, "192.0.2.53")
	ns1.says("zone reload "+name, "serial 1")
	ns1.AwaitLog("zonemd: make")
}

// The primary is cut off from the members, but not from a secondary that already follows its successor.
func TestOutsideSecondaryInAPartition(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	c.write("geodns.yaml", c.common()+c.list()+c.outside())
	c.begin()
	bind := c.bind()
	ns1.add("before")
	awaitBIND := func(what string, is func(control.Peer) bool) {
		c.await("BIND is "+what, func(s *server) error {
			all, err := s.control.Peers(context.Background(), true)
			found := slices.ContainsFunc(all.Peers, func(p control.Peer) bool { return p.Address == bind.Addr+":53" && is(p) })
			return cmp.Or(err, unless(found, all))
		}, ns1)
	}
	awaitBIND("in sync, without the members' catalog", func(p control.Peer) bool { return p.InSync == 1 && p.Zones == 1 })

	ns1.setLink(false)
	ns2.says("promote", "in place of ns1")
	c.must(ns2.update("promoted"))
	c.awaitAnswer("promoted", added, bind)
	c.must(ns1.update("first"))
	awaitBIND("ahead", func(p control.Peer) bool { return p.Ahead == 1 })
	c.must(ns1.update("second"))
	if former, now := ns1.serial(origin), ns2.serial(origin); former >= now {
		t.Errorf("the former primary has passed its successor's serial %d with %d", now, former)
	}
}
