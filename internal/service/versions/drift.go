package versions

import (
	"cmp"
	"errors"
	"fmt"

	"geodns/internal/base/humanize"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// Diff returns what updates have changed since a zone's file was merged.
func (vs *Commands) Diff(name string) (control.ZoneDiff, error) {
	apex, _, err := vs.Find(name)
	if err != nil {
		return control.ZoneDiff{}, err
	}
	z := vs.Publisher.Settled(apex)
	if z == nil {
		return control.ZoneDiff{}, ErrNoVersion(apex)
	}
	vs.Publisher.Storage.WaitStored(apex)
	c, err := vs.compareWithFile(z)
	if err != nil {
		return control.ZoneDiff{}, err
	}
	d := control.ZoneDiff{
		Zone: apex.String(), Serial: z.Serial(),
		Missing: allOf(c.Missing), Replaced: allOf(c.Replaced), Added: allOf(c.Added),
	}
	if state := vs.Dir.StateOf(d.Zone); !state.Broken.IsZero() {
		d.Differs = "the file has been refused, so this compares with its last good version; see geodns zone status " + d.Zone
	} else if state.File != "" {
		d.Differs = vs.Files.ZoneOf(&state).Differs
	}
	return d, nil
}

func (vs *Commands) compareWithFile(z *zone.Zone) (*publish.FileComparison, error) {
	name := wire.NameString(z.Apex())
	c, err := vs.Publisher.Storage.CompareWithFile(z)
	switch {
	case errors.Is(err, publish.ErrNoBaseline) && vs.Settings.Secondary(z.Domain()):
		return nil, fmt.Errorf("%s is a secondary zone; run this command on its primary%s",
			name, humanize.Aside(vs.Settings.PrimaryOf(z.Domain())))
	case errors.Is(err, publish.ErrNoBaseline):
		return nil, fmt.Errorf("cannot compare %s with its file: %w; compare the file with geodns zone export %[1]s instead", name, err)
	}
	return c, err
}

func allOf(list []wire.RR) control.RecordList {
	return control.RecordList{First: append([]string{}, zonefile.Lines(list, control.MaxLines)...), All: len(list)}
}

// Revert puts the records of a zone's file back, and keeps all other updates.
func (vs *Commands) Revert(name string, o control.RevertRequest, by string) (control.RevertResult, error) {
	apex, _, err := vs.Find(name)
	if err != nil {
		return control.RevertResult{}, err
	}
	res := control.RevertResult{Zone: apex.String(), DryRun: o.DryRun, Removed: allOf(nil), Added: allOf(nil)}
	if vs.Settings.Secondary(apex) {
		return res, fmt.Errorf("cannot revert %s: it is a secondary zone; revert it on the primary%s",
			res.Zone, humanize.Aside(vs.Settings.PrimaryOf(apex)))
	}
	owners, err := ownersIn(apex, o.Names)
	if err != nil {
		return res, err
	}
	var editions []publish.Version
	edited := vs.Publisher.Edit(apex, publish.KindRevert, func(cur *zone.Zone) []publish.Version {
		var v publish.Version
		if v, err = vs.reverted(cur, owners, o.DropUpdates, &res); err == nil && v.Zone != nil && !o.DryRun {
			v.By, v.Note = by, "revert to the file"
			editions = []publish.Version{v}
		}
		return editions
	})
	if err = cmp.Or(err, edited); err != nil {
		return res, fmt.Errorf("cannot revert %s: %w", res.Zone, err)
	}
	if editions != nil {
		res.After = editions[0].Zone.Serial()
		vs.Publisher.State.Refresh() // drained sites may have come back
		if !vs.Files.Merges(apex) {
			vs.Files.Reread(apex) // from now on, the file alone makes the zone
		}
	}
	return res, nil
}

// reverted returns the version after a revert, whose Zone is nil if nothing changes. It describes the changes in res.
func (vs *Commands) reverted(cur *zone.Zone, owners [][]byte, dropAll bool, res *control.RevertResult) (v publish.Version, err error) {
	res.Before, res.After = cur.Serial(), cur.Serial()
	c, err := vs.compareWithFile(cur)
	if err != nil {
		return v, err
	}
	res.Left = len(c.Replaced)
	revert := c.Revert
	if dropAll {
		revert = c.DropUpdates
	}
	if v.Zone, v.Changes, err = revert(owners); err != nil || v.Zone == nil {
		return v, err
	}
	res.Removed = allOf(publish.Authored(cur, v.Changes.Del))
	res.Added = allOf(publish.Authored(v.Zone, v.Changes.Add))
	after, err := vs.compareWithFile(v.Zone)
	if err == nil {
		res.Left = len(after.Replaced)
	}
	return v, err
}

// ownersIn parses names as a zone file would, except that one which ends with the zone's name needs no final dot.
func ownersIn(apex wire.Domain, names []string) (owners [][]byte, err error) {
	for _, name := range names {
		owner, err := zonefile.ParseNameLower(name, []byte{0})
		if err != nil || !wire.HasSuffix(owner, []byte(apex)) {
			owner, err = zonefile.ParseNameLower(name, []byte(apex))
		}
		if err != nil || !wire.HasSuffix(owner, []byte(apex)) {
			return nil, fmt.Errorf("%q is not a name in %s; expected something like www or @", name, apex.String())
		}
		owners = append(owners, owner)
	}
	return owners, nil
}

// FilesDeleted removes those of the named zones that a promoted server serves without a file.
func (vs *Commands) FilesDeleted(o control.FilesDeletedRequest) (control.Reload, error) {
	r := vs.Files.Deleted(o.Zones)
	vs.Files.NoteReplaced(o.Replaced) // after the scan, which could accept an old file again
	return r, nil
}
