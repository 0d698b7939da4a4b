package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/change/transfer/fetch"
	"geodns/internal/change/transfer/refresh"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

func (d *instance) refreshOptions() refresh.Options {
	s := &d.sync
	o := refresh.Options{
		Serial: func(ctx context.Context, p fetch.Primary, apex []byte) (fetch.SOAResult, error) {
			return fetch.Serial(ctx, p, apex, s.keys.Load())
		},
		Fetch: func(ctx context.Context, p fetch.Primary, apex []byte, have *zone.Zone, came func()) (*fetch.Result, error) {
			return fetch.Fetch(ctx, p, apex, have, fetch.Options{Keys: s.keys.Load(), Budget: s.room, MaxOctets: d.config.Load().Limits.TransferZone, OnProgress: came, Reached: &d.reached})
		},
		Have: func(apex []byte) *zone.Zone {
			if !d.storedCopy(apex) {
				return nil // force a transfer to replace the version from a file, regardless of serial
			}
			return d.publisher.Serving(apex)
		},
		Accept:        d.acceptCopy,
		Install:       d.installCopy,
		Expire:        func(apex []byte) { d.publisher.Vacate(apex) }, // RFC 1034 4.3.5
		Monitored:     d.needsPrimary,
		OnLinkChange:  d.conditions.ApplyLinks,
		Unsettled:     d.unsettled,
		Reached:       &d.reached,
		MaxConcurrent: d.startConfig.Transfer.Max,
		Log:           d.log,
	}
	if d.store != nil {
		o.Timers = storedTimers{d}
	}
	return o
}

// needsPrimary reports whether a secondary zone's answers depend on its primary being reachable.
func (d *instance) needsPrimary(apex []byte) bool {
	s := d.holder.Load().Zones.Get(apex)
	return s != nil && s.Steering != nil && s.Steering.HasDecisions()
}

// unsettled reports whether losing or regaining a zone's primary could change its answers now.
func (d *instance) unsettled(apex []byte) bool {
	s := d.holder.Load().Zones.Get(apex)
	return s != nil && s.Steering != nil && slices.ContainsFunc(s.Steering.States.Slice(), (*steer.RuleState).Unsettled)
}

// storedCopy reports whether the served or stored version of a secondary zone came from a transfer.
// It returns true if the origin is unknown.
func (d *instance) storedCopy(apex []byte) bool {
	if d.store == nil {
		_, made := d.sync.made.Load(string(apex))
		return !made
	}
	z, err := d.store.Zone(apex)
	return err != nil || wasTransferred(&z)
}

// wasTransferred reports whether a zone's newest version came from a transfer and has not been
// replaced by a file. The origin alone is not enough, because loading a file with identical records
// creates no version.
func wasTransferred(z *zonestore.ZoneInfo) bool {
	return z.Newest.Origin == zonestore.FromTransfer && publish.SourceOf(z).File == 0
}

// acceptCopy validates a transferred zone.
func (d *instance) acceptCopy(apex []byte, got *fetch.Result) error {
	if !d.sync.rules.Load().secondary(apex) {
		return errors.New("the zone is no longer configured as a secondary")
	}
	if followsCatalog(d.config.Load(), wire.NameString(apex)) {
		if err := d.acceptCatalog(got.Zone); err != nil {
			return err
		}
	}
	if r := zonemd.Verify(got.Zone); r.Status == zonemd.Mismatch {
		return errors.New(r.Text) // RFC 8976 4
	} else if r.Status != zonemd.None {
		d.log.Debug("checked ZONEMD digest of transferred zone", "event", "digest-checked", "zone", wire.NameString(apex), "status", r.Status.String(), "text", r.Text)
	}
	return nil
}

// installCopy serves a transferred zone that passed acceptCopy.
func (d *instance) installCopy(apex []byte, got *fetch.Result) {
	if s := got.Skipped; s.Count > 0 {
		d.log.Warn("transfer contains records outside the zone, which were skipped: remove them on the primary", "event", "foreign-records-skipped", "zone", wire.NameString(apex), "count", s.Count, "first", s.First)
	}
	if d.publisher.Serving(apex) == nil && d.sync.rules.Load().lists(string(apex)) {
		defer d.catalogsChanged() // the zone may delegate catalog members to this server
	}
	d.publisher.Install(got.Zone, got.Changes, zonestore.FromTransfer, got.Kind, d.logCopyProblems(apex))
	d.sync.made.Delete(string(apex))
}

