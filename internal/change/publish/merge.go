package publish

import (
	"slices"
	"strings"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// merged is the result of a merge.
type merged struct {
	// next has the newer of the two serials.
	next *zone.Zone
	// conflicts lists the names that are left unchanged, because the file and updates have incompatible records for
	// them, such as a CNAME and other data. baseline is the file without those edits, so that the next read retries them.
	conflicts []error
	baseline  *zone.Zone
	// standIns lists the addresses from updates that the file's new ones replace.
	standIns []wire.RR
}

// merge applies the file's edits since the baseline before to a dynamic zone, preserving updates.
func (st *Storage) merge(before, cur, file *zone.Zone) (m merged, err error) {
	if cur, err = alias.Bare(cur); err != nil {
		return merged{}, err
	}
	if file, err = alias.Bare(file); err != nil {
		return merged{}, err
	}
	// Ignore serials when merging, because the served serial may have been raised automatically.
	if before, _, err = WithSerial(before, file.Serial()); err != nil {
		return merged{}, err
	}
	edit := zone.Diff(before, file)
	todo := remaining(cur, edit)
	standIns, overtaken := st.findStandIns(before, cur, file, edit)
	m.standIns = standIns
	todo.Add = without(todo.Add, overtaken)
	todo.Del = append(todo.Del, m.standIns...)
	if changed, err := applyEdit(cur, todo); err == nil {
		m.next, m.baseline = changed, file
	} else if m.next, m.baseline, m.conflicts, err = mergeByName(cur, file, edit, todo); err != nil {
		return merged{}, err
	}
	if wire.NewerSerial(file.Serial(), m.next.Serial()) {
		m.next, _, err = WithSerial(m.next, file.Serial())
	}
	return m, err
}

// applyEdit is like z.Apply, but also fails if c puts an ALIAS and records that exclude it at one name.
func applyEdit(z *zone.Zone, c *zone.Changeset) (*zone.Zone, error) {
	next, err := z.Apply(c)
	if err != nil || !alias.Present(next) {
		return next, err
	}
	for i := range c.Add {
		if err := alias.Clash(next, alias.NameOf(next, &c.Add[i])); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// mergeByName merges an edit one name at a time, skipping names that conflict.
func mergeByName(cur, file *zone.Zone, edit, todo *zone.Changeset) (next, baseline *zone.Zone, conflicts []error, err error) {
	next, baseline = cur, file
	all, done := byOwner(cur, edit), byOwner(cur, todo)
	for owner, c := range done {
		changed, err := applyEdit(next, c)
		if err == nil {
			next = changed
			continue
		}
		conflicts = append(conflicts, err)
		if baseline, err = baseline.Apply(&zone.Changeset{Del: all[owner].Add, Add: all[owner].Del}); err != nil {
			return nil, nil, nil, err
		}
	}
	slices.SortFunc(conflicts, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return next, baseline, conflicts, nil
}

// byOwner splits a change to z by owner name. An ALIAS stays with the other records of its name.
func byOwner(z *zone.Zone, c *zone.Changeset) map[string]*zone.Changeset {
	all := map[string]*zone.Changeset{}
	of := func(rr *wire.RR) *zone.Changeset {
		name := string(alias.NameOf(z, rr))
		if all[name] == nil {
			all[name] = &zone.Changeset{}
		}
		return all[name]
	}
	for i := range c.Del {
		of(&c.Del[i]).Del = append(of(&c.Del[i]).Del, c.Del[i])
	}
	for i := range c.Add {
		of(&c.Add[i]).Add = append(of(&c.Add[i]).Add, c.Add[i])
	}
	return all
}

// remaining returns the part of a file edit that has not been applied to cur yet.
func remaining(cur *zone.Zone, edit *zone.Changeset) *zone.Changeset {
	c := &zone.Changeset{}
	// A record that is both deleted and added differs only in TTL or case. If an update deleted it,
	// it stays deleted.
	gone, replaced := map[string]bool{}, map[string]bool{}
	for i := range edit.Del {
		gone[zone.RecordKey(&edit.Del[i])] = true
	}
	for i := range edit.Add {
		key := zone.RecordKey(&edit.Add[i])
		replaced[key] = gone[key]
	}
	for _, rr := range edit.Del {
		have, ok := find(cur, &rr)
		if !ok || rr.Type == wire.TypeSOA {
			continue
		}
		if !IsStateName(cur, rr.Owner) && !dnssec.Generated(cur, rr.Owner, rr.Type) {
			c.Del = append(c.Del, have)
		}
	}
	for _, rr := range edit.Add {
		if rr.Type == wire.TypeSOA {
			c.Del = append(c.Del, cur.SOA())
			c.Add = append(c.Add, rr.WithSerial(cur.Serial()))
			continue
		}
		present := has(cur, &rr)
		needed := !present
		if replaced[zone.RecordKey(&rr)] {
			needed = present // the loop above has deleted the old form, unless an update did so first
		}
		if needed && !dnssec.Generated(cur, rr.Owner, rr.Type) {
			c.Add = append(c.Add, rr)
		}
	}
	return c
}

// find looks up rr in z, ignoring TTL and case.
func find(z *zone.Zone, rr *wire.RR) (have wire.RR, ok bool) {
	n, ok := z.Find(rr.Owner)
	if !ok {
		return wire.RR{}, false
	}
	for it := n.All(); it.Next(); {
		if it.Set.Type != rr.Type {
			continue
		}
		for data := range wire.Records(it.Set.Records) {
			if wire.SameData(rr.Type, data, rr.Data) {
				return wire.RR{Owner: rr.Owner, Type: rr.Type, TTL: it.Set.TTL, Data: data}, true
			}
		}
	}
	return wire.RR{}, false
}

func has(z *zone.Zone, rr *wire.RR) bool {
	_, ok := find(z, rr)
	return ok
}
