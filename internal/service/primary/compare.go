package primary

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/divergence"
	"geodns/internal/transfer/fetch"
)

const (
	// readTimeout limits the transfer of a secondary's copy.
	readTimeout = 5 * time.Second
	// maxReads limits those transfers for one secondary. By default, BIND refuses more than ten (transfers-out).
	maxReads = 4
	// maxAttempts limits the transfers of one copy from a secondary that hangs up. NSD does so whenever it reloads any zone.
	maxAttempts = 4
)

// readCopy transfers a secondary's copy, and compares it with our versions. It returns Unread if the copy has been replaced.
func (pr *Primary) readCopy(z *zone.Zone, c divergence.Copy) (*zone.Zone, divergence.Contents) {
	theirs := pr.fetchCopy(z.Domain(), c.Peer)
	z = cmp.Or(pr.Publisher.Serving(z.Domain()), z)
	behind := wire.NewerSerial(z.Serial(), c.Serial)
	replaced := theirs != nil && theirs.Serial() != c.Serial && !wire.NewerSerial(theirs.Serial(), z.Serial())
	switch {
	case pr.Paused.Load(), pr.Stopping.Load(), replaced && !behind:
		return nil, divergence.Unread
	case theirs == nil, replaced:
		return nil, divergence.Unreadable
	case pr.isCatalog(z.Domain()):
		return theirs, divergence.CompareCatalogs(theirs, z)
	}
	var serials []uint32
	var madeHere bool
	pr.transferLogs.edit(z.Domain(), func(x *divergence.TransferLog) {
		serials = x.References(c)
		madeHere = x.IsMadeHere(c.Serial)
	})
	contents := divergence.Compare(theirs, z, func(yield func(*zone.Zone) bool) {
		for _, serial := range serials {
			if version := pr.loadVersion(z, serial); version != nil && !yield(version) {
				return
			}
		}
	})
	mayBeOurs := behind && c.Origin != divergence.Foreign && pr.store.Durable() && !pr.store.DB.Rebuilt()
	if contents == divergence.Different && mayBeOurs && !pr.remembersSerial(z, c.Serial, madeHere) {
		return nil, divergence.Unreadable // it may be a version that we have forgotten
	}
	return theirs, contents
}

// fetchCopy returns nil if the transfer fails. Many secondaries refuse it.
func (pr *Primary) fetchCopy(apex wire.Domain, peer netip.AddrPort) *zone.Zone {
	listed, ok := pr.findOutsidePeer(apex, peer)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	entry, _ := pr.reading.LoadOrStore(peer, make(chan struct{}, maxReads))
	slots := entry.(chan struct{})
	slots <- struct{}{} // the earlier transfers have earlier deadlines
	defer func() { <-slots }()
	options := fetch.Options{Keys: pr.Settings.Keys(), MaxOctets: pr.Settings.Config().Limits.TransferZone}
	for range maxAttempts {
		got, err := fetch.Fetch(ctx, pr.Settings.Server(peer, listed.Key), apex, nil, options)
		if err == nil {
			got.Done()
			return got.Zone
		}
		if !fetch.IsClosedByPeer(err) {
			break
		}
	}
	return nil
}

// loadVersion returns an earlier version of z, or nil if the history lacks it.
func (pr *Primary) loadVersion(z *zone.Zone, serial uint32) (version *zone.Zone) {
	if undo, err := pr.store.ChangesBackTo(z, serial); err == nil && serial != z.Serial() {
		version, _ = z.Apply(undo)
	}
	return version
}

// remembersSerial reports whether the history has our version of a serial, or shows that there was none. A member's
// history lacks the versions that it has missed.
func (pr *Primary) remembersSerial(z *zone.Zone, serial uint32, madeHere bool) bool {
	if !madeHere && !pr.isAlone() {
		return pr.loadVersion(z, serial) != nil
	}
	info, err := pr.store.DB.Zone(z.Domain())
	return err == nil && info.Changes > 0 && !wire.NewerSerial(info.Oldest, serial)
}

// predatesStore reports whether a serial is older than a lone server's first version. No earlier run with this store can have sent it.
func (pr *Primary) predatesStore(apex wire.Domain, serial uint32) bool {
	info, err := pr.store.DB.Zone(apex)
	hasAllVersions := err == nil && !info.Trimmed && !pr.store.DB.Rebuilt() && pr.isAlone()
	return hasAllVersions && wire.NewerSerial(info.Oldest, serial)
}
