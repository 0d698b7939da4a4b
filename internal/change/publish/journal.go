package publish

import (
	"cmp"
	"math"
	"slices"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// Branch summarises the versions of a zone after a serial. Generated records do not count.
type Branch struct {
	// Updated is true if anything but a file may have changed records.
	Updated bool
	// Commanded is true if a command is known to have done so, as a rollback does.
	Commanded bool
	// Edited is true if a file may have done so.
	Edited bool
	// Names holds the owners of all changed records, or is nil if they are unknown.
	Names map[string]bool
	// FileBefore is the digest of the file that the first edit replaced, or 0.
	FileBefore zone.Digest
}

// UnknownBranch stands for changes that no journal shows.
var UnknownBranch = Branch{Updated: true, Edited: true}

// Since reads the journal from a serial up to z, which may be nil. A gap counts as an update.
func (st *Storage) Since(z *zone.Zone, serial uint32) (b Branch) {
	if z == nil {
		return UnknownBranch
	}
	st.behind.wait(z.Domain())
	b.Names = map[string]bool{}
	reached := serial == z.Serial()
	err := st.o.Store.Journal(z.Domain(), serial, func(c *zonestore.Change) error {
		changed := Authored(z, slices.Concat(c.Del, c.Add))
		for i := range changed {
			b.Names[string(changed[i].Owner)] = true
		}
		// On a secondary, only the stamps tell what made a change.
		was, is := lineage.Among(c.Del), lineage.Among(c.Add)
		b.Edited = b.Edited || was.File != is.File
		b.Commanded = b.Commanded || is.RewoundSince(was) || (c.Origin == zonestore.FromCommand && len(changed) > 0)
		if c.Origin == zonestore.FromFile {
			b.Edited = b.Edited || len(changed) > 0
			b.FileBefore = cmp.Or(b.FileBefore, was.File)
		} else if len(changed) > 0 {
			b.Updated = true
		}
		reached = reached || c.Serial == z.Serial()
		return nil
	})
	if err != nil || !reached {
		return UnknownBranch
	}
	return b
}

// UncommittedNames returns the names that files have changed since a zone's file was last known to be in git. It returns nil
// if the history does not reach that far.
func (st *Storage) UncommittedNames(z *zone.Zone) (names map[string]bool) {
	st.behind.wait(z.Domain())
	info, err := st.o.Store.Zone(z.Domain())
	if err != nil {
		return nil
	}
	err = st.o.Store.Journal(z.Domain(), info.Oldest, func(c *zonestore.Change) error {
		was, is := lineage.Among(c.Del), lineage.Among(c.Add)
		uncommittedEdit := is.Uncommitted && was.File != is.File
		if !uncommittedEdit {
			return nil
		}
		if !was.Uncommitted {
			names = map[string]bool{} // the first edit since a commit
		}
		if names == nil {
			return nil // the history begins after the first edit, so the list would be incomplete
		}
		for _, rr := range Authored(z, slices.Concat(c.Del, c.Add)) {
			names[string(rr.Owner)] = true
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return names
}

// origin says what last added or deleted a record, and what last added it. Both are "" if the history does not show that.
type origin struct{ changed, added zonestore.Origin }

// origins returns the origin of each record in the stored history, keyed by zone.RecordKey. It ignores commands, which
// only bring earlier records back.
func (st *Storage) origins(apex wire.Domain, list []wire.RR) (map[string]origin, error) {
	info, err := st.o.Store.Zone(apex)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	origins := make(map[string]origin, len(list))
	for i := range list {
		origins[zone.RecordKey(&list[i])] = origin{}
	}
	return origins, st.o.Store.Journal(apex, info.Oldest, func(c *zonestore.Change) error {
		from := c.Origin
		was := lineage.Among(c.Del)
		if from == zonestore.FromCommand {
			return nil
		}
		// A transfer that changes the file's digest in the stamp brings a file edit from a former primary. Any updates
		// in the same transfer cannot be distinguished from that edit.
		if from == zonestore.FromTransfer && was.Term != 0 && was.File != lineage.Among(c.Add).File {
			from = zonestore.FromFile
		}
		for i, rr := range slices.Concat(c.Del, c.Add) {
			key := zone.RecordKey(&rr)
			o, wanted := origins[key]
			if !wanted {
				continue
			}
			o.changed = from
			if i >= len(c.Del) { // the record is from c.Add
				o.added = from
			}
			origins[key] = o
		}
		return nil
	})
}

// oldestOrigin returns FromTransfer if a zone's history begins with a transfer, and otherwise FromFile.
func (st *Storage) oldestOrigin(apex wire.Domain) zonestore.Origin {
	if list, _ := st.o.Store.History(apex, math.MaxInt32); len(list) > 0 && list[len(list)-1].Origin == zonestore.FromTransfer {
		return zonestore.FromTransfer
	}
	return zonestore.FromFile
}

// Dynamic returns those records in list that updates may have made, here or on a former primary. They
// are part of z, the newest version of a local zone.
func (st *Storage) Dynamic(z *zone.Zone, list []wire.RR) []wire.RR {
	if len(list) == 0 {
		return nil
	}
	seed, _, err := st.o.Store.ContentZone(z.Domain(), zonestore.Seed)
	if err != nil {
		seed = z
	}
	// After an export, the file and the merge baseline contain dynamic records too. On a promoted
	// secondary, nothing tells them from the other transferred records.
	origins, _ := st.origins(z.Domain(), list)
	oldest, member := st.oldestOrigin(z.Domain()), st.o.Rules.ZoneSettings(z.Domain()).Member
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool {
		from := cmp.Or(origins[zone.RecordKey(&rr)].added, oldest)
		return has(seed, &rr) && from != zonestore.FromUpdate && (member || from != zonestore.FromTransfer)
	})
}
