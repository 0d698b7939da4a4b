package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const (
	renamedDeclarations = `lon._site TXT "v=site1; net=10.1.0.0/16"
nyc._site TXT "v=site1; net=10.0.0.0/8"
web1._node TXT "v=node2; addr=10.1.0.10"
web2._node TXT "v=node2; addr=10.2.0.10"
`
	renamedRecords = "www A 10.1.0.10\nwww A 10.2.0.10\nwww._steer TXT \"v=steer2; check=none\"\n"
	renamedHead    = mailZoneHead + "ns1 A 127.0.0.1\n"
	renamedZone    = renamedHead + renamedRecords + renamedDeclarations
	bothNodes      = "10.1.0.10 10.2.0.10"
	secondNode     = "10.2.0.10"
)

func (s *site) wantAddresses(when, name, want string) {
	s.t.Helper()
	var list []string
	for _, rr := range s.ask(name, dns.TypeA).Answer {
		list = append(list, rr.(*dns.A).A.String())
	}
	slices.Sort(list)
	if got := strings.Join(list, " "); got != want {
		s.t.Errorf("%s, %s is %q, want %q", when, name, got, want)
	}
}

func (s *site) wantNoDrain() {
	s.t.Helper()
	if left := s.status().Nodes.Drains; len(left) > 0 {
		s.t.Errorf("the drains %+v are left, want none", left)
	}
}

// Regression: a drained site or node got clients as soon as it was renamed.
func TestDrainFollowsRename(t *testing.T) {
	for _, c := range []struct {
		name, drain, edit, undrain string
		stopped                    bool
	}{
		{name: "node", drain: "web1", edit: "web1. web9.", undrain: "web9"},
		{name: "node in one zone", drain: "web1 --zone d.example", edit: "web1. web9.", undrain: "web9"},
		{name: "while stopped", drain: "web1", edit: "web1. web9.", undrain: "web9", stopped: true},
		{name: "swapped", drain: "web1", edit: "web1. web2. web2. web1.", undrain: "web2"},
		{name: "shifted", drain: "web1", edit: "web1. web2. web2. web3.", undrain: "web2"},
		{name: "site", drain: "lon", edit: "lon. lhr.", undrain: "lhr"},
		{name: "all sites", drain: "lon", edit: "lon. lhr. nyc. ewr.", undrain: "lhr"},
		{name: "one name", drain: "lon --name www.d.example", edit: "lon. lhr.", undrain: "lhr --name www.d.example"},
		{name: "node deleted", drain: "web1", edit: "web1. ;web1.", undrain: "10.1.0.10"},
		{name: "site deleted", drain: "lon", edit: "lon. ;lon.", undrain: "web1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := startSiteWith(t, storeAndSocket+unwatched, [2]string{"zones/d.example.zone", renamedZone})
			s.must(strings.Fields("drain --for 2h " + c.drain)...)
			s.write("zones/d.example.zone", strings.NewReplacer(strings.Fields(c.edit)...).Replace(renamedZone))
			if !c.stopped {
				if out := s.must("reload"); strings.Contains(out, "drain") {
					t.Errorf("reload prints %q, want no word of the drain", out)
				}
				s.wantAddresses("after the edit", "www.d.example.", secondNode)
			}
			for range 2 {
				s.restart()
				s.wantAddresses("after a restart", "www.d.example.", secondNode)
			}
			s.must(strings.Fields("undrain " + c.undrain)...)
			s.wantAddresses("after the undrain", "www.d.example.", bothNodes)
			s.wantNoDrain()
		})
	}
}

// A drain must not spread to a machine that was in service.
func TestDrainSparesOtherMachines(t *testing.T) {
	for _, c := range []struct{ name, drain, edit string }{
		{"address moves to a node in service", "web1", `web1.|;web1.|addr=10.2.0.10|addr=10.2.0.10; addr=10.1.0.10`},
		{"node moves out of the site", "lon", `addr=10.1.0.10|addr=10.1.0.10; site=nyc`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			zone := renamedZone + "www A 10.3.0.10\n"
			s := startSiteWith(t, storeAndSocket+unwatched, [2]string{"zones/d.example.zone", zone})
			s.must("drain", c.drain)
			s.write("zones/d.example.zone", strings.NewReplacer(strings.Split(c.edit, "|")...).Replace(zone))
			s.must("reload")
			s.wantAddresses("after the edit", "www.d.example.", bothNodes+" 10.3.0.10")
		})
	}
}

func TestRenameAmongZones(t *testing.T) {
	user := renamedHead + strings.Replace(renamedRecords, "check=none", "check=none; with=d.example.", 1)
	for _, c := range []struct{ drain, edit, undrain string }{
		{"web1", "web1. web2. web2. web3.", "web2"},
		{"web1", "web1. web2. web2. web1.", "web2"},
		{"lon", "lon. lhr.", "lhr"},
	} {
		t.Run(c.edit, func(t *testing.T) {
			t.Parallel()
			s := startSiteWith(t, storeAndSocket+unwatched, [2]string{"zones/d.example.zone", renamedHead + renamedDeclarations},
				[2]string{"zones/user.example.zone", user}, [2]string{"zones/twin.example.zone", renamedZone})
			s.must("drain", c.drain)
			s.write("zones/d.example.zone", renamedHead+strings.NewReplacer(strings.Fields(c.edit)...).Replace(renamedDeclarations))
			s.must("reload")
			s.wantAddresses("after the edit", "www.user.example.", secondNode)
			s.wantAddresses("after the edit", "www.twin.example.", secondNode)
			s.must("undrain", c.undrain)
			s.wantAddresses("after the undrain", "www.user.example.", bothNodes)
			s.wantAddresses("after the undrain", "www.twin.example.", secondNode)
			s.must("undrain", c.drain)
			s.wantNoDrain()
		})
	}
}

// A rollback renames the node again, and its version does not carry the new name's drain yet.
func TestRenameOnSecondary(t *testing.T) {
	at := harness.FreePort(t)
	transfer := fmt.Sprintf("transfer: {allow: [127.0.0.1], notify: [%q]}\n", at)
	primary := startSiteWith(t, storeAndSocket+transfer+unwatched, [2]string{"zones/d.example.zone", renamedZone})
	s := newSite(t)
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%ssecondary: [{zone: d.example, primaries: [%q]}]\n", at, storeAndSocket, primary.addr()))
	s.begin()
	s.awaitSerial("d.example", primary.zone("d.example").Serial)
	primary.must("drain", "web1")
	await(t, "the secondary has the drain", func() bool { return s.address("www.d.example.") == secondNode })
	drained := fmt.Sprint(primary.zone("d.example").Serial)
	awaitDrain := func(name string) {
		await(t, "the secondary has the primary's drain of "+name, func() bool {
			s.wantAddresses("during the change", "www.d.example.", secondNode)
			drains := s.status().Nodes.Drains
			return len(drains) == 1 && drains[0].Name == name && s.zone("d.example").Serial == primary.zone("d.example").Serial
		})
	}

	primary.write("zones/d.example.zone", strings.Replace(renamedZone, "web1.", "web9.", 1))
	primary.must("reload")
	awaitDrain("web9")
	primary.geodns("zone", "rollback", "d.example", drained)
	primary.wantAddresses("after the rollback", "www.d.example.", secondNode)
	awaitDrain("web1")
	primary.must("undrain", "web1")
	await(t, "the node is back on the secondary", func() bool { return len(s.ask("www.d.example.", dns.TypeA).Answer) == 2 })
}
