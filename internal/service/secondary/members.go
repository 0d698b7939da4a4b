package secondary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/refresh"
)

// In fleet.servers, a secondary consumes the members' catalog. This file has what differs from any other
// catalog: the primary can change, and so can the history of a zone.

// Members is what a secondary in fleet.servers needs to know. member.Member implements it.
type Members interface {
	// Preserve exports a version before next replaces it, unless next has all its changes. next is nil if
	// the zone is removed.
	Preserve(old, next *zone.Zone) error
	// FetchBaseline asks the sender of a version for its merge baseline, if that is missing. Installed is called
	// once the version is served.
	FetchBaseline(ctx context.Context, from fetch.Primary, z *zone.Zone)
	Installed(z *zone.Zone)
}

// mayTransfer returns an error if a zone must not be taken from the primary in the configuration.
func (sec *Secondary) mayTransfer(apex wire.Domain) error {
	s, fleet := sec.Settings.Role(), &sec.Settings.Config().Fleet
	switch {
	case sec.lacksPrimary(apex):
		return errors.New("its primary is unknown; restore the zone's entry under \"secondary\"")
	case !sec.Settings.FromMembers(apex):
		return nil
	case s.Term == 0:
		return expected{errors.New("there is no primary yet; run geodns promote on one server")}
	case fleet.Member(s.Primary) == nil:
		return fmt.Errorf("the primary %s is not in fleet.servers; add it, or run geodns promote on one server", s.Primary)
	case s.Phase != role.Following || fleet.Primary != s.Primary:
		return refresh.ErrMoving
	}
	return nil
}

// whilePrimary ends a request when the primary changes. With fleet.etcd, updates would otherwise wait until a
// connection to the lost one times out.
func (sec *Secondary) whilePrimary(ctx context.Context, apex wire.Domain) (context.Context, func()) {
	if sec.Settings.Role().Auto && sec.Settings.FromMembers(apex) {
		return sec.Settings.WhileRoleLasts(ctx)
	}
	return ctx, func() {}
}

// expected is a failure that is no reason for a warning, because the primary has yet to begin.
type expected struct{ error }

func (expected) Is(target error) bool { return target == refresh.ErrMoving }
func (e expected) Unwrap() error      { return e.error }

// excuse marks a failed transfer as expected while a new primary may still be taking over its zones, or
// a primary may still be preparing a new zone.
func (sec *Secondary) excuse(apex wire.Domain, err error) error {
	switch {
	case err == nil:
		return nil
	case sec.Settings.FromMembers(apex) && time.Since(sec.Settings.Role().Since) < role.HeardFor:
		return fmt.Errorf("%w: %w", refresh.ErrMoving, err)
	case sec.mayBeInPreparation(apex, err):
		return expected{err}
	}
	return err
}

// acceptFromMember refuses a transfer that a change of role has overtaken, and saves what it would destroy.
func (sec *Secondary) acceptFromMember(apex wire.Domain, next *zone.Zone) error {
	if !sec.Settings.FromMembers(apex) {
		return nil
	}
	if err := sec.mayTransfer(apex); err != nil {
		return err
	}
	if err := role.Accepts(sec.Settings.Role().Role, lineage.VersionOf(sec.Publisher.Serving(apex)), lineage.VersionOf(next)); err != nil {
		return err
	}
	old := sec.Publisher.Newest(apex)
	dynamic := lineage.Of(old).Content == lineage.Updated || sec.Settings.Zones().Zone(apex).Granted != nil
	guarded := dynamic || apex.String() == sec.Settings.Config().Fleet.Catalog
	if guarded && !sec.store.WasRemoved(apex) && sec.Settings.Role().Keeps(lineage.VersionOf(old), lineage.VersionOf(next)) {
		return errors.New("it is older than this server's copy, which may have acknowledged updates")
	}
	return sec.Members.Preserve(old, next)
}

// primaryHasJudged reports whether next is the members' catalog, and was made from this server's version of it. The
// primary has then applied shrink-limit to each step, or the operator has confirmed the step there.
func (sec *Secondary) primaryHasJudged(next *zone.Zone) bool {
	if !sec.Settings.FromMembers(next.Domain()) {
		return false
	}
	relation, _ := lineage.Relate(lineage.VersionOf(next), lineage.VersionOf(sec.Publisher.Serving(next.Domain())))
	return lineage.Of(next).Term != 0 && relation.Includes()
}

