package member

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/due"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/zone"
	"geodns/internal/service/primary"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// topicDigest carries the result of digestOf. If a member has sent none, all of its zones are polled.
var topicDigest = fleet.Topic[uint64]{Name: "digest", Key: "digest", Lasts: role.HeardFor}

// agreement lists the members that had the same zones as this server at one time.
type agreement struct {
	zones   *snapshot.Table
	members []netip.AddrPort
	at      time.Time
}

// digests tracks which members serve the same zones as this server.
type digests struct {
	Settings *settings.Current
	Snapshot *snapshot.Current
	Fleet    *fleet.Fleet
	Primary  *primary.Primary

	agreed atomic.Pointer[agreement]
}

// compareDigests finds out which members have the same zones as this server, until ctx is done.
func (dg *digests) compareDigests(ctx context.Context) {
	var cache snapshot.Summaries[uint64]
	for due.Rest(ctx, 2*time.Second) {
		agreed := &agreement{zones: dg.Snapshot.Load().Zones, at: time.Now()}
		own := digestOf(agreed.zones, &cache)
		for name, theirs := range dg.exchangeDigests(own) {
			if other := fleetOf(dg.Settings).Member(name); other != nil && theirs == own {
				dg.Primary.Watcher().Agrees(other.Address)
				agreed.members = append(agreed.members, other.Address)
			}
		}
		dg.agreed.Store(agreed)
	}
}

// exchangeDigests sends this server's digest, and returns those of the members that are heard.
func (dg *digests) exchangeDigests(own uint64) map[string]uint64 {
	topicDigest.Set(dg.Fleet, own)
	return topicDigest.ByServer(dg.Fleet)
}

// isMirror reports whether a member's digest has just shown that it serves exactly this version.
func (dg *digests) isMirror(member netip.AddrPort, z *zone.Zone) bool {
	a := dg.agreed.Load()
	if a == nil || time.Since(a.at) > role.HeardFor || !slices.Contains(a.members, member) {
		return false
	}
	s := a.zones.Get(z.Apex())
	return s != nil && s.Zone == z
}

// digestOf sums up the names and records of all served zones.
func digestOf(zones *snapshot.Table, cache *snapshot.Summaries[uint64]) (sum uint64) {
	addZone := func(part *uint64, s *snapshot.Served) {
		if s.Zone != nil {
			*part += xxhash.Sum64(append(binary.BigEndian.AppendUint64(nil, uint64(s.Zone.Digest())), s.Apex()...))
		}
	}
	for part := range cache.Each(zones, addZone) {
		sum += *part
	}
	return sum
}
