package publish

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Drift is what updates have done to the records of a zone's file. It follows from the baseline and the served version
// alone, so it needs no timer, and is the same after a restart and on every member. A changed TTL does not count.
type Drift struct {
	// Missing has the file's records that are not served, apart from Replaced.
	Missing []wire.RR
	// Replaced has those for which the name has another address, CNAME or ALIAS, as is normal for dynamic DNS.
	Replaced []wire.RR
}

// Empty reports whether the file's records are served as they are.
func (d Drift) Empty() bool { return len(d.Missing)+len(d.Replaced) == 0 }

// comparison is a served version beside its baseline.
type comparison struct {
	served *zone.Zone
	inFile func(*wire.RR) bool
}

// drift sorts the file's records that are gone.
func (c comparison) drift(gone []wire.RR) (d Drift) {
	for _, rr := range content(c.served, gone, nil) {
		if slices.ContainsFunc(c.inPlaceOf(&rr), c.leadsToHost) {
			d.Replaced = append(d.Replaced, rr)
		} else {
			d.Missing = append(d.Missing, rr)
		}
	}
	sortRecords(d.Missing)
	sortRecords(d.Replaced)
	return d
}

func sortRecords(list []wire.RR) {
	slices.SortFunc(list, func(a, b wire.RR) int {
		if by := wire.CompareNames(a.Owner, b.Owner); by != 0 {
			return by
		}
		if a.Type != b.Type {
			return int(a.Type) - int(b.Type)
		}
		return bytes.Compare(a.Data, b.Data)
	})
}

// inPlaceOf returns the records from updates that must go if a record of the file comes back.
func (c comparison) inPlaceOf(rr *wire.RR) (list []wire.RR) {
	name := alias.NameOf(c.served, rr)
	for _, owner := range [][]byte{name, alias.DeclaredAt(c.served, name)} {
		if owner == nil {
			continue
		}
		if node, ok := c.served.Find(owner); ok {
			for it := node.All(); it.Next(); {
				list = it.Set.AppendTo(list, owner)
			}
		}
	}
	return slices.DeleteFunc(Authored(c.served, list), func(other wire.RR) bool { return c.inFile(&other) || !c.rivals(rr, &other) })
}

func (c comparison) isAlias(rr *wire.RR) bool {
	_, ok := alias.Declaration(c.served, rr)
	return ok
}

func (c comparison) leadsToHost(rr wire.RR) bool {
	return isAddress(rr.Type) || rr.Type == wire.TypeCNAME || c.isAlias(&rr)
}

// rivals reports whether two records for one name do the same job, or cannot be served together.
func (c comparison) rivals(a, b *wire.RR) bool {
	switch {
	case c.isAlias(a), c.isAlias(b):
		return c.leadsToHost(*a) && c.leadsToHost(*b)
	case a.Type != b.Type:
		return (a.Type == wire.TypeCNAME && !zone.BesideCNAME(b.Type)) || (b.Type == wire.TypeCNAME && !zone.BesideCNAME(a.Type))
	case a.Type == wire.TypeTXT:
		tag := versionTag(a.Data)
		return tag != "" && tag == versionTag(b.Data)
	}
	return isAddress(a.Type) || zone.SingletonReason(a.Type) != ""
}

// versionTag returns the first word of a TXT record if that names a format of which a name may have only one record,
// as "v=spf1", "v=DMARC1" and "v=steer1" do. Otherwise it returns "". All versions of a steering record are one format.
func versionTag(data []byte) string {
	if len(data) == 0 {
		return ""
	}
	text := bytes.ToLower(data[1:min(len(data), 1+int(data[0]))])
	if end := bytes.IndexAny(text, "; "); end >= 0 {
		text = text[:end]
	}
	if !bytes.HasPrefix(text, []byte("v=")) || string(text) == "v=map1" { // a map has a record for each line
		return ""
	}
	return cmp.Or(steertxt.KindOf(text), string(text))
}

// ErrNoBaseline means that a zone's updates cannot be distinguished from its file.
var ErrNoBaseline = errors.New("the file that its updates were applied to is not stored here")

// FileComparison is the whole difference between a version and its file.
type FileComparison struct {
	Drift
	// Added has the records from updates, including those in place of Replaced.
	Added []wire.RR

	comparison
	file *zone.Zone
}

// CompareWithFile compares a zone's newest version with its baseline. It reads both whole.
func (st *Storage) CompareWithFile(z *zone.Zone) (*FileComparison, error) {
	file, err := st.loadBaseline(z)
	if err != nil {
		return nil, err
	}
	c := &FileComparison{file: file, comparison: comparison{z, func(rr *wire.RR) bool { return has(file, rr) }}}
	c.Drift = c.drift(Removed(file, z))
	c.Added = Removed(z, file)
	sortRecords(c.Added)
	return c, nil
}

// Revert returns the version that has the file's missing records again, or nil if nothing changes. If owners is not empty,
// it changes only those names, and also restores their addresses that updates have replaced. It restores addresses only
// on such a request, because those in the file may be placeholders.
func (c *FileComparison) Revert(owners [][]byte) (*zone.Zone, *zone.Changeset, error) {
	changes := &zone.Changeset{Add: slices.Clone(c.Missing)}
	if len(owners) > 0 {
		changes.Add = c.onlyAt(owners, append(changes.Add, c.Replaced...))
	}
	// The records from updates that conflict with a restored one must go, each only once.
	deleted := map[string]bool{}
	for i := range changes.Add {
		for _, rr := range c.inPlaceOf(&changes.Add[i]) {
			if key := zone.RecordKey(&rr); !deleted[key] {
				deleted[key] = true
				changes.Del = append(changes.Del, rr)
			}
		}
	}
	if changes.Empty() {
		return nil, nil, nil
	}
	if err := alias.Release(c.served, changes); err != nil {
		return nil, nil, err
	}
	// An RRset has one TTL, and the journal must show each record whose TTL changes.
	for i := range changes.Add {
		rr := &changes.Add[i]
		for _, other := range recordsAt(c.served, rr) {
			if !deleted[zone.RecordKey(&other)] && !alias.Generated(c.served, other.Owner, other.Type) {
				rr.TTL = other.TTL
			}
		}
	}
	return Advance(c.served, changes)
}
