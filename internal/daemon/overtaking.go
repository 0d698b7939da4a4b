package daemon

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/change/publish"
	"geodns/internal/change/transfer/converge"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/server/control"
	"geodns/internal/steer/world"
	"geodns/internal/zonestore"
)

// overtake handles a secondary that has a newer serial and therefore ignores our changes. If this
// server lost its store, it raises its serial past the secondary's, once per secondary. Dynamic
// zones are marked as diverged instead, to protect their records.
//
// If the store is intact or the secondary was previously in sync, another server has become the
// primary. The serial is then left unchanged, because raising it would discard that server's
// changes.
func (d *instance) overtake(apex []byte, peer netip.AddrPort, serial uint32, followed bool) {
	s, name := &d.sync, wire.NameString(apex)
	r := s.rules.Load()
	if r.secondary(apex) || d.guardFor(peer) != nil || name == d.config.Load().Catalog.Produce {
		return
	}
	if !followed {
		defer s.briefer.late(apex, peer)()
	}
	if d.newStore && !followed && d.storesUpdates(apex) {
		d.diverge(apex, peer, serial)
		return
	}
	if !d.newStore || followed || r.zone(apex).strict {
		if _, logged := s.overtaken.LoadOrStore(peer.String(), nil); !logged {
			d.log.Warn("secondary has a newer zone version and is ignoring local changes: check whether it was promoted to primary", "event", "secondary-ahead",
				"secondary", peer, "zone", name, "serial", serial, "remedy", "see geodns status --peers")
		}
		return
	}
	if _, done := s.overtaken.LoadOrStore(peer.String()+" "+name, nil); done {
		return
	}
	d.raiseSerial(apex, peer, serial, fmt.Sprintf("%s had serial %d", peer, serial))
}

// raiseSerial republishes a zone with a serial newer than the secondary's.
func (d *instance) raiseSerial(apex []byte, peer netip.AddrPort, serial uint32, note string) {
	name := wire.NameString(apex)
	var raised uint32
	err := d.publisher.Edit(apex, zonestore.FromCommand, func(cur *zone.Zone) []publish.Version {
		if cur.Signed() || !wire.NewerSerial(serial+1, cur.Serial()) {
			return nil
		}
		next, changes, err := publish.WithSerial(cur, serial+1)
		if err != nil {
			return nil
		}
		raised = next.Serial()
		return []publish.Version{{Zone: next, Changes: changes, Note: note, Commands: true}}
	})
	switch {
	case err != nil:
		d.log.Error("cannot raise the zone serial above the secondary's", "event", "serial-raise-failed", "zone", name, "secondary", peer, "serial", serial, "error", err)
	case raised != 0:
		d.log.Warn("serial raised because a secondary was ignoring local changes: the local store may have been lost", "event", "serial-raised", "zone", name, "secondary", peer, "had", serial, "serial", raised,
			"remedy", "if the store was lost, check the drains with geodns status: they are recovered only from secondaries whose key is in transfer.decisions")
	}
}

// newerPeerSerial returns the newest serial seen on a secondary, if it is newer than ours. It only
// trusts configured secondaries, not those found in NS records.
func (d *instance) newerPeerSerial(apex []byte) (serial uint32, newer bool) {
	if d.sync.watcher == nil || wire.NameString(apex) == d.config.Load().Catalog.Produce {
		return 0, false
	}
	serial, newer = d.sync.watcher.Newest(apex, func(peer netip.AddrPort) bool { return d.guardFor(peer) == nil })
	if briefed, ok := d.sync.briefer.newerSerial(apex); ok && !newer {
		return briefed, true
	}
	return serial, newer
}

// replacedShown is how long geodns status warns that a secondary's version was overwritten.
const replacedShown = 24 * time.Hour

const replacedRemedy = `if another server is the primary now, see "When the old primary returns" in docs/replication.md; otherwise, reapply the lost changes here (to see them, run geodns zone export --serial on the secondary)`

