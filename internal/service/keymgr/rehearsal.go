package keymgr

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/lasting"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/outboundquery"
)

// A rehearsal is a zone that another provider still serves and signs. Resolvers do not ask our servers for it,
// so it is served unsigned, for the operator to test. Its gate stays closed.

var errRehearsal = lasting.WithKind("rehearsal", errors.New(
	"the zone is still delegated to other servers, and the parent has their DS, so it is served unsigned here "+
		"for testing; before you change the delegation, remove the DS at the registrar and wait for its TTL, "+
		`or move the keys (see "Move a signed zone here" in dnssec.md)`))

// signedAtProvider describes a zone that has a key all the same, as when it was added while the resolver was away.
const signedAtProvider = "the zone is delegated to other servers, and the parent has their DS, so resolvers would reject the key here; " +
	`before you delegate it here, remove the DS at the registrar and wait for its TTL, ` +
	`or move the keys (see "Move a signed zone here" in dnssec.md)`

var errParentUnknown = errors.New("the zone stays unsigned for some minutes, because it is not known whether the parent has a DS")

// parentPatience lets a resolver come back after a reboot. It must end, because some servers never have a resolver,
// and a restart may have turned their signing on.
const parentPatience = 5 * time.Minute

const whyContained = "the zone is unsigned, and its parent has a DS or has not answered"

// allowsRehearsal reports whether a zone that the gate refuses may be served unsigned. A zone with keys or signatures
// on our servers may not: its delegation may have just changed, so that some resolvers do ask us.
func (ev *evidence) allowsRehearsal(s *state, last *zone.Zone) bool {
	hasKeys := slices.ContainsFunc(s.Keys, key.signs) || s.Doubt != ""
	hasSignatures := last.Signed() || ev.signedOnOurs()
	return ev.elsewhere == yes && len(ev.ds) > 0 && !hasKeys && !hasSignatures
}

// delegatedElsewhere reports whether the public NS records of z name none of its servers, by name or by address.
func (ob *observer) delegatedElsewhere(ctx context.Context, z *zone.Zone) answer {
	// Validation would hide the case that matters most: the zone was delegated here, and the DS was left.
	r, err := ob.Resolve(ctx, wire.NameString(z.Apex()), dns.TypeNS, outboundquery.Unchecked)
	if err != nil {
		return unknown
	}
	var public []string
	for _, rr := range r.Answer {
		if ns, ok := rr.(*dns.NS); ok {
			public = append(public, dns.CanonicalName(ns.Ns))
		}
	}
	hosts := outboundquery.NameServers(z.Domain(), z)
	if len(public) == 0 || max(len(public), len(hosts)) > outboundquery.MaxServers {
		return unknown
	}
	for _, host := range hosts {
		if slices.Contains(public, wire.NameString(host)) {
			return no
		}
	}
	filed := ob.filedAddresses(ctx, z)
	isInFleet := ob.Settings.FleetAddresses()
	isNameServer := func(a netip.Addr) bool {
		return isInFleet(a) || slices.Contains(filed, a)
	}
	result := yes
	for _, host := range public {
		addrs, err := ob.LookUp(ctx, host)
		if slices.ContainsFunc(addrs, isNameServer) {
			return no
		}
		if err != nil {
			result = unknown
		}
	}
	return result
}

// secureElsewhere reports whether z is delegated only to other servers, and those have a key that a DS names.
// The delegation alone proves nothing, because they may have transferred our version.
func (ob *observer) secureElsewhere(ctx context.Context, z *zone.Zone, ds []*dns.DS) answer {
	if is := ob.delegatedElsewhere(ctx, z); is != yes {
		return is
	}
	name := wire.NameString(z.Apex())
	r, err := ob.Resolve(ctx, name, dns.TypeDNSKEY, outboundquery.Unchecked)
	if err != nil {
		return unknown
	}
	for _, rr := range r.Answer {
		if record, ok := rr.(*dns.DNSKEY); ok {
			if p, _, err := publicIn(record); err == nil && p.namedByAny(name, ds) {
				return yes
			}
		}
	}
	return no
}

