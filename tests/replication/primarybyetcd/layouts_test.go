package primarybyetcd

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// The manual's set-up gives a working fleet, however the members are connected.
func TestLayouts(t *testing.T) {
	t.Parallel()
	for _, layout := range []struct {
		name    string
		uplinks [3]uplink
		quick   bool
	}{
		{"nat", [3]uplink{behindNAT, behindNAT, behindNAT}, true},
		{"ipv6-only", [3]uplink{dualStack, dualStack, onlyIPv6}, true},
		// In make test, nat already has a router that forwards only from the members' public addresses.
		{"anycast", [3]uplink{withAnycast, withAnycast, withAnycast}, false},
	} {
		t.Run(layout.name, func(t *testing.T) {
			suite.Extra.Case(t, layout.quick)
			t.Parallel()
			f := newRentedFleet(t, layout.uplinks)
			ns1, ns2, ns3 := f.members[0], f.members[1], f.members[2]

			f.install()
			f.checkAndStart()
			f.promote(ns1)
			f.awaitSignedAnswers()
			f.awaitGlue()
			f.awaitKeysPublished(ns1)
			f.awaitCalm()
			f.editZoneFile(ns1)
			f.update(ns3, "udp", "first")

			f.promote(ns3)
			f.update(ns2, "tcp", "second")
			f.awaitKeysPublished(ns3)

			f.reload()
			f.upgrade()
			f.reload() // the new processes have inherited their sockets
			f.awaitSignedAnswers()
			f.update(ns1, "udp", "third")
			f.awaitCalm()

			f.failNodes(ns3)
			f.restartAlone(ns2)
		})
	}
}

// Members behind NAT get automatic takeover with one line.
func TestTakeoverBehindNAT(t *testing.T) {
	suite.Extra.Only(t)
	t.Parallel()
	for name, uplinks := range map[string][3]uplink{
		"nat":       {behindNAT, behindNAT, behindNAT},
		"ipv6-only": {dualStack, dualStack, onlyIPv6},
		"anycast":   {withAnycast, withAnycast, withAnycast},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newRentedFleet(t, uplinks)
			f.install()
			for _, m := range f.members {
				m.Replace(configFile, "\nfleet:\n", "\n"+withBuiltIn)
			}
			f.checkAndStart()
			f.awaitAll("is protected", (*member).isProtected)
			f.update(f.members[2], "udp", "first")
			f.awaitAll("is protected", (*member).isProtected)

			f.members[0].Kill()
			f.members = f.members[1:]
			f.update(f.members[1], "udp", "second")
		})
	}
}

// Commands reach the primary through NAT, also after the built-in etcd has chosen another.
func TestRelayedCommandsBehindNAT(t *testing.T) {
	suite.Extra.Only(t)
	t.Parallel()
	f := newRentedFleet(t, [3]uplink{behindNAT, behindNAT, behindNAT})
	f.install()
	for _, m := range f.members {
		m.Replace(configFile, "\nfleet:\n", "\n"+withBuiltIn)
	}
	f.checkAndStart()
	f.awaitAll("is protected", (*member).isProtected)
	f.awaitAll("passes a command to the primary", (*member).relaysCommand)

	s, err := f.members[0].status()
	f.must(err)
	i := slices.IndexFunc(f.members, func(m *member) bool { return m.Name == s.Role.Primary })
	f.members[i].Kill()
	f.members = slices.Delete(f.members, i, i+1)
	f.awaitAll("passes a command to the new primary", (*member).relaysCommand)
}

// relaysCommand returns an error unless a command works, and names the primary if that is another server.
func (m *member) relaysCommand() error {
	s, err := m.status()
	if err != nil {
		return err
	}
	out, err := m.RunWithConfig("zone", "history", "example.org")
	if want := "passed to the primary, " + s.Role.Primary; err == nil && s.Role.Primary != m.Name && !strings.Contains(out, want) {
		return fmt.Errorf("got %q, want %q", out, want)
	}
	return err
}

func (m *member) isProtected() error {
	s, err := m.status()
	if err == nil && (s.Role.Takeover == nil || !s.Role.Takeover.Protected) {
		return fmt.Errorf("the takeover is %+v, want it protected", s.Role.Takeover)
	}
	return err
}

