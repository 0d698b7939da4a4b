package primary

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/dns/catalog"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/transfer/fetch"
)

// compareTimeout limits the transfer of a secondary's copy.
const compareTimeout = 5 * time.Second

// compareCopy transfers a secondary's copy, and compares it with z or, if it is behind, with our version of its
// serial. Many secondaries refuse that.
func (pr *Primary) compareCopy(z *zone.Zone, peer netip.AddrPort, serial uint32) contents {
	listed, ok := pr.findOutsidePeer(z.Apex(), peer)
	if !ok {
		return uncompared
	}
	if wire.NewerSerial(z.Serial(), serial) {
		undo, err := pr.store.ChangesBackTo(z, serial)
		if err == nil {
			z, err = z.Apply(undo)
		}
		if err != nil {
			return uncompared
		}
	}
	got, err := fetch.Fetch(context.Background(), pr.Settings.Server(peer, listed.Key), z.Apex(), nil, fetch.Options{
		Keys: pr.Settings.Keys(), MaxOctets: pr.Settings.Config().Limits.TransferZone, Timeout: compareTimeout,
	})
	if err != nil {
		return uncompared
	}
	defer got.Done()
	conflicts := hasOtherRecords
	if pr.isCatalog(z.Apex()) {
		conflicts = listsOtherZones
	}
	switch {
	case got.Serial != serial:
		return uncompared
	case conflicts(got.Zone, z):
		return conflicting
	}
	return compatible
}

// listsOtherZones reports whether consumers would delete zones if ours replaced their catalog.
func listsOtherZones(theirs, ours *zone.Zone) bool {
	was, _ := catalog.Members(theirs)
	is, _ := catalog.Members(ours)
	return len(catalog.Compare(was, is).Removed) > 0
}

// hasOtherRecords ignores the records that a transfer may omit.
func hasOtherRecords(theirs, ours *zone.Zone) bool {
	isPublic := func(rr wire.RR) bool {
		rel := rr.Owner[:len(rr.Owner)-len(ours.Apex())]
		hidden := steer.Hidden(rel) || dnssec.Hidden(rel) || bytes.HasSuffix(rel, []byte("\x04_map"))
		return !hidden && rr.Type != wire.TypeZONEMD && rr.Type != wire.TypeRRSIG
	}
	c := zone.Diff(theirs, ours)
	return slices.ContainsFunc(c.Del, isPublic) || slices.ContainsFunc(c.Add, isPublic)
}
