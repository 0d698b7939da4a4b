package overview

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/control"
)

// cacheSlack is added to the expiry of answers, because a program acts on the result at once. Resolvers count
// TTLs in whole seconds, and from the arrival of the answer.
const cacheSlack = 2 * time.Second

// SwitchOff answers control.SwitchOffQuestion for a site or node, as the incidents of its drains do. zone
// is empty or in lower case with the trailing dot.
func SwitchOff(in *Input, zone, name string) control.SwitchOff {
	earlier := *in
	earlier.Now = in.Now.Add(-cacheSlack)
	s := newSurvey(&earlier)
	out := switchOff(s, zone, name)
	if out.Safe || !out.Drained {
		return out
	}
	if silent := assumeOff(s); silent != nil {
		rest := switchOff(s, zone, name)
		out.Silent, out.SafeWithoutSilent = silent, rest.Safe
		out.Condition = rest.Condition
		out.Why += " Apart from " + join(silent) + ": " + rest.Why
	}
	return out
}

// assumeOff changes a survey as if the secondaries that are heard neither over DNS nor in the fleet answered
// no client, and returns their names.
func assumeOff(s *survey) (names []string) {
	if _, alone := cutOff(s.Status); alone || isolation(s) != nil {
		return nil // the others probably run
	}
	status := *s.Status
	secondaries := s.Secondaries
	f := *cmp.Or(status.Fleet, &control.Fleet{})
	s.Peers.Peers = slices.Clone(s.Peers.Peers)
	for i, p := range s.Peers.Peers {
		at, _ := netip.ParseAddrPort(p.Address)
		same := func(name, address string) bool {
			other, _ := netip.ParseAddrPort(address)
			if p.Name != "" {
				return name == p.Name
			}
			return other.Addr() == at.Addr()
		}
		heard := func(x control.FleetServer) bool { return x.Heard && same(x.Name, x.Address) }
		if p.Silent.IsZero() || slices.ContainsFunc(f.Servers, heard) {
			continue
		}
		f.Servers = where(f.Servers, func(x control.FleetServer) bool { return !same(x.Name, x.Address) })
		f.Unreached = where(f.Unreached, func(address string) bool { return !same(status.Role.NameAt(address), address) })
		names = append(names, p.Label())
		s.assumedOff = append(s.assumedOff, at)
		s.Peers.Peers[i] = control.Peer{Address: p.Address}
	}
	status.Fleet = &f
	s.Status = &status
	s.askUntil = time.Time{}
	s.Secondaries = func(apex []byte) []netip.AddrPort {
		return where(secondaries(apex), func(at netip.AddrPort) bool { return !slices.Contains(s.assumedOff, at) })
	}
	for i, o := range s.offers {
		if !o.ExpiresIfOff.IsZero() {
			s.offers[i].Expires, s.offers[i].Late = o.ExpiresIfOff, netip.AddrPort{}
		}
	}
	return names
}

func switchOff(s *survey, zone, name string) control.SwitchOff {
	all := where(s.Status.Nodes.Drains, func(d control.Drain) bool {
		inZone := zone == "" || d.Zone == "" || d.Zone == zone
		return d.Name == name && d.Owner == "" && !d.Unmatched && inZone
	})
	if len(all) == 0 {
		return control.SwitchOff{Why: name + " is not drained. The drain has ended, or was cancelled."}
	}
	// In each zone, the oldest drain proves the most.
	slices.SortStableFunc(all, func(a, b control.Drain) int { return a.From.Compare(b.From) })
	out := control.SwitchOff{Drained: true, Why: "The drain starts at " + s.clock(all[0].From) + "."}
	seen := map[string]bool{}
	for _, d := range where(all, func(d control.Drain) bool { return d.Active }) {
		if seen[d.Zone] || seen[""] {
			continue
		}
		seen[d.Zone] = true
		nodes, sites := s.drained(&d)
		short, long, proof := s.canSwitchOff(&d, nodes, sites)
		out.Safe = proof != unproven
		out.Why = short + " " + long
		if !out.Safe {
			out.Condition = ""
			break
		}
		if proof == provenWithCondition {
			out.Condition = out.Why
		}
		out.Why = cmp.Or(out.Condition, out.Why) // a yes for one zone must not hide the condition of another
	}
	return out
}
