package zonestore

import (
	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// Member is the catalog entry that a zone's data belongs to (RFC 9432 4.1). It is zero if the zone is
// not a member, or was stored before layout 1.4.
type Member struct {
	Catalog wire.Domain
	Label   string
}

// SetMembers records the catalog entries of zones, by apex. A zone that is not stored yet gets its
// entry in the transaction that stores it, so call SetMembers before its transfer starts.
func (s *Store) SetMembers(all map[wire.Domain]Member) error {
	var stale []wire.Domain
	err := s.view(func(tx *bolt.Tx) error {
		for apex, m := range all {
			if old, _ := s.members.Swap(apex, m); old == m {
				continue
			}
			if h, err := readHead(tx, apex); err == nil && h.member != m {
				stale = append(stale, apex)
			}
		}
		return nil
	})
	if err != nil || len(stale) == 0 {
		return err
	}
	return s.editHeads(stale, func(*head) {}) // after a failure, each zone's next write catches up
}
