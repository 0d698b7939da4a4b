package primary

import (
	"fmt"
	"net/netip"

	"geodns/internal/base/problem"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// A store that was lost or restored from a backup lacks versions that secondaries have. A zone has
// diverged if a secondary has such a version, and replacing it might destroy the only copy of some
// records. The operator resolves this by raising the serial in the zone file.

// Numbered records versions created from files at startup. Until the first transfer, no secondary
// can have received them from this server.
func (pr *Primary) Numbered(z *zone.Zone) {
	// A signed zone may have waited for its keys, so with a new store its first version can come after the start.
	first := !pr.Serving.Load() || (pr.store.New && pr.Publisher.Serving(z.Apex()) == nil)
	r := pr.Settings.Zones().Zone(z.Apex())
	if first && len(r.Notify) > 0 && !dnssec.Presigned(z) && !r.Strict {
		pr.zones.Edit(z.Apex(), func(x *zoneState) { x.unsent = optionalSerial{z.Serial(), true} })
	}
}

// BeforeTransfer marks a zone's version as sent and waits until it is stored. It is called before each
// outgoing transfer.
func (pr *Primary) BeforeTransfer(apex []byte) {
	pr.zones.Edit(apex, func(z *zoneState) { z.unsent = optionalSerial{} })
	pr.Publisher.Storage.WaitStored(apex)
}

// checkSerial detects divergence: a secondary reporting a serial that this server has never sent.
func (pr *Primary) checkSerial(apex []byte, peer netip.AddrPort, serial uint32) {
	theirs := optionalSerial{serial, true}
	take := func(z *zoneState) {
		if z.unsent == theirs {
			z.unsent = optionalSerial{}
		}
	}
	switch {
	case pr.Settings.GuardFor(peer) != nil || pr.zones.Edit(apex, take).unsent != theirs:
	case pr.store.New && !pr.store.StoresUpdates(apex):
		defer pr.briefer.late(apex, peer)()
		pr.raiseSerial(apex, peer, serial, zonestore.NoteDiverged)
	default:
		pr.diverge(apex, peer, serial)
	}
}

// diverge records that a secondary has a zone version unknown to this server.
func (pr *Primary) diverge(apex []byte, peer netip.AddrPort, serial uint32) {
	if theirs := pr.diverged.serial(apex); theirs.ok && !wire.NewerSerial(serial, theirs.n) {
		return
	}
	pr.diverged.setSerial(apex, serial)
	name := wire.NameString(apex)
	pr.Log.Error("secondary has a zone version unknown to this server: the local store may have been lost or restored from a backup",
		"event", "zone-diverged",
		"zone", name, "secondary", peer, "serial", serial, "remedy", divergedRemedy(name, serial))
}

func divergedRemedy(name string, serial uint32) string {
	return fmt.Sprintf("run geodns zone export %s on the secondary, copy the records that you need into the zone file here, "+
		"and raise its serial to %d or more", name, serial+1)
}

// DivergenceError returns an error if a secondary's newer version may hold the only copy of a
// zone's dynamic records. Publishing a new version would destroy those records.
func (pr *Primary) DivergenceError(apex []byte) (theirs uint32, err error) {
	known := pr.diverged.serial(apex)
	if !known.ok || !pr.store.StoresUpdates(apex) {
		return 0, nil
	}
	pr.Publisher.Storage.WaitStored(apex)
	theirs, name := known.n, wire.NameString(apex)
	if !pr.store.LacksUpdates(apex, theirs) {
		return 0, nil
	}
	return theirs,
		fmt.Errorf("updates and edits to %s are refused: this server lost its store, "+
			"and serial %d on a secondary may be the only copy of the dynamic records; %s", name, theirs, divergedRemedy(name, theirs))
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
			p.Remedy = "unless another server is the primary now, " + divergedRemedy(p.Zone, z.Serial())
			list = append(list, p)
		}
	}
	return list
}
