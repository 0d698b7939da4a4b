package advice

import (
	"fmt"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// This file warns about answers that are right, but that resolvers and clients turn into something else.

// adviseNegativeTTL warns if the NODATA of empty=none can outlast the outage. geodns lowers the TTL of its
// SOA, but unbound passes on the TTL of the SOA that it already has.
func (b *policy) adviseNegativeTTL() {
	if b.Spec.Empty != steertxt.EmptyNone || b.Steers(wire.TypeMX) {
		return // an MX answer is never empty
	}
	negative := b.draft.Zone().NegativeTTL()
	ttl := b.TTL(b.set(b.TypeList()[0]).TTL, false)
	if negative > ttl {
		const format = "some caches keep the empty answer of empty=none for the zone's negative TTL of %d seconds, " +
			"so the name can stay empty that long after a repair"
		b.Warn(steer.RuleNegative, "empty", "", fmt.Sprintf(format, negative),
			fmt.Sprintf("remove empty=none, or lower the last number of the SOA record to %d", ttl))
	}
}

// adviseConfinedFailure warns if the clients of an only=yes get SERVFAIL while their sites are down.
// PowerDNS Recursor then gives it to all its clients.
func (b *policy) adviseConfinedFailure() {
	if !b.Confines() || b.Spec.Empty.KeepsRecords() {
		return
	}
	const effect = "while their sites are down, clients of only=yes get SERVFAIL%s, which some resolvers then give to all their clients"
	if b.Spec.Empty == steertxt.EmptyNone {
		b.Warn(steer.RuleOnly, "empty", "", fmt.Sprintf(effect, ""), "remove empty=none, or set empty= to the address of an error page")
		return
	}
	resorts := b.Spec.EmptyAddrs
	if b.Spec.Empty == steertxt.EmptyHost {
		resorts = b.UnsteeredAddresses([]byte(b.Spec.EmptyHost))
	}
	if resorts == nil || b.Kind() != steer.Addresses {
		return
	}
	var covered [2]bool
	for _, a := range resorts {
		covered[steer.FamilyOfAddr(a)] = true
	}
	for f := range b.members {
		if b.members[f] != nil && !covered[f] {
			b.Warn(steer.RuleOnly, "empty", "", fmt.Sprintf(effect, " for "+b.typeOf(f)), "give the last resort an address of each family")
		}
	}
}

// adviseList warns about short SRV answers. Balancers take an SRV answer as the list of all servers.
func (b *policy) adviseList() {
	answers := b.Traits().Answers
	if answers == 0 || mostOfOnePriority(b.draft.Members(b.Rule, wire.TypeSRV)) <= answers {
		return
	}
	b.Warn(steer.RuleList, "answers", "",
		"each SRV answer has other servers, so a balancer such as HAProxy, which stops using the servers that an answer lacks, fails requests",
		"remove answers=: clients choose among SRV records by their weights")
}

// adviseUntied warns if a pick holds for only one address family, because no _node ties the addresses.
func (b *policy) adviseUntied() {
	four, six := b.members[steer.V4], b.members[steer.V6]
	if b.Traits().Answers == 0 || len(four) < 2 || len(six) < 2 {
		return
	}
	const remedy = "declare a _node with both addresses for each machine"
	untied := slices.ContainsFunc(six, func(x steer.Member) bool { return x.Node == nil })
	switch {
	case b.Sticks() && untied:
		b.Warn(steer.RuleOneFamily, "pick", "", "a client can get one machine over IPv4 and another over IPv6", remedy)
	case b.Spec.Pick == steertxt.PickWeighted && b.weighsAddress(four) != b.weighsAddress(six):
		b.Warn(steer.RuleOneFamily, "weight", "", "the weights apply to only one address family, and clients use both", remedy)
	case b.Spec.Pick == steertxt.PickWeighted && b.weighsNodeOnlyByIPv6():
		b.Warn(steer.RuleOneFamily, "weight", "", "the weight of an IPv6 address does not apply to its node's IPv4 clients",
			"give the weight to the node by its name, or give the IPv4 address a weight too")
	}
}

// weighsNodeOnlyByIPv6 reports whether weight= lists an IPv6 address of a node, and not the node's IPv4 address.
func (b *policy) weighsNodeOnlyByIPv6() bool {
	return slices.ContainsFunc(b.members[steer.V6], func(six steer.Member) bool {
		return six.Node != nil && b.listedByAddress(&six) && slices.ContainsFunc(b.members[steer.V4], func(four steer.Member) bool {
			return four.Node == six.Node && !b.listedByAddress(&four)
		})
	})
}

// listedByAddress reports whether weight= has the member's own address.
func (b *policy) listedByAddress(x *steer.Member) bool {
	name, _, listed := b.WeightOf(x)
	return listed && name == x.Name()
}

// weighsAddress reports whether weight= lists one of the members by an address that belongs to no node.
func (b *policy) weighsAddress(members []steer.Member) bool {
	return slices.ContainsFunc(members, func(x steer.Member) bool { return x.Node == nil && b.listedByAddress(&x) })
}
