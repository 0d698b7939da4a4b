package publish

import (
	"bytes"
	"net/netip"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// typeQueryACL is for private use (RFC 6895 3.1). The record shares the stamp's name, so that all releases hide it, and keep
// it out of exports and updates. Its RDATA is an octet of flags, and then each network as by netip, after its length.
// The names of the repeated peers follow in the same form, each with peerMark at its end.
const typeQueryACL wire.Type = 65304

// RDATA that fills its record goes on in a record of the next of these types, because an RRset is limited to 64 KiB too.
// They hold more networks than a configuration can list.
const (
	typeSecondPiece wire.Type = 65400
	typeLastPiece   wire.Type = 65533
)

const (
	flagPinned   = 1
	flagWithheld = 2
	flagHandedOn = 4
	// peerMark stands where a network has its prefix length, so a reader that knows only networks skips the name.
	peerMark = 0xff
	// maxPiece has room for the flags and 3,000 IPv6 networks, and surely fits into one message of a transfer.
	maxPiece = 1 + 3000*18
)

func nextPiece(t wire.Type) wire.Type { return max(t+1, typeSecondPiece) }

// joinPieces returns an encoded query ACL. read returns the RDATA of one of its records, or nil.
func joinPieces(read func(wire.Type) []byte) (data []byte) {
	for t := typeQueryACL; t <= typeLastPiece; t = nextPiece(t) {
		piece := read(t)
		data = append(data, piece...)
		if len(piece) < maxPiece {
			break
		}
	}
	return data
}

// readQueryACL returns the encoded query ACL that z carries, or nil.
func readQueryACL(z *zone.Zone) []byte {
	return joinPieces(func(t wire.Type) []byte { return besideStamp(z, t) })
}

// setQueryACL returns the changes after which z carries a.
func setQueryACL(z *zone.Zone, a queryACL) *zone.Changeset {
	all := &zone.Changeset{}
	rest := a.encode()
	for t := typeQueryACL; t <= typeLastPiece; t = nextPiece(t) {
		if len(rest) == 0 && besideStamp(z, t) == nil {
			break
		}
		size := min(len(rest), maxPiece)
		c := setBesideStamp(z, t, rest[:size])
		all.Del = append(all.Del, c.Del...)
		all.Add = append(all.Add, c.Add...)
		rest = rest[size:]
	}
	return all
}

// queryACL is the query-allow under which a version's records were loaded.
type queryACL struct {
	list *snapshot.Access // nil for everyone
	// pinned is true if a rollback has brought the list back. It then lasts as long as the rollback.
	pinned bool
}

// encode returns nil for everyone.
func (a queryACL) encode() []byte {
	if a.list.IsPublic() {
		return nil
	}
	data := []byte{0}
	if a.pinned {
		data[0] |= flagPinned
	}
	if a.list.Withheld {
		data[0] |= flagWithheld
	}
	if a.list.HandedOn {
		data[0] |= flagHandedOn
	}
	for _, n := range a.list.Networks {
		b, _ := n.MarshalBinary() // it never fails
		data = append(append(data, byte(len(b))), b...)
	}
	for _, name := range a.list.Repeated {
		data = append(append(data, byte(len(name)+1)), name...)
		data = append(data, peerMark)
	}
	return data
}

// decodeQueryACL skips what it cannot read, so that damage admits nobody else.
func decodeQueryACL(data []byte) queryACL {
	if len(data) == 0 {
		return queryACL{}
	}
	a := queryACL{list: &snapshot.Access{Private: true, Withheld: data[0]&flagWithheld != 0}, pinned: data[0]&flagPinned != 0}
	a.list.HandedOn = data[0]&flagHandedOn != 0
	for rest := data[1:]; len(rest) > 0 && len(rest) > int(rest[0]); rest = rest[1+int(rest[0]):] {
		var n netip.Prefix
		item := rest[1 : 1+int(rest[0])]
		if name, isPeer := bytes.CutSuffix(item, []byte{peerMark}); isPeer {
			a.list.Repeated = append(a.list.Repeated, string(name))
		} else if n.UnmarshalBinary(item) == nil && n.IsValid() {
			a.list.Networks = append(a.list.Networks, n)
		}
	}
	return a
}

// decodeList is like decodeQueryACL for a list in a zonestore.Privacy.
func decodeList(text string) *snapshot.Access { return decodeQueryACL([]byte(text)).list }

func encodeList(list *snapshot.Access) string { return string(queryACL{list: list}.encode()) }

// queryACLOf returns what z carries. z may be nil.
func queryACLOf(z *zone.Zone) queryACL { return decodeQueryACL(readQueryACL(z)) }

// CarriedList returns the query-allow that a version carries, or nil.
func CarriedList(z *zone.Zone) *snapshot.Access { return queryACLOf(z).list }

// hashQueryACL returns 0 for a version that carries no list.
func hashQueryACL(z *zone.Zone) uint64 {
	if data := readQueryACL(z); data != nil {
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
	if len(data) > 0 {
		c.Add = []wire.RR{{Owner: owner, Type: t, Data: data}}
	}
	return c
}

// restoreQueryACL returns the changes that keep the records of an earlier version as private as they were. undo leads there.
func restoreQueryACL(cur *zone.Zone, undo *zone.Changeset) *zone.Changeset {
	now := queryACLOf(cur)
	then := decodeQueryACL(joinPieces(func(t wire.Type) []byte { return besideStampAfter(cur, undo, t) }))
	next := now
	switch {
	case now.pinned: // this rollback replaces an earlier one
		next = queryACL{list: then.list, pinned: true}
	case !then.list.Covers(now.list), then.list.IsWithheld() && !now.list.IsWithheld():
		next = queryACL{list: then.list.Within(now.list), pinned: true}
	}
	return setQueryACL(cur, next)
}

// besideStampAfter returns what besideStamp would return after some changes.
func besideStampAfter(z *zone.Zone, c *zone.Changeset, t wire.Type) []byte {
	added := findBesideStamp(z, c.Add, t)
	if added != nil || findBesideStamp(z, c.Del, t) != nil {
		return added
	}
	return besideStamp(z, t)
}

func findBesideStamp(z *zone.Zone, list []wire.RR, t wire.Type) []byte {
	for _, rr := range list {
		if rr.Type == t && lineage.IsOwner(z.Apex(), rr.Owner) {
			return rr.Data
		}
	}
	return nil
}