// Take fetches one version from a member, outside the schedule, and serves it.
func (sec *Secondary) Take(ctx context.Context, from fetch.Primary, apex wire.Domain, want zone.Digest) error {
	sec.refresher.AwaitInstall(apex) // from the former primary
	c, have := copies{sec}, sec.Publisher.Serving(apex)
	if have != nil && have.Digest() == want {
		return nil
	}
	got, err := c.fetch(ctx, from, apex, have, nil)
	if have != nil && (err != nil || got.Zone.Digest() != want) {
		if err == nil {
			got.Done()
		}
		got, err = c.fetch(ctx, from, apex, nil, nil)
	}
	if err != nil {
		return err
	}
	defer got.Done()
	if sec.Settings.Role().Auto && got.Zone.Digest() != want {
		return errors.New("its copy has changed since it was listed")
	}
	if err := sec.Members.Preserve(sec.Publisher.Newest(apex), got.Zone); err != nil {
		return err
	}
	if have == nil {
		sec.takeDecisions(ctx, from, got.Zone)
	}
	c.Install(apex, got)
	return nil
}

// isLocal reports whether this server is the primary of a zone. In fleet.servers, that needs no file.
func (sec *Secondary) isLocal(cfg *config.Config, apex wire.Domain) bool {
	if hasFile := sec.Dir.HasZone(apex.String()); hasFile || !cfg.Fleet.Leads {
		return hasFile
	}
	return sec.Settings.FromMembers(apex) && (sec.Publisher.Serving(apex) != nil || sec.store.Lost(apex) != nil)
}

// unlisted returns the served zones of the members that list lacks, as long as this server has no
// catalog from another member. A former primary keeps answering for them. One that gathers the newest copies
// also needs the stored zones that are out of service, because a local zone with the wrong keys takes no copy.
func (sec *Secondary) unlisted(cfg *config.Config, list []config.Secondary, owners map[wire.Domain]catalog.Owner) (more []config.Secondary) {
	defer func() { sec.keepsUnlisted.Store(len(more) > 0) }()
	if !cfg.Fleet.Follows() || sec.followsMembersCatalog(cfg, owners) {
		return nil
	}
	listed := namesOf(list)
	for s := range sec.Snapshot.Load().Zones.Each {
		name := s.Domain()
		if listed[name] || !sec.Settings.FromMembers(s.Domain()) {
			continue
		}
		lost := sec.store.Lost(s.Domain()) != nil // it must leave like the others if the catalog lacks it
		if s.Zone != nil || lost || (sec.Settings.Role().Phase == role.Gathering && sec.Publisher.Newest(s.Domain()) != nil) {
			more = append(more, config.Secondary{Zone: name.String(), Primaries: cfg.Catalog.Consume[0].Primaries})
		}
	}
	return more
}

// followsMembersCatalog reports whether this server has a catalog from another member, and owners was derived from it.
// The first such catalog can arrive after owners was made.
func (sec *Secondary) followsMembersCatalog(cfg *config.Config, owners map[wire.Domain]catalog.Owner) bool {
	apex := zonefile.Apex(cfg.Fleet.Catalog)
	z := sec.Publisher.Serving(apex)
	if z == nil || !sec.storedCopy(apex) {
		return false
	}
	served, _ := sec.lastCatalog(apex).Next(z) // readCatalog reports the problems
	if served == nil || len(served.Members) == 0 {
		return true
	}
	return slices.ContainsFunc(served.Members, func(m catalog.Member) bool { return owners[m.Name].Catalog != "" })
}

// preserveRemoved exports a zone that the catalog of a later term does not list.
func (sec *Secondary) preserveRemoved(s *config.Secondary) (failed bool) {
	cfg := sec.Settings.Config()
	if !sec.isFromMember(s) {
		return false
	}
	z, catalog := sec.Publisher.Serving(zonefile.Apex(s.Zone)), sec.Publisher.Serving(zonefile.Apex(cfg.Fleet.Catalog))
	if stamp := lineage.Of(z); stamp.Term == 0 || stamp.Role == lineage.Of(catalog).Role {
		return false
	}
	err := sec.Members.Preserve(z, nil)
	if err != nil {
		sec.Log.Warn("a zone that the new primary lacks stays in the store", "event", "export-failed", "zone", s.Zone, "error", err)
	}
	return err != nil
}

func (sec *Secondary) isFromMember(s *config.Secondary) bool {
	return slices.ContainsFunc(s.Primaries, func(p config.Primary) bool { return sec.Settings.IsMemberKey(p.Key) })
}
