package primary

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// overtake handles a secondary that has a newer serial and therefore ignores our changes. If this
// server lost its store, it raises its serial past the secondary's, once per secondary. Dynamic
// zones are marked as diverged instead, to protect their records.
//
// If the store is intact or the secondary was previously in sync, another server has become the
// primary. The serial is then left unchanged, because raising it would discard that server's
// changes.
func (pr *Primary) overtake(apex []byte, peer netip.AddrPort, serial uint32, followed bool) {
	r, name := pr.Settings.Zones(), wire.NameString(apex)
	if r.Secondary(apex) || pr.Settings.GuardFor(peer) != nil || name == pr.Settings.Config().Catalog.Produce {
		return
	}
	if pr.Settings.IsMemberKey(pr.notifyKey(peer)) {
		return // members compare their histories; see package role
	}
	if !followed {
		defer pr.briefer.late(apex, peer)()
	}
	if pr.store.New && !followed && pr.store.StoresUpdates(apex) {
		pr.diverge(apex, peer, serial)
		return
	}
	if !pr.store.New || followed || r.Zone(apex).Strict {
		if _, logged := pr.overtaken.LoadOrStore(peer.String(), nil); !logged {
			pr.Log.Warn("secondary has a newer zone version and is ignoring local changes: check whether it was promoted to primary",
				"event", "secondary-ahead",
				"secondary", peer, "zone", name, "serial", serial, "remedy", "see geodns status --peers")
		}
		return
	}
	if _, done := pr.overtaken.LoadOrStore(peer.String()+" "+name, nil); done {
		return
	}
	pr.raiseSerial(apex, peer, serial, fmt.Sprintf("%s had serial %d", peer, serial))
}

// notifyKey returns the key of a configured secondary, or "".
func (pr *Primary) notifyKey(peer netip.AddrPort) string {
	for _, p := range pr.Settings.Zones().All.Notify {
		if p.Addr == peer {
			return p.Key
		}
	}
	return ""
}

// raiseSerial republishes a zone with a serial newer than the secondary's.
func (pr *Primary) raiseSerial(apex []byte, peer netip.AddrPort, serial uint32, note string) {
	name := wire.NameString(apex)
	var raised uint32
	err := pr.Publisher.Edit(apex, publish.KindSerial, func(cur *zone.Zone) []publish.Version {
		if dnssec.Presigned(cur) || !wire.NewerSerial(serial+1, cur.Serial()) {
			return nil
		}
		next, changes, err := publish.WithSerial(cur, serial+1)
		if err != nil {
			return nil
		}
		raised = next.Serial()
		return []publish.Version{{Zone: next, Changes: changes, Note: note}}
	})
	switch {
	case err != nil:
		pr.Log.Error("cannot raise the zone serial above the secondary's", "event", "serial-raise-failed",
			"zone", name, "secondary", peer, "serial", serial, "error", err)
	case raised != 0:
		pr.Log.Warn("serial raised because a secondary was ignoring local changes: the local store may have been lost",
			"event", "serial-raised", "zone", name, "secondary", peer, "had", serial, "serial", raised,
			"remedy", "if the store was lost, check the drains with geodns status: "+
				"they are recovered only from secondaries whose key is in transfer.decisions")
	}
}

// replacedShown is how long geodns status warns that a secondary's version was overwritten.
const replacedShown = 24 * time.Hour

func replacedRemedy(zone string, theirs uint32) string {
	cli := control.OnPrimary()
	return `if another server is the primary now, see "When the old primary returns" in docs/unlisted.md; ` +
		"otherwise, run " + cli.CommandOn("zone export", zone, "--serial", fmt.Sprint(theirs)) + " on the secondary, " +
		"reapply the lost changes here, and end this warning with " + cli.CommandOn("zone reload", zone, "--force")
}

// replacement records that a local change replaced a secondary's newer version of a zone.
type replacement struct {
	theirs, ours uint32
	at           time.Time
}

// Overtook warns that a local change replaced a secondary's newer version. The change is allowed,
// because a former primary coming back online is indistinguishable from the current primary
// restored from a backup, which must be able to publish.
func (pr *Primary) Overtook(apex []byte, theirs, ours uint32) {
	if _, err := pr.DivergenceError(apex); err != nil {
		return // the operator is deliberately resolving a divergence
	}
	if pr.Settings.Secondary(apex) {
		return // this server has lost its role meanwhile, so its version reaches no secondary
	}
	pr.zones.Edit(apex, func(z *zoneState) { z.replaced = replacement{theirs, ours, time.Now()} })
	pr.Log.Warn("local change overwrote a secondary's newer zone version: the changes in that version are lost on all secondaries",
		"event", "secondary-version-replaced",
		"zone", wire.NameString(apex), "had", theirs, "serial", ours, "remedy", replacedRemedy(wire.NameString(apex), theirs))
}

// AcceptZone ends the warning from Overtook, since only the operator knows whether anything is still missing.
func (pr *Primary) AcceptZone(apex []byte) {
	pr.zones.Edit(apex, func(z *zoneState) { z.replaced = replacement{} })
}