// filedAddresses returns the addresses of the servers in the NS records of z.
func (ob *observer) filedAddresses(ctx context.Context, z *zone.Zone) (filed []netip.Addr) {
	hosts := outboundquery.NameServers(z.Domain(), z)
	for _, host := range hosts[:min(len(hosts), outboundquery.MaxServers)] {
		addrs := outboundquery.AddressesIn(z, host)
		if addrs == nil {
			addrs, _ = ob.LookUp(ctx, wire.NameString(host)) // a new server's name may not be public yet
		}
		filed = append(filed, addrs...)
	}
	return filed
}

// awaitParent returns an error if a first key could end a rehearsal too early. After a restart or a takeover,
// only the parent can tell whether an unsigned zone is one.
func (k *KeyKeeper) awaitParent(e *entry) error {
	ev := e.gate.seen
	z := k.Publisher.Serving(e.apex)
	if ev.parent.known || ev.answered() || e.gate.override >= switchedOn || !k.mayRehearse(z) {
		return nil
	}
	if ev.asked.Sub(ev.firstAsked) >= parentPatience {
		return nil
	}
	return fmt.Errorf("%w (%s); if it has none, run %s", errParentUnknown, ev.parent.why, e.state.command("confirm"))
}

// containRehearsal returns an error if a zone may be a rehearsal, and peer is an outside server. That one may
// feed the provider's name servers, where an unsigned version would replace the signed one. The gate cannot decide this,
// because only the primary has one, and it knows nothing right after a start.
func (k *KeyKeeper) containRehearsal(apex wire.Domain, peer netip.Addr, key string) error {
	z := k.Publisher.Serving(apex)
	if !k.mayRehearse(z) || k.Settings.IsMemberKey(key) || k.Settings.OwnAddresses()(peer) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxAwait)
	defer cancel()
	parent := k.observer.parent(ctx, apex.String())
	if !parent.known {
		parent = k.recallParent(apex)
	}
	if parent.allowsUnsigned() || k.observer.isListedWithoutKeys(z, peer) {
		return nil
	}
	return fmt.Errorf("transfers to %s are withheld: %s; see geodns dnssec status on the primary, and check dnssec.resolver here",
		peer, whyContained)
}

// isListedWithoutKeys reports whether a server in the NS records of z responds without keys. Those records alone
// do not make it ours, because they may name the provider.
func (ob *observer) isListedWithoutKeys(z *zone.Zone, server netip.Addr) bool {
	ctx, cancel := context.WithTimeout(context.Background(), maxAwait)
	defer cancel()
	if !slices.Contains(ob.filedAddresses(ctx, z), server) {
		return false
	}
	to, _ := ob.portOf(z.Domain(), server)
	r, err := ob.Ask(ctx, to, wire.NameString(z.Apex()), dns.TypeDNSKEY, outboundquery.Trusted)
	hasNoCopy := r != nil && r.Rcode != dns.RcodeSuccess
	hasUnsignedCopy := err == nil && len(r.Answer) == 0
	return hasNoCopy || hasUnsignedCopy
}

// recallParent returns what the gate last learned about a zone's parent.
func (k *KeyKeeper) recallParent(name wire.Domain) delegation {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e := k.zones.byName[name]; e != nil && e.gate.seen != nil {
		return e.gate.seen.parent
	}
	return delegation{}
}

func (p *delegation) allowsUnsigned() bool { return p.known && len(p.ds) == 0 }

// describeContainment returns a problem if containRehearsal can affect a server that may transfer z. z and ev may be nil.
func (k *KeyKeeper) describeContainment(z *zone.Zone, ev *evidence) []string {
	if ev == nil || ev.parent.allowsUnsigned() || !k.mayRehearse(z) || !k.Settings.HasOutsideSecondary(z.Domain()) {
		return nil
	}
	const rule = "transfers to outside servers are withheld, except to those in the NS records that respond without keys: "
	return []string{rule + whyContained + `; see "Rehearse a move" in dnssec.md`}
}

// mayRehearse reports whether z is a public zone of ours that is unsigned, although it is to be signed. z may be nil.
func (k *KeyKeeper) mayRehearse(z *zone.Zone) bool {
	if z == nil || z.Signed() {
		return false
	}
	name := wire.NameString(z.Apex())
	isOurs := !k.Settings.Secondary(z.Domain()) || k.Settings.FromMembers(z.Domain())
	return isOurs && k.Settings.Config().SigningOf(name).On && k.observer.hasPublicParent(name)
}
