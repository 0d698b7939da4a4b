package secondary

import (
	"context"
	"errors"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
	"geodns/internal/steer"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/refresh"
	"geodns/internal/zonestore"
)

// copies implements refresh.Copies and refresh.Store.
type copies struct{ *Secondary }

func (sec copies) Serial(ctx context.Context, p fetch.Primary, apex wire.Domain) (fetch.SOAResult, error) {
	if err := sec.mayTransfer(apex); err != nil {
		return fetch.SOAResult{}, err
	}
	ctx, cancel := sec.whilePrimary(ctx, apex)
	defer cancel()
	return fetch.Serial(ctx, p, apex, sec.Settings.Keys())
}

func (sec copies) Fetch(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, progress func()) (*fetch.Result, error) {
	if err := sec.mayTransfer(apex); err != nil {
		return nil, err
	}
	ctx, cancel := sec.whilePrimary(ctx, apex)
	defer cancel()
	got, err := sec.fetch(ctx, p, apex, have, progress)
	return got, sec.excuse(apex, err)
}

func (sec copies) fetch(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, progress func()) (*fetch.Result, error) {
	got, err := fetch.Fetch(ctx, p, apex, have, fetch.Options{
		Keys: sec.Settings.Keys(), Budget: sec.room, MaxOctets: sec.Settings.Config().Limits.TransferZone,
		OnProgress: progress, Reached: sec.Reached,
	})
	if err == nil && got.Zone != nil && sec.Settings.FromMembers(apex) {
		sec.Members.FetchBaseline(ctx, p, got.Zone)
	}
	return got, err
}

func (sec copies) Have(apex wire.Domain) *zone.Zone {
	if sec.Publisher.Serving(apex) == nil || !sec.storedCopy(apex) {
		return nil // a transfer replaces a version from a file, regardless of serial
	}
	return sec.Publisher.Serving(apex)
}

func (sec copies) Expire(apex wire.Domain) { sec.Publisher.Vacate(apex) }

func (sec copies) Monitored(apex wire.Domain) bool {
	s := sec.Snapshot.Load().Zones.Named(apex)
	return s != nil && s.Steering != nil && s.Steering.HasDecisions()
}

func (sec copies) Unsettled(apex wire.Domain) bool {
	s := sec.Snapshot.Load().Zones.Named(apex)
	return s != nil && s.Steering != nil && slices.ContainsFunc(s.Steering.States.Slice(), (*steer.RuleState).Unsettled)
}

func (sec copies) Accept(apex wire.Domain, got *fetch.Result) error {
	if !sec.Settings.Secondary(apex) {
		return errors.New("the zone is no longer configured as a secondary")
	}
	if sec.Settings.Config().Consumes(apex.String()) {
		if err := sec.acceptCatalog(got.Zone); err != nil {
			return err
		}
	}
	if r := zonemd.Verify(got.Zone); r.Status == zonemd.Mismatch {
		return errors.New(r.Text) // RFC 8976 4
	} else if r.Status != zonemd.None {
		sec.Log.Debug("checked ZONEMD digest of transferred zone", "event", "digest-checked",
			"zone", apex.String(), "status", r.Status.String(), "text", r.Text)
	}
	return sec.acceptFromMember(apex, got.Zone)
}

func (sec copies) Install(apex wire.Domain, got *fetch.Result) {
	if s := got.Skipped; s.Count > 0 {
		sec.Log.Warn("transfer contains records outside the zone, which were skipped: remove them on the primary",
			"event", "foreign-records-skipped", "zone", apex.String(), "count", s.Count, "first", s.First)
	}
	if sec.Publisher.Serving(apex) == nil && sec.Settings.Zones().Lists(apex) {
		defer sec.Refresh() // the zone may delegate catalog members to this server
	}
	sec.trustFirstCatalog(got.Zone)
	gone, old := sec.displaced(apex, got)
	sec.Publisher.Install(got.Zone, got.Changes, zonestore.FromTransfer, got.Kind, sec.store.CopyProblemLogger(apex))
	if sec.Settings.FromMembers(apex) {
		sec.Members.Installed(got.Zone)
	}
	if len(gone) > 0 {
		sec.logDisplaced(gone, old, got.Zone)
	}
}

func (sec copies) Load(apex wire.Domain) (refresh.Timers, bool) {
	t, ok, err := sec.store.DB.Timers(apex)
	if err != nil {
		sec.Log.Warn("cannot read stored refresh timers: the secondary zone is treated as fresh and may be served past its expiry",
			"event", "timers-read-failed", "zone", apex.String(), "error", err)
	}
	return t, ok && err == nil
}

func (sec copies) Save(apex wire.Domain, t refresh.Timers) {
	if err := sec.store.DB.PutTimers(apex, t); err != nil {
		sec.Log.Warn("cannot store refresh timers: the secondary zone may expire early after a restart",
			"event", "timers-store-failed", "zone", apex.String(), "error", err)
	}
}
