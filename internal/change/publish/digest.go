package publish

import (
	"encoding/binary"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
)

// seals reports whether to generate a ZONEMD record for z (RFC 8976).
func (d *draft) seals(z *zone.Zone) bool {
	return d.rules.Sealed && !dnssec.Presigned(z)
}

// seal removes stale ZONEMD records and generates a new one if configured. These edits become
// part of the draft's last step.
func (d *draft) seal() error {
	if !d.unsealed {
		return nil
	}
	c := &zone.Changeset{Del: d.staleDigests(d.zone)}
	if d.seals(d.zone) {
		rr, err := zonemd.Record(d.zone, zonemd.SHA384)
		if err != nil {
			return err
		}
		c.Add = []wire.RR{rr}
	}
	if err := d.apply(c); err != nil {
		return err
	}
	d.program = d.program.CarryOver(d.zone)
	return nil
}

// combineChanges returns the net effect of two consecutive changesets. Concatenating them would
// fail to apply if second deletes a record that first adds, such as a ZONEMD record.
func combineChanges(first, second *zone.Changeset) *zone.Changeset {
	var net zone.Net
	net.Add(first)
	net.Add(second)
	c := net.Changes()
	c.SOAFirst()
	return c
}

// withoutDigests returns z without its stale or generated ZONEMD records.
func (d *draft) withoutDigests(z *zone.Zone) (*zone.Zone, error) {
	list := d.staleDigests(z)
	if len(list) == 0 {
		return z, nil
	}
	return z.Apply(&zone.Changeset{Del: list})
}

// staleDigests returns the digests to remove: all of them if we generate our own or have added a
// stamp or a query ACL, otherwise those for another serial. Some secondaries refuse a zone with a stale digest.
func (d *draft) staleDigests(z *zone.Zone) []wire.RR {
	switch {
	case dnssec.Presigned(z):
		return nil
	case d.seals(z), lineage.Of(z).Term != 0, hashQueryACL(z) != 0:
		return digests(z)
	}
	return slices.DeleteFunc(digests(z), func(rr wire.RR) bool {
		return len(rr.Data) >= 4 && binary.BigEndian.Uint32(rr.Data) == z.Serial()
	})
}

func digests(z *zone.Zone) []wire.RR { return z.Set(z.Apex(), zonemd.Type).AppendTo(nil, z.Apex()) }
