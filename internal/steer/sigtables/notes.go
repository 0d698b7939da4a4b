package sigtables

import (
	"fmt"
	"maps"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// Notes returns warnings about the answers that signing changes, for groups of the given size.
// p may be nil.
func Notes(p *steer.Program, size int) (list []steer.Problem) {
	if p == nil {
		return nil
	}
	known := map[string][]float64{}
	for _, key := range slices.Sorted(maps.Keys(steer.SignedOwners(p, nil))) {
		owner := []byte(key)
		note := func(text, remedy string) {
			list = append(list, steer.Problem{
				Owner: slices.Concat(owner, p.Zone().Apex()), Rule: steer.RuleSigning, Text: text, Remedy: remedy, Warning: true,
			})
		}
		steered := p.Steers(p.Zone().Hash(owner), owner)
		if steered && steer.TableName(p.Zone(), owner, steer.ResortLabel(wire.TypeAAAA, 1), 0) == nil {
			note("the name is too long for signature tables, so it may not be steered in a signed zone", "shorten the name")
		}
		for r := range p.RulesAt(owner) {
			n := 0
			types := r.TypeList()
			for _, t := range types {
				n = max(n, len(p.AllUp().Members(r, t)))
			}
			switch {
			case n <= size:
			case r.Kind() == steer.Targets && steer.Parts(p, r, size) == nil:
				note(fmt.Sprintf("in a signed zone, the %s records of this many machines are not filtered by health", wire.TypeString(types[0])),
					"use fewer records")
			case r.Kind() == steer.Targets && r.Traits().Answers > 0:
				note(fmt.Sprintf("in a signed zone, answers= has no effect on more than %d %s records", size, wire.TypeString(types[0])),
					"remove answers=, or use fewer records")
			case r.Kind() != steer.Targets && !answersOne(r):
				text := fmt.Sprintf("in a signed zone, an answer has at most %d of these %d addresses, from the group of the first",
					size, n)
				if changes := changedShares(p, r, size, known); changes != "" {
					note(text+", which changes the shares of clients: "+changes,
						"set answers=1, which keeps the weights, or use fewer addresses")
				} else if r.SpansSites() {
					note(text+", which may have only one site", "use fewer addresses, so that each answer has two sites")
				} else {
					note(text, "set answers=1, or ignore the warning: shares do not change")
				}
			}
		}
		if steered && steer.HintlessSets(p.Zone(), owner) != nil {
			note("in a signed zone, steered address hints are left out of answers", "remove ipv4hint and ipv6hint")
		}
	}
	return list
}
