package publish

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// A stand-in is an address that an update has put in place of the file's. If an edit then changes that address of the
// file, the later change wins, and the stand-in goes. An address that updates only added stays.

func isAddress(t wire.Type) bool { return t == wire.TypeA || t == wire.TypeAAAA }

// recordsAt returns the RRset of z that has the owner and type of rr.
func recordsAt(z *zone.Zone, rr *wire.RR) []wire.RR {
	return z.Set(rr.Owner, rr.Type).AppendTo(nil, rr.Owner)
}

func setKey(rr *wire.RR) string { return zone.RecordKey(&wire.RR{Owner: rr.Owner, Type: rr.Type}) }

// standsFor says which of the file's addresses an address has replaced, directly or through earlier stand-ins.
type standsFor uint8

const (
	forEdited standsFor = 1 << iota // one that the edit changes
	forOther
)

// findStandIns returns the stand-ins in cur that the edit from before to file replaces.
func (st *Storage) findStandIns(before, cur, file *zone.Zone, edit *zone.Changeset) (found []wire.RR) {
	var unclear []wire.RR
	ofFile := map[string]standsFor{}
	for _, set := range findRenumbered(before, cur, file, edit) {
		was, served := recordsAt(before, &set), recordsAt(cur, &set)
		fromUpdates := slices.DeleteFunc(slices.Clone(served), func(rr wire.RR) bool { return has(before, &rr) || has(file, &rr) })
		if len(was) == 1 && len(served) == 1 { // however many updates that took
			found = append(found, fromUpdates...)
			continue
		}
		unclear = append(unclear, fromUpdates...)
		for _, rr := range was {
			ofFile[zone.RecordKey(&rr)] = forEdited
			if has(file, &rr) {
				ofFile[zone.RecordKey(&rr)] = forOther
			}
		}
	}
	if len(unclear) == 0 {
		return found
	}
	traced := st.traceReplacements(cur.Domain(), ofFile)
	return append(found, slices.DeleteFunc(unclear, func(rr wire.RR) bool { return traced[zone.RecordKey(&rr)] != forEdited })...)
}

// findRenumbered returns a record of each RRset in which an edit gives a new address for one that updates have removed.
func findRenumbered(before, cur, file *zone.Zone, edit *zone.Changeset) (sets []wire.RR) {
	vacated := map[string]bool{}
	for _, rr := range edit.Del {
		if isAddress(rr.Type) && !has(file, &rr) && !has(cur, &rr) {
			vacated[setKey(&rr)] = true
		}
	}
	for _, rr := range edit.Add {
		if len(vacated) > 0 && vacated[setKey(&rr)] && !has(before, &rr) && !has(cur, &rr) {
			delete(vacated, setKey(&rr))
			sets = append(sets, rr)
		}
	}
	return sets
}

// traceReplacements follows the file's addresses through the journal, in which one version has removed an address and
// added its replacement. Both maps are keyed by zone.RecordKey. What the journal does not show counts as only added.
func (st *Storage) traceReplacements(apex wire.Domain, ofFile map[string]standsFor) map[string]standsFor {
	if st.o.Store == nil {
		return nil
	}
	info, err := st.o.Store.Zone(apex)
	if err != nil {
		return nil
	}
	traced := map[string]standsFor{}
	err = st.o.Store.Journal(apex, info.Oldest, func(c *zonestore.Change) error {
		removed, added := keyAddresses(c.Del), keyAddresses(c.Add)
		replaced := map[string]standsFor{} // by RRset
		for key, set := range removed {
			if added[key] == "" { // otherwise only its TTL has changed
				replaced[set] |= ofFile[key] | traced[key]
				delete(traced, key)
			}
		}
		for key, set := range added {
			if removed[key] == "" && replaced[set] != 0 && ofFile[key] == 0 {
				traced[key] = replaced[set]
			}
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return traced
}

// keyAddresses maps the key of each address record to that of its RRset.
func keyAddresses(list []wire.RR) map[string]string {
	keys := map[string]string{}
	for i := range list {
		if rr := &list[i]; isAddress(rr.Type) {
			keys[zone.RecordKey(rr)] = setKey(rr)
		}
	}
	return keys
}
