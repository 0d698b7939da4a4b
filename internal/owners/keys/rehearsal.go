package keys

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/owners/outside"
)

// A rehearsal is a zone that another provider still serves and signs. Resolvers do not ask our servers for it,
// so it is served unsigned, for the operator to test. Its gate stays closed.

var errRehearsal = errors.New("the zone is still delegated to other servers, and the parent has their DS, so it is served unsigned here " +
	"for testing, and transferred only to members and its own name servers; " +
	"before you change the delegation, remove the DS at the registrar and wait for its TTL, " +
	`or move the keys (see "Move a signed zone here" in dnssec.md)`)

// allowsRehearsal reports whether a zone that the gate refuses may be served unsigned. A zone with keys or signatures
// on our servers may not: its delegation may have just changed, so that some resolvers do ask us.
func (ev *evidence) allowsRehearsal(s *state, last *zone.Zone) bool {
	hasKeys := slices.ContainsFunc(s.Keys, key.signs) || s.Doubt != ""
	hasSignatures := last.Signed() || ev.signedOnOurs
	return ev.elsewhere == yes && len(ev.ds) > 0 && !hasKeys && !hasSignatures
}

// delegatedElsewhere reports whether the public NS records of z name none of its servers, by name or by address.
func (ob *observer) delegatedElsewhere(ctx context.Context, z *zone.Zone) answer {
	// Validation would hide the case that matters most: the zone was delegated here, and the DS was left.
	r, err := ob.Resolve(ctx, wire.NameString(z.Apex()), dns.TypeNS, outside.Unchecked)
	if err != nil {
		return unknown
	}
	var public []string
	for _, rr := range r.Answer {
		if ns, ok := rr.(*dns.NS); ok {
			public = append(public, dns.CanonicalName(ns.Ns))
		}
	}
	hosts := outside.NameServers(z.Apex(), z)
	if len(public) == 0 || max(len(public), len(hosts)) > outside.MaxServers {
		return unknown
	}
	for _, host := range hosts {
		if slices.Contains(public, wire.NameString(host)) {
			return no
		}
	}
	filed := ob.filedAddresses(ctx, z)
	isOwn := ob.Settings.OwnAddresses()
	isOurs := func(a netip.Addr) bool {
		_, notified := ob.portOf(z.Apex(), a)
		return notified || isOwn(a) || slices.Contains(filed, a) || ob.Settings.Config().Fleet.MemberWith(a) != nil
	}
	result := yes
	for _, host := range public {
		addrs, err := ob.LookUp(ctx, host)
		if slices.ContainsFunc(addrs, isOurs) {
			return no
		}
		if err != nil {
			result = unknown
		}
	}
	return result
}

// filedAddresses returns the addresses of the servers in the NS records of z.
func (ob *observer) filedAddresses(ctx context.Context, z *zone.Zone) (filed []netip.Addr) {
	hosts := outside.NameServers(z.Apex(), z)
	for _, host := range hosts[:min(len(hosts), outside.MaxServers)] {
		addrs := outside.AddressesIn(z, host)
		if addrs == nil {
			addrs, _ = ob.LookUp(ctx, wire.NameString(host)) // a new server's name may not be public yet
		}
		filed = append(filed, addrs...)
	}
	return filed
}

// containRehearsal returns an error if a zone may be a rehearsal, and a secondary is none of its new servers. That one may
// feed the provider's name servers, where an unsigned version would replace the signed one. The gate cannot decide this,
// because only the primary has one, and it knows nothing right after a start.
func (k *KeyKeeper) containRehearsal(apex []byte, peer netip.Addr, key string) error {
	z := k.Publisher.Serving(apex)
	if z == nil || !k.mayRehearse(z) || k.Settings.IsMemberKey(key) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxAwait)
	defer cancel()
	isOurs := k.Settings.OwnAddresses()(peer) || slices.Contains(k.observer.filedAddresses(ctx, z), peer)
	if isOurs || !k.isRehearsed(ctx, z) {
		return nil
	}
	return fmt.Errorf("transfers to %s are withheld: %w", peer, errRehearsal)
}

// isRehearsed reports whether z has been found at other servers with a DS, and that DS has not been seen to go.
// So neither a silent resolver nor a delegation that comes too early lets the zone out.
func (k *KeyKeeper) isRehearsed(ctx context.Context, z *zone.Zone) bool {
	parent := k.observer.resolvedParent(ctx, wire.NameString(z.Apex()))
	rehearsed := k.rehearsed.Get(z.Apex())
	if !parent.known {
		return rehearsed
	}
	rehearsed = len(parent.ds) > 0 && (rehearsed || k.observer.delegatedElsewhere(ctx, z) != no)
	k.rehearsed.Edit(z.Apex(), func(note *bool) { *note = rehearsed })
	return rehearsed
}

// mayRehearse reports whether z is a public zone of ours that is unsigned, although it is to be signed.
func (k *KeyKeeper) mayRehearse(z *zone.Zone) bool {
	cfg := k.Settings.Config()
	name := wire.NameString(z.Apex())
	if z.Signed() || !cfg.SigningOf(name).On || cfg.DNSSEC.Resolver.Off {
		return false
	}
	isOurs := !k.Settings.Secondary(z.Apex()) || k.Settings.FromMembers(z.Apex())
	return isOurs && !k.observer.private(name)
}
