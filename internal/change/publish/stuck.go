package publish

import (
	"sync"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// stuckZones is the set of zones whose _state records could not be brought up to date.
type stuckZones struct {
	mu     sync.Mutex // taken before the Snapshot's lock
	apexes map[wire.Domain]bool
}

func (s *stuckZones) add(apex wire.Domain) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.apexes == nil {
		s.apexes = map[wire.Domain]bool{}
	}
	s.apexes[apex] = true
}

// StuckDecisions returns, by apex, the failover decisions that zones lack because no new version could be made.
func (y *StateSync) StuckDecisions() map[wire.Domain][]wire.RR {
	y.stuck.mu.Lock()
	defer y.stuck.mu.Unlock()
	all := map[wire.Domain][]wire.RR{}
	for apex := range y.stuck.apexes {
		var missing []wire.RR
		if s := y.p.conditions.Snapshot().Zones.Named(apex); y.steersLocally(s) {
			missing = without(y.p.conditions.ToPublish(s.Program()), s.Program().CommandRecords())
		}
		if len(missing) > 0 {
			all[apex] = missing
		} else {
			delete(y.stuck.apexes, apex)
		}
	}
	return all
}

// steersLocally reports whether s, which may be nil, is a steered zone whose versions are made here.
func (y *StateSync) steersLocally(s *snapshot.Served) bool {
	return s != nil && s.Zone != nil && s.Steering != nil && !dnssec.Presigned(s.Zone) && !y.p.o.Rules.ZoneSettings(s.Domain()).Copy
}
