package versions

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/files"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// Restore recovers a zone whose newest version is lost, from salvaged data or from its file. The
// new serial is newer than any served before.
func (vs *Commands) Restore(name string, o control.RestoreRequest, by string) (control.RestoreResult, error) {
	res := control.RestoreResult{DryRun: o.DryRun, FromFile: o.FromFile, Workflow: vs.Settings.Workflows().Zones}
	apex, kept, err := vs.Find(name)
	e, unknown := errors.AsType[*control.NotServedError](err)
	if unknown && res.Workflow == problem.Pulled {
		return res, fmt.Errorf("%w; if the zone was removed, %s", err, res.Workflow.RestoreZone(e.Zone))
	}
	if unknown && len(vs.Settings.Config().Catalog.Consume) > 0 {
		return res,
			fmt.Errorf("no version of %s is stored here; if it was a catalog member, run geodns zone restore on its primary", e.Zone)
	}
	if errors.Is(err, zonestore.ErrCorrupt) {
		return res, fmt.Errorf("%w; the zone was removed, so put its file back first; "+
			"if it was a secondary zone, configure it again to transfer it", err)
	}
	if err != nil {
		return res, err
	}
	res.Zone = apex.String()
	isRemovalHeld := vs.Dir.StateOf(res.Zone).Missing
	if isRemovalHeld && res.Workflow == problem.Pulled { // a written file would stand in the way of a pull
		return res, fmt.Errorf("%s is still served; to bring its file back, %s", res.Zone, res.Workflow.RestoreZone(res.Zone))
	}
	if (isRemovalHeld || vs.Store.WasRemoved(apex)) && vs.Store.Lost(apex) == nil {
		return vs.restoreRemoved(kept, res)
	}
	vs.Files.Lock()
	defer vs.Files.Unlock()
	if vs.Store.Lost(apex) == nil {
		return res, fmt.Errorf(
			"%s has not lost any updates, so there is nothing to restore; use geodns zone rollback to return to an older version", res.Zone)
	}
	if err := vs.Publisher.Admit(publish.KindRestore, publish.Change{Apex: apex}, false); err != nil {
		return res, err
	}
	return vs.restoreLost(apex, res, by)
}

// restoreLost serves a zone that has lost updates. The caller must hold vs.Files.
func (vs *Commands) restoreLost(apex wire.Domain, res control.RestoreResult, by string) (control.RestoreResult, error) {
	info, err := vs.Store.DB.Zone(apex)
	if err != nil {
		return res, err
	}
	// The shrink limit applies to the file's edits, unless the operator has chosen the file. A forced scan
	// lasts, so a dry run makes none.
	scan := zonedir.ScanOptions{All: true, Force: res.FromFile && !res.DryRun}
	file, err := vs.zoneFile(res.Zone, scan, res.FromFile)
	if err != nil && res.FromFile {
		return res, err
	} else if err != nil {
		res.FileError = err.Error()
	}
	s := publish.Salvaged{Zone: file, File: file, FileHash: vs.Dir.StateOf(res.Zone).Source, FromFile: res.FromFile}
	salvaged, _, err := vs.Store.DB.ContentZone(apex, zonestore.Current)
	if !res.FromFile {
		if err != nil {
			return res, fmt.Errorf("cannot restore %s from the corrupt store (%w); use --from-file to restore it from its zone file",
				res.Zone, err)
		}
		s.Zone, s.Parent = salvaged, lineage.VersionOf(salvaged)
	}
	if s.Zone, _, err = publish.WithSerial(s.Zone, vs.Publisher.SerialAfterLoss(apex, info.Newest.Serial, salvaged)); err != nil {
		return res, err
	}
	edits, rest, err := vs.Publisher.CompareSalvaged(s)
	if err != nil {
		return res, fmt.Errorf("cannot merge the file of %s (%w); use --from-file to restore the zone from it", res.Zone, err)
	}
	res.Lost = info.Newest.Serial
	res.Serial = s.Zone.Serial()
	res.Records = s.Zone.Records()
	res.Shared = len(vs.Settings.Config().Fleet.Servers) > 1
	res.Added, res.Removed = listOf(edits.Add), listOf(edits.Del)
	res.OnlyInFile, res.OnlyServed = listOf(rest.Add), listOf(rest.Del)
	if !edits.Empty() && vs.Settings.Zones().Settings(apex).Strict && !wire.NewerSerial(file.Serial(), res.Serial) {
		stale := &publish.SerialError{Apex: apex, Own: file.Serial(), Served: res.Serial}
		noteRefusal(&res, stale.Error()+"; "+stale.Remedy())
	}
	if err := vs.Publisher.Signer.Ready(s.Zone); err != nil || res.DryRun {
		return res, err
	}
	var report func([]steer.Problem) // loading the file logs its problems
	if s.File == nil {
		report = vs.Store.CopyProblemLogger(apex)
	}
	if err := vs.Publisher.Reinstate(s, !edits.Empty(), by, report); err != nil {
		return res, err
	}
	vs.Store.Recovered(apex)
	vs.Publisher.State.Refresh()
	if s.File == nil {
		return res, nil
	}
	scan.Names = []string{vs.Dir.Name(vs.Dir.StateOf(res.Zone).File)}
	results, err := vs.Files.Load(files.Options{ScanOptions: scan}) // merges the file's edits
	if _, refused := vs.zoneIn(results, res.Zone); refused != nil && len(results) > 0 {
		noteRefusal(&res, refused.Error())
	}
	return res, err
}

