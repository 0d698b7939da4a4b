package admin

import (
	"errors"
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/changeguard"
	"geodns/internal/service/files"
	"geodns/internal/service/member"
	"geodns/internal/service/primary"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
	"geodns/internal/service/versions"
)

// zoneCommands carries out the commands that act on one zone.
type zoneCommands struct {
	Settings  *settings.Current
	Dir       *zonedir.Dir
	Publisher *publish.Publisher
	Primary   *primary.Primary
	Secondary *secondary.Secondary
	Files     *files.Loader
	Judge     *changeguard.Judge
	Member    *member.Member // nil without fleet.servers
	Versions  *versions.Commands

	zones *ZoneReader
}

// Retransfer refreshes a secondary zone immediately.
func (zc *zoneCommands) Retransfer(name string, full bool) error {
	apex, _, err := zc.Versions.Find(name)
	if err != nil {
		return err
	}
	return zc.Secondary.Refresher().Retransfer(apex, full)
}

// Notify resends NOTIFY to a zone's secondaries.
func (zc *zoneCommands) Notify(name string) ([]control.NotifyStatus, error) {
	apex, _, err := zc.Versions.Find(name)
	if err != nil {
		return nil, err
	}
	z := zc.Publisher.Serving(apex)
	if z == nil {
		return nil, versions.ErrNoVersion(apex)
	}
	if err := zc.Primary.Notify(z); err != nil {
		return nil, err
	}
	return zc.Primary.NotifyStatus(apex), nil
}

// FilesCurrent loads the files of those of the named zones that a promoted server holds.
func (zc *zoneCommands) FilesCurrent(o control.FilesCurrentRequest) (control.Reload, error) {
	r := zc.Files.AcceptHeld(o.Zones)
	for _, z := range r.Changed {
		r.Warn(zc.Judge.RiskWarnings(zonefile.Apex(z.Name))...)
		r.Warn(zc.Files.PrivacyWarnings(zonefile.Apex(z.Name))...)
	}
	return r, nil
}

// RefusedFiles returns the zones whose files are broken or held, those with faults first.
func (zc *zoneCommands) RefusedFiles() []control.Zone { return zc.Files.Broken() }

// ReloadZone reads one zone's file, whether it changed or not. force also confirms the removal of that zone.
func (zc *zoneCommands) ReloadZone(name string, force bool) (control.Reload, error) {
	zones, err := zc.zones.Zones([]string{name})
	if gone, ok := errors.AsType[*control.NotServedError](err); ok && force && len(zc.Judge.RiskWarnings(zonefile.Apex(gone.Zone))) > 0 {
		return zc.acceptRemoved(gone.Zone), nil
	}
	if err != nil {
		return control.Reload{}, err
	}
	var names []string
	for _, z := range zones {
		if z.File != "" {
			names = append(names, zc.Dir.Name(z.File))
		}
	}
	if len(names) == 0 && zc.Settings.FromMembers(zonefile.Apex(zones[0].Name)) && zc.Settings.Config().Fleet.Leads {
		return control.Reload{}, errors.New("no file of " + zones[0].Name + " has been read here; " +
			"if git has deleted the file, run geodns pull first; otherwise see geodns status")
	}
	if primary := zc.Settings.PrimaryOf(zonefile.Apex(zones[0].Name)); len(names) == 0 && primary != "" {
		return control.Reload{}, errors.New("only the primary loads the file of " + zones[0].Name + "; run this command on " + primary)
	}
	if len(names) == 0 {
		return control.Reload{},
			errors.New(zones[0].Name + " has no file here because it is a secondary zone: run geodns zone retransfer to fetch it again; " +
				"to confirm a held change, run " + zc.Settings.Config().Mistakes().ForceHere())
	}
	r := zc.Files.ReloadZones(files.Options{ScanOptions: zonedir.ScanOptions{All: true, Names: names, Force: force}, Reapply: true})
	if force && r.Error == "" {
		apex := zonefile.Apex(zones[0].Name)
		zc.Judge.AcceptZone(apex)
		isLoaded := slices.ContainsFunc(r.Changed, func(z control.Zone) bool { return z.Name == zones[0].Name })
		if isLoaded || r.GoneAll > 0 { // the records that the operator has rescued may be in a file with errors
			zc.Primary.AcceptZone(apex)
		}
		if r.GoneAll > 0 {
			zc.Primary.Catalog.AcceptRemoval(apex)
		}
	}
	// Report problems with this zone only.
	r.Broken = []control.Zone{}
	r.Warn(zc.Judge.RiskWarnings(zonefile.Apex(zones[0].Name))...)
	r.Warn(zc.Files.PrivacyWarnings(zonefile.Apex(zones[0].Name))...)
	now, err := zc.zones.Zones([]string{name})
	if err != nil && len(r.Gone) == 0 {
		return r, err
	}
	for i := range now {
		if now[i].Broken() {
			now[i].Findings = zc.fileFindings(now[i].File)
			r.Broken = append(r.Broken, now[i])
		}
	}
	r.BrokenAll = len(r.Broken)
	return r, nil
}

// acceptRemoved ends the warning about a zone that was removed without a confirmation.
func (zc *zoneCommands) acceptRemoved(name string) control.Reload {
	r := zc.Files.Serially(false, func(r *control.Reload) ([]zonedir.Result, error) {
		zc.Judge.AcceptZone(zonefile.Apex(name))
		r.Gone, r.GoneAll = []string{name}, 1
		return nil, nil
	})
	r.Broken, r.BrokenAll = []control.Zone{}, 0 // those are other zones
	return r
}

func (zc *zoneCommands) fileFindings(file string) []control.Finding {
	for _, z := range zc.Files.Broken() {
		if z.File == file {
			return z.Findings
		}
	}
	return []control.Finding{}
}

// Rollback is that of Versions, with the wait and the warnings that only this package can add.
func (zc *zoneCommands) Rollback(name string, o control.RollbackRequest, by string) (control.RollbackResult, error) {
	r, err := zc.Versions.Rollback(name, o, by)
	r.Warnings = append(r.Warnings, roleWarnings(zc.Member, "the rollback")...)
	if second := zc.Member.SecondCopy(); second != nil && err == nil && !r.DryRun {
		r.Warnings = append(r.Warnings, onlyHereWarnings(zc.Settings, "the rollback", second.AwaitVersion(zonefile.Apex(r.Zone)))...)
	}
	return r, err
}

// Revert is that of Versions, and waits like Rollback.
func (zc *zoneCommands) Revert(name string, o control.RevertRequest, by string) (control.RevertResult, error) {
	r, err := zc.Versions.Revert(name, o, by)
	if second := zc.Member.SecondCopy(); second != nil && err == nil && r.After != r.Before {
		r.Warnings = onlyHereWarnings(zc.Settings, "the revert", second.AwaitVersion(zonefile.Apex(r.Zone)))
	}
	return r, err
}
