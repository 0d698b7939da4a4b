package notification

import (
	"encoding/base64"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
)

// This file follows the parts of an incident, such as its names and nodes, which fail and recover while it lasts.

// failures is what has failed in one status.
type failures struct {
	// byIncident lists the parts of each incident and of its consequences, worst first.
	byIncident map[string][]string
	// anywhere holds the parts that count for all incidents, and forKind those that count for one kind.
	anywhere map[string]bool
	forKind  map[kindPart]bool
	// truncated holds the incidents that may have more parts than the status lists.
	truncated map[string]bool
	// byAddress has the part for each address of a failed node.
	byAddress map[string]string
}

type kindPart struct{ kind, name string }

func failuresOf(all []control.Incident) failures {
	f := failures{
		byIncident: map[string][]string{}, anywhere: map[string]bool{}, forKind: map[kindPart]bool{}, truncated: map[string]bool{},
		byAddress: map[string]string{},
	}
	for _, x := range all {
		maps.Copy(f.byAddress, x.PartsByAddress)
		for _, name := range x.Failed {
			if x.FailedFor == nil {
				f.anywhere[name] = true
			}
			for _, kind := range x.FailedFor {
				f.forKind[kindPart{kind, name}] = true
			}
		}
		f.truncated[x.ID] = f.truncated[x.ID] || x.FailedTruncated || x.ReportedBy != ""
		for _, id := range x.Hides {
			f.truncated[id] = f.truncated[id] || !control.ListsHiddenParts(&x, id)
		}
		owner := x.ID
		if x.Cause != "" {
			owner = x.Cause
		}
		f.byIncident[owner] = append(f.byIncident[owner], x.Failed...)
	}
	return f
}

// mayFail reports whether a part of the incident with an ID has not certainly recovered.
func (f failures) mayFail(id, name string) bool {
	kind, _, _ := strings.Cut(id, ":")
	return f.anywhere[name] || f.forKind[kindPart{kind, name}] || f.truncated[id]
}

// sketch tells other servers in few bytes which parts a message was about. The parts are spread over buckets, and
// the sketch has a checksum of each bucket. A server with the same checksum knows that its parts in that bucket were
// reported. Other releases read it, so neither the hash nor the sizes may change.
type sketch string

const (
	buckets      = 16
	bucketDigits = 4 // three bytes in base64
)

func hashOf(name string) (bucket int, sum uint32) {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	mixed := h.Sum64() * 0x9e3779b97f4a7c15 // similar names must not give similar sums
	mixed ^= mixed >> 32
	mixed *= 0x9e3779b97f4a7c15
	return int(mixed >> 60), uint32(mixed>>32) | 1
}

// sketchOf returns the sketch of distinct names, in any order.
func sketchOf(names []string) sketch {
	var sums [buckets]uint32
	for _, name := range names {
		bucket, sum := hashOf(name)
		sums[bucket] += sum
	}
	var data []byte
	for _, sum := range sums {
		data = append(data, byte(sum>>16), byte(sum>>8), byte(sum))
	}
	return sketch(base64.StdEncoding.EncodeToString(data))
}

// valid is false for the records that release 1.1 stored, which have no sketch.
func (s sketch) valid() bool { return len(s) == buckets*bucketDigits }

// agrees reports whether two sketches have the same parts in the bucket of a name.
func (s sketch) agrees(other sketch, name string) bool {
	bucket, _ := hashOf(name)
	from, to := bucket*bucketDigits, (bucket+1)*bucketDigits
	return s.valid() && other.valid() && s[from:to] == other[from:to]
}

// checksum identifies a set of names among servers. It is 0 for none.
func checksum(names []string) (total uint32) {
	for _, name := range distinct(names) {
		_, sum := hashOf(name)
		total += sum
	}
	return total
}

func distinct(names []string) (list []string) {
	seen := map[string]bool{}
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			list = append(list, name)
		}
	}
	return list
}

// part is what a receiver knows about one name, node or zone.
type part struct {
	reported bool      // the last message counted it as failed
	differs  time.Time // since when that is wrong, or zero
	ended    time.Time // when its recovery was last reported
	flaps    uint

	over time.Time // since when this server has seen a reported part recovered, or zero
	// withheld is set if its recovery was due, but the servers did not agree. Its next failure is new all the same.
	withheld bool
	// outdated is set if that recovery outlasted the last message, whose sketch is then about the previous failure.
	outdated bool
	// renamed is set if the sketch of the last message has it under another name.
	renamed bool
	// keepsName is set if it only looks like a node, as the address of a certificate does.
	keepsName bool
}

// report notes what a message said about the part.
func (p *part) report(failed bool, now time.Time) {
	switch {
	case failed && p.withheld:
		p.flaps++
	case failed == p.reported:
	case !failed:
		p.ended = now
	case now.Sub(p.ended) > flapWindow:
		p.flaps = 0
	default:
		p.flaps++
	}
	p.reported = failed
	p.withheld = false
	p.outdated = false
}