// forgetReplacements ends the warning from Overtook for the zones that another primary now decides. Otherwise the
// warning would return with this server's next term.
func (pr *Primary) forgetReplacements() {
	for key := range pr.zones.Where(func(z zoneState) bool { return !z.replaced.at.IsZero() }) {
		if apex := []byte(key); pr.Settings.Secondary(apex) {
			pr.AcceptZone(apex)
		}
	}
}

// NewerSerial returns the newest serial seen on a secondary, if it is newer than ours. It only
// trusts configured secondaries, not those found in NS records.
func (pr *Primary) NewerSerial(apex []byte) (serial uint32, newer bool) {
	if wire.NameString(apex) == pr.Settings.Config().Catalog.Produce {
		return 0, false
	}
	serial, jumped, newer := pr.watcher.Newest(apex, func(peer netip.AddrPort) bool { return pr.Settings.GuardFor(peer) == nil })
	// A serial from passSerial bridges the time until the secondary is polled.
	if x, z := pr.zones.Get(apex), pr.Publisher.Serving(apex); !newer && z != nil &&
		pr.briefer.decides(apex, x.briefedBy) && wire.NewerSerial(x.briefed, z.Serial()) {
		serial, newer = x.briefed, true
	}
	return serial, newer && !pr.mayBeSuccessors(apex, serial, jumped)
}

// Members is the other servers in fleet.servers. member.Member implements it.
type Members interface {
	// Unchallenged reports whether this server leads, all of them were heard after a time, and none has a higher term.
	Unchallenged(after time.Time) bool
	// BeginUpdate is role.Auto.BeginUpdate. It requires fleet.etcd.
	BeginUpdate(zone string) (acknowledge func() error)
}

// mayBeSuccessors reports whether a secondary's serial may be that of a member which was promoted without
// this server's knowledge. Passing it would undo the jump that fences this server.
func (pr *Primary) mayBeSuccessors(apex []byte, serial uint32, jumped time.Time) bool {
	z := pr.Publisher.Serving(apex)
	if pr.Members == nil || z == nil || !isTakeoverAhead(serial, z) {
		return false
	}
	// A member's serial is better evidence than its report, which may be outdated.
	ofMembers, memberJumped, _ := pr.watcher.Newest(apex, pr.Settings.Config().Fleet.IsMember)
	memberHasLeft := !memberJumped.IsZero() && isTakeoverAhead(ofMembers, z)
	return memberHasLeft || !pr.Members.Unchallenged(jumped)
}

// isTakeoverAhead reports whether a serial is so far ahead of z that a takeover explains it better than edits do.
func isTakeoverAhead(serial uint32, z *zone.Zone) bool {
	return wire.NewerSerial(serial, z.Serial()) && serial-z.Serial() > publish.TakeoverLead/2
}

// aheadWarnings lists the secondaries that have newer or different versions, and those whose versions were replaced.
func (pr *Primary) aheadWarnings(now time.Time) (list []problem.Problem) {
	s := pr.watcher.Status(plain.MaxListed)
	list = differing(s.Peers)
	for i := range s.Peers {
		p := &s.Peers[i]
		ahead := slices.IndexFunc(p.List, func(z control.PeerZone) bool {
			// give overtake time to raise the serial
			return z.State == control.PeerAhead && (!pr.store.New || now.Sub(z.Since) > control.PeerGracePeriod)
		})
		if ahead < 0 {
			continue
		}
		z := &p.List[ahead]
		text := fmt.Sprintf("%s has a newer version of %s than this server (for example, serial %d of %s; "+
			"local serial %d) and is ignoring local changes: drains and failovers are not replicated. "+
			"A file edit, update or rollback here would overwrite the newer version. "+
			"If that server was promoted to primary, "+
			"make this server its secondary (see \"When the old primary returns\" in docs/unlisted.md); "+
			"if not, save its version with %s there, then raise the serials in the zone files here",
			p.Address, plain.Count(p.Ahead, "zone"), *z.Serial, z.Zone, z.Ours, control.OnPrimary().CommandOn("zone export", z.Zone))
		if pr.OnlyFromNS(p.Address) {
			text += `; if it is not your secondary, replace "ns" in transfer.notify with the secondaries' addresses`
		}
		list = append(list, problem.Problem{Code: problem.SecondaryAhead, Zone: z.Zone, Text: text})
	}
	for key, z := range pr.zones.Where(func(z zoneState) bool { return now.Sub(z.replaced.at) < replacedShown }) {
		apex, r := []byte(key), z.replaced
		if pr.HasZone(apex) && !pr.Settings.Secondary(apex) {
			name := wire.NameString(apex)
			text := fmt.Sprintf("serial %d of %s replaced serial %d on a secondary, discarding its changes", r.ours, name, r.theirs)
			list = append(list, problem.Problem{
				Code: problem.SecondaryReplaced, Zone: name, Text: text, Remedy: replacedRemedy(name, r.theirs),
			})
		}
	}
	return list
}
