package primary

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/notify"
)

// This file decides what "ns" in transfer.notify stands for.

const (
	dnsPort = 53
	// maxNameServers limits the hosts that are looked up for a zone, and the addresses that are notified.
	maxNameServers = 32
)

// followedHosts implements hostSources.wanted. Without "ns", the addresses show which name server an outside secondary is.
func (pr *Primary) followedHosts(apex wire.Domain) []string {
	rules := pr.Settings.Zones().Zone(apex)
	isOutside := func(p notify.Peer) bool { return !pr.Settings.Config().Fleet.IsMember(p.Addr) }
	if !rules.NotifyNS && !slices.ContainsFunc(rules.Notify, isOutside) {
		return nil
	}
	z := pr.Publisher.Serving(apex)
	if z == nil {
		return nil
	}
	hosts, mname := z.NameServers() // beside a hidden primary, the MNAME is a secondary too
	hosts = append(hosts[:min(len(hosts), maxNameServers)], mname...)
	return slices.DeleteFunc(hosts, func(host string) bool {
		addrs, home := pr.Snapshot.Load().Addresses([]byte(host))
		return len(addrs) > 0 && home.Domain() == apex
	})
}

// localAddresses implements hostSources.local.
func (pr *Primary) localAddresses(host string) (addrs []netip.Addr, outside string) {
	snap := pr.Snapshot.Load()
	if addrs, _ = snap.Addresses([]byte(host)); len(addrs) > 0 { // these include glue
		return addrs, ""
	}
	families, outside, _ := snap.HostAddresses([]byte(host))
	return slices.Concat(families[:]...), outside
}

// LookedUp returns the addresses that a name server was last found to have, if its zone notifies an outside
// secondary, and does not have them itself. host is in lower-case wire form.
func (pr *Primary) LookedUp(host []byte) []netip.Addr { return pr.hosts.Get(string(host)).addrs }

// OnlyFromNS reports whether a watched secondary, given with its port, is known only from NS records.
func (pr *Primary) OnlyFromNS(address string) bool {
	at, _ := netip.ParseAddrPort(address)
	rules := pr.Settings.Zones().Any
	return rules.NotifyNS && !rules.Notifies(at)
}

// isUnasked implements converge.Options.IsUnasked. A provider often transfers zones at an address that is in no NS
// record. So each name server must be this server, a member or another listed secondary, which we watch ourselves.
func (pr *Primary) isUnasked(apex wire.Domain, peer netip.AddrPort) bool {
	served := pr.Snapshot.Load().Zones.Named(apex)
	if served == nil || served.Zone == nil || pr.Settings.Config().Fleet.IsMember(peer) {
		return false
	}
	if slices.ContainsFunc(pr.Settings.Zones().Zone(apex).Chosen, func(p notify.Peer) bool { return p.Addr == peer }) {
		return false // a stealth secondary has clients of its own
	}
	choose := pr.newSelector()
	isWatched := func(a netip.Addr) bool { return choose.covered(served.Zone, a) }
	set, _ := served.Zone.ApexNode().Set(wire.TypeNS)
	for host := range wire.Records(set.Records) {
		addrs, _ := pr.localAddresses(string(wire.AppendLower(nil, host)))
		if slices.Contains(addrs, peer.Addr()) || !slices.ContainsFunc(addrs, isWatched) {
			return false
		}
	}
	return true
}

// selection is the outcome of "ns" for one zone.
type selection struct {
	// addrs lacks this server and the configured peers.
	addrs   []netip.Addr
	omitted []omission
}

// omission is a name server, or one of its addresses, that "ns" does not notify.
type omission struct {
	host  string     // in presentation form
	addr  netip.Addr // zero if the host has no known address
	cause string
	// harmless is set if the host hears of changes at another address.
	harmless bool
}

// selector makes selections for one zone, or for one pass over the zones.
type selector struct {
	pr *Primary
	*addressFacts
	// localOnly ignores the name servers that only a resolver knows.
	localOnly bool
}

