package review

import (
	"slices"

	"geodns/internal/analyze/forecast"
	"geodns/internal/dns/wire"
)

// AddressMove describes clients of a steered name that stay at their site or node, but get another address.
type AddressMove struct {
	Name, Type, Place string
	From, To          []string
}

// addAddressMoves adds the addresses that leave an answer while their place stays in it.
func addAddressMoves(list []AddressMove, q forecast.Question, x *change) []AddressMove {
	if q.Type != wire.TypeA && q.Type != wire.TypeAAAA {
		return list
	}
	for _, place := range x.from.Places() {
		before, after := addressesAt(x.from, place), addressesAt(x.to, place)
		removed := without(before, after)
		if len(removed) == 0 || len(after) == 0 {
			continue
		}
		m := AddressMove{
			Name: wire.NameString([]byte(q.Name)), Type: wire.TypeString(q.Type), Place: place, From: removed, To: without(after, before),
		}
		if len(m.To) == 0 { // no address is new, so the remaining ones get the clients
			m.To = after
		}
		repeats := func(o AddressMove) bool { return slices.Equal(o.From, m.From) && slices.Equal(o.To, m.To) }
		if !slices.ContainsFunc(list, repeats) {
			list = append(list, m)
		}
	}
	return list
}

func addressesAt(a forecast.Answer, place string) (list []string) {
	for i := range a.Records {
		if r := &a.Records[i]; r.Place() == place {
			list = append(list, r.Data)
		}
	}
	return forecast.Distinct(list)
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}
