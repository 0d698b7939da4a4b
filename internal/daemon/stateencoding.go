package daemon

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"geodns/internal/conditions"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// encodedZones caches each zone's serialised rule state, so that a save only encodes the zones that
// changed. It is sorted by zone name.
type encodedZones []encodedZone

type encodedZone struct {
	name      string
	from      []steer.Memory
	json      []byte // a JSON object with the zone name as its only key
	err       error
	failovers []zonestore.State
}

func encodeZone(name string, from []steer.Memory) encodedZone {
	data, err := json.Marshal(map[string][]steer.Memory{name: from})
	return encodedZone{name, from, data, err, zoneFailoverStates(name, from)}
}

// update refreshes the cache. It skips zones whose slice has the same length and backing array as
// before.
func (e *encodedZones) update(zones map[string][]steer.Memory) {
	list := (*e)[:0]
	for _, z := range *e {
		now := zones[z.name]
		if len(now) == 0 {
			continue
		}
		if len(now) != len(z.from) || &now[0] != &z.from[0] {
			z = encodeZone(z.name, now)
		}
		list = append(list, z)
	}
	clear((*e)[len(list):])
	if *e = list; len(list) == len(zones) {
		return
	}
	byName := func(a, b encodedZone) int { return strings.Compare(a.name, b.name) }
	for name, now := range zones {
		if _, known := slices.BinarySearchFunc(list, encodedZone{name: name}, byName); !known {
			*e = append(*e, encodeZone(name, now))
		}
	}
	slices.SortFunc(*e, byName)
}

// marshal returns the same as json.Marshal(all), provided that e was updated with all.Zones.
func (e encodedZones) marshal(all conditions.SavedState) ([]byte, error) {
	const start = `{"Zones":{`
	all.Zones = map[string][]steer.Memory{}
	rest, err := json.Marshal(all)
	if err != nil || len(e) == 0 {
		return rest, err
	}
	members := make([][]byte, len(e))
	for i, z := range e {
		if z.err != nil {
			return nil, z.err
		}
		members[i] = z.json[1 : len(z.json)-1]
	}
	members[0] = slices.Concat([]byte(start), members[0])
	members[len(e)-1] = slices.Concat(members[len(e)-1], rest[len(start):])
	return bytes.Join(members, []byte(",")), nil
}