// parts holds those of one incident, by name.
type parts map[string]*part

func (all parts) get(name string) *part {
	if all[name] == nil {
		all[name] = &part{}
	}
	return all[name]
}

// reported returns the sorted names that the last message counted as failed.
func (all parts) reported() (names []string) {
	for name, p := range all {
		if p.reported {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// followRenames moves what a receiver knows about a failed node to the node's present name.
func (all parts) followRenames(id string, f failures) {
	kind, _, _ := strings.Cut(id, ":")
	for _, name := range all.reported() {
		p := all[name]
		p.keepsName = p.keepsName || f.forKind[kindPart{kind, name}]
		now, isNode := f.byAddress[control.AddressOfPart(name)]
		if isNode && now != name && !p.keepsName && !f.anywhere[name] && !slices.Contains(f.byIncident[id], name) {
			all[now] = all[name]
			all[now].renamed = true
			delete(all, name)
		}
	}
}

// change is how the parts of an incident differ from the last message.
type change struct {
	failed       []string // all that count as failed now
	added, ended []string
	refilled     bool // see onlyRefills
}

// onlyRefills reports whether an empty name has records again, and the incident with an ID has spread to no other
// name. The nodes that come back with those records may be down, but no user is worse off.
func onlyRefills(id string, c change, all []control.Incident) bool {
	isEmptyPart := func(part string) bool { _, ok := control.CutEmptyPart(part); return ok }
	if !slices.ContainsFunc(c.ended, isEmptyPart) {
		return false
	}
	added := map[string]bool{}
	for _, part := range c.added {
		added[part] = true
	}
	return !slices.ContainsFunc(all, func(x control.Incident) bool {
		return x.ID == id && slices.ContainsFunc(x.Failed, func(part string) bool { return added[part] })
	})
}

// compare returns the change of the incident with an ID. It gains parts only as a root. A reported part
// stays as long as it may still fail, even if another incident has taken it over.
func (all parts) compare(id string, f failures, isRoot bool) (c change) {
	if isRoot {
		c.failed = distinct(f.byIncident[id])
	}
	for _, name := range c.failed {
		if p := all[name]; p == nil || !p.reported || p.withheld {
			c.added = append(c.added, name)
		}
	}
	for _, name := range all.reported() {
		if f.mayFail(id, name) {
			c.failed = append(c.failed, name)
		} else {
			c.ended = append(c.ended, name)
		}
	}
	c.failed = distinct(c.failed)
	return c
}

// trackRecoveries runs the clocks of the reported parts that have recovered here, and stops all others.
func (all parts) trackRecoveries(ended []string, agreed bool, v view) {
	recovered := map[string]bool{}
	for _, name := range ended {
		recovered[name] = true
	}
	for name, p := range all {
		switch {
		case recovered[name] && p.over.IsZero():
			p.over = v.now
			p.differs = time.Time{}
		case !recovered[name] && !p.over.IsZero():
			p.over = time.Time{}
			p.differs = time.Time{}
		case recovered[name] && !agreed && v.now.Sub(p.over) >= calmNeeded(v.wait, p.flaps):
			p.withheld = true
			p.outdated = true
		}
	}
}

// learn marks as reported what the last message had in common with this server's view, from any sender.
func (all parts) learn(c change, sent sketch, now time.Time) {
	own := sketchOf(c.failed)
	for _, name := range c.added {
		if own.agrees(sent, name) && !all.get(name).outdated {
			all.get(name).report(true, now)
		}
	}
	for _, name := range c.ended {
		if own.agrees(sent, name) && !all.get(name).renamed {
			all.get(name).report(false, now)
		}
	}
}

// reportOnly notes a message that counted exactly these parts as failed.
func (all parts) reportOnly(failed []string, now time.Time) {
	set := map[string]bool{}
	for _, name := range failed {
		set[name] = true
		all.get(name)
	}
	for name, p := range all {
		p.report(set[name], now)
	}
}

// watch runs the clocks of the parts that differ from the last message, and stops all others.
func (all parts) watch(differing []string, now time.Time) {
	since := map[string]time.Time{}
	for _, name := range differing {
		since[name] = all.get(name).differs
		if since[name].IsZero() {
			since[name] = now
		}
	}
	for name, p := range all {
		p.differs = since[name]
		if !p.reported && p.differs.IsZero() && now.Sub(p.ended) > flapWindow {
			delete(all, name)
		}
	}
}

// due returns when the first difference will have lasted long enough for a message, or zero if there is none.
func (all parts) due(wait time.Duration) (first time.Time) {
	for _, p := range all {
		switch {
		case p.differs.IsZero():
		case !p.over.IsZero():
			first = due.First(first, p.differs.Add(calmNeeded(wait, p.flaps)))
		default:
			first = due.First(first, p.differs.Add(wait))
		}
	}
	return first
}

// calmNeeded returns how long something must be over before its end is reported.
func calmNeeded(wait time.Duration, flaps uint) time.Duration {
	return min(wait<<min(flaps, maxFlaps), flapWindow)
}
