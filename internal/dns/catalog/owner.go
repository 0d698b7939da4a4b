package catalog

import (
	"slices"

	"geodns/internal/dns/wire"
)

// Owner is the catalog that a zone belongs to, and the zone's entry in it.
type Owner struct {
	Catalog wire.Domain
	Member
}

// Ownership maps zones to catalogs and lists the zones whose ownership changed.
type Ownership struct {
	// Owners is keyed by zone name in wire form.
	Owners map[wire.Domain]Owner
	// Reset lists zones whose state must be discarded, because they changed catalog without a
	// handover or changed label (RFC 9432 5.4). Moved lists zones that were handed over intact
	// (4.4.1).
	Reset, Moved []wire.Domain
	// Clashes lists zones that another catalog also claims without permission. Those claims are
	// ignored (5.2).
	Clashes []wire.Domain
}

// AssignOwners determines the owner of every zone in catalogs. before is the previous result; a zone without
// a previous owner goes to the first catalog that lists it. The returned lists are sorted.
func AssignOwners(catalogs []*Catalog, before map[wire.Domain]Owner) Ownership {
	all := map[wire.Domain][]Owner{}
	for _, c := range catalogs {
		for _, m := range c.Members {
			all[m.Name] = append(all[m.Name], Owner{c.Apex, m})
		}
	}
	o := Ownership{Owners: make(map[wire.Domain]Owner, len(all))}
	for name, list := range all {
		old, had := before[name]
		now := list[0]
		if had {
			now = successor(old, list)
			switch {
			case now.ID != old.ID, now.Catalog != old.Catalog && !old.allowsMigration(&now, list):
				o.Reset = append(o.Reset, name)
			case now.Catalog != old.Catalog:
				o.Moved = append(o.Moved, name)
			}
		}
		o.Owners[name] = now
		if slices.ContainsFunc(list, func(l Owner) bool { return l.Catalog != now.Catalog && l.Coo != now.Catalog }) {
			o.Clashes = append(o.Clashes, name)
		}
	}
	for _, list := range [][]wire.Domain{o.Reset, o.Moved, o.Clashes} {
		slices.SortFunc(list, wire.Domain.Compare)
	}
	return o
}

// successor picks a zone's next owner from the catalogs that now list it.
func successor(old Owner, list []Owner) Owner {
	for _, l := range list {
		if old.allowsMigration(&l, list) {
			return l
		}
	}
	if i := slices.IndexFunc(list, func(l Owner) bool { return l.Catalog == old.Catalog }); i >= 0 {
		return list[i]
	}
	return list[0]
}

// allowsMigration reports whether the zone's coo property in catalog o names the catalog to. If o
// no longer lists the zone, its last known entry is used.
func (o Owner) allowsMigration(to *Owner, list []Owner) bool {
	if i := slices.IndexFunc(list, func(l Owner) bool { return l.Catalog == o.Catalog }); i >= 0 {
		o = list[i]
	}
	return o.Catalog != to.Catalog && o.Coo == to.Catalog
}
