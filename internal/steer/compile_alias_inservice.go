package steer

import (
	"net/netip"
	"slices"

	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
)

// With "alias: in-service", the rule of an ALIAS has only the published addresses as its members. This file makes up for the others.

// useWithheld adds the nodes and sites of the addresses that are out of service, so that their drains and ramps stay.
func (b *ruleBuilder) useWithheld(f *aliases.Follower) {
	b.rule.follower = f
	for _, a := range f.Withheld {
		node := b.nodeOf(a)
		b.placed(node, b.names.siteOf(a, node), true)
	}
}

// adaptToService changes the policy of a rule that has its ranking, if the rule has only the addresses in service.
func (b *ruleBuilder) adaptToService() {
	r := b.rule
	if r.follower == nil {
		return
	}
	isCopy := b.s.copy != nil
	spec := *r.Spec
	r.Spec = &spec
	if isCopy {
		// The rule never sees a failed node, so ttl= would give its higher value. The published records have the lower one.
		spec.TTLLow, spec.TTLHigh = 0, 0
	}
	// The published addresses can all fail while no primary runs. Clients then get all addresses, as they would from plain DNS.
	mayLackAddresses := r.follower.Withheld != nil || spec.Empty == steertxt.EmptyNone
	hasOwnRules := !isCopy && (spec.Tags.Has("empty") || r.Confines())
	if !mayLackAddresses || hasOwnRules || r.FailsOver() {
		return
	}
	spec.EmptyHost = ""
	if r.follower.Failing {
		// The primary knows of the failure, and has published the most promising addresses.
		spec.Empty = steertxt.EmptyAll
		spec.EmptyAddrs = nil
	} else {
		r.widensService = true
		spec.Empty = steertxt.EmptyAddress
		spec.EmptyAddrs = slices.SortedFunc(slices.Values(slices.Concat(r.follower.Published, r.follower.Withheld)), netip.Addr.Compare)
	}
	r.lastResort = [families][]byte{}
	r.lastHost = nil
	b.last()
}

// WidensService reports whether the last resort is only meant for times when no primary publishes other addresses.
func (r *Rule) WidensService() bool { return r.widensService }

// noteWithheld treats the addresses that are out of service as records that are down, so that they ramp up when they return.
func (k *rampBuilder) noteWithheld() {
	if k.r.follower == nil {
		return
	}
	for _, a := range k.r.follower.Withheld {
		k.advance(a.String(), false, false, false)
	}
}
