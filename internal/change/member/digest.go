package member

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/due"
	"geodns/internal/steer/world"
)

// topicDigest carries the result of digestOf. Older releases send none, so all of their zones are polled.
const topicDigest = "digest"

// compareDigests tells the watcher which members have the same zones as this server, until ctx is done.
func (m *Member) compareDigests(ctx context.Context) {
	var cache world.Summaries[uint64]
	for due.Sleep(ctx, 2*time.Second) {
		own := digestOf(m.World.Load().Zones, &cache)
		share(m.Fleet, topicDigest, own)
		for name, theirs := range shared[uint64](m.Fleet, topicDigest) {
			if other := m.fleet().Member(name); other != nil && theirs == own {
				m.Primary.Watcher().Agrees(other.Address)
			}
		}
	}
}

// digestOf sums up the names and records of all served zones.
func digestOf(zones *world.Table, cache *world.Summaries[uint64]) (sum uint64) {
	for part := range cache.Each(zones, func(part *uint64, s *world.Served) {
		if s.Zone != nil {
			*part += xxhash.Sum64(append(binary.BigEndian.AppendUint64(nil, uint64(s.Zone.Digest())), s.Apex()...))
		}
	}) {
		sum += *part
	}
	return sum
}