// replacement records that a local change replaced a secondary's newer version of a zone.
type replacement struct {
	theirs, ours uint32
	at           time.Time
}

// overtook warns that a local change replaced a secondary's newer version. The change is allowed,
// because a former primary coming back online is indistinguishable from the current primary
// restored from a backup, which must be able to publish.
func (d *instance) overtook(apex []byte, theirs, ours uint32) {
	if _, err := d.divergenceError(apex); err != nil {
		return // the operator is deliberately resolving a divergence
	}
	d.sync.replaced.Store(string(apex), replacement{theirs, ours, time.Now()})
	d.log.Warn("local change overwrote a secondary's newer zone version: the changes in that version are lost on all secondaries", "event", "secondary-version-replaced",
		"zone", wire.NameString(apex), "had", theirs, "serial", ours, "remedy", replacedRemedy)
}

// replacedWarnings lists recent replacements in zones for which this server is still the primary.
func (d *instance) replacedWarnings(now time.Time) (list []string) {
	for key, value := range d.sync.replaced.Range {
		apex, r := []byte(key.(string)), value.(replacement)
		if now.Sub(r.at) < replacedShown && !d.sync.rules.Load().secondary(apex) {
			list = append(list, fmt.Sprintf("serial %d of %s replaced serial %d on a secondary, discarding its changes: %s",
				r.ours, wire.NameString(apex), r.theirs, replacedRemedy))
		}
	}
	slices.Sort(list)
	return list[:min(len(list), maxReasons)]
}

// withheld returns the served version of a zone if a secondary has a newer one, or nil. Commands
// and failovers must not create a version in that case: its serial would overtake the secondary's,
// and stale data would replace another primary's changes.
func (d *instance) withheld(apex []byte) *world.Served {
	s := d.holder.Load().Zones.Get(apex)
	if s == nil || s.Zone == nil || s.Steering == nil {
		return nil
	}
	if seen, newer := d.newerPeerSerial(apex); !newer || !wire.NewerSerial(seen, s.Zone.Serial()) {
		return nil
	}
	return s
}

// syncWarnings lists replication problems with this server's secondaries and primaries.
func (d *instance) syncWarnings(now time.Time) []string {
	list := []string{}
	if r := d.sync.rules.Load(); len(r.notify) == 0 && !r.notifyNS {
		if servers := d.unnotified(); len(servers) > 0 {
			list = append(list, fmt.Sprintf("some name servers are not notified of changes, so edits, drains and failbacks can take up to one refresh interval to reach them: %s; %s",
				strings.Trim(fmt.Sprint(servers), "[]"), d.notifyRemedy(servers)))
		}
	}
	list = append(list, d.ungrantedDecisions()...)
	list = append(list, *d.sync.skippedMembers.Load()...)
	for _, lost := range []bool{true, false} {
		if text := d.refreshWarning(now, lost); text != "" {
			list = append(list, text)
		}
	}
	s := d.sync.watcher.Status(maxPeerZones)
	for i := range s.Peers {
		p := &s.Peers[i]
		ahead := slices.IndexFunc(p.List, func(z converge.ZoneStatus) bool {
			return z.State == converge.Ahead && (!d.newStore || now.Sub(z.Since) > control.PeerGracePeriod) // give overtake time to raise the serial
		})
		if ahead < 0 || len(list) >= maxReasons {
			continue
		}
		z := &p.List[ahead]
		list = append(list, fmt.Sprintf("%s has a newer version of %s than this server (for example, serial %d of %s; local serial %d) and is ignoring local changes: drains and failovers are not replicated. A file edit, update or rollback here would overwrite the newer version. If that server was promoted to primary, make this server its secondary (see \"When the old primary returns\" in docs/replication.md); if not, save its version with geodns zone export there, then raise the serials in the zone files here",
			p.Addr, plain.Count(p.Ahead, "zone"), z.Serial, wire.NameString(z.Apex), z.Ours))
	}
	return append(list, d.replacedWarnings(now)...)
}
