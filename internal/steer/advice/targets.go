package advice

import (
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// adviseSpan warns about short answers that may have only one data centre, because no site is declared.
func (b *policy) adviseSpan() {
	answers := b.Traits().Answers
	if answers < 2 || b.Sites() > 0 || b.Spec.Pick == steertxt.PickWeighted || b.FailsOver() {
		return
	}
	for _, t := range b.TypeList() {
		members := b.draft.Members(b.Rule, t)
		if t == wire.TypeSRV || mostOfOnePriority(members) <= answers {
			continue
		}
		if networks := networksOf(members); len(networks) > 1 {
			const format = "answers=%d can leave a client with only one data centre: the addresses are in %s and %s, but in no site"
			b.Warn(steer.RuleSpan, "answers", "", fmt.Sprintf(format, answers, networks[0], networks[1]),
				"declare a _site with net= for each data centre, so that every answer has two")
			return
		}
	}
}

// mostOfOnePriority returns the size of the largest group of records that answers= applies to.
func mostOfOnePriority(members []steer.Member) (most int) {
	counts := map[uint16]int{}
	for i := range members {
		counts[members[i].Priority]++
		most = max(most, counts[members[i].Priority])
	}
	return most
}

// networksOf returns the /24 or /48 networks of the members' addresses, in the family of the first.
func networksOf(members []steer.Member) (networks []netip.Prefix) {
	for _, x := range members {
		addr := x.Addr
		if addresses := x.Addresses(); addresses != nil {
			addr = addresses[0].Addr
		}
		bits := 48
		if addr.Is4() {
			bits = 24
		}
		network, _ := addr.Prefix(bits) // invalid for a host outside the zone
		otherFamily := len(networks) > 0 && networks[0].Addr().Is4() != addr.Is4()
		if network.IsValid() && !otherFamily && !slices.Contains(networks, network) {
			networks = append(networks, network)
		}
	}
	return networks
}
