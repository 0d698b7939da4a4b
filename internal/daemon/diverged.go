package daemon

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// A store that was lost or restored from a backup lacks versions that secondaries have. A zone has
// diverged if a secondary has such a version, and replacing it might destroy the only copy of some
// records. The operator resolves this by raising the serial in the zone file.

const (
	kindDiverged = "diverged"
	// noteDiverged marks versions that need a full transfer.
	noteDiverged = "a secondary had this serial from elsewhere"
)

func (d *instance) loadDiverged() {
	states, _ := d.store.Entries() // any error was reported when drains were loaded
	for _, s := range states {
		if serial, err := strconv.ParseUint(s.Value, 10, 32); err == nil && s.Kind == kindDiverged {
			d.sync.diverged.Store(apexOf(s.Zone), uint32(serial))
		}
	}
}

// noteUnsent records versions created from files at startup. Until the first transfer, no secondary
// can have received them from this server.
func (d *instance) noteUnsent(z *zone.Zone) {
	if r := d.sync.rules.Load(); !d.serving.Load() && len(r.notify) > 0 && !z.Signed() && !r.zone(z.Apex()).strict {
		d.sync.unsent.Store(string(z.Apex()), z.Serial())
	}
}

// beforeTransfer marks a zone's version as sent and waits until it is stored. It is called before each
// outgoing transfer.
func (d *instance) beforeTransfer(apex []byte) {
	d.sync.unsent.Delete(string(apex))
	d.publisher.WaitStored(apex)
}

// checkSerial detects divergence: a secondary reporting a serial that this server has never sent.
func (d *instance) checkSerial(apex []byte, peer netip.AddrPort, serial uint32) {
	switch {
	case d.guardFor(peer) != nil || !d.sync.unsent.CompareAndDelete(string(apex), serial):
	case d.newStore && !d.storesUpdates(apex):
		defer d.sync.briefer.late(apex, peer)()
		d.raiseSerial(apex, peer, serial, noteDiverged)
	default:
		d.diverge(apex, peer, serial)
	}
}

func (d *instance) storesUpdates(apex []byte) bool {
	return d.store != nil && d.sync.rules.Load().zone(apex).Updates != nil
}

// diverge records that a secondary has a zone version unknown to this server.
func (d *instance) diverge(apex []byte, peer netip.AddrPort, serial uint32) {
	if theirs, ok := d.sync.diverged.Load(string(apex)); ok && !wire.NewerSerial(serial, theirs.(uint32)) {
		return
	}
	d.sync.diverged.Store(string(apex), serial)
	name := wire.NameString(apex)
	d.log.Error("secondary has a zone version unknown to this server: the local store may have been lost or restored from a backup", "event", "zone-diverged",
		"zone", name, "secondary", peer, "serial", serial, "remedy", divergedRemedy(name, serial))
	if d.store == nil {
		return
	}
	key := zonestore.Key{Zone: name, Subject: "peers", Name: "serial", Kind: kindDiverged}
	if err := d.store.PutEntry(zonestore.Entry{Key: key, Value: fmt.Sprint(serial)}); err != nil {
		d.log.Warn("cannot store the secondary's serial: resolve the conflict before the next restart", "event", "serial-store-failed", "zone", name, "error", err)
	}
}

func divergedRemedy(name string, serial uint32) string {
	return fmt.Sprintf("run geodns zone export %s on the secondary, copy the records that you need into the zone file here, and raise its serial to %d or more", name, serial+1)
}

// divergenceError returns an error if a secondary's newer version may hold the only copy of a
// zone's dynamic records. Publishing a new version would destroy those records.
func (d *instance) divergenceError(apex []byte) (theirs uint32, err error) {
	value, ok := d.sync.diverged.Load(string(apex))
	if !ok || !d.storesUpdates(apex) {
		return 0, nil
	}
	d.publisher.WaitStored(apex)
	theirs, name := value.(uint32), wire.NameString(apex)
	if info, err := d.store.Zone(apex); err != nil || !info.Removed.IsZero() || !wire.NewerSerial(theirs, info.Newest.Serial) {
		return 0, nil
	}
	return theirs, fmt.Errorf("updates and edits to %s are refused: this server lost its store, and serial %d on a secondary may be the only copy of the dynamic records; %s", name, theirs, divergedRemedy(name, theirs))
}

// refuseDiverged rejects edits to a diverged zone's file, unless the file's serial is newer than
// the secondary's.
func (d *instance) refuseDiverged(r *zonedir.Result) bool {
	theirs, why := d.divergenceError(r.Apex)
	if why == nil || wire.NewerSerial(r.Zone.Serial(), theirs) {
		return false
	}
	if info, err := d.store.Zone(r.Apex); err == nil && publish.SourceOf(&info).File == r.Source {
		return false
	}
	refuse(r, "serial", why.Error(), "")
	return true
}

// divergedReasons lists the diverged zones that the operator must resolve.
func (d *instance) divergedReasons() (list []string) {
	for key, theirs := range d.sync.diverged.Range {
		apex := []byte(key.(string))
		if _, err := d.divergenceError(apex); err != nil {
			list = append(list, err.Error())
		} else if z := d.publisher.Serving(apex); z != nil && z.Serial() == theirs && !d.sync.rules.Load().secondary(apex) {
			name := wire.NameString(apex)
			list = append(list, fmt.Sprintf("a secondary received serial %d of %s from another source and may have different records; unless another server is the primary now, %s", theirs, name, divergedRemedy(name, z.Serial())))
		}
	}
	slices.Sort(list)
	return list[:min(len(list), maxReasons)]
}