// logCopyProblems returns a function that logs a secondary zone's steering problems.
func (d *instance) logCopyProblems(apex []byte) func([]steer.Problem) {
	return func(problems []steer.Problem) {
		name, text := wire.NameString(apex), problemsText(problems)
		if !slices.Equal(d.warned.replace(name, []string{text}), []string{text}) {
			message := "transferred zone has steering warnings: review them on the primary"
			if slices.ContainsFunc(problems, func(p steer.Problem) bool { return !p.Warning || p.Rule == steer.RuleInstead }) {
				message = "transferred zone has steering errors: fix them on the primary"
			}
			d.log.Warn(message, "event", "steering-problems-found", "zone", name, "problems", text)
		}
	}
}

// restore serves the stored secondary zones.
func (d *instance) restore() {
	if d.store == nil {
		return
	}
	for _, s := range slices.Concat(d.startConfig.Secondary, d.startConfig.Catalog.Consume) {
		d.restoreCopy(&s)
	}
	// Serve the stored catalogs' members without waiting for their primaries.
	for _, s := range d.startConfig.Catalog.Consume {
		if z := d.publisher.Serving([]byte(apexOf(s.Zone))); z != nil {
			d.readCatalog(z)
		}
	}
	d.restoreForced()
	if err := d.followRestored(); err != nil {
		d.log.Error("cannot apply catalog zones", "event", "catalog-apply-failed", "error", err)
	}
}

// followRestored loads the catalogs' member zones from the store.
func (d *instance) followRestored() error {
	all := d.wantedSecondaries(d.startConfig, d.restoreOwners(d.startConfig))
	r, err := rulesOf(d.startConfig, all)
	if err != nil {
		return err
	}
	d.sync.rules.Store(r)
	d.secondaries = all
	for _, s := range all[len(d.startConfig.Secondary)+len(d.startConfig.Catalog.Consume):] {
		d.restoreCopy(&s)
	}
	return nil
}

// restoreCopy serves the stored version of a secondary zone if it came from a transfer.
func (d *instance) restoreCopy(s *config.Secondary) {
	if apex := []byte(apexOf(s.Zone)); d.storedCopy(apex) {
		d.restoreZone(apex, d.logCopyProblems(apex))
	}
}

// restoreLocal loads a local zone from the store, which may have changes that are not in the file. It
// does nothing if the zone is already served, and reports whether it is served afterwards.
func (d *instance) restoreLocal(apex []byte) bool {
	if d.store != nil && d.publisher.Serving(apex) == nil {
		d.restoreZone(apex, nil) // the file's problems were already logged
	}
	return d.publisher.Serving(apex) != nil
}

// restoreZone serves the stored version of a zone. If the data is corrupt, a secondary zone is
// transferred again, a dynamic zone waits for geodns zone restore, and any other zone is served
// from its file with a newer serial.
func (d *instance) restoreZone(apex []byte, report func([]steer.Problem)) {
	z, err := d.store.LoadZone(apex)
	switch {
	case errors.Is(err, zonestore.ErrNotFound):
	case err != nil:
		d.noteLost(apex, err)
	default:
		d.publisher.Restore(z, report)
	}
}

// setSecondaries replaces the set of secondary zones.
func (d *instance) setSecondaries(list []config.Secondary) {
	copies := map[string]bool{}
	for _, s := range d.secondaries {
		copies[s.Zone] = true
	}
	var zones []refresh.Zone
	var back, vacant [][]byte
	d.sync.primaries = map[config.Primary]fetch.Primary{}
	for i := range list {
		apex := []byte(apexOf(list[i].Zone))
		zones = append(zones, refresh.Zone{Apex: apex, Primaries: d.primariesOf(list[i].Primaries, d.sync.primaries)})
		if d.wasRemoved(apex) {
			d.restoreCopy(&list[i]) // don't wait for the primary, which may be unreachable
			back = append(back, apex)
		}
		if d.publisher.Serving(apex) == nil && d.holder.Load().Zones.Get(apex) == nil {
			vacant = append(vacant, apex)
		}
		if !copies[list[i].Zone] && d.publisher.Serving(apex) != nil {
			d.sync.made.Store(string(apex), nil)
		}
	}
	d.publisher.Vacate(vacant...)
	d.secondaries = list
	d.sync.refresher.SetZones(zones)
	for _, apex := range back {
		_ = d.sync.refresher.Retransfer(apex, true) // the stored serial may be from another primary
	}
}

