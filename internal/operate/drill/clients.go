package drill

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"

	"geodns/internal/geo/place"
	"geodns/internal/steer"
)

// Client represents the clients of one location in a forecast.
type Client struct {
	// Prefix is a network at the clients' location. Use it as the client subnet in a query to
	// reproduce the forecast answer.
	Prefix  string `json:"prefix"`
	Country string `json:"country"` // ISO 3166-1; empty if unknown
	City    string `json:"city,omitempty"`
	// Weight is the client's fraction of all IPv4 addresses with a known country, or of the logged
	// queries. Weights add up to 1.
	Weight float64 `json:"weight"`
	// Questions is the number of logged queries from this client.
	Questions uint64 `json:"questions,omitempty"`

	at steer.Client
}

// Limits on the locations in a forecast.
const (
	placesPerCountry = 4
	maxOwn           = 256 // maximum number of custom networks per country
	minPrefix        = 24  // shortest prefix used to represent a location
)

// area summarises the address space of one location.
type area struct {
	number    uint32
	addresses uint64
	first     uint32 // first address of the location's largest prefix
	bits      uint8
}

// worldClients returns sample clients for every known country. A country is represented by its
// locations with the most addresses, and each operator-defined network gets its own client. Unknown
// locations come last.
func worldClients(t *place.Table) []Client {
	if t == nil {
		return nil
	}
	var list []Client
	for _, country := range byCountry(t, areas(t)) {
		sum, chosen := uint64(0), uint64(0)
		for _, a := range country {
			sum += a.addresses
		}
		country = best(t, country)
		for _, a := range country {
			chosen += a.addresses
		}
		for _, a := range country {
			c := a.client(t)
			if c.Country != "" {
				c.Weight = float64(a.addresses) / float64(chosen) * float64(sum)
			}
			list = append(list, c)
		}
	}
	normalise(list)
	return list
}

// withNets adds a client without weight for each record of the rule's map that has net=.
func withNets(list []Client, r *steer.Rule) []Client {
	nets := steer.MapNets(r)
	list = slices.Clip(list)
	for _, p := range nets[:min(len(nets), maxOwn)] {
		list = append(list, Client{Prefix: p.String(), at: steer.ClientOf(p.Addr())})
	}
	return list
}

// areas sums the IPv4 address space of each location.
func areas(t *place.Table) []area {
	v := t.ByPlace()
	list := make([]area, t.Len())
	for at := uint64(0); at < 1<<32; {
		number, bits := v.Find4(uint32(at))
		size := uint64(1) << (32 - bits)
		a := &list[number]
		if a.addresses == 0 || bits < a.bits {
			a.first, a.bits = uint32(at), bits
		}
		a.number = number
		a.addresses += size
		at += size
	}
	return slices.DeleteFunc(list, func(a area) bool { return a.addresses == 0 })
}

// byCountry groups areas by country, sorted by code, with the unknown country last.
func byCountry(t *place.Table, all []area) (out [][]area) {
	codes := map[string][]area{}
	for _, a := range all {
		p := t.Place(a.number)
		codes[p.Country] = append(codes[p.Country], a)
	}
	var order []string
	for code := range codes {
		order = append(order, code)
	}
	slices.SortFunc(order, func(a, b string) int {
		if (a == "") != (b == "") {
			return cmp.Compare(len(b), len(a))
		}
		return cmp.Compare(a, b)
	})
	for _, code := range order {
		out = append(out, codes[code])
	}
	return out
}

// best selects a country's largest areas as its sample.
func best(t *place.Table, list []area) (out []area) {
	slices.SortFunc(list, func(a, b area) int {
		return cmp.Or(cmp.Compare(b.addresses, a.addresses), cmp.Compare(a.number, b.number))
	})
	own, others := 0, 0
	for _, a := range list {
		if t.Place(a.number).Source == place.Networks {
			if own++; own <= maxOwn {
				out = append(out, a)
			}
		} else if others++; others <= placesPerCountry {
			out = append(out, a)
		}
	}
	return out
}

func (a *area) client(t *place.Table) Client {
	p := t.Place(a.number)
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], a.first)
	addr := netip.AddrFrom4(b)
	return Client{
		Prefix: netip.PrefixFrom(addr, int(max(a.bits, minPrefix))).String(), Country: p.Country, City: p.City, at: steer.ClientOf(addr),
	}
}

// normalise makes the weights add up to 1.
func normalise(list []Client) {
	sum := 0.0
	for i := range list {
		sum += list[i].Weight
	}
	for i := range list {
		if sum > 0 {
			list[i].Weight /= sum
		}
	}
}
