package primary

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/converge"
	"geodns/internal/transfer/divergence"
	"geodns/internal/zonestore"
)

// logAhead logs the first zone in which a secondary ignores our changes.
func (pr *Primary) logAhead(apex wire.Domain, peer netip.AddrPort, serial uint32) {
	if _, logged := pr.loggedAhead.LoadOrStore(peer, nil); !logged {
		pr.Log.Warn("secondary has a newer zone version and is ignoring local changes: check whether it was promoted to primary",
			"event", "secondary-ahead",
			"secondary", peer, "zone", apex.String(), "serial", serial, "remedy", "see geodns status --peers")
	}
}

// raiseSerial republishes a zone with a serial newer than the secondary's. It returns false if that fails.
func (pr *Primary) raiseSerial(apex wire.Domain, peer netip.AddrPort, serial uint32) bool {
	name := apex.String()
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
		note := fmt.Sprintf("%s had serial %d", peer, serial)
		if serial == cur.Serial() {
			note = zonestore.NoteDiverged
		}
		return []publish.Version{{Zone: next, Changes: changes, Note: note}}
	})
	switch {
	case errors.Is(err, publish.ErrHeld):
	case err != nil:
		pr.Log.Error("cannot raise the zone serial above the secondary's", "event", "serial-raise-failed",
			"zone", name, "secondary", peer, "serial", serial, "error", err)
	case raised != 0:
		pr.Log.Warn("serial raised because a secondary was ignoring local changes: the zone has moved here, or the store was lost",
			"event", "serial-raised", "zone", name, "secondary", peer, "had", serial, "serial", raised,
			"remedy", "if the store was lost, check the drains with geodns status: "+
				"they are recovered only from secondaries whose key is in transfer.decisions")
	}
	return err == nil
}

// copiesAhead returns the copies that an edit would have to pass. It returns none if one of them must never be passed.
func (pr *Primary) copiesAhead(z *zone.Zone) (list []converge.Lead) {
	leads := pr.watcher.Leads(z.Domain())
	unpolled := func(c divergence.Copy) bool { return !c.Polled && wire.NewerSerial(c.Serial, z.Serial()) }
	for _, c := range pr.transferLogs.selectCopies(z.Domain(), unpolled) {
		if pr.Settings.Zones().Zone(z.Domain()).Notifies(c.Peer) {
			leads = append(leads, converge.Lead{Peer: c.Peer, Serial: c.Serial})
		}
	}
	for _, l := range leads {
		switch {
		case !wire.NewerSerial(l.Serial, z.Serial()), pr.Settings.GuardFor(l.Peer) != nil:
		case pr.isCatalog(z.Domain()) && pr.isMember(l.Peer): // members compare their histories; see package role
		case pr.isFenced(z, l.Serial):
			return nil
		default:
			list = append(list, l)
		}
	}
	return list
}

// NewerSerial implements publish.Secondaries.
func (pr *Primary) NewerSerial(apex wire.Domain) (serial uint32, newer bool) {
	z := pr.Publisher.Serving(apex)
	if z == nil {
		return 0, false
	}
	var lead uint32
	for _, l := range pr.copiesAhead(z) {
		lead = max(lead, l.Serial-z.Serial())
	}
	return z.Serial() + lead, lead > 0
}

// Ceiling implements publish.Secondaries.
func (pr *Primary) Ceiling(z *zone.Zone) (c publish.Ceiling) {
	for _, l := range pr.copiesAhead(z) {
		c.Reached = c.Reached || l.Serial == z.Serial()+1
		c.MemberAhead = c.MemberAhead || pr.isMember(l.Peer)
	}
	// The mark also protects a copy whose secondary has been away since the start.
	if theirs := pr.diverged.serial(z.Domain()); theirs.ok && theirs.n-z.Serial() <= 1 && pr.store.StoresUpdates(z.Domain()) {
		c.Reached = true
	}
	return c
}

// Members is the other servers in fleet.servers. member.Member implements it.
type Members interface {
	// Unchallenged reports whether this server leads, all of them were heard after a time, and none has a higher term.
	Unchallenged(after time.Time) bool
	// AllFollow reports whether all of them are heard, and have this server's term.
	AllFollow() bool
	// BeginUpdate is role.Auto.BeginUpdate. It requires fleet.etcd.
	BeginUpdate(zone wire.Domain) (acknowledge func() error)
}

// isFenced returns divergence.Setting.Fenced for a secondary's serial.
func (pr *Primary) isFenced(z *zone.Zone, theirs uint32) bool {
	return isTakeoverLead(int32(theirs-z.Serial())) && pr.isChallenged(z)
}

// isTakeoverLead reports whether a takeover explains a lead better than edits do.
func isTakeoverLead(lead int32) bool { return lead > publish.TakeoverLead/2 }

// isChallenged reports whether another member may have been promoted without this server's knowledge.
func (pr *Primary) isChallenged(z *zone.Zone) bool {
	if pr.Members == nil {
		return false
	}
	var jumped time.Time
	var memberJumped, memberFarAhead bool
	for _, l := range pr.watcher.Leads(z.Domain()) {
		if pr.Settings.GuardFor(l.Peer) == nil {
			jumped = due.Later(jumped, l.Jumped)
		}
		if pr.Settings.Config().Fleet.IsMember(l.Peer) {
			memberJumped = memberJumped || !l.Jumped.IsZero()
			memberFarAhead = memberFarAhead || isTakeoverLead(int32(l.Serial-z.Serial()))
		}
	}
	// A member's serial is better evidence than its report, which may be outdated.
	return (memberJumped && memberFarAhead) || !pr.Members.Unchallenged(jumped)
}