// dropSecondaries stops serving secondary zones that are no longer wanted. Zones selected by keep
// stay in the store as removed zones, and are returned.
func (d *instance) dropSecondaries(old, now []config.Secondary, keep func(apex []byte) bool) (removed [][]byte) {
	wanted := make(map[string]bool, len(now))
	for _, s := range now {
		wanted[s.Zone] = true
	}
	for _, s := range old {
		if wanted[s.Zone] {
			continue
		}
		if d.zones.HasZone(s.Zone) {
			d.conditions.TakeOver(s.Zone)
			continue // the zone stays in service, now from its file
		}
		apex := []byte(apexOf(s.Zone))
		d.publisher.Publish([]publish.Change{{Apex: apex}})
		d.conditions.SetForeign(s.Zone, nil) // must come after Publish: see leavingCopy
		if d.store != nil {
			// A catalog must not erase the data of a former local zone with the same name.
			if z, err := d.store.Zone(apex); err == nil && (keep(apex) || !z.Newest.At.IsZero() && !wasTransferred(&z)) {
				removed = append(removed, apex)
				continue
			}
			if err := d.store.Forget(apex); err != nil {
				d.log.Warn("cannot remove secondary zone from the store", "event", "copy-delete-failed", "zone", s.Zone, "error", err)
			}
		}
		d.conditions.ForgetSides(apex) // the primary can resend the failover state
	}
	d.zonesRemoved(removed, "it is no longer configured as a secondary", "add it back to the configuration")
	return removed
}

// primariesOf converts configured primaries, caching them in known. Only zones that share a TLS
// configuration can share connections.
func (d *instance) primariesOf(all []config.Primary, known map[config.Primary]fetch.Primary) (list []fetch.Primary) {
	for _, p := range all {
		if _, ok := known[p]; !ok {
			known[p] = fetch.Primary{Addr: p.Addr, Key: p.Key, TLS: tlsOf(&p), Source: d.sourceFor(p.Addr.Addr()), Pool: &d.sync.connections}
		}
		list = append(list, known[p])
	}
	return list
}

// tlsOf returns the TLS configuration for a primary (RFC 9103 9.3), or nil if TLS is off.
func tlsOf(p *config.Primary) *tls.Config {
	if p.TLS != config.TLSOn && p.TLS != config.TLSVerify {
		return nil
	}
	c := &tls.Config{
		NextProtos: []string{"dot"}, MinVersion: tls.VersionTLS13, ServerName: p.TLSName,
		InsecureSkipVerify: p.TLS == config.TLSOn,
	}
	if c.ServerName == "" {
		c.ServerName = p.Addr.Addr().String()
	}
	return c
}

// storedTimers persists the refresh timers of secondary zones.
type storedTimers struct{ d *instance }

// Load implements refresh.Store.
func (s storedTimers) Load(apex []byte) (refresh.Timers, bool) {
	t, ok, err := s.d.store.Timers(apex)
	if err != nil {
		s.d.log.Warn("cannot read stored refresh timers: the secondary zone is treated as fresh and may be served past its expiry", "event", "timers-read-failed", "zone", wire.NameString(apex), "error", err)
	}
	return refresh.Timers(t), ok && err == nil
}

// Save implements refresh.Store.
func (s storedTimers) Save(apex []byte, t refresh.Timers) {
	if err := s.d.store.PutTimers(apex, zonestore.Timers(t)); err != nil {
		s.d.log.Warn("cannot store refresh timers: the secondary zone may expire early after a restart", "event", "timers-store-failed", "zone", wire.NameString(apex), "error", err)
	}
}
