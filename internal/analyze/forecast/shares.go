package forecast

import (
	"encoding/binary"
	"fmt"
	"math"

	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer"
)

// shareKey identifies a weighted choice among some of a rule's records.
type shareKey struct {
	rule       *steer.Rule
	family     steer.Family
	candidates string
}

// sharesOf returns the share of the clients that each candidate of a choice gets.
func (v *version) sharesOf(c *resolver.Choice) []float64 {
	// Only shares of several weighted records can take long, because they are estimated from many draws.
	if c.Rule.PickName() != "weighted" || c.Rule.Kind() != steer.Addresses || c.Rule.Traits().Answers == 1 {
		return c.Moment.Shares(c.Rule, c.Family, c.Candidates)
	}
	key := shareKey{c.Rule, c.Family, fmt.Sprint(c.Candidates)}
	if v.shares[key] == nil {
		v.shares[key] = c.Moment.Shares(c.Rule, c.Family, c.Candidates)
	}
	return v.shares[key]
}

func hasPriorities(t wire.Type) bool { return t == wire.TypeMX || t == wire.TypeSRV }

// plainShares returns the shares of the listed records of an RRset, if an answer has them all. Clients use
// the best priority of MX and SRV records, and the weights of SRV records.
func plainShares(t wire.Type, all [][]byte, listed []uint16) []float64 {
	priority := func(i uint16) uint16 {
		if !hasPriorities(t) {
			return 0
		}
		return binary.BigEndian.Uint16(all[i])
	}
	weight := func(i uint16) float64 {
		if t != wire.TypeSRV {
			return 0
		}
		return float64(binary.BigEndian.Uint16(all[i][2:]))
	}
	best := uint16(math.MaxUint16)
	for _, i := range listed {
		best = min(best, priority(i))
	}
	var count, sum float64
	for _, i := range listed {
		if priority(i) == best {
			count++
			sum += weight(i)
		}
	}
	shares := make([]float64, len(listed))
	for at, i := range listed {
		switch {
		case priority(i) != best:
		case sum > 0:
			shares[at] = weight(i) / sum
		default:
			shares[at] = 1 / count
		}
	}
	return shares
}
