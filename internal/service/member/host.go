package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"geodns/internal/base/packedjson"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/files"
	"geodns/internal/service/persist"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer/failoverreport"
	"geodns/internal/transfer/fetch"
	"geodns/internal/zonestore"
)

// maxVersionsSize limits a member's list of versions, which takes up to 1 KB for each zone.
const maxVersionsSize = 1 << 30

// host implements role.Host.
type host struct {
	Settings  *settings.Current
	Snapshot  *snapshot.Current
	Store     *persist.Store
	Publisher *publish.Publisher
	Secondary *secondary.Secondary
	Files     *files.Loader

	zones      *zoneSet
	transition *transition
}

func (h *host) Others() (names []string) {
	for _, other := range fleetOf(h.Settings).Others() {
		names = append(names, other.Name)
	}
	return names
}

func (h *host) Save(r lineage.Role) error {
	if err := h.Store.RequireDurable(); err != nil {
		return err
	}
	return h.Store.Replace([]zonestore.Entry{{Key: roleKey, Value: strconv.FormatUint(r.Term, 10), By: r.Primary}})
}

func (h *host) Versions() role.Versions { return h.zones.versions() }

func (h *host) History() role.History {
	own := role.History{Versions: role.Versions{}, Lost: map[string]uint32{}, UpdatedSince: func(name string, serial uint32) bool {
		return h.Publisher.Storage.Since(h.Publisher.Newest(zonefile.Apex(name)), serial).Updated
	}}
	for s := range h.Snapshot.Load().Zones.Each {
		apex := s.Domain()
		name := apex.String()
		switch {
		case !h.Settings.FromMembers(apex):
		case s.Zone != nil:
			own.Versions[name] = lineage.VersionOf(s.Zone)
		case h.Store.Lost(apex) != nil:
			info, _ := h.Store.DB.Zone(apex) // without its serial, any copy will do
			own.Lost[name] = info.Newest.Serial
		default: // it is out of service, but may be in the store
			if z := h.Publisher.Newest(apex); z != nil {
				own.Versions[name] = lineage.VersionOf(z)
			}
		}
	}
	return own
}

// EncodedVersions implements transfer.Members.
func (m *Member) EncodedVersions() []byte {
	return packedjson.Pack(func(e *json.Encoder) error { return e.Encode(m.zones.versions()) })
}

// contactOf returns how to reach a member.
func contactOf(current *settings.Current, name string) (fetch.Primary, error) {
	f := fleetOf(current)
	other := f.Member(name)
	if other == nil {
		return fetch.Primary{}, fmt.Errorf("%s is no longer in fleet.servers", name)
	}
	return current.Primary(config.Primary{Addr: other.Address, Key: f.MemberKeys[0]}), nil
}

func (h *host) VersionsOf(ctx context.Context, name string) (all role.Versions, err error) {
	to, err := contactOf(h.Settings, name)
	if err != nil {
		return nil, err
	}
	data, err := (&failoverreport.Peer{Server: to, Keys: []string{to.Key}}).Text(ctx, []byte(failoverreport.VersionsName), h.Settings.Keys())
	if err != nil {
		return nil, err
	}
	d, err := packedjson.Unpack(data, maxVersionsSize)
	if err != nil {
		return nil, err
	}
	err = d.Decode(&all)
	return all, err
}

// Take fetches the catalog first, because that decides which zones still exist.
func (h *host) Take(ctx context.Context, copies []role.Copy) error {
	if len(copies) == 0 {
		return nil
	}
	name := fleetOf(h.Settings).Catalog
	if i := slices.IndexFunc(copies, func(c role.Copy) bool { return c.Zone == name }); i >= 0 {
		if err := h.takeAll(ctx, copies[i:i+1]); err != nil {
			return err
		}
	}
	err := h.takeAll(ctx, h.withoutRemoved(copies))

	// Even after an error, the catalog and the copies that have arrived are put in force.
	h.Files.Lock()
	defer h.Files.Unlock()
	err = errors.Join(err, h.Secondary.Follow(nil))
	h.Secondary.DropLeaving(false)
	h.zones.applyCopiedDrains()
	return err
}

// withoutRemoved leaves out the zones that the catalog no longer lists, unless this server has them or has lost them.
// A member that is behind may still offer such a zone.
func (h *host) withoutRemoved(copies []role.Copy) []role.Copy {
	z := h.zones.servedCatalog()
	if z == nil {
		return copies
	}
	listed, _ := catalog.Members(z)
	if listed == nil {
		return copies
	}
	return slices.DeleteFunc(slices.Clone(copies), func(c role.Copy) bool {
		apex := zonefile.Apex(c.Zone)
		_, isListed := listed.Find(apex)
		return !isListed && h.Publisher.Serving(apex) == nil && h.Store.Lost(apex) == nil
	})
}

// takeAll fetches copies side by side, and stops at the first error.
func (h *host) takeAll(ctx context.Context, copies []role.Copy) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var all sync.WaitGroup
	slots := make(chan struct{}, h.Settings.Config().Transfer.Max)
	for i := 0; i < len(copies) && ctx.Err() == nil; i++ {
		c := &copies[i]
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			from, err := contactOf(h.Settings, c.Member)
			if err == nil {
				err = h.Secondary.Take(ctx, from, zonefile.Apex(c.Zone), c.Version.Digest)
			}
			if err != nil {
				cancel(fmt.Errorf("cannot fetch %s from %s: %w", c.Zone, c.Member, err))
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

func (h *host) Refresh(name string, whole bool) {
	_ = h.Secondary.Refresher().Retransfer(zonefile.Apex(name), whole) // an unknown zone follows with the catalog
}

func (h *host) Enter(s role.State) { h.transition.enterPhase(s) }
