package primary

import (
	"errors"
	"fmt"
	"net/netip"

	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/divergence"
)

// A store that was lost or restored from a backup lacks versions that secondaries have. A zone has
// diverged if a secondary has such a version, and replacing it might destroy the only copy of some
// records. That ends when no listed secondary has the version any more, or with AcceptZone. In a zone without
// updates, a higher serial ends it too.

// diverge records that a secondary has a zone version unknown to this server.
func (pr *Primary) diverge(apex wire.Domain, peer netip.AddrPort, serial uint32) {
	if !pr.diverged.raiseTo(apex, serial) {
		return
	}
	if !pr.Settings.Role().Phase.Writes() {
		return // another member probably has that version
	}
	name := apex.String()
	pr.Log.Error("secondary has a zone version unknown to this server: the local store may have been lost or restored from a backup",
		"event", "zone-diverged",
		"zone", name, "secondary", peer, "serial", serial, "remedy", pr.adviseOnDiverged(problem.Problem{Zone: name}, "", serial).Remedy)
}

// reviewDivergence ends a divergence once the copies of all listed secondaries are safe.
func (pr *Primary) reviewDivergence(apex wire.Domain) {
	if !pr.diverged.serial(apex).ok || pr.Settings.Secondary(apex) || !pr.HasZone(apex) {
		return
	}
	if len(pr.peersUnless(apex, pr.outsidePeers(apex), divergence.Copy.IsSafe)) == 0 {
		pr.diverged.Clear(apex)
		pr.Publisher.State.Refresh()
		pr.Files.Retry(apex)
		pr.announceWithheld(apex)
	}
}

// MayTransfer implements transfer.Zones.
func (pr *Primary) MayTransfer(z *zone.Zone, has *uint32) error {
	theirs, refuses := pr.findRefusal(z.Domain())
	if refuses && divergence.Withholds(z.Serial(), theirs, has) {
		return fmt.Errorf("serial %d on a secondary may be the only copy of the dynamic records; see geodns status", theirs)
	}
	return nil
}

// announceWithheld notifies the secondaries again, because they may wait for long after a refused transfer.
func (pr *Primary) announceWithheld(apex wire.Domain) {
	for z, announced := pr.Publisher.Serving(apex), (*zone.Zone)(nil); z != nil && z != announced; z = pr.Publisher.Serving(apex) {
		pr.announce(z) // again if a version has appeared, so that the newest is announced last
		announced = z
	}
}

// reviewDivergences follows a change of transfer.notify.
func (pr *Primary) reviewDivergences() {
	for _, apex := range pr.diverged.apexes() {
		pr.reviewDivergence(apex)
	}
}

// adviseOnDiverged is like adviseOnAhead, for a copy whose records are needed here.
func (pr *Primary) adviseOnDiverged(p problem.Problem, condition string, serial uint32) problem.Problem {
	apex := zonefile.Apex(p.Zone)
	var peer netip.AddrPort
	for _, c := range pr.transferLogs.selectCopies(apex, func(c divergence.Copy) bool { return c.Serial == serial }) {
		if c.Origin == divergence.Foreign || !peer.IsValid() {
			peer = c.Peer
		}
	}
	if pr.isCatalog(apex) {
		return pr.adviseOnAhead(p, condition, peer, serial)
	}
	p = p.Advise(condition+"save the secondary's version with", digCommand(peer, p.Zone))
	edit := "copy the records that you need into the zone file here"
	raise := fmt.Sprintf(", and raise its serial to %d or more", pr.serialToWrite(apex, serial))
	if !pr.store.StoresUpdates(apex) {
		return p.Then(edit + raise)
	}
	if z := pr.Publisher.Serving(apex); z != nil && pr.hasFixedSerial(z) && !wire.NewerSerial(z.Serial(), serial) {
		edit += raise
	}
	return p.Then(edit + "; then run " + publish.ConfirmCommand(p.Zone))
}

