// Package versions owns the commands that show, export, roll back and restore the versions of a zone.
package versions

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/changeguard"
	"geodns/internal/service/files"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// Commands implements the commands of control.Commands that read or replace the versions of a zone.
type Commands struct {
	Settings  *settings.Current
	Dir       *zonedir.Dir
	Snapshot  *snapshot.Current
	Publisher *publish.Publisher
	Store     *persist.Store
	Files     *files.Loader
	Judge     *changeguard.Judge
}

// Find looks up a zone by name. z is nil if the zone exists but has no version.
func (vs *Commands) Find(name string) (apex wire.Domain, z *zone.Zone, err error) {
	parsed, err := zonefile.ParseNameLower(name, []byte{0})
	if err != nil {
		return "", nil, fmt.Errorf("%q is not a valid zone name: %w", name, err)
	}
	apex = wire.Domain(parsed)
	if vs.Snapshot.Load().Zones.Named(apex) == nil {
		if !vs.Store.WasRemoved(apex) {
			return "", nil, &control.NotServedError{Zone: apex.String()}
		}
		vs.Publisher.Storage.WaitStored(apex)
		z, err = vs.Store.DB.LoadZone(apex)
		return apex, z, err
	}
	if z = vs.Publisher.Serving(apex); z == nil && vs.Settings.Secondary(apex) {
		z, _ = vs.Store.DB.LoadZone(apex) // an expired copy may be all that is left of the zone
	}
	return apex, z, nil
}

// ErrNoVersion returns the error for a zone without records.
func ErrNoVersion(apex wire.Domain) error {
	return fmt.Errorf("%s has no records yet: its file has errors or it has not been transferred; see geodns zone status",
		apex.String())
}

// allVersions is a limit large enough to select a zone's entire history.
const allVersions = math.MaxInt32

// History returns the newest n versions of a zone.
func (vs *Commands) History(name string, n int) (control.History, error) {
	apex, z, err := vs.Find(name)
	if err != nil {
		return control.History{}, err
	}
	h := control.History{Zone: apex.String(), Versions: []control.Version{}}
	if z != nil {
		h.Serial = z.Serial()
	}
	list, err := vs.summaries(apex, n+1)
	if h.More = len(list) > n; h.More {
		list = list[:n]
	}
	reachable := true
	for i := range list {
		h.Versions = append(h.Versions, Describe(&list[i], reachable))
		reachable = reachable && !list[i].Cut
	}
	return h, err
}

// summaries waits for pending writes and returns a zone's stored history, which may be empty.
func (vs *Commands) summaries(apex wire.Domain, n int) ([]zonestore.Summary, error) {
	if err := vs.Store.RequireDurable(); err != nil {
		return nil, err
	}
	vs.Publisher.Storage.WaitStored(apex)
	list, err := vs.Store.DB.History(apex, n)
	if errors.Is(err, zonestore.ErrNotFound) {
		return nil, nil
	}
	return list, err
}

// Describe converts a stored version. reachable is true if it can be rebuilt.
func Describe(s *zonestore.Summary, reachable bool) control.Version {
	return control.Version{
		Serial: s.Serial, From: s.From, At: s.At, Origin: string(s.Origin), By: s.By, Note: s.Note, Rollback: s.IsRollback(),
		Added: max(0, s.Add-1), Deleted: max(0, s.Del-1), Initial: s.Whole, DiffOmitted: s.Cut, Reachable: reachable,
	}
}

// searchedVersions limits the history that SerialWith reads.
const searchedVersions = 20

// SerialWith returns the serial to roll back to, to restore a recently deleted record. found is false
// if this server cannot roll back to such a version. It does not wait for writes.
func (vs *Commands) SerialWith(name string, record func(wire.RR) bool) (serial uint32, found bool) {
	apex, z, err := vs.Find(name)
	if err != nil || vs.mayRollBack(apex, z, &control.RollbackResult{Zone: apex.String()}) != nil {
		return 0, false
	}
	list, _ := vs.Store.DB.History(apex, searchedVersions) // an unreadable history has no such version
	for _, v := range list {
		err := vs.Store.DB.Journal(apex, v.From, func(c *zonestore.Change) error {
			found = slices.ContainsFunc(c.Del, record)
			return errStopScan
		})
		if found || !errors.Is(err, errStopScan) {
			return v.From, found
		}
	}
	return 0, false
}

// errStopScan stops a journal scan early.
var errStopScan = errors.New("the scan was stopped")

func isSignature(rr wire.RR) bool {
	return rr.Type == wire.TypeNSEC || rr.Type == wire.TypeRRSIG || rr.Type == dnssec.TypeTable
}

// Change returns the changes that produced a version of a zone. It leaves out the signatures that geodns
// made, which would bury the rest.
func (vs *Commands) Change(name string, serial uint32) (control.ZoneChange, error) {
	apex, _, err := vs.Find(name)
	if err != nil {
		return control.ZoneChange{}, err
	}
	list, err := vs.summaries(apex, allVersions)
	if err != nil {
		return control.ZoneChange{}, err
	}
	shown := apex.String()
	i := slices.IndexFunc(list, func(s zonestore.Summary) bool { return s.Serial == serial })
	switch {
	case i < 0:
		return control.ZoneChange{}, errSerialNotStored(apex, serial)
	case list[i].Whole:
		return control.ZoneChange{}, fmt.Errorf("no changes are stored for serial %d of %s: it is the start of the history", serial, shown)
	}
	out := control.ZoneChange{
		Zone: shown, Version: Describe(&list[i], !slices.ContainsFunc(list[:i], func(s zonestore.Summary) bool { return s.Cut })),
	}
	err = vs.Store.DB.Journal(apex, list[i].From, func(c *zonestore.Change) error {
		if dnssec.HasMarker([]byte(apex), c.Del) || dnssec.HasMarker([]byte(apex), c.Add) {
			c.Del, c.Add = slices.DeleteFunc(c.Del, isSignature), slices.DeleteFunc(c.Add, isSignature)
		}
		out.DelAll, out.AddAll = len(c.Del), len(c.Add)
		out.Del, out.Add = zonefile.Lines(c.Del, control.MaxLines), zonefile.Lines(c.Add, control.MaxLines)
		out.Incomplete = len(out.Del) < out.DelAll || len(out.Add) < out.AddAll
		return errStopScan
	})
	switch {
	case errors.Is(err, zonestore.ErrNotFound):
		return out, fmt.Errorf(
			"the changes that led to serial %d of %s are no longer stored; run geodns zone history to list the available versions",
			serial, shown)
	case errors.Is(err, errStopScan):
		return out, nil
	}
	return out, err
}

func errSerialNotStored(apex wire.Domain, serial uint32) error {
	return fmt.Errorf("serial %d of %s is not stored; run geodns zone history to list the available versions",
		serial, apex.String())
}

// undoChanges returns the changes that revert z to an older serial.
func (vs *Commands) undoChanges(apex wire.Domain, z *zone.Zone, serial uint32) (*zone.Changeset, error) {
	changes, err := vs.Store.ChangesBackTo(z, serial)
	if errors.Is(err, zonestore.ErrNotFound) {
		return nil, errSerialNotStored(apex, serial)
	}
	return changes, err
}
