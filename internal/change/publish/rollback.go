package publish

import (
	"bytes"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
)

// Rollback applies undo (from zone.Net.Undo) to cur and increments the serial. It returns nil if
// nothing would change. It skips _state records, which only commands may change, ZONEMD
// records, which are tied to one serial (RFC 8976 3.3.1), and the records that signing and aliases added.
func Rollback(cur *zone.Zone, undo *zone.Changeset) (*zone.Zone, *zone.Changeset, error) {
	bare, undo, err := alias.BareChanges(cur, undo)
	if err != nil {
		return nil, nil, err
	}
	if dnssec.HasMarker(cur.Apex(), undo.Add) {
		// The earlier version was signed here. cur may not be, so only that version shows which records signing added.
		then, err := bare.Apply(undo)
		if err != nil {
			return nil, nil, err
		}
		undo = &zone.Changeset{Del: ungenerated(then, undo.Del), Add: ungenerated(then, undo.Add)}
	}
	soa := cur.SOA()
	oldSOA := soa // content replaces it if undo has one
	c := &zone.Changeset{Del: content(cur, undo.Del, nil), Add: content(cur, undo.Add, &oldSOA)}
	private := restoreQueryACL(cur, undo)
	c.Del = append(c.Del, private.Del...)
	c.Add = append(c.Add, private.Add...)
	sameSOA := oldSOA.TTL == soa.TTL && bytes.Equal(oldSOA.WithSerial(cur.Serial()).Data, soa.Data) // apart from the serial
	if c.Empty() && sameSOA {
		return nil, nil, nil
	}
	c.Del = slices.Insert(c.Del, 0, soa)
	c.Add = slices.Insert(c.Add, 0, oldSOA.WithSerial(cur.Serial()+1))
	if err := alias.Release(cur, c); err != nil {
		return nil, nil, err
	}
	z, err := cur.Apply(c)
	return z, c, err
}

// ungenerated returns list without the records that signing owns in z.
func ungenerated(z *zone.Zone, list []wire.RR) []wire.RR {
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool { return dnssec.Generated(z, rr.Owner, rr.Type) })
}

// Authored returns the content of list without the records that z has from its aliases.
func Authored(z *zone.Zone, list []wire.RR) []wire.RR {
	return slices.DeleteFunc(content(z, list, nil), func(rr wire.RR) bool { return alias.Generated(z, rr.Owner, rr.Type) })
}

// content returns list without generated records and the SOA. It copies the SOA to soa if that is not
// nil.
func content(z *zone.Zone, list []wire.RR, soa *wire.RR) (rest []wire.RR) {
	for i := range list {
		switch rr := &list[i]; {
		case rr.Type == wire.TypeSOA:
			if soa != nil {
				*soa = *rr
			}
		case !IsStateName(z, rr.Owner) && rr.Type != zonemd.Type && !dnssec.Generated(z, rr.Owner, rr.Type):
			rest = append(rest, *rr)
		}
	}
	return rest
}
