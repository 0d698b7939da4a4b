package changeguard

import (
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// additions tells the served records that updates have added. The author of a file cannot correct those, so their targets hold nothing.
type additions struct {
	zones func() *snapshot.Table
	// read is as publish.Outcome.Additions. It is slow, so it is called once for each zone, and only on demand.
	read func(*zone.Zone) []wire.RR
	keys map[wire.Domain]map[string]bool
}

func newAdditions(zones func() *snapshot.Table, read func(*zone.Zone) []wire.RR) *additions {
	return &additions{zones: zones, read: read, keys: map[wire.Domain]map[string]bool{}}
}

// additionsBefore returns those of the zones that a file or a rollback is judged against.
func (j *Judge) additionsBefore(p *publish.Proposal) *additions {
	if p.Served == nil {
		return newAdditions(p.Before.Others, j.Publisher.Storage.ReadAdditions)
	}
	return newAdditions(p.Served, j.Publisher.Storage.ReadAdditions)
}

// has reports whether a record of a zone is a program's.
func (a *additions) has(apex wire.Domain, rr *wire.RR) bool {
	if a.keys[apex] == nil {
		a.keys[apex] = map[string]bool{}
		if z := versionIn(a.zones(), apex); z != nil {
			for _, added := range a.read(z) {
				a.keys[apex][zone.RecordKey(&added)] = true
			}
		}
	}
	return a.keys[apex][zone.RecordKey(rr)]
}
