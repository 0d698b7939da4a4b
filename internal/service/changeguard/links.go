package changeguard

import (
	"bytes"
	"slices"

	"geodns/internal/dns/spf"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

const (
	root      = "\x00"
	siteLabel = "\x05_site"
)

// links maps a name to the places that point to it, or once did. Names are absolute, in lower-case wire form.
type links[Place comparable] struct {
	// to also has an entry without places for each ancestor of a target.
	to map[string]map[Place]bool
	// children lists the entries of to that are directly below a name.
	children map[string][]string
	count    int
}

func (l *links[Place]) add(target []byte, from Place) {
	if l.to[string(target)] == nil {
		name := string(target)
		l.addName(name)
		l.to[name] = map[Place]bool{}
	}
	if places := l.to[string(target)]; !places[from] {
		places[from] = true
		l.count++
	}
}

// addName makes sure that a name and its ancestors have entries.
func (l *links[Place]) addName(name string) {
	if l.to == nil {
		l.to = map[string]map[Place]bool{root: nil}
		l.children = map[string][]string{}
	}
	if _, known := l.to[name]; known {
		return
	}
	parent := name[1+int(name[0]):]
	l.to[name] = nil
	l.children[parent] = append(l.children[parent], name)
	l.addName(parent)
}

// below returns the entries below any of the names.
func (l *links[Place]) below(tops ...string) (names []string) {
	for _, top := range tops {
		names = append(names, l.children[top]...)
	}
	for i := 0; i < len(names); i++ {
		names = append(names, l.children[names[i]]...)
	}
	return names
}

// matching returns the targets that stand for a name: itself, and the wildcards above it that have entries.
func (l *links[Place]) matching(name string) []string {
	targets := []string{name}
	key := make([]byte, 0, len(wildcardLabel)+wire.MaxName)
	for above := name; above != root; {
		above = above[1+int(above[0]):]
		if key = append(append(key[:0], wildcardLabel...), above...); l.to[string(key)] != nil {
			targets = append(targets, string(key))
		}
	}
	return targets
}

// declarationsOf returns the target that stands for the sites, nodes, checks and maps of a zone.
func declarationsOf(apex []byte) string { return siteLabel + string(apex) }

// isSteering reports whether a name holds steering records, which can affect any answer of the zone.
func isSteering(z *zone.Zone, name []byte) bool {
	rel := z.Relative(name)
	return steer.Hidden(rel) || steertxt.InMaps(rel)
}

// targetReader finds what the records of a zone point to. It serves one pass over the zone.
type targetReader struct {
	z *zone.Zone
	// parsed has the targets of steering records by their data, because most names of a zone repeat a few policies.
	parsed map[string][]wire.Domain
	// lower holds one target at a time. A local array would be allocated for each RRset.
	lower [wire.MaxName]byte
}

func readTargets(z *zone.Zone) *targetReader {
	return &targetReader{z: z, parsed: map[string][]wire.Domain{}}
}

// each calls f with each name that an RRset points to, in lower case. f must not keep the name.
func (r *targetReader) each(owner []byte, s *zone.RRset, f func(target []byte)) {
	switch s.Type {
	case wire.TypeNS, wire.TypeMX, wire.TypeSRV, wire.TypeCNAME:
		for data := range wire.Records(s.Records) {
			f(wire.AppendLower(r.lower[:0], wire.Target(s.Type, data)))
		}
	case wire.TypeHTTPS, wire.TypeSVCB:
		for data := range wire.Records(s.Records) {
			if target, _ := wire.Service(data); len(target) > len(root) {
				f(wire.AppendLower(r.lower[:0], target))
			}
		}
	case wire.TypeDNAME: // it points to all names below its target
		if all := wire.AppendLower([]byte(wildcardLabel), s.First()); len(all) <= wire.MaxName {
			f(all)
		}
	case wire.TypeTXT:
		if !steer.Hidden(r.z.Relative(owner)) {
			eachSPFTarget(s, f)
			return
		}
		for data := range wire.Records(s.Records) {
			targets, known := r.parsed[string(data)]
			if !known {
				targets = steeringTargets(data, r.z.Apex())
				r.parsed[string(data)] = targets
			}
			for _, target := range targets {
				if target != "" {
					f(wire.AppendLower(nil, []byte(target)))
				}
			}
		}
	}
}

func eachSPFTarget(s *zone.RRset, f func(target []byte)) {
	for data := range wire.Records(s.Records) {
		record, _ := spf.Parse(data)
		for _, t := range record.Terms {
			if t.Target != nil {
				f(t.Target)
			}
		}
	}
}

// changesSPF reports whether the SPF records of some names differ between two versions of a zone.
func changesSPF(before, after *zone.Zone, names nameSet) bool {
	for name := range names {
		was := spf.Select(before.Set([]byte(name), wire.TypeTXT).Records)
		if !slices.EqualFunc(was, spf.Select(after.Set([]byte(name), wire.TypeTXT).Records), bytes.Equal) {
			return true
		}
	}
	return false
}

// steeringTargets returns the names that a steering record refers to. Some may be empty. Errors are ignored,
// because compiling reports them.
func steeringTargets(data, apex []byte) []wire.Domain {
	if steertxt.IsAlias(data) {
		target, _ := steertxt.ParseAlias(data, apex)
		return []wire.Domain{target}
	}
	text, _ := wire.JoinText(data)
	origin := steertxt.Origin{Apex: apex, Lenient: true}
	switch steertxt.KindOf(text) {
	case "node":
		node, _ := steertxt.ParseNode(text, origin)
		return []wire.Domain{node.Target}
	case "steer":
		policy, _ := steertxt.ParseSteer(text, origin)
		targets := []wire.Domain{policy.EmptyHost}
		for _, c := range policy.CNAMEs {
			targets = append(targets, c.Target)
		}
		if policy.With != "" {
			targets = append(targets, wire.Domain(declarationsOf([]byte(policy.With))))
		}
		return targets
	}
	return nil
}