func (pr *Primary) newSelector() *selector {
	facts := pr.facts.Load()
	if facts == nil || time.Since(facts.made) > factsLifetime {
		facts = &addressFacts{made: time.Now(), own: sync.OnceValue(pr.Settings.OwnAddresses)}
		pr.facts.Store(facts)
	}
	return &selector{pr: pr, addressFacts: facts}
}

// factsLifetime is short, because this machine's addresses can change at any time.
const factsLifetime = time.Second

// addressFacts remembers what takes system calls to find out. Selectors share it, so that the calls are not
// repeated for each zone.
type addressFacts struct {
	made     time.Time
	own      func() func(netip.Addr) bool // most zones never need it
	refusals sync.Map                     // from netip.Addr to *egress.Refusal
}

// isOwn reports whether an address is this server's.
func (s *selector) isOwn(a netip.Addr) bool { return s.own()(a) }

func (s *selector) refusal(a netip.Addr) *egress.Refusal {
	refusal, known := s.refusals.Load(a)
	if !known {
		refusal, _ = s.refusals.LoadOrStore(a, s.pr.Settings.Guard.Check(a))
	}
	return refusal.(*egress.Refusal)
}

// addresses returns what is known of a host. The result is zero if it has not been looked up.
func (s *selector) addresses(host string) lookup {
	addrs, outside := s.pr.localAddresses(host)
	switch {
	case outside != "" && s.localOnly:
		return lookup{}
	case outside != "":
		return s.pr.hosts.Get(host)
	case len(addrs) == 0:
		return lookup{err: errNoAddress}
	}
	return lookup{addrs: addrs}
}

// covered reports whether an address needs no "ns": it is this server's, a configured peer's, or in
// fleet.servers, whose primary notifies the others.
func (s *selector) covered(z *zone.Zone, a netip.Addr) bool {
	listed := s.pr.Settings.Zones().Zone(z.Domain()).Notify
	member := s.pr.Settings.Config().Fleet.MemberWith(a) != nil
	return member || s.isOwn(a) || slices.ContainsFunc(listed, func(p notify.Peer) bool { return p.Addr.Addr() == a })
}

// nameServers returns which of a zone's name servers "ns" notifies, and which it leaves out.
func (s *selector) nameServers(z *zone.Zone) (chosen selection) {
	hosts, _ := z.NameServers()
	for i, host := range hosts {
		name := wire.NameString([]byte(host))
		if i >= maxNameServers {
			chosen.omitted = append(chosen.omitted, omission{host: name, cause: overLimit})
		} else if found := s.addresses(host); found.err != nil {
			chosen.omitted = append(chosen.omitted, omission{host: name, cause: found.err.Error()})
		} else {
			s.addHost(&chosen, z, name, found.addrs)
		}
	}
	return chosen
}

var overLimit = fmt.Sprintf(`"ns" stands for at most %d addresses`, maxNameServers)

// addHost adds the addresses of one name server to a selection.
func (s *selector) addHost(chosen *selection, z *zone.Zone, host string, addrs []netip.Addr) {
	// This machine may lack IPv4 or IPv6, which says nothing about a secondary that has both. If no address
	// has a route, all stay, so that the secondary is reported as unreachable.
	hasWayIn := len(addrs) > 1 && slices.ContainsFunc(addrs, func(a netip.Addr) bool {
		return s.covered(z, a) || (s.refusal(a) == nil && s.pr.routes.Has(a))
	})
	informed := false
	var omitted []omission
	for _, a := range addrs {
		var cause string
		switch {
		case s.covered(z, a), slices.Contains(chosen.addrs, a):
		case s.refusal(a) != nil:
			cause = s.refusal(a).Error()
		case hasWayIn && !s.pr.routes.Has(a):
			cause = "this machine has no route to " + a.String()
		case len(chosen.addrs) == maxNameServers:
			cause = overLimit
		default:
			chosen.addrs = append(chosen.addrs, a)
		}
		if cause == "" {
			informed = true
		} else {
			omitted = append(omitted, omission{host: host, addr: a, cause: cause})
		}
	}
	for _, o := range omitted {
		o.harmless = informed
		chosen.omitted = append(chosen.omitted, o)
	}
}
