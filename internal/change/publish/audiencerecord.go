package publish

import (
	"bytes"
	"net/netip"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/world"
)

// typeAudience is for private use (RFC 6895 3.1). The record shares the stamp's name, so that all releases hide it, and keep
// it out of exports and updates. Its RDATA is an octet of flags, and then each network as by netip, after its length.
const typeAudience wire.Type = 65304

const (
	flagPinned = 1
	// maxCarried is the number of networks that surely fit into one message of a transfer.
	maxCarried = 3000
)

func isTooLongToCarry(list *world.Access) bool { return list != nil && len(list.Networks) > maxCarried }

// audience is the query-allow under which a version's records were loaded.
type audience struct {
	list *world.Access // nil for everyone
	// pinned is true if a rollback has brought the list back. It then lasts as long as the rollback.
	pinned bool
}

// encode returns nil for everyone.
func (a audience) encode() []byte {
	if a.list.IsPublic() {
		return nil
	}
	data := []byte{0}
	if a.pinned {
		data[0] = flagPinned
	}
	for _, n := range a.list.Networks {
		b, _ := n.MarshalBinary() // it never fails
		data = append(append(data, byte(len(b))), b...)
	}
	return data
}

// decodeAudience skips what it cannot read, so that damage admits nobody else.
func decodeAudience(data []byte) audience {
	if len(data) == 0 {
		return audience{}
	}
	a := audience{list: &world.Access{Private: true}, pinned: data[0]&flagPinned != 0}
	for rest := data[1:]; len(rest) > 0 && len(rest) > int(rest[0]); rest = rest[1+int(rest[0]):] {
		var n netip.Prefix
		if n.UnmarshalBinary(rest[1:1+int(rest[0])]) == nil && n.IsValid() {
			a.list.Networks = append(a.list.Networks, n)
		}
	}
	return a
}

// audienceOf returns what z carries. z may be nil.
func audienceOf(z *zone.Zone) audience { return decodeAudience(besideStamp(z, typeAudience)) }

// CarriedList returns the query-allow that a version carries, or nil.
func CarriedList(z *zone.Zone) *world.Access { return audienceOf(z).list }

// hashAudience returns 0 for a version that carries no list.
func hashAudience(z *zone.Zone) uint64 {
	if data := besideStamp(z, typeAudience); data != nil {
		return xxhash.Sum64(data)
	}
	return 0
}

// besideStamp returns the RDATA of a record at the stamp's name, or nil. In a zone that another program has signed, such a
// record is a leftover.
func besideStamp(z *zone.Zone, t wire.Type) []byte {
	if z == nil || dnssec.Presigned(z) {
		return nil
	}
	var buf [2 * wire.MaxName]byte
	data, _, _ := wire.NextRecord(z.Set(append(append(buf[:0], lineage.Labels...), z.Apex()...), t).Records)
	return data
}

// setBesideStamp returns the changes after which besideStamp returns data.
func setBesideStamp(z *zone.Zone, t wire.Type, data []byte) *zone.Changeset {
	if bytes.Equal(besideStamp(z, t), data) {
		return &zone.Changeset{}
	}
	owner := lineage.Owner(z.Apex())
	c := &zone.Changeset{Del: z.Set(owner, t).AppendTo(nil, owner)}
	if data != nil {
		c.Add = []wire.RR{{Owner: owner, Type: t, Data: data}}
	}
	return c
}

// restoreAudience returns the changes that keep the records of an earlier version as private as they were. undo leads there.
func restoreAudience(cur *zone.Zone, undo *zone.Changeset) *zone.Changeset {
	now := audienceOf(cur)
	then := now
	if findAudience(cur, undo.Del) != nil || findAudience(cur, undo.Add) != nil {
		then = decodeAudience(findAudience(cur, undo.Add))
	}
	next := now
	switch {
	case now.pinned: // this rollback replaces an earlier one
		next = audience{list: then.list, pinned: true}
	case !then.list.Covers(now.list):
		next = audience{list: then.list.Within(now.list), pinned: true}
	}
	return setBesideStamp(cur, typeAudience, next.encode())
}

func findAudience(z *zone.Zone, list []wire.RR) []byte {
	for _, rr := range list {
		if rr.Type == typeAudience && lineage.IsOwner(z.Apex(), rr.Owner) {
			return rr.Data
		}
	}
	return nil
}
