package primary

import (
	"context"
	"errors"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
)

// The records that a secondary gets can change although no zone has: with a "strip" option in transfer.allow, and after a
// start on a store of release 1.8.0, which sent hidden records unasked. Each affected zone then gets a version that cannot be sent
// incrementally (see Primary.Changes), so that the secondaries replace their copies.

const (
	// cleanSuffix follows the fingerprint in the stored mark while no copy has hidden records from release 1.8.0. That
	// release writes the mark without it.
	cleanSuffix = " clean"
	// renewalRetry is the pause before the zones that could not get a version are tried again.
	renewalRetry = time.Second
)

// views describes what the secondaries' copies contain.
type views struct {
	fingerprint string // see viewsFingerprint
	clean       bool
}

// renewal keeps the copies in line with the views. One goroutine owns it.
type renewal struct {
	*Primary
	// begun is what the copies will contain once the zones in waiting have a new version. Only then is it stored.
	begun   views
	waiting map[wire.Domain]bool // the value is true once a failure was logged
}

// renewCopies follows the views until ctx is done. first has the settings of the start.
func (pr *Primary) renewCopies(ctx context.Context, first *settings.Zones) {
	r := &renewal{Primary: pr, waiting: map[wire.Domain]bool{}}
	if stored, ok := pr.store.Marks(storelayout.Strips).Get(persist.AllZones); ok {
		r.begun.fingerprint, r.begun.clean = strings.CutSuffix(stored.Value, cleanSuffix)
	} else {
		r.begun = views{viewsFingerprint(first, pr.Settings.Config().Catalog.Produce), true}
	}
	for {
		var retry <-chan time.Time
		if !r.advance() {
			retry = time.After(renewalRetry)
		}
		select {
		case <-ctx.Done():
			return
		case <-pr.reconfigured:
		case <-retry:
		}
	}
}

// advance renews the zones that need it, and returns false if it must be called again soon.
func (r *renewal) advance() (done bool) {
	cfg, phase := r.Settings.Config(), r.Settings.Role().Phase
	if cfg.Fleet.Leads && !phase.Writes() {
		return false
	}
	now := views{viewsFingerprint(r.Settings.Zones(), cfg.Catalog.Produce), r.begun.clean}
	if cfg.Fleet.Self == "" || cfg.Fleet.Leads {
		now.clean = true // another member leaves this to the primary, or to its own takeover
	}
	if stripChanged := now.fingerprint != r.begun.fingerprint; stripChanged || (now.clean && !r.begun.clean) {
		r.findZones(stripChanged)
	}
	r.begun = now
	r.renewWaiting()
	if len(r.waiting) > 0 {
		return false
	}
	mark := persist.Mark{Value: now.fingerprint}
	if now.clean {
		mark.Value += cleanSuffix
	}
	r.store.Marks(storelayout.Strips).Set(persist.AllZones, mark)
	_ = r.store.SaveMarks() // it logs a failure
	return true
}

// findZones adds the affected zones to r.waiting, and warns about those whose serial this server cannot raise.
func (r *renewal) findZones(stripChanged bool) {
	var fixed []string
	for s := range r.Snapshot.Load().Zones.Each {
		apex := s.Domain()
		switch {
		case s.Zone == nil, !r.isAffected(s.Zone, stripChanged):
		case r.Settings.Secondary(apex) && r.Settings.FromMembers(apex):
		case !r.Settings.Secondary(apex) && !r.needsOwnSerial(s.Zone):
			r.waiting[apex] = false
		case len(fixed) < humanize.MaxListed:
			fixed = append(fixed, apex.String())
		}
	}
	if len(fixed) > 0 {
		r.Log.Warn("secondaries keep or lack the steering records of these zones until the next change, because this server cannot raise the serials",
			"event", "strip-serials-unchanged", "zones", fixed,
			"remedy", "raise each serial where the zone is edited, or force a full transfer on each secondary")
	}
}

// isAffected reports whether a server outside fleet.servers may now get other records of z.
func (r *renewal) isAffected(z *zone.Zone, stripChanged bool) bool {
	rules := r.Settings.Access(z.Domain())
	switch {
	case stripChanged && rules.Catalog && rules.Own != 0:
		return true
	case !stripChanged && z.Signed():
		return false // release 1.8.0 sent the same records
	}
	return r.Settings.HasOutsideSecondary(z.Domain()) && steer.HasHiddenRecords(z)
}

// needsOwnSerial reports whether another serial would invalidate a signature or a digest from the zone's file.
func (r *renewal) needsOwnSerial(z *zone.Zone) bool {
	hasDigest := z.Set(z.Apex(), wire.TypeZONEMD).Records != nil
	return dnssec.Presigned(z) || (hasDigest && !r.Settings.Zones().Zone(z.Domain()).Sealed)
}

func (r *renewal) renewWaiting() {
	for apex, logged := range r.waiting {
		if r.Stopping.Load() || r.Paused.Load() {
			return
		}
		var err error
		if !r.Settings.Secondary(apex) { // a new primary makes its own first version
			err = r.renew(apex)
		}
		switch {
		case err == nil, errors.Is(err, publish.ErrNotServed):
			delete(r.waiting, apex)
		case !logged && !errors.Is(err, publish.ErrHeld):
			r.waiting[apex] = true
			r.Log.Warn("cannot raise the zone serial yet: its secondaries keep or lack steering records until then",
				"event", "strip-renewal-failed", "zone", apex.String(), "error", err, "remedy", "see geodns status")
		}
	}
}

// renew is Publisher.Renew. It waits for a catalog in the making, which would take the same serial.
func (pr *Primary) renew(apex wire.Domain) error {
	if pr.isCatalog(apex) {
		pr.Catalog.mu.Lock()
		defer pr.Catalog.mu.Unlock()
	}
	return pr.Publisher.Renew(apex)
}
