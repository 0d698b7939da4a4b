package versions

import (
	"errors"
	"fmt"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/dns/zonemd"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// shownLines limits the lists of added and deleted records in a rollback result.
const shownLines = 20

// Rollback publishes the records of an older version as a new version.
func (vs *Commands) Rollback(name string, o control.RollbackRequest, by string) (control.RollbackResult, error) {
	res := control.RollbackResult{To: o.Serial, DryRun: o.DryRun, Del: []string{}, Add: []string{}}
	apex, z, err := vs.Find(name)
	if err != nil {
		return res, err
	}
	res.Zone = apex.String()
	res.Workflow = vs.Settings.Workflows().Zones
	if err := vs.mayRollBack(apex, z, &res); err != nil {
		return res, err
	}
	if o.DryRun {
		_, _, err := vs.rolledBack(apex, z, &res)
		return res, err
	}
	before := vs.servedProgram(apex)
	var editions []publish.Version
	edited := vs.Publisher.Edit(apex, publish.KindRollback, func(cur *zone.Zone) []publish.Version {
		var next *zone.Zone
		var changes *zone.Changeset
		if next, changes, err = vs.rolledBack(apex, cur, &res); err != nil || next == nil {
			return nil
		}
		editions = []publish.Version{{Zone: next, Changes: changes, By: by, Force: o.Force, Note: zonestore.RollbackNote(o.Serial)}}
		return editions
	})
	switch {
	case err != nil:
		return res, err
	case errors.As(edited, new(*publish.SteeringError)):
		return res, fmt.Errorf("cannot roll back to serial %d of %s because that version now has a steering error: %w",
			o.Serial, res.Zone, edited)
	case errors.As(edited, new(*publish.RiskError)):
		return res, fmt.Errorf("cannot roll back to serial %d of %s: %w", o.Serial, res.Zone, edited)
	case edited != nil:
		return res, edited
	}
	if !res.Same {
		res.After = editions[0].Zone.Serial()
		vs.Files.RolledBack(apex)
		vs.Publisher.Storage.WaitStored(apex)
		res.Merged = vs.Files.Merges(apex)
		res.OnlyUpdates = res.Merged && !vs.Publisher.Storage.Rewound(apex)
		problem.AppendWarnings(&res.Warnings, &res.WarningCommands, append(vs.Judge.RiskWarnings(apex), vs.Files.PrivacyWarnings(apex)...)...)
		res.Warnings = append(res.Warnings, before.WarnOfLostManual(editions[0].Zone, vs.servedProgram(apex))...)
		vs.Publisher.State.Refresh() // drained sites may have been added or removed
	}
	return res, nil
}

func (vs *Commands) servedProgram(apex wire.Domain) *steer.Program {
	return vs.Snapshot.Load().Zones.Named(apex).Program()
}

// mayRollBack returns an error if a zone can't be rolled back. It also sets res.File and
// res.Merged.
func (vs *Commands) mayRollBack(apex wire.Domain, z *zone.Zone, res *control.RollbackResult) error {
	rules := vs.Settings.Zones()
	if rules.Secondary(apex) {
		return fmt.Errorf(
			"cannot roll back %s: it is a secondary zone, so the next transfer would undo the rollback; roll it back on the primary%s",
			res.Zone, humanize.Aside(vs.Settings.PrimaryOf(apex)))
	}
	res.File = vs.Dir.StateOf(res.Zone).File
	res.Merged = vs.Files.Merges(apex)
	switch {
	case vs.Store.WasRemoved(apex):
		return fmt.Errorf("cannot roll back %s: the zone was removed; %s first", res.Zone, res.Workflow.RestoreZone(res.Zone))
	case z == nil:
		return ErrNoVersion(apex)
	case res.File == "" && !rules.Lists(apex):
		return fmt.Errorf("cannot roll back %s: it has no file here; see geodns status", res.Zone)
	case res.File == "":
		return fmt.Errorf("cannot roll back %s: it is a generated catalog zone (catalog.produce)", res.Zone)
	case dnssec.Presigned(z):
		return fmt.Errorf("cannot roll back %s: the zone is signed, so a new serial would invalidate the SOA signature; "+
			"export the older version, sign it, and save it as %s", res.Zone, res.File)
	case z.Set([]byte(apex), zonemd.Type).Records != nil && !rules.Zone(apex).Sealed:
		return fmt.Errorf("cannot roll back %s: a new serial would invalidate its ZONEMD record; "+
			"set \"zonemd: make\" for the zone in the configuration, or export the older version and save it as %s", res.Zone, res.File)
	case !res.Merged && rules.Zone(apex).Strict:
		return fmt.Errorf("cannot roll back %s: \"serial: strict\" requires the serial to come from the zone file; "+
			"export the older version, raise its serial, and save it as %s", res.Zone, res.File)
	}
	return nil
}

// rolledBack builds the rollback version and records its changes in res. It returns nil if nothing
// changes.
func (vs *Commands) rolledBack(apex wire.Domain, cur *zone.Zone, res *control.RollbackResult) (*zone.Zone, *zone.Changeset, error) {
	res.Before, res.After = cur.Serial(), cur.Serial()
	undo, err := vs.undoChanges(apex, cur, res.To)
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
	res.After = vs.Publisher.NewestSerial(cur) + 1
	// Both lists start with the SOA.
	del := publish.Authored(cur, changes.Del[1:])
	add := slices.DeleteFunc(slices.Clone(changes.Add[1:]), func(rr wire.RR) bool { return publish.IsStateName(cur, rr.Owner) })
	res.DelAll, res.AddAll = len(del), len(add)
	res.DelDynamic = len(vs.Publisher.Storage.Dynamic(cur, del))
	res.Del, res.Add = zonefile.Lines(del, shownLines), zonefile.Lines(add, shownLines)
	res.SOA = !publish.SameSOA(next, cur)
	if !res.DryRun {
		return next, changes, nil
	}
	if list := publish.CarriedList(next); !list.Covers(publish.CarriedList(cur)) {
		res.Warnings = []string{fmt.Sprintf("that version was private, so only the clients in %v would get answers", list.Networks)}
	}
	program, problems := vs.Publisher.CompileFile(next, cur, nil)
	if err := publish.Failure(problems); err != nil {
		return nil, nil, fmt.Errorf("cannot roll back to serial %d of %s because that version now has a steering error: %w",
			res.To, res.Zone, err)
	}
	res.Warnings = append(res.Warnings, vs.servedProgram(apex).WarnOfLostManual(next, program)...)
	return next, changes, nil
}