// checkAndStart starts the members together, because a member behind NAT asks the others for its name.
func (f *rentedFleet) checkAndStart() {
	f.Helper()
	for _, m := range f.members {
		_, err := m.RunWithConfig("check")
		f.must(err)
	}
	for _, m := range f.members {
		m.Launch()
	}
	f.awaitAll("hears the other members", func(m *member) error {
		s, err := m.status()
		if err != nil {
			return err
		}
		return m.hearsAll(&s)
	})
}

// hearsAll returns an error unless the member has found its own entry, and has a direct link to each other member.
func (m *member) hearsAll(s *control.Status) error {
	if s.Role == nil || s.Fleet == nil || s.Role.Self != m.Name {
		return fmt.Errorf("the status has the role %+v, want that of %s", s.Role, m.Name)
	}
	troubled := slices.ContainsFunc(s.Fleet.Servers, func(peer control.FleetServer) bool { return len(peer.Problems) > 0 || peer.Isolated })
	if troubled || s.Fleet.Heard != len(m.f.members) || len(s.Fleet.Unreached) > 0 {
		return fmt.Errorf("the fleet is %+v, want all servers heard, without problems", *s.Fleet)
	}
	return nil
}

// promote repeats the command while the member is not ready for it.
func (f *rentedFleet) promote(primary *member) {
	f.Helper()
	f.await(primary.Name+" is promoted", func() error {
		_, err := primary.RunWithConfig("promote")
		return err
	})
	f.awaitAll("knows the primary", func(m *member) error {
		s, err := m.status()
		if err == nil && s.Role.Primary != primary.Name {
			return fmt.Errorf("the primary is %q, want %s", s.Role.Primary, primary.Name)
		}
		return err
	})
}

func (f *rentedFleet) awaitSignedAnswers() {
	f.Helper()
	f.awaitAll("answers at all public addresses", (*member).answersEverywhere)
}

// answersEverywhere returns an error unless each public address gives a signed answer over UDP and TCP.
func (m *member) answersEverywhere() error {
	addrs := slices.Clone(m.public)
	if m.uplink == withAnycast {
		m.f.routeAnycast(m.host)
		addrs = append(addrs, m.f.anycast())
	}
	for _, a := range addrs {
		for _, network := range []string{"udp", "tcp"} {
			r, err := query(network, a, manualZone, dns.TypeSOA)
			if err != nil {
				return err
			}
			if len(r.Answer) != 2 || r.Answer[1].Header().Rrtype != dns.TypeRRSIG {
				return fmt.Errorf("the answer over %s at %s is %v, want a SOA record with a signature", network, a, r.Answer)
			}
		}
	}
	return nil
}

func (f *rentedFleet) awaitGlue() {
	f.Helper()
	for _, named := range f.members {
		f.awaitAll("serves the addresses of "+named.Name, func(m *member) error { return m.serves(named.Name, named.public...) })
	}
}

// awaitKeysPublished waits until the primary has found its keys on all name servers. Only the caches then delay the DS.
func (f *rentedFleet) awaitKeysPublished(primary *member) {
	f.Helper()
	f.await(primary.Name+" has found its keys on all name servers", func() error {
		out, err := primary.RunWithConfig("dnssec", "status", manualZone)
		if err != nil {
			return err
		}
		return hasAll(out, []string{"waits for older answers to expire from caches"})
	})
}

// awaitCalm waits until each member has probed all nodes, answers with all nodes, and reports nothing wrong.
func (f *rentedFleet) awaitCalm() {
	f.Helper()
	f.awaitAll("reports nothing wrong", func(m *member) error {
		s, err := m.status()
		if err != nil {
			return err
		}
		unprobed := slices.ContainsFunc(s.Nodes.Targets, func(t control.Target) bool { return t.At.IsZero() })
		if unprobed || len(s.Nodes.Targets) != len(f.web.public) {
			return fmt.Errorf("the nodes are %+v, want a probe of each of %v", s.Nodes.Targets, f.web.public)
		}
		if slices.ContainsFunc(s.Incidents, func(i control.Incident) bool { return i.Level != control.LevelOK }) {
			return fmt.Errorf("the incidents are %+v, want none", s.Incidents)
		}
		if err := errors.Join(m.hasNoWarning(&s), disputes(&s), m.serves("www", f.web.public...)); err != nil {
			return err
		}
		_, err = m.RunWithConfig("status")
		return err
	})
}

