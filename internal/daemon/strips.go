package daemon

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/change/publish"
	"geodns/internal/change/transfer"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// Changing the "strip" option in transfer.allow changes the records that secondaries get, even if
// no zone changed. Every steered zone therefore gets a new version that can't be sent incrementally
// (see journal.Changes), which forces a full transfer.

// noteStrip marks versions created by a change to the "strip" option.
const noteStrip = "strip: in transfer.allow has changed"

// maxKeptSerials limits the logged list of zones whose serial can't be raised.
const maxKeptSerials = 20

// stripFingerprint hashes the peers that may receive zones with the steering records stripped. It
// ignores other peers, so that adding or removing one does not republish every zone.
func stripFingerprint(allow []transfer.Peer) string {
	var strips []transfer.Peer
	for _, p := range allow {
		if slices.ContainsFunc(allow, func(o transfer.Peer) bool { return o.Strip && peersOverlap(p, o) }) {
			strips = append(strips, p)
		}
	}
	if strips == nil {
		return "none"
	}
	return strconv.FormatUint(xxhash.Sum64String(fmt.Sprint(strips)), 16)
}

// peersOverlap reports whether a and b could match the same server. A peer with a key can have any
// address.
func peersOverlap(a, b transfer.Peer) bool {
	if a.Key != "" && b.Key != "" {
		return a.Key == b.Key
	}
	return a.Key != "" || b.Key != "" || a.Prefix.Overlaps(b.Prefix)
}

// applyStripChanges republishes zones if the strip settings changed, even across a restart. before is
// the result of the previous call, or "" on the first.
func (d *instance) applyStripChanges(before string, r *rules) (now string) {
	now = stripFingerprint(r.all.Allow)
	key := zonestore.Key{Subject: "peers", Name: "transfer.allow", Kind: "strip"}
	if before == "" && d.store != nil {
		states, err := d.store.Entries()
		if err != nil {
			return now // the error was logged at startup
		}
		if i := slices.IndexFunc(states, func(s zonestore.Entry) bool { return s.Key == key }); i >= 0 {
			before = states[i].Value
		}
	}
	if before == now {
		return now
	}
	if before != "" {
		d.renewZones()
	}
	if d.store != nil {
		if err := d.store.PutEntry(zonestore.Entry{Key: key, Value: now}); err != nil {
			d.log.Warn("cannot store the transfer.allow settings: zones may get new serials at the next start", "event", "strip-store-failed", "error", err)
		}
	}
	return now
}

// renewZones gives every local steered zone a new serial.
func (d *instance) renewZones() {
	var list [][]byte
	var others []string // zones whose serial we can't raise
	for s := range d.holder.Load().Zones.Each {
		switch {
		case s.Steering == nil || s.Zone == nil:
		case !s.Zone.Signed() && !d.sync.rules.Load().secondary(s.Apex()):
			list = append(list, s.Apex())
		case len(others) < maxKeptSerials:
			others = append(others, wire.NameString(s.Apex()))
		}
	}
	if len(others) > 0 {
		d.log.Warn("the \"strip\" option in transfer.allow changed, but signed and transferred zones keep their serials: run geodns zone retransfer --full for these zones on each secondary", "event", "strip-serials-unchanged", "zones", others)
	}
	for _, apex := range list {
		err := d.publisher.Edit(apex, zonestore.FromCommand, func(cur *zone.Zone) []publish.Version {
			next, changes, err := publish.Advance(cur, &zone.Changeset{})
			if err != nil {
				return nil // changing only the SOA can't fail
			}
			return []publish.Version{{Zone: next, Changes: changes, Note: noteStrip, Same: true}}
		})
		if err != nil {
			d.log.Error("cannot raise the zone serial after the \"strip\" option in transfer.allow changed: run geodns zone retransfer --full on its secondaries", "event", "strip-renewal-failed",
				"zone", wire.NameString(apex), "error", err)
		}
	}
}
