package lineage

import "geodns/internal/dns/wire"

// Relation is how one version of a zone stands to another.
type Relation string

// Values of Relation.
const (
	Same      Relation = "same"
	Behind    Relation = "behind"    // it is an ancestor of the other
	Ahead     Relation = "ahead"     // it descends from the other
	Forked    Relation = "forked"    // both descend from a third version
	Unrelated Relation = "unrelated" // no common ancestor is known
)

// Includes reports whether the first version has all changes of the second.
func (r Relation) Includes() bool { return r == Same || r == Ahead }

// Relate returns how a stands to b. Unless they are Unrelated, shared is the serial of the last version in both
// histories. The zero Version stands for a missing zone, and is Behind every other.
func Relate(a, b Version) (r Relation, shared uint32) {
	switch {
	case a.Digest == b.Digest:
		return Same, a.Serial
	case a.Digest == 0:
		return Behind, 0
	case b.Digest == 0:
		return Ahead, 0
	}
	last, ok := lastShared(a, b)
	switch {
	case !ok, a.tip() == b.tip(): // one serial for two versions proves nothing
		return Unrelated, 0
	case last == a.tip():
		return Behind, last.Serial
	case last == b.tip():
		return Ahead, last.Serial
	}
	return Forked, last.Serial
}

func (v Version) tip() Branch { return Branch{v.Run, v.Serial} }

// lastShared finds the newest run in both histories, and the point at which the first of the two left it.
func lastShared(a, b Version) (last Branch, ok bool) {
	others := append([]Branch{b.tip()}, b.Past...)
	for _, ours := range append([]Branch{a.tip()}, a.Past...) {
		for _, theirs := range others {
			switch {
			case ours.Run != theirs.Run:
			case wire.NewerSerial(ours.Serial, theirs.Serial):
				return theirs, true
			default:
				return ours, true
			}
		}
	}
	return Branch{}, false
}

// Outranks orders versions of which neither includes the other: by role, and then by serial.
func (v Version) Outranks(other Version) bool {
	if by := v.Role.Compare(other.Role); by != 0 {
		return by > 0
	}
	return wire.NewerSerial(v.Serial, other.Serial)
}