// noteRefusal replaces the merged edits in res by the reason why they are not merged.
func noteRefusal(res *control.RestoreResult, why string) {
	res.FileError = why
	res.Added, res.Removed = control.RecordList{}, control.RecordList{}
}

func listOf(list []wire.RR) control.RecordList {
	if len(list) == 0 {
		return control.RecordList{}
	}
	return control.RecordList{First: zonefile.Lines(list, humanize.MaxListed), All: len(list)}
}

// restoreRemoved recreates a zone's deleted file, and serves the zone.
func (vs *Commands) restoreRemoved(z *zone.Zone, res control.RestoreResult) (control.RestoreResult, error) {
	switch {
	case z == nil:
		return res, fmt.Errorf("cannot restore %s: the zone was removed and has no stored version", res.Zone)
	case res.FromFile:
		return res, fmt.Errorf("%s was removed and has no zone file: omit --from-file", res.Zone)
	case vs.Settings.Config().Fleet.Follows(): // the file would not be loaded, and would stand in the way of a pull
		return res, fmt.Errorf("only the primary can restore %s: %s",
			res.Zone, res.Workflow.Revert("run geodns promote here first, or bring its file back from git"))
	case vs.Publisher.QueryACLs.Discloses(z, vs.Settings.Zones().Zone(z.Domain()).Access):
		return res, fmt.Errorf("%s was private, and would come back open to everyone: %s; geodns zone export %[1]s prints its records",
			res.Zone, res.Workflow.Revert(problem.InPlace.Apply("first restore its query-allow")))
	}
	z, err := vs.asFile(z)
	if err != nil {
		return res, err
	}
	info, err := vs.Store.DB.Zone(z.Domain())
	if err != nil {
		return res, err
	}
	name := vs.Store.GuessFileName(&info)
	res.File = filepath.Join(vs.Settings.Start.Zones, name)
	res.Serial = z.Serial()
	res.Records = z.Records()
	if res.DryRun {
		return res, nil
	}
	var text bytes.Buffer
	if err := Write(&text, z); err != nil {
		return res, err
	}
	_ = os.MkdirAll(filepath.Dir(res.File), 0o755) // writeAtomically reports a failure
	if err := writeAtomically(res.File, text.Bytes(), nil); err != nil {
		return res, fmt.Errorf("%w; %s", err, res.Workflow.Revert("run geodns zone export "+res.Zone+" to print the zone"))
	}
	vs.Files.ReloadZones(files.Options{ScanOptions: zonedir.ScanOptions{Names: []string{name}}})
	if served := vs.Publisher.Serving(z.Domain()); served != nil {
		res.Serial = served.Serial()
		return res, nil
	}
	return res, fmt.Errorf("wrote %s, but zone %s is still not served: see geodns zone status", res.File, res.Zone)
}

// zoneFile reads a zone's file, with anySize even if the shrink limit refuses it. The caller must hold vs.Files.
func (vs *Commands) zoneFile(name string, scan zonedir.ScanOptions, anySize bool) (*zone.Zone, error) {
	file := vs.Dir.StateOf(name).File
	if file == "" {
		return nil, fmt.Errorf("%s has no zone file", name)
	}
	scan.Names = []string{vs.Dir.Name(file)}
	results, err := vs.Dir.Scan(scan)
	if errors.Is(err, zonedir.ErrPostponed) {
		return nil, errors.New("git has changed the configuration, so no zone file is read until geodns reload succeeds")
	}
	if anySize && slices.ContainsFunc(results, func(r zonedir.Result) bool { return r.Shrunk }) {
		fresh := zonedir.New(vs.Settings.Start.Zones) // it knows no earlier size
		fresh.Configure(vs.Settings.Config())
		results, err = fresh.Scan(scan)
	}
	z, refused := vs.zoneIn(results, name)
	if refused != nil {
		return nil, errors.Join(refused, err)
	}
	return z, nil
}

// zoneIn returns a zone from the results of a scan, or why its file was refused.
func (vs *Commands) zoneIn(results []zonedir.Result, name string) (*zone.Zone, error) {
	for i := range results {
		if r := &results[i]; r.Zone != nil && r.Apex.String() == name {
			return r.Zone, nil
		}
	}
	state := vs.Dir.StateOf(name)
	if state.File == "" {
		return nil, fmt.Errorf("%s has no zone file", name)
	} else if state.First.Message != "" {
		// geodns check does not see every cause, such as a missing DNSSEC key.
		return nil, state.First
	}
	return nil, fmt.Errorf("%s has errors: run geodns check for details", state.File)
}