// digCommand returns the command that prints a secondary's copy. peer is zero if it is unknown.
func digCommand(peer netip.AddrPort, name string) string {
	server := "SECONDARY"
	if peer.IsValid() {
		server = peer.Addr().String()
		if peer.Port() != dnsPort {
			server += fmt.Sprintf(" -p %d", peer.Port())
		}
	}
	// Without the option, a geodns secondary would leave out the steering records.
	return fmt.Sprintf("%s @%s +ednsopt=%d", control.CLI{Program: "dig"}.Command("AXFR", name), server, dnssec.ViewOption)
}

// DivergenceError returns an error if a secondary's version may hold the only copy of a
// zone's dynamic records. Publishing a new version would destroy those records.
func (pr *Primary) DivergenceError(apex wire.Domain) error {
	theirs, refuses := pr.findRefusal(apex)
	if !refuses {
		return nil
	}
	return errors.New(pr.describeRefusal(apex, theirs).String())
}

func (pr *Primary) describeRefusal(apex wire.Domain, theirs uint32) problem.Problem {
	refused := "updates and edits to"
	if z := pr.Publisher.Serving(apex); z != nil && divergence.Withholds(z.Serial(), theirs, nil) {
		refused = "transfers, updates and edits of"
	}
	text := fmt.Sprintf("%s %s are refused: this server's store is new or may come from a backup, "+
		"and serial %d on a secondary may be the only copy of the dynamic records", refused, apex.String(), theirs)
	return pr.adviseOnDiverged(problem.Problem{Code: problem.ZoneDiverged, Zone: apex.String(), Text: text}, "", theirs)
}

func (pr *Primary) findRefusal(apex wire.Domain) (theirs uint32, refuses bool) {
	known := pr.diverged.serial(apex)
	if !known.ok || pr.Settings.Secondary(apex) {
		return 0, false
	}
	pr.Publisher.Storage.WaitStored(apex)
	if !pr.store.StoresUpdates(apex) {
		return 0, false
	}
	info, err := pr.store.DB.Zone(apex)
	return known.n, err == nil && info.Removed.IsZero()
}

// divergedProblems lists the diverged zones that the operator must resolve.
func (pr *Primary) divergedProblems() (list []problem.Problem) {
	for _, apex := range pr.diverged.apexes() {
		theirs := pr.diverged.serial(apex)
		p := problem.Problem{Code: problem.ZoneDiverged, Zone: apex.String()}
		if serial, refuses := pr.findRefusal(apex); refuses {
			list = append(list, pr.describeRefusal(apex, serial))
		} else if z := pr.Publisher.Serving(apex); z != nil &&
			theirs == (optionalSerial{z.Serial(), true}) && !pr.Settings.Secondary(apex) {
			p.Text = fmt.Sprintf("a secondary received serial %d of %s from another source and may have different records",
				theirs.n, p.Zone)
			p = pr.adviseOnDiverged(p, unlessPromoted, z.Serial())
			// A zone whose serial comes from its file usually has the same records under it.
			p.StaysReady = pr.hasFixedSerial(z)
			list = append(list, p)
		}
	}
	return list
}

// equalSerialWarnings lists the copies that may differ under our serial, and cause no divergence.
func (pr *Primary) equalSerialWarnings() (list []problem.Problem) {
	isStale := func(c divergence.Copy) bool { return c.Stale }
	for apex, all := range collect(pr.transferLogs, func(x *divergence.TransferLog) []divergence.Copy { return x.Select(isStale) }) {
		z, name := pr.Publisher.Serving(apex), apex.String()
		for _, c := range all {
			if z == nil || c.Serial != z.Serial() || pr.diverged.serial(apex).ok || !pr.Settings.Zones().Zone(apex).Notifies(c.Peer) {
				continue
			}
			text := fmt.Sprintf("%s may have other records under serial %d of %s, which the next change replaces", c.Peer, c.Serial, name)
			list = append(list, pr.adviseOnAhead(problem.Problem{Code: problem.SecondaryDiffers, Zone: name, Text: text}, "", c.Peer, c.Serial))
		}
	}
	return list
}
