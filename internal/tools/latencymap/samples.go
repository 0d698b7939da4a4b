package latencymap

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"

	"geodns/internal/geo/place"
)

// Samples holds the round-trip times of all sites, in 8 bytes each. The zero value is empty.
type Samples struct{ bySite map[string]*[]sample }

// sample is a network in the upper bits and a time in the lower, so sorting groups times by network.
// A network is a /24 or a /48, because resolvers send no finer IPv4 client subnet, and a /48 covers
// all common IPv6 ones.
type sample uint64

const (
	timeBits = 15
	timeMask = 1<<timeBits - 1
	perMS    = 10 // times are in tenths of a millisecond
	ipv6     = 1 << 48
)

func pack(client netip.Addr, ms float64) sample {
	client = place.Unwrap(client.WithZone(""))
	k := place.KeyOf(client)
	network := k.Lo >> 8
	if client.Is6() {
		network = ipv6 | k.Hi>>16
	}
	return sample(network<<timeBits | min(uint64(ms*perMS+0.5), timeMask))
}

func (s sample) network() netip.Prefix {
	n := uint64(s >> timeBits)
	if n&ipv6 != 0 {
		return netip.PrefixFrom(place.Key{Hi: n << 16}.Addr(false), 48)
	}
	return netip.PrefixFrom(place.Key{Lo: n << 8}.Addr(true), 24)
}

func (s sample) ms() float32 { return float32(s&timeMask) / perMS }

func (s *Samples) of(site string) *[]sample {
	if s.bySite == nil {
		s.bySite = map[string]*[]sample{}
	}
	s.bySite[site] = cmp.Or(s.bySite[site], new([]sample))
	return s.bySite[site]
}

func (s *Samples) sites() []string { return slices.Sorted(maps.Keys(s.bySite)) }

// stat summarises times in milliseconds.
type stat struct {
	n      int32
	median float32
	// noise is the median's standard error, which is about the interquartile range over √n.
	noise float32
}

// summarise returns the stat of a sorted list.
func summarise[T any](list []T, ms func(T) float32) stat {
	n := len(list)
	if n == 0 {
		return stat{}
	}
	return stat{int32(n), (ms(list[(n-1)/2]) + ms(list[n/2])) / 2, (ms(list[n*3/4]) - ms(list[n/4])) / float32(math.Sqrt(float64(n)))}
}

func summariseTimes(list []float32) stat {
	slices.Sort(list)
	return summarise(list, func(ms float32) float32 { return ms })
}

// networks yields each network in order, with a stat for each of sites(). The slice is reused.
func (s *Samples) networks(yield func(netip.Prefix, []stat) bool) {
	var lists [][]sample
	for _, site := range s.sites() {
		slices.Sort(*s.bySite[site])
		lists = append(lists, *s.bySite[site])
	}
	for stats := make([]stat, len(lists)); ; {
		last, found := sample(math.MaxUint64), false
		for _, l := range lists {
			if len(l) > 0 {
				last, found = min(last, l[0]|timeMask), true
			}
		}
		for i, l := range lists {
			n := 0
			for n < len(l) && l[n] <= last {
				n++
			}
			stats[i], lists[i] = summarise(l[:n], sample.ms), l[n:]
		}
		if !found || !yield(last.network(), stats) {
			return
		}
	}
}