// hasNoWarning returns an error if the status reports a problem of the name servers.
func (m *member) hasNoWarning(s *control.Status) error {
	if warnings := slices.Concat(s.Reasons, s.Warnings, s.Restart); len(warnings) > 0 {
		return fmt.Errorf("the status has the warnings %q, want none", warnings)
	}
	if s.Nodes.Isolation != nil {
		return fmt.Errorf("the status has the isolation %+v, want none", *s.Nodes.Isolation)
	}
	return m.hearsAll(s)
}

// disputes returns an error unless the members disagree on exactly the wanted addresses, and the vote keeps those up.
func disputes(s *control.Status, want ...netip.Addr) error {
	matches := slices.EqualFunc(s.Fleet.Disputes, want, func(v control.Vote, a netip.Addr) bool {
		return v.Address == a.String() && v.Decided && v.Verdict == "up"
	})
	if !matches {
		return fmt.Errorf("the disputes are %#v, want %v up by vote", s.Fleet.Disputes, want)
	}
	return nil
}

func (f *rentedFleet) editZoneFile(primary *member) {
	f.Helper()
	added := netip.MustParseAddr("192.0.2.251")
	primary.Append(manualZoneFile, "edited A "+added.String())
	f.awaitAll("serves the edited file", func(m *member) error { return m.serves("edited", added) })
	// A later primary does not load an outdated file.
	for _, m := range f.members {
		if m != primary {
			m.Write(manualZoneFile, primary.Read(manualZoneFile))
		}
	}
}

// update adds a name through a secondary, and waits until all members serve it.
func (f *rentedFleet) update(secondary *member, network, label string) {
	f.Helper()
	added := netip.MustParseAddr("192.0.2.252")
	f.await(secondary.Name+" acknowledges an update", func() error {
		msg := new(dns.Msg).SetUpdate(manualZone)
		msg.Insert([]dns.RR{&dns.A{Hdr: dns.RR_Header{Name: label + "." + manualZone, Rrtype: dns.TypeA, Ttl: 60}, A: added.AsSlice()}})
		return harness.SendUpdate(msg, network, netip.AddrPortFrom(secondary.public[0], 53).String(), keyName, secret)
	})
	f.awaitAll("serves the update", func(m *member) error { return m.serves(label, added) })
}

func (f *rentedFleet) reload() {
	f.Helper()
	for _, m := range f.members {
		m.Append("geodns.yaml", "# This line changes no setting.")
		out, err := m.RunWithConfig("reload")
		f.must(err)
		if strings.Contains(out, "restart") {
			f.Fatalf("geodns reload on %s printed %q, want no request for a restart", m.Name, out)
		}
	}
}

func (f *rentedFleet) upgrade() {
	f.Helper()
	for _, m := range f.members {
		_, err := m.RunWithConfig("upgrade")
		f.must(err)
	}
}

// failNodes hides one node from one member, and lets another node die. Only the dead node may leave the answers.
func (f *rentedFleet) failNodes(outvoted *member) {
	f.Helper()
	// All three members must be able to probe the hidden address, or the vote would be tied.
	hidden := f.web.hidden[slices.IndexFunc(f.web.hidden, outvoted.reaches)]
	f.web.refuse(hidden, outvoted.host)
	for _, a := range f.web.dying {
		f.web.refuse(a, f.members[0].host, f.members[1].host, f.members[2].host)
	}
	f.awaitAll("answers as the vote has decided", func(m *member) error {
		s, err := m.status()
		if err != nil {
			return err
		}
		return errors.Join(disputes(&s, hidden), m.hasNoWarning(&s), m.serves("www", slices.Concat(f.web.healthy, f.web.hidden)...))
	})
}

// restartAlone stops all members, and starts one, which must then find its name and its zone by itself.
func (f *rentedFleet) restartAlone(alone *member) {
	f.Helper()
	for _, m := range f.members {
		m.Kill()
	}
	alone.Start()
	f.await(alone.Name+" answers without the other members", alone.answersEverywhere)
}
