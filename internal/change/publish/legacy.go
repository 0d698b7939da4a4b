package publish

import (
	"hash/fnv"
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
	"geodns/internal/zonestore"
)

// rebuildUnstored returns the newest version of a zone whose records the store lacks, as formats 1.1
// and 1.2 do for zones from files. The history can only continue from that version. It is the file
// plus the generated records, which the journal and the commands in force provide. The result is nil
// unless the stored hashes confirm it, for example if the file has changed.
func (p *Publisher) rebuildUnstored(d *draft) *zone.Zone {
	j, err := p.Storage.readJournal(d)
	if err != nil {
		return nil
	}
	generated := slices.Collect(maps.Values(j.generated))
	for _, rr := range p.oldStateRecords(d) {
		if !j.changed[string(rr.Owner)] {
			generated = append(generated, rr) // the command is older than the journal
		}
	}
	// Format 1.1 stored the two hashes combined. It could count a new failover's first decision twice:
	// with the file, and with the change that added it.
	stored := d.kept.source.FileHash ^ d.kept.source.Commands
	rebuilt := d.file.FileHash ^ stateHash(d.file.Zone, generated)
	if !j.added[stored^rebuilt] { // the hashes must be equal, or differ by what one change added
		return nil
	}
	z, _, err := WithSerial(d.file.Zone, d.kept.serial)
	if err != nil {
		return nil
	}
	old := &draft{rules: d.rules, unsealed: true}
	if old.zone, err = z.Apply(&zone.Changeset{Del: d.staleDigests(z), Add: generated}); err != nil {
		return nil
	}
	// If the zone had a digest, its changes in the journal have provided that. Without changes, the configuration decides.
	if len(j.changed) == 0 {
		if err := old.seal(); err != nil {
			return nil
		}
	}
	return old.zone
}

// journalSummary is what a journal reveals of its zone's generated records.
type journalSummary struct {
	generated map[string]wire.RR // the _state and ZONEMD records that it adds and keeps
	changed   map[string]bool    // the owners of all changed records
	added     map[uint64]bool    // 0, and the stateHash of each change's additions
}

func (st *Storage) readJournal(d *draft) (journalSummary, error) {
	z := d.file.Zone
	j := journalSummary{map[string]wire.RR{}, map[string]bool{}, map[uint64]bool{0: true}}
	info, err := st.o.Store.Zone(z.Domain())
	if err != nil || info.Oldest == info.Newest.Serial {
		return j, err
	}
	return j, st.o.Store.Journal(z.Domain(), info.Oldest, func(c *zonestore.Change) error {
		for _, rr := range c.Del {
			j.changed[string(rr.Owner)] = true
			delete(j.generated, zone.RecordKey(&rr))
		}
		for _, rr := range c.Add {
			j.changed[string(rr.Owner)] = true
			if IsStateName(z, rr.Owner) || (rr.Type == zonemd.Type && d.seals(z)) {
				j.generated[zone.RecordKey(&rr)] = rr
			}
		}
		j.added[stateHash(z, c.Add)] = true
		return nil
	})
}

// stateHash returns the hash that formats 1.1 and 1.2 stored for the _state records in list.
func stateHash(z *zone.Zone, list []wire.RR) (hash uint64) {
	for _, rr := range list {
		if IsStateName(z, rr.Owner) {
			sum := fnv.New64a()
			sum.Write(slices.Concat(rr.Owner, rr.Data))
			hash ^= sum.Sum64()
		}
	}
	return hash
}

// oldStateRecords returns the commands in force, with only the tags that formats 1.1 and 1.2 had.
func (p *Publisher) oldStateRecords(d *draft) (list []wire.RR) {
	if d.program == nil {
		return nil
	}
	for i := range d.program.Commands {
		if c := &d.program.Commands[i]; c.Drain {
			list = append(list, stateRecord(d.file.Zone, c.Name, &steertxt.State{Drain: true, From: c.From, Until: c.Until, Reason: c.Reason}))
		}
	}
	for owner, step := range p.conditions.ManualSteps(d.program) {
		list = append(list, stateRecord(d.file.Zone, []byte(owner), &steertxt.State{Active: step}))
	}
	return list
}
