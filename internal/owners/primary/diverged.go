package primary

import (
	"fmt"
	"net/netip"

	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
)

// A store that was lost or restored from a backup lacks versions that secondaries have. A zone has
// diverged if a secondary has such a version, and replacing it might destroy the only copy of some
// records. The operator resolves this by raising the serial in the zone file.

// diverge records that a secondary has a zone version unknown to this server.
func (pr *Primary) diverge(apex []byte, peer netip.AddrPort, serial uint32) {
	if !pr.diverged.raiseTo(apex, serial) {
		return
	}
	if !pr.Settings.Role().Phase.Writes() {
		return // another member probably has that version
	}
	name := wire.NameString(apex)
	pr.Log.Error("secondary has a zone version unknown to this server: the local store may have been lost or restored from a backup",
		"event", "zone-diverged",
		"zone", name, "secondary", peer, "serial", serial, "remedy", pr.divergedRemedy(apex, serial))
}

func (pr *Primary) divergedRemedy(apex []byte, serial uint32) string {
	var peer netip.AddrPort
	for _, c := range pr.ledger.copies(apex) {
		if c.serial.n == serial && (c.origin == foreign || !peer.IsValid()) {
			peer = c.peer
		}
	}
	if pr.isCatalog(apex) {
		return pr.aheadRemedy(peer, wire.NameString(apex), serial)
	}
	return fmt.Sprintf("save the secondary's version with %s, copy the records that you need into the zone file here, "+
		"and raise its serial to %d or more", digCommand(peer, wire.NameString(apex)), pr.serialToWrite(apex, serial))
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
	return fmt.Sprintf("dig AXFR %s @%s (add -k and a key file if it needs one)", name, server)
}

// DivergenceError returns an error if a secondary's newer version may hold the only copy of a
// zone's dynamic records. Publishing a new version would destroy those records.
func (pr *Primary) DivergenceError(apex []byte) (theirs uint32, err error) {
	known := pr.diverged.serial(apex)
	if !known.ok || !pr.store.StoresUpdates(apex) || pr.Settings.Secondary(apex) {
		return 0, nil
	}
	pr.Publisher.Storage.WaitStored(apex)
	theirs, name := known.n, wire.NameString(apex)
	if !pr.store.LacksUpdates(apex, theirs) {
		return 0, nil
	}
	return theirs,
		fmt.Errorf("updates and edits to %s are refused: this server's store is new or may come from a backup, "+
			"and serial %d on a secondary may be the only copy of the dynamic records; %s", name, theirs, pr.divergedRemedy(apex, theirs))
}

// divergedProblems lists the diverged zones that the operator must resolve.
func (pr *Primary) divergedProblems() (list []problem.Problem) {
	for _, apex := range pr.diverged.apexes() {
		theirs := pr.diverged.serial(apex)
		p := problem.Problem{Code: problem.ZoneDiverged, Zone: wire.NameString(apex), Unready: true}
		if _, err := pr.DivergenceError(apex); err != nil {
			p.Text = err.Error()
			list = append(list, p)
		} else if z := pr.Publisher.Serving(apex); z != nil &&
			theirs == (optionalSerial{z.Serial(), true}) && !pr.Settings.Secondary(apex) {
			p.Text = fmt.Sprintf("a secondary received serial %d of %s from another source and may have different records",
				theirs.n, p.Zone)
			p.Remedy = "unless another server is the primary now, " + pr.divergedRemedy(apex, z.Serial())
			// A zone whose serial comes from its file usually has the same records under it.
			p.Unready = !pr.hasFixedSerial(z)
			list = append(list, p)
		}
	}
	return list
}
