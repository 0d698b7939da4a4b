package changeguard

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// FindAffected returns the zones that a change of whole zones can affect: the changed ones, and those that point into
// an affected one. changed lists the zones that are edited, added or removed, and unchanged has all others.
//
// It follows the same pointers as Scope.Neighbours, but takes no sample of them.
func FindAffected(changed []wire.Domain, unchanged []*zone.Zone) map[wire.Domain]bool {
	affected := map[wire.Domain]bool{}
	if len(changed) == 0 {
		return affected
	}
	// With all apexes known, one pass tells the pointers within a zone from those into its children.
	n := neighbours{read: map[wire.Domain]zone.Digest{}}
	var unread zone.Digest
	for _, apex := range changed {
		n.read[apex] = unread
		affected[apex] = true
	}
	for _, z := range unchanged {
		n.read[z.Domain()] = unread
	}
	for _, z := range unchanged {
		n.readZone(nil, z)
	}
	for queue := slices.Clone(changed); len(queue) > 0; queue = queue[1:] {
		whole := Scope{Names: []string{string(queue[0])}, AllAnswers: true}
		for _, target := range n.changedTargets(queue[0], whole, reach{}) {
			for p := range n.pointers.to[target] {
				if !affected[p.apex] {
					affected[p.apex] = true
					queue = append(queue, p.apex)
				}
			}
		}
	}
	return affected
}
