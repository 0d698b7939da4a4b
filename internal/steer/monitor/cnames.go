package monitor

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

const (
	// maxCNAMEs is how many CNAMEs of a steered name are probed. They are a sample of any larger number.
	maxCNAMEs = 32
	wwwLabel  = "\x03www"
)

// cnameIndex lists the CNAME records of all served zones, by target. Names are absolute, in lower-case wire form.
type cnameIndex map[string][]cnameRecord

type cnameRecord struct{ owner, apex string }

func newCNAMEIndex(snap *snapshot.Snapshot) cnameIndex {
	x := cnameIndex{}
	for s := range snap.Zones.Each {
		if s.Zone == nil {
			continue
		}
		apex := string(s.Apex())
		s.Zone.EachNode(func(n zone.Node) {
			if set, ok := n.Set(wire.TypeCNAME); ok {
				target := string(wire.AppendLower(nil, set.First()))
				x[target] = append(x[target], cnameRecord{string(n.Rel()) + apex, apex})
			}
		})
	}
	return x
}

// applyChanges updates the index, and returns the names to which a changed record leads or led.
func (x cnameIndex) applyChanges(old, snap *snapshot.Snapshot) (affected map[string]bool) {
	affected = map[string]bool{}
	removed := map[string]map[cnameRecord]bool{} // by target, so that each list is searched only once
	snap.Zones.EachChanged(old.Zones, func(was, is *snapshot.Served) {
		apex := string(is.Apex())
		var owner []byte
		zone.EachChanged(was.Zone, is.Zone, func(rel []byte) {
			owner = append(append(owner[:0], rel...), apex...)
			before := readCNAME(was.Zone, owner)
			after := readCNAME(is.Zone, owner)
			if before == after {
				return
			}
			record := cnameRecord{string(owner), apex}
			if before != "" {
				if removed[before] == nil {
					removed[before] = map[cnameRecord]bool{}
				}
				removed[before][record] = true
			}
			if after != "" {
				x[after] = append(x[after], record)
			}
			markChain(snap, before, affected)
			markChain(snap, after, affected)
		})
	})
	for target, gone := range removed {
		x[target] = slices.DeleteFunc(x[target], func(r cnameRecord) bool { return gone[r] })
		if len(x[target]) == 0 {
			delete(x, target)
		}
	}
	return affected
}

// markChain marks a name, and the names to which its CNAMEs lead.
func markChain(snap *snapshot.Snapshot, name string, marked map[string]bool) {
	for name != "" && !marked[name] {
		marked[name] = true
		name = readCNAME(findZone(snap, []byte(name)), []byte(name))
	}
}

// readCNAME returns the target of a name's CNAME record, or "". z may be nil.
func readCNAME(z *zone.Zone, owner []byte) string {
	if z == nil {
		return ""
	}
	return string(wire.AppendLower(nil, z.Set(owner, wire.TypeCNAME).First()))
}

// findZone returns the served zone that answers for a name, or nil.
func findZone(snap *snapshot.Snapshot, owner []byte) *zone.Zone {
	var name wire.Name
	if !name.Set(owner) {
		return nil
	}
	if s, _ := snap.Zones.Find(&name, false); s != nil {
		return s.Zone
	}
	return nil
}

// chooseHosts returns the host names to probe among the CNAMEs that lead to a cohort's name. Every server chooses the same.
func (x cnameIndex) chooseHosts(c *cohort) []string {
	// Headers may hold a token, which must not reach a site that the author of another zone controls.
	check := &c.targets[0].check
	ownZoneOnly := check.Use != "" || len(check.Headers) > 0
	ranks := map[string]uint64{}
	for _, r := range x.collectRecords(c.cnamesOf) {
		host := steertxt.Hostname(wire.Domain(r.owner))
		switch {
		case host == "", host[0] == '_', ownZoneOnly && r.apex != c.apex:
		case r.owner == wwwLabel+c.apex:
			ranks[host] = 0
		default:
			// Names that are alike often break together, so the alphabet would give a poor sample.
			sum := sha256.Sum256([]byte(host))
			ranks[host] = binary.BigEndian.Uint64(sum[:])
		}
	}
	hosts := slices.SortedFunc(maps.Keys(ranks), func(a, b string) int { return cmp.Compare(ranks[a], ranks[b]) })
	return hosts[:min(len(hosts), maxCNAMEs)]
}

// collectRecords returns the records that lead to a name, directly or through others.
func (x cnameIndex) collectRecords(name string) (all []cnameRecord) {
	seen := map[string]bool{}
	level := []cnameRecord{{owner: name}}
	for range steer.MaxAliases {
		start := len(all)
		for _, r := range level {
			if records := x[r.owner]; records != nil && !seen[r.owner] {
				seen[r.owner] = true
				all = append(all, records...)
			}
		}
		level = all[start:]
	}
	return all
}
