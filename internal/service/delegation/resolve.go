package delegation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/outboundquery"
)

// This file asks the question that covers all causes of an outage: does a resolver that answers other names still
// return the zone that it used to return?

// outcome is what the resolvers make of a zone.
type outcome uint8

const (
	unasked    outcome = iota // or the answer says nothing about other resolvers
	resolved                  // some resolver returns it
	unresolved                // none does, and the one that used to still answers other names
	unanswered                // that one answers nothing
)

type resolution struct {
	outcome
	resolver netip.AddrPort // the last that has returned the zone
	why      string         // it does so no longer
}

// askUncached asks for a random unassigned type (RFC 3597). Its denial carries the SOA record, like the answer for that
// record, but a resolver has yet to fetch it. Unlike a random name, it matches no wildcard.
func (w *Watcher) askUncached(ctx context.Context, resolver netip.AddrPort, name string, kind outboundquery.Target) (*dns.Msg, error) {
	const firstType, types = 40_000, 20_000
	return w.parents.Ask(ctx, resolver, name, firstType+rand.N[uint16](types), kind)
}

// resolveZone asks the resolvers, beginning with the usual one, which has last returned the zone.
func (w *Watcher) resolveZone(ctx context.Context, c *comparison, usual netip.AddrPort) resolution {
	resolvers, _ := w.Resolvers() // the search for the parent reports the error
	var response *dns.Msg
	var failure error
	if slices.Contains(resolvers, usual) {
		if response, failure = w.askUncached(ctx, usual, c.name, outboundquery.Recursive); comesFrom(response, c.zone) {
			return resolution{outcome: resolved, resolver: usual}
		}
	} else {
		usual = netip.AddrPort{}
	}
	for _, other := range resolvers {
		if other != usual && w.returnsZone(ctx, other, c.name, outboundquery.Recursive) {
			return resolution{outcome: resolved, resolver: other}
		}
	}
	if !usual.IsValid() || c.isLocalView(response) {
		return resolution{resolver: usual}
	}
	if _, err := w.askUncached(ctx, usual, topDomainAbove(c.name), outboundquery.Recursive); err != nil {
		return resolution{unanswered, usual, fmt.Sprintf("resolver %s: %v", usual, err)}
	}
	// A refusal is the resolver's own policy. One that has tried to reach us reports SERVFAIL.
	if response != nil && response.Rcode == dns.RcodeRefused {
		return resolution{resolver: usual}
	}
	why := "the answer comes from another zone"
	if failure != nil {
		why = failure.Error()
	}
	return resolution{unresolved, usual, fmt.Sprintf("resolver %s answers other names, but no longer %s: %s", usual, display(c.name), why)}
}

func (w *Watcher) returnsZone(ctx context.Context, resolver netip.AddrPort, name string, kind outboundquery.Target) bool {
	z := w.servedZone(zonefile.Apex(name))
	r, _ := w.askUncached(ctx, resolver, name, kind) // a failure has no SOA record
	return z != nil && comesFrom(r, z)
}

// isLocalView reports whether a resolver has its own data for the zone, or blocks it, as those of companies do.
func (c *comparison) isLocalView(r *dns.Msg) bool {
	answered := r != nil && (r.Rcode == dns.RcodeSuccess || r.Rcode == dns.RcodeNameError)
	return answered && (r.Authoritative || c.leadsToUs())
}

// comesFrom reports whether a denial has a zone's SOA record, and not that of a parking service. The version may be
// older, and some providers enter their own server.
func comesFrom(r *dns.Msg, z *zone.Zone) bool {
	if r == nil || r.Rcode != dns.RcodeSuccess {
		return false
	}
	data, _, _ := wire.NextRecord(z.Set(z.Apex(), wire.TypeSOA).Records)
	ours, _ := wire.ParseSOA(data) // a served record is valid
	return slices.ContainsFunc(recordsOf(wire.NameString(z.Apex()), r.Ns), func(rr dns.RR) bool {
		soa, ok := rr.(*dns.SOA)
		if !ok {
			return false
		}
		knownServer := isSameName(soa.Ns, ours.Primary) || slices.Contains(nameServersOf(z), dns.CanonicalName(soa.Ns))
		return knownServer || (isSameName(soa.Mbox, ours.Mailbox) && soa.Serial == z.Serial())
	})
}

func isSameName(text string, name []byte) bool {
	return wire.EqualFold([]byte(zonefile.Apex(text)), name)
}

// topDomainAbove avoids the root where it can, because many resolvers answer for the root without a network.
func topDomainAbove(name string) string {
	above := nameAbove(name)
	start, _ := dns.PrevLabel(above, 1)
	return above[start:]
}