// serialToWrite returns the lowest serial that passes theirs, and that of every other secondary.
func (pr *Primary) serialToWrite(apex wire.Domain, theirs uint32) uint32 {
	if newest, ok := pr.NewerSerial(apex); ok && wire.NewerSerial(newest, theirs) {
		return newest + 1
	}
	return theirs + 1
}

// unlessPromoted precedes a step that would overwrite the versions of a new primary.
const unlessPromoted = "unless another server is the primary now, "

// adviseOnAhead says how to pass the serial of a secondary. condition is "" or unlessPromoted.
func (pr *Primary) adviseOnAhead(p problem.Problem, condition string, peer netip.AddrPort, theirs uint32) problem.Problem {
	apex := zonefile.Apex(p.Zone)
	if pr.isCatalog(apex) {
		return p.Advise(condition+"list the secondary's zones with", digCommand(peer, p.Zone)).
			Then("restore those that are missing here, because geodns reload --force then makes the secondaries delete all other zones")
	}
	raise := fmt.Sprintf("raise the serial in the zone file here to %d or more", pr.serialToWrite(apex, theirs))
	if pr.transferLogs.selectCopies(apex, func(c divergence.Copy) bool { return c.Peer == peer && c.IsSafe() }) != nil {
		p.Remedy = "no record of " + p.Zone + " is at risk, so wait for its next change; or, " + condition + raise
		return p
	}
	return p.Advise(condition+"save the secondary's version with", digCommand(peer, p.Zone)).Then("then " + raise)
}

// ceilingWarnings lists the zones that have no serial left below a secondary's.
func (pr *Primary) ceilingWarnings() (list []problem.Problem) {
	for s := range pr.Snapshot.Load().Zones.Each {
		if s.Zone == nil || pr.isCatalog(s.Domain()) {
			continue
		}
		name, next := wire.NameString(s.Apex()), s.Zone.Serial()+1
		leads := pr.copiesAhead(s.Zone)
		i := slices.IndexFunc(leads, func(l converge.Lead) bool { return l.Serial == next })
		if i < 0 {
			continue
		}
		text := fmt.Sprintf("%s has no serial left below serial %d on %s: drains, ALIAS addresses and new signatures wait, "+
			"and failovers reach only the servers in fleet.servers", name, next, leads[i].Peer)
		p := problem.Problem{Code: problem.SecondaryAhead, Zone: name, Text: text}
		list = append(list, pr.adviseOnAhead(p, unlessPromoted, leads[i].Peer, next))
	}
	return list
}

// aheadWarnings lists the secondaries that have newer or different versions, and those whose versions were replaced.
func (pr *Primary) aheadWarnings(now time.Time) (list []problem.Problem) {
	s := pr.watcher.Status(humanize.MaxListed)
	list = differing(s.Peers)
	anyAhead := false
	for i := range s.Peers {
		p := &s.Peers[i]
		anyAhead = anyAhead || p.Ahead > 0
		ahead := slices.IndexFunc(p.List, func(z control.PeerZone) bool {
			// a new store raises most serials by itself
			return z.State == control.PeerAhead && (!pr.store.New || now.Sub(z.Since) > control.PeerGracePeriod)
		})
		if ahead < 0 {
			continue
		}
		z := &p.List[ahead]
		list = append(list, pr.describeAhead(p, z))
	}
	if anyAhead {
		list = append(list, pr.ceilingWarnings()...)
	}
	return append(list, pr.replacedWarnings(now)...)
}

// hasOnlySafeLeads reports whether all of a secondary's copies that are ahead have been read, and would lose nothing.
func (pr *Primary) hasOnlySafeLeads(p *control.Peer) bool {
	peer := netip.MustParseAddrPort(p.Address)
	isSafe := func(c divergence.Copy) bool { return c.Peer == peer && c.Ahead && c.IsSafe() }
	return len(collect(pr.transferLogs, func(x *divergence.TransferLog) []divergence.Copy { return x.Select(isSafe) })) >= p.Ahead
}

// describeAhead describes a secondary that ignores our changes, with z as the example.
func (pr *Primary) describeAhead(peer *control.Peer, z *control.PeerZone) problem.Problem {
	p := problem.Problem{Code: problem.SecondaryAhead, Zone: z.Zone, Peer: peer.Address, Harmless: pr.hasOnlySafeLeads(peer)}
	zones := fmt.Sprintf("%s (serial %d; local serial %d)", z.Zone, *z.Serial, z.Ours)
	if peer.Ahead > 1 {
		zones += " and " + humanize.Count(peer.Ahead-1, "other zone")
	}
	p.Text = peer.Address + " has a newer version of " + zones + ", so it is ignoring local changes, including drains and failovers; " +
		"an edit, update or rollback here would overwrite that version"
	if p.Harmless {
		p.Text = peer.Address + " has a higher serial in " + zones + ", so it is ignoring local changes, including drains and new signatures"
	}
	p = pr.adviseOnAhead(p, unlessPromoted, netip.MustParseAddrPort(peer.Address), *z.Serial)
	if pr.OnlyFromNS(peer.Address) {
		p.Text += `; it may not be your secondary, because only "ns" in transfer.notify names it`
	}
	return p
}
