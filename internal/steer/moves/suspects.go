package moves

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// ListSuspects returns the names whose routes may differ between two versions of a zone, sorted. changed lists the names
// whose own records differ.
func ListSuspects(before, after *snapshot.Served, changed []string) []string {
	names := slices.Concat(listUnmatched(before.Program(), after.Program()), listUnmatched(after.Program(), before.Program()))
	for _, name := range changed {
		isAlias := before.Zone.Set([]byte(name), wire.TypeCNAME).Records != nil
		if isAlias || isFollower(before, []byte(name)) || gainsFamily(before, after, []byte(name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func isFollower(s *snapshot.Served, name []byte) bool {
	follows := func(f steer.Family) bool {
		_, ok := findFollowed(s, s.Zone.Relative(name), f)
		return ok
	}
	return s.Zone.Contains(name) && (follows(steer.V4) || follows(steer.V6))
}

// gainsFamily reports whether a steered name gets its first addresses of a family, which its policy may not cover.
func gainsFamily(before, after *snapshot.Served, name []byte) bool {
	gains := func(t wire.Type, other steer.Family) bool {
		isSteered := findRule(before.Program(), before.Zone.Relative(name), other) != nil
		return isSteered && !hasAddresses(before, name, t) && hasAddresses(after, name, t)
	}
	return gains(wire.TypeAAAA, steer.V4) || gains(wire.TypeA, steer.V6)
}

// hasAddresses reports whether a name has addresses of a type, in service or not.
func hasAddresses(s *snapshot.Served, name []byte, t wire.Type) bool {
	node, ok := s.Zone.Find(name)
	if ok {
		f, _ := steer.FamilyOf(t)
		_, ok = findRule(s.Program(), node.Rel(), f).SetAt(node, t)
	}
	return ok
}

// listUnmatched returns the failovers of p that other lacks, or may route differently. Either may be nil.
func listUnmatched(p, other *steer.Program) (names []string) {
	if p == nil {
		return nil
	}
	for _, r := range p.Rules() {
		if r.FailsOver() && !hasMatch(other, r) {
			names = append(names, string(r.Owner)+string(p.Zone().Apex()))
		}
	}
	return names
}

func hasMatch(p *steer.Program, r *steer.Rule) bool {
	if p == nil {
		return false
	}
	for own := range p.RulesAt(r.Owner) {
		if own.RoutesLike(r) {
			return true
		}
	}
	return false
}
