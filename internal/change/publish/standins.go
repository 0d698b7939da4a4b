package publish

import (
	"maps"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// A stand-in is an address that an update has put in place of the file's. If an edit then changes that address of the
// file, the later change wins, and the stand-in goes. An address that updates only added stays.
// So does the stand-in if the file merely records an earlier update, as an export does that is committed late.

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

// findStandIns returns the stand-ins in cur that the edit from before to file replaces, and the edit's addresses
// that updates have already added and removed again.
func (st *Storage) findStandIns(before, cur, file *zone.Zone, edit *zone.Changeset) (found, overtaken []wire.RR) {
	sets := findRenumbered(before, cur, file, edit)
	if len(sets) == 0 {
		return nil, nil
	}
	ofFile := map[string]standsFor{}
	for _, set := range sets {
		for _, rr := range recordsAt(before, &set) {
			ofFile[zone.RecordKey(&rr)] = forEdited
			if has(file, &rr) {
				ofFile[zone.RecordKey(&rr)] = forOther
			}
		}
	}
	t := st.traceReplacements(cur.Domain(), ofFile)
	for _, set := range sets {
		served := recordsAt(cur, &set)
		isFromUpdate := func(rr wire.RR) bool { return !has(before, &rr) && !has(file, &rr) }
		isCurrent := func(rr wire.RR) bool { return has(cur, &rr) || t.addedSince[zone.RecordKey(&rr)] == "" }
		if past := slices.DeleteFunc(recordsAt(file, &set), isCurrent); len(past) > 0 && slices.ContainsFunc(served, isFromUpdate) {
			overtaken = append(overtaken, past...)
			continue
		}
		isOnlyAddress := len(recordsAt(before, &set)) == 1 && len(served) == 1 // however many updates that took
		for _, rr := range served {
			if isFromUpdate(rr) && (isOnlyAddress || t.standsFor[zone.RecordKey(&rr)] == forEdited) {
				found = append(found, rr)
			}
		}
	}
	return found, overtaken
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

// trace is what the journal shows of some addresses of a file. Its maps are keyed by zone.RecordKey.
type trace struct {
	standsFor map[string]standsFor
	// addedSince has the RRset of each address that was added while the file's edited address was gone.
	addedSince map[string]string
}

// traceReplacements follows the file's addresses through the journal, in which one version has removed an address and
// added its replacement. What the journal does not show counts as only added.
func (st *Storage) traceReplacements(apex wire.Domain, ofFile map[string]standsFor) trace {
	if st.o.Store == nil {
		return trace{}
	}
	info, err := st.o.Store.Zone(apex)
	if err != nil {
		return trace{}
	}
	t := trace{standsFor: map[string]standsFor{}, addedSince: map[string]string{}}
	err = st.o.Store.Journal(apex, info.Oldest, func(c *zonestore.Change) error {
		t.follow(keyAddresses(c.Del), keyAddresses(c.Add), ofFile)
		return nil
	})
	if err != nil {
		return trace{}
	}
	return t
}

// follow adds one version to the trace.
func (t *trace) follow(removed, added map[string]string, ofFile map[string]standsFor) {
	replaced := map[string]standsFor{} // by RRset
	for key, set := range removed {
		if added[key] != "" { // only its TTL has changed
			continue
		}
		replaced[set] |= ofFile[key] | t.standsFor[key]
		delete(t.standsFor, key)
		if ofFile[key] == forEdited {
			maps.DeleteFunc(t.addedSince, func(_, in string) bool { return in == set })
		}
	}
	for key, set := range added {
		if removed[key] != "" || ofFile[key] != 0 {
			continue
		}
		t.addedSince[key] = set
		if replaced[set] != 0 {
			t.standsFor[key] = replaced[set]
		}
	}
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
