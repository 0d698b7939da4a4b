package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/packedjson"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service"
	"geodns/internal/service/settings"
	"geodns/internal/transfer/failoverreport"
	"geodns/internal/transfer/fetch"
	"geodns/internal/zonestore"
)

const (
	// baselineWait is how long a version or a promotion waits for baselines. The rest follows in the background,
	// within baselineTimeout for each pass.
	baselineWait    = 2 * time.Second
	baselineTimeout = time.Minute
	// baselineRetry is the longest pause while no member has a baseline.
	baselineRetry = 30 * time.Second
)

// baselines fetches the merge baseline of each dynamic zone, so that any member merges the next file as the primary would.
// It normally arrives just before the version that names it.
type baselines struct {
	Log       *slog.Logger
	Settings  *settings.Current
	Fleet     *fleet.Fleet
	Publisher *publish.Publisher

	keeper *role.RoleKeeper
	zones  *zoneSet

	// deferred holds the baseline that each zone's transfers no longer wait for.
	deferred service.Notes[zone.Digest]
	missing  atomic.Bool // a served zone may lack its baseline
}

// needed reports whether a zone takes updates. This server's configuration may not say so yet.
func (b *baselines) needed(z *zone.Zone) bool {
	dynamic := lineage.Of(z).Content == lineage.Updated || b.Settings.Zones().Zone(z.Domain()).Granted != nil
	return dynamic && b.Settings.FromMembers(z.Domain())
}

func (b *baselines) lacks(z *zone.Zone) bool {
	return b.needed(z) && lineage.Of(z).Baseline() != 0 && b.Publisher.Storage.LacksBaseline(z)
}

// fetchAhead fetches the baseline of a version that is about to be installed. It tries once for each baseline.
func (b *baselines) fetchAhead(ctx context.Context, from fetch.Primary, z *zone.Zone) {
	want := lineage.Of(z).Baseline()
	if !b.lacks(z) || b.deferred.Get(z.Domain()) == want {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, baselineWait)
	defer cancel()
	if b.fetch(ctx, from, z) {
		want = 0
	}
	b.deferred.Edit(z.Domain(), func(d *zone.Digest) { *d = want })
}

// noteInstalled makes run fetch the baseline of a new copy, if that did not arrive with it.
func (b *baselines) noteInstalled(z *zone.Zone) {
	if b.lacks(z) {
		b.missing.Store(true)
	}
}

// run fetches what is missing after a start, a reload or a transfer. It does not ask 1.0, which would log each request.
func (b *baselines) run(ctx context.Context) {
	var last *config.Config
	for pause := time.Second; due.Rest(ctx, pause); {
		if cfg := b.Settings.Config(); b.missing.Swap(false) || cfg != last {
			b.complete(ctx, baselineTimeout, noticeSenders(b.Fleet))
			last = cfg
		}
		if b.missing.Load() {
			pause = min(2*pause, baselineRetry)
		} else {
			pause = time.Second
		}
	}
}

// completeBriefly fetches what is missing before this server reads its files.
func (b *baselines) completeBriefly(ctx context.Context) {
	b.complete(ctx, baselineWait, slices.Collect(maps.Keys(b.keeper.View().Heard)))
}

func (b *baselines) complete(ctx context.Context, limit time.Duration, members []string) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, z := range b.zones.all() {
		provides := func(name string) bool {
			from, err := contactOf(b.Settings, name)
			return err == nil && b.fetch(ctx, from, z)
		}
		if b.lacks(z) && !slices.ContainsFunc(members, provides) {
			b.missing.Store(true)
		}
	}
}

// fetch asks one member for the baseline that z names, and reports whether it arrived.
func (b *baselines) fetch(ctx context.Context, from fetch.Primary, z *zone.Zone) bool {
	want := lineage.Of(z).Baseline()
	name := failoverreport.BaselineName(z.Domain(), want)
	if len(name) > failoverreport.MaxTextName {
		return false
	}
	var got *zone.Zone
	data, err := (&failoverreport.Peer{Server: from, Keys: []string{from.Key}}).Text(ctx, name, b.Settings.Keys())
	if err == nil {
		got, err = decodeBaseline(data, z.Domain(), want)
	}
	if err == nil {
		err = b.Publisher.Storage.OfferBaseline(got)
	}
	if err != nil {
		b.Log.Debug("cannot fetch a zone's merge baseline", "event", "baseline-fetch-failed",
			"zone", wire.NameString(z.Apex()), "server", from.Addr, "error", err)
	}
	return err == nil
}

// encodeStored returns a stored baseline as members exchange it, or nil.
func (b *baselines) encodeStored(apex wire.Domain, digest zone.Digest) []byte {
	if z := b.Publisher.Storage.Baseline(apex, digest); z != nil {
		return encodeBaseline(z)
	}
	return nil
}

// baselineRecord is one record of a baseline. Releases exchange them as compressed lines of JSON.
type baselineRecord struct {
	Owner []byte    `json:"owner"`
	Type  wire.Type `json:"type"`
	TTL   uint32    `json:"ttl"`
	Data  []byte    `json:"data"`
}

func encodeBaseline(b *zone.Zone) []byte {
	return packedjson.Pack(func(e *json.Encoder) error {
		return zonestore.RecordsOf(b)(func(rr *wire.RR) error { return e.Encode(baselineRecord{rr.Owner, rr.Type, rr.TTL, rr.Data}) })
	})
}

// decodeBaseline returns an error unless data has exactly the records with the digest want.
func decodeBaseline(data []byte, apex wire.Domain, want zone.Digest) (*zone.Zone, error) {
	d, err := packedjson.Unpack(data, maxVersionsSize)
	if err != nil {
		return nil, fmt.Errorf("the server sent no baseline: %w", err)
	}
	b := zone.NewBuilder()
	for d.More() {
		var rr baselineRecord
		if err := d.Decode(&rr); err != nil {
			return nil, err
		}
		wellFormed := wire.NameLen(rr.Owner) == len(rr.Owner)
		if wellFormed && wire.HasSuffix(rr.Owner, []byte(apex)) {
			b.Add(&wire.RR{Owner: rr.Owner, Type: rr.Type, TTL: rr.TTL, Data: rr.Data})
		}
	}
	z, _ := b.Finish() // the digest decides whether the records are right
	if z == nil || z.Digest() != want || z.Domain() != apex {
		return nil, errors.New("the records differ from those that the version names")
	}
	return z, nil
}
