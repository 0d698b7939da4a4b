package check

import (
	"fmt"
	"slices"

	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// ttlFactor is how many times longer than a local target its copy may be cached.
const ttlFactor = 10

// aliasTTL warns if an expanded alias is cached far longer than what it copies.
func (zs *zoneSet) aliasTTL(c *checker, owner []byte) {
	if _, follows := aliases.FollowerAt(c.zone, owner); follows {
		return // it has at most the TTL of its target's answers
	}
	_, ttl := aliases.Targets(c.zone, owner)
	if ttl <= steer.MaxTTL || c.places.Knows(slices.Concat(owner, []byte("\x06_steer"), c.z.apex)) {
		return // steer-ttl covers a name with its own policy
	}
	if advised, why := zs.advisedTTL(c, owner, ttl); why != "" {
		c.addSteeringProblem(&steer.Problem{
			Owner: slices.Concat(owner, c.z.apex), Rule: "alias-ttl", Warning: true,
			Text:   fmt.Sprintf("the ALIAS is cached for %d seconds, but %s: clients may use an old address for that long", ttl, why),
			Remedy: fmt.Sprintf("give the ALIAS a TTL of %d or less", advised),
		})
	}
}

// advisedTTL returns a better TTL for an alias and the reason, which is empty if ttl will do.
func (zs *zoneSet) advisedTTL(c *checker, owner []byte, ttl uint32) (advised uint32, why string) {
	found, copies := aliases.Notes(c.zone, owner)
	for _, copied := range copies {
		if spec, _ := steertxt.ParseSteer([]byte(copied.Policy), steertxt.Origin{Lenient: true}); spec.TTLHigh+spec.MaxTTL == 0 {
			return steer.MaxTTL, copied.From.String() + " is steered"
		}
	}
	if copies != nil {
		return 0, "" // they set or cap the TTL
	}
	for _, f := range found {
		for _, host := range f.Path {
			_, _, n := zs.resolve([]byte(host))
			if !n.Valid() {
				continue
			}
			for _, typ := range [...]wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME} {
				if s, ok := n.Set(typ); ok && s.TTL < ttl/ttlFactor {
					return s.TTL, fmt.Sprintf("%s only for %d", host, s.TTL)
				}
			}
		}
	}
	return 0, ""
}
