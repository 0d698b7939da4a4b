package daemon

import (
	"errors"
	"fmt"
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
	"geodns/internal/server/control"
	"geodns/internal/zonestore"
)

// shownLines limits the lists of added and deleted records in a rollback result.
const shownLines = 20

// Rollback publishes the records of an older version as a new version.
func (d *instance) Rollback(name string, o control.RollbackRequest, by string) (control.RollbackResult, error) {
	res := control.RollbackResult{To: o.Serial, DryRun: o.DryRun, Del: []string{}, Add: []string{}}
	apex, z, err := d.zoneNamed(name)
	if err != nil {
		return res, err
	}
	res.Zone = wire.NameString(apex)
	if err := d.mayRollBack(apex, z, &res); err != nil {
		return res, err
	}
	var editions []publish.Version
	edited := d.publisher.Edit(apex, zonestore.FromCommand, func(cur *zone.Zone) []publish.Version {
		var next *zone.Zone
		var changes *zone.Changeset
		if next, changes, err = d.rolledBack(apex, cur, &res); err != nil || next == nil || o.DryRun {
			return nil
		}
		editions = []publish.Version{{Zone: next, Changes: changes, By: by, Note: fmt.Sprintf("rollback to %d", o.Serial), Rollback: true}}
		return editions
	})
	var steering *publish.SteeringError
	switch {
	case err != nil:
		return res, err
	case errors.As(edited, &steering):
		return res, fmt.Errorf("cannot roll back to serial %d of %s because that version now has a steering error: %w", o.Serial, res.Zone, edited)
	case edited != nil:
		return res, edited
	}
	if !res.Same && !o.DryRun {
		res.After = editions[0].Zone.Serial()
		d.sync.rolledBack.Store(string(apex), nil)
		d.merges.Delete(mergeKey{string(apex), ruleDropped})
		d.commandsChanged() // drained sites may have been added or removed
	}
	return res, nil
}

// rollbackWarning returns a warning if a rolled-back zone differs from its file, ignoring merged updates.
func (d *instance) rollbackWarning(apex string) string {
	if _, was := d.sync.rolledBack.Load(apex); !was {
		return ""
	}
	d.publisher.WaitStored([]byte(apex)) // finish pending writes before reading the store below
	merged := d.sync.rules.Load().zone([]byte(apex)).Updates != nil
	if !d.publisher.DiffersFromFile([]byte(apex)) || merged && !d.publisher.Rewound([]byte(apex)) {
		d.sync.rolledBack.Delete(apex)
		return ""
	}
	name := wire.NameString([]byte(apex))
	if merged {
		return name + " was rolled back: its file still has the reverted edits, which will be reapplied the next time the file changes; fix the file or run geodns zone export --write " + name
	}
	return name + " was changed by a rollback or dynamic updates: its file differs and will replace the served version when next edited; fix the file or run geodns zone export --write " + name
}

// updatesEnded handles a reload that disables dynamic updates. It returns a warning for each
// affected zone whose updates are not in its file.
func (d *instance) updatesEnded(before *rules) (list []string) {
	now := d.sync.rules.Load()
	for s := range d.holder.Load().Zones.Each {
		apex := s.Apex()
		if before.zone(apex).Updates == nil || now.zone(apex).Updates != nil || now.secondary(apex) || s.Zone == nil {
			continue
		}
		key := string(apex)
		d.sync.rolledBack.Store(key, nil)
		if text := d.rollbackWarning(key); text != "" {
			list = append(list, text)
		}
	}
	slices.Sort(list)
	return list[:min(len(list), maxReasons)]
}

// rollbackWarnings lists the rolled-back zones whose files have not been corrected.
func (d *instance) rollbackWarnings() (list []string) {
	d.sync.rolledBack.Range(func(apex, _ any) bool {
		if text := d.rollbackWarning(apex.(string)); text != "" {
			list = append(list, text)
		}
		return len(list) < maxReasons
	})
	slices.Sort(list)
	return list
}

// mayRollBack returns an error if a zone can't be rolled back. It also sets res.File and
// res.Merged.
func (d *instance) mayRollBack(apex []byte, z *zone.Zone, res *control.RollbackResult) error {
	rules := d.sync.rules.Load()
	if rules.secondary(apex) {
		return fmt.Errorf("cannot roll back %s: it is a secondary zone, so the next transfer would undo the rollback; roll it back on the primary", res.Zone)
	}
	res.File = d.zones.StateOf(res.Zone).File
	res.Merged = rules.zone(apex).Updates != nil
	switch {
	case d.wasRemoved(apex):
		return fmt.Errorf("cannot roll back %s: the zone was removed; run geodns zone restore %s first", res.Zone, res.Zone)
	case z == nil:
		return errNoVersion(apex)
	case res.File == "":
		return fmt.Errorf("cannot roll back %s: it is a generated catalog zone (catalog.produce)", res.Zone)
	case z.Signed():
		return fmt.Errorf("cannot roll back %s: the zone is signed, so a new serial would invalidate the SOA signature; export the older version, sign it, and save it as %s", res.Zone, res.File)
	case hasDigest(z) && !rules.zone(apex).sealed:
		return fmt.Errorf("cannot roll back %s: a new serial would invalidate its ZONEMD record; set \"zonemd: make\" for the zone in the configuration, or export the older version and save it as %s", res.Zone, res.File)
	case !res.Merged && rules.zone(apex).strict:
		return fmt.Errorf("cannot roll back %s: \"serial: strict\" requires the serial to come from the zone file; export the older version, raise its serial, and save it as %s", res.Zone, res.File)
	}
	return nil
}

func hasDigest(z *zone.Zone) bool {
	_, ok := z.ApexNode().Set(zonemd.Type)
	return ok
}

// rolledBack builds the rollback version and records its changes in res. It returns nil if nothing
// changes.
func (d *instance) rolledBack(apex []byte, cur *zone.Zone, res *control.RollbackResult) (*zone.Zone, *zone.Changeset, error) {
	res.Before, res.After = cur.Serial(), cur.Serial()
	undo, err := d.undoChanges(apex, cur, res.To)
	if err != nil {
		return nil, nil, err
	}
	next, changes, err := publish.Rollback(cur, undo)
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("cannot roll back to serial %d of %s: %w", res.To, res.Zone, err)
	case next == nil:
		res.Same = true
		return nil, nil, nil
	}
	res.After = d.publisher.NewestSerial(cur) + 1
	// Both lists start with the SOA.
	del, add := changes.Del[1:], changes.Add[1:]
	res.DelAll, res.AddAll = len(del), len(add)
	res.Del, res.Add = recordLines(del, shownLines), recordLines(add, shownLines)
	withOld, _, err := publish.WithSerial(next, cur.Serial())
	if err != nil {
		return nil, nil, err
	}
	a, b := withOld.SOA(), cur.SOA()
	res.SOA = a.TTL != b.TTL || string(a.Data) != string(b.Data)
	if !res.DryRun {
		return next, changes, nil
	}
	_, problems := d.publisher.Compile(next, nil)
	if err := publish.Failure(problems); err != nil {
		return nil, nil, fmt.Errorf("cannot roll back to serial %d of %s because that version now has a steering error: %w", res.To, res.Zone, err)
	}
	return next, changes, nil
}
