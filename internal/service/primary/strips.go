package primary

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/transfer"
	"geodns/internal/zonestore"
)

// Changing the "strip" option in transfer.allow changes the records that secondaries get, even if
// no zone changed. Every steered zone therefore gets a new version that can't be sent incrementally
// (see Primary.Changes), which forces a full transfer.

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

// viewsFingerprint is like stripFingerprint, but includes the peers of single zones. If the catalog has
// such peers, all of them count, because each gets only the entries of its own zones.
func viewsFingerprint(r *settings.Zones, catalog string) string {
	common := stripFingerprint(r.All.Allow[:len(r.All.Allow)-r.All.Own])
	filtered := catalog != "" && r.Zone(zonefile.Apex(catalog)).Own > 0
	var own []byte
	for name, z := range r.WithOwnPeers() {
		if filtered || stripFingerprint(z.Allow) != common {
			own = fmt.Append(own, name, z.Allow)
		}
	}
	if own == nil {
		return common
	}
	return common + " " + strconv.FormatUint(xxhash.Sum64(own), 16)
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
func (pr *Primary) applyStripChanges(before string, r *settings.Zones) (now string) {
	now = viewsFingerprint(r, pr.Settings.Config().Catalog.Produce)
	marks := pr.store.Marks(storelayout.Strips)
	if before == "" {
		stored, _ := marks.Get(persist.AllZones)
		before = stored.Value
	}
	if before == now {
		return now
	}
	if before != "" {
		pr.renewZones()
	}
	marks.Set(persist.AllZones, persist.Mark{Value: now})
	_ = pr.store.SaveMarks() // it logs a failure
	return now
}

// renewZones gives every local steered zone a new serial, and a catalog that has peers of its own.
func (pr *Primary) renewZones() {
	var list []wire.Domain
	var others []string // zones whose serial we can't raise
	for s := range pr.Snapshot.Load().Zones.Each {
		rules := pr.Settings.Access(s.Domain())
		catalogWithOwnPeers := rules.Catalog && rules.Own != 0
		switch {
		case s.Zone == nil:
		case s.Steering == nil && !catalogWithOwnPeers:
		case !dnssec.Presigned(s.Zone) && !pr.Settings.Secondary(s.Domain()):
			list = append(list, s.Domain())
		case len(others) < maxKeptSerials:
			others = append(others, wire.NameString(s.Apex()))
		}
	}
	if len(others) > 0 {
		pr.Log.Warn("the \"strip\" option in transfer.allow changed, but signed and transferred zones keep their serials: "+
			"run geodns zone retransfer --full for these zones on each secondary", "event", "strip-serials-unchanged", "zones", others)
	}
	for _, apex := range list {
		err := pr.Publisher.Edit(apex, publish.KindFullTransfer, func(cur *zone.Zone) []publish.Version {
			next, changes, err := publish.Advance(cur, &zone.Changeset{})
			if err != nil {
				return nil // changing only the SOA can't fail
			}
			return []publish.Version{{Zone: next, Changes: changes, Note: zonestore.NoteStripChanged}}
		})
		if err != nil {
			pr.Log.Error("cannot raise the zone serial after the \"strip\" option in transfer.allow changed: "+
				"run geodns zone retransfer --full on its secondaries", "event", "strip-renewal-failed",
				"zone", apex.String(), "error", err)
		}
	}
}
