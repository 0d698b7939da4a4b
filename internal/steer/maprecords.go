package steer

import (
	"iter"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/geo/place"
)

// MapRecord is a parsed record of a map.
type MapRecord struct {
	Owner string // the full name
	steertxt.Map
}

// Sites returns all names in the record's order=.
func (r *MapRecord) Sites() []string { return sitesIn(r.Order) }

// MapRecords returns the records of a rule's map, or nil if it has none.
func MapRecords(r *Rule) (list []MapRecord) {
	if r.mapping == nil {
		return nil
	}
	for _, record := range r.mapping.records[1:] {
		text, _ := wire.JoinText(record.data)
		spec, _ := steertxt.ParseMap(text, steertxt.Origin{Lenient: true})
		list = append(list, MapRecord{wire.NameString(record.owner), spec})
	}
	return list
}

// MatchesAt yields the records that match a place apart from net=, most specific first: the index in
// MapRecords, and the tag that matches, or "" for the record without one.
func MatchesAt(r *Rule, p *place.Place) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		m, more := r.mapping, true
		if m == nil {
			return
		}
		m.matches(p, func(w word, n uint32) bool {
			tag, _ := w.selector()
			more = yield(int(n)-1, tag)
			return more
		})
		if more && m.fallback != 0 {
			yield(int(m.fallback)-1, "")
		}
	}
}
