// Package moves finds the names whose clients a change of the zones sends nowhere, or away from their place in a manual failover.
//
// It judges by the outcome, not by the kind of edit: it assumes that all nodes are up, keeps the active choices, and follows
// CNAMEs. It has no I/O and no clock. Names are absolute, in lower-case wire form.
package moves

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// Kind is what happens to the clients of a name. The worst kind comes first.
type Kind uint8

// Values of Kind.
const (
	// Emptied means that a failover keeps records, but answers with none of them.
	Emptied Kind = iota + 1
	// ToStandby means that clients of a manual failover get a standby.
	ToStandby
	// StartsElsewhere means that a name gets a manual failover in which all its former addresses are standbys.
	StartsElsewhere
	// StartsApart means that a new manual failover starts at the machines that another has left.
	StartsApart
	// OnlyStandbyKept means that the policy is gone, and only a standby remains. That is also how a dead site is given up.
	OnlyStandbyKept
)

// Move is the harm that a change does to one name.
type Move struct {
	Kind Kind
	Name string
	// Text follows "this change". Remedy may be "".
	Text, Remedy string
	// Active is the choice on which the verdict depends, or "".
	Active string
	// PolicyLeaves is the apex of the zone that had the name's manual failover and loses it, or "".
	PolicyLeaves wire.Domain

	was routes
	// indirect is true if the name has only a CNAME, before and after.
	indirect bool
}

// Find returns the moves of some names.
func Find(before, after *Version, names []string) (list []Move) {
	vacated := sync.OnceValue(func() map[steer.Destination]bool { return listVacated(before, after, names) })
	takesOver := func(to route) bool {
		return slices.ContainsFunc(to.Given, func(d steer.Destination) bool { return vacated()[d] })
	}
	for _, name := range names {
		m := judgeName(name, before.followBoth(name), after, before)
		isRenamed := m.Kind == StartsApart && (takesOver(after.follow(name, steer.V4)) || takesOver(after.follow(name, steer.V6)))
		if m.Kind != 0 && !isRenamed {
			m.PolicyLeaves = findLostPolicy(m.was, after)
			list = append(list, m)
		}
	}
	return list
}

// listVacated returns the active addresses of the names that lose their own manual failover.
func listVacated(before, after *Version, names []string) map[steer.Destination]bool {
	vacated := map[steer.Destination]bool{}
	for _, name := range names {
		for f, was := range before.followBoth(name) {
			if !was.isManualAt(name) || after.follow(name, steer.Family(f)).isManualAt(name) {
				continue
			}
			for _, d := range was.Given {
				vacated[d] = true
			}
		}
	}
	return vacated
}

// findLostPolicy returns Move.PolicyLeaves.
func findLostPolicy(was routes, after *Version) wire.Domain {
	for f, to := range was {
		if to.manual && !after.follow(to.owner, steer.Family(f)).isManualAt(to.owner) {
			return to.apex
		}
	}
	return ""
}

// Sort puts the worst moves first, and among them the names that were edited.
func Sort(list []Move) {
	rank := func(m Move) int {
		if m.indirect {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b Move) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), rank(a)-rank(b)) })
}

// LastsIn reports whether a later version still has the harm.
func (m Move) LastsIn(now *Version) bool { return judgeName(m.Name, m.was, now, now).Kind != 0 }

// judgeName compares the former routes of a name with those in after. A new name is compared with the names in siblings.
func judgeName(name string, was routes, after, siblings *Version) (worst Move) {
	is := after.followBoth(name)
	worst = findEmptying(name, was, is)
	ownsPolicy := was[steer.V4].isManualAt(name) || was[steer.V6].isManualAt(name)
	policyChanges := ownsPolicy || findLostPolicy(was, after) != ""
	for f := range is {
		m := findStandby(name, was.pickModel(f), is[f], policyChanges)
		otherFamilyStays := slices.ContainsFunc(is[1-f].Given, func(d steer.Destination) bool { return d.Addr.IsValid() && was[1-f].gives(d) })
		if m.Kind == OnlyStandbyKept && otherFamilyStays {
			m.Kind = ToStandby
		}
		if isNewManual(name, was, is[f]) {
			m = findSibling(name, is[f], siblings)
		}
		if isLeftAtStandby(name, was, is, f) {
			m = describeStart(name, was[f], is[f], m)
		}
		if worst.Kind == 0 || (m.Kind != 0 && m.Kind < worst.Kind) {
			worst = m
		}
	}
	worst.Name = name
	worst.indirect = was[steer.V4].owner != name && is[steer.V4].owner != name
	worst.was = was
	return worst
}

func findEmptying(name string, was, is routes) Move {
	if is[steer.V4].Given != nil {
		return Move{} // clients do without IPv6, but not without IPv4
	}
	to := is[steer.V4]
	what := "an IPv4 address"
	hadAnswer := was[steer.V4].Given != nil
	if is[steer.V6].Given == nil {
		what = "an address"
		hadAnswer = hadAnswer || was[steer.V6].Given != nil
		if to.Withheld == nil {
			to = is[steer.V6]
		}
	}
	if !hadAnswer || to.Withheld == nil {
		return Move{}
	}
	if to.hasLastResort {
		what += " apart from its last resort"
	}
	cause := "no choice in order= has one"
	if to.Step != "" {
		cause = "its active choice " + to.Step + " has none"
	}
	return Move{
		Kind: Emptied, Active: to.Step, Text: fmt.Sprintf("leaves %s without %s, because %s", formatName(name), what, cause),
		Remedy: "compare its addresses with order=, and with the net= of the sites",
	}
}

// findStandby looks for clients that get a standby. policyChanges is false if only a CNAME has left the policy.
func findStandby(name string, was, is route, policyChanges bool) Move {
	mayBeRenumbered := policyChanges && is.Step != was.Step
	isStandby := func(d steer.Destination) bool {
		return was.hasStandby(d) || (mayBeRenumbered && !was.gives(d) && was.IsAtStandbySite(d.Addr))
	}
	i := slices.IndexFunc(is.Given, isStandby)
	if i < 0 || isDeliberate(was, is) {
		return Move{}
	}
	m := Move{
		Kind: ToStandby, Active: was.Step,
		Text: fmt.Sprintf("sends clients of %s to the standby %s, although %s is active", formatName(name), formatDestination(is.Given[i]), was.Step),
	}
	switch {
	case is.order == nil && !slices.ContainsFunc(is.Given, func(d steer.Destination) bool { return !isStandby(d) }):
		m.Kind = OnlyStandbyKept
	case is.order == nil:
		m.Remedy = "let a failover policy cover all its addresses, or keep only those of " + was.Step
	case is.owner != was.owner && is.isSwitched():
		m.Remedy = "first bring both names to one choice with geodns failback"
	case is.owner != was.owner:
		m.Remedy = adviseOnStart(is)
	default:
		m.Remedy = "keep the active machines in the active choice, or put them first in order=; to move the clients, use geodns failback"
	}
	return m
}

// isDeliberate reports whether an edit is one of the manual's ways to let the clients move.
func isDeliberate(was, is route) bool {
	if is.owner != was.owner || is.order == nil {
		return false
	}
	removesTag := !is.manual
	others := slices.DeleteFunc(slices.Clone(was.order), func(step string) bool { return step == was.Step })
	onlyRemovesActive := containsAll(listParts(others), listParts(is.order))
	return removesTag || onlyRemovesActive
}

// listParts returns the sites, nodes and addresses that steps such as a+b name.
func listParts(steps []string) (parts []string) {
	for _, step := range steps {
		parts = append(parts, steertxt.Parts(step)...)
	}
	return parts
}

// isNewManual reports whether a name gets a manual failover that does not just keep its clients in place.
func isNewManual(name string, was routes, is route) bool {
	hasPlace := func(to route) bool { return to.order != nil || (to.Given != nil && containsAll(is.Given, to.Given)) }
	return is.isManualAt(name) && !slices.ContainsFunc(was[:], hasPlace)
}

// isLeftAtStandby reports whether a name gets a manual failover that makes standbys of all the addresses that it had in a family.
// A name that had a failover is left out, because that stays at its active choice, which probes may have chosen.
func isLeftAtStandby(name string, was, is routes, f int) bool {
	if !is[f].isManualAt(name) || was[f].order != nil || was[f].Given == nil {
		return false
	}
	if is[1-f].manual && slices.ContainsFunc(was[1-f].Given, is[1-f].gives) {
		return false // its clients were at both places, so no choice keeps them all
	}
	for _, d := range was[f].Given {
		isStandby := is[f].hasStandby(d) || (!is[f].gives(d) && is[f].IsAtStandbySite(d.Addr))
		if !isStandby {
			return false
		}
	}
	// An edit that replaces all machines means to move the clients, but only to the choice that it puts first.
	return slices.ContainsFunc(was[f].Given, is[f].hasStandby) || is[f].isSwitched()
}

// describeStart returns the move for isLeftAtStandby. found is the result of findSibling, if any.
func describeStart(name string, was, is route, found Move) Move {
	if found.Kind == StartsApart {
		found.Kind = StartsElsewhere
		return found // it names the cause
	}
	former := formatDestination(was.Given[0])
	if is.isSwitched() {
		return Move{
			Kind: StartsElsewhere,
			Text: fmt.Sprintf("moves the clients of %s from %s to %s, the last active choice of its deleted policy", formatName(name), former, is.Step),
			Remedy: "to keep them in place, first apply the policy with only their current choice in order=, " +
				"and add the other choices in a later change",
		}
	}
	return Move{
		Kind:   StartsElsewhere,
		Text:   fmt.Sprintf("moves the clients of %s from %s to %s, where its new policy starts", formatName(name), former, is.Step),
		Remedy: "put their current choice first in order=; to move the clients, use geodns failback afterwards",
	}
}

// findSibling looks for a switched name that uses the same machines the other way round.
func findSibling(name string, is route, siblings *Version) Move {
	for _, d := range is.Given {
		for _, other := range siblings.findSwitched(d) {
			if slices.ContainsFunc(other.Given, is.hasStandby) {
				return Move{
					Kind: StartsApart, Active: other.Step,
					Text: fmt.Sprintf("starts %s at %s, although %s is at %s on the same machines",
						formatName(name), is.Step, formatName(other.owner), other.Step),
					Remedy: adviseOnStart(is),
				}
			}
		}
	}
	return Move{}
}

// adviseOnStart says how to make another policy answer with the active machines.
func adviseOnStart(is route) string {
	if is.isSwitched() {
		return "an earlier command has left " + formatName(is.owner) + " at " + is.Step + ", so it needs geodns failback once the change is served"
	}
	return "a new policy starts at its first choice, so put the active one first in order=, or use a CNAME to the existing name"
}

func containsAll[T comparable](list, items []T) bool {
	return !slices.ContainsFunc(items, func(x T) bool { return !slices.Contains(list, x) })
}

func formatName(name string) string { return wire.NameString([]byte(name)) }

func formatDestination(d steer.Destination) string {
	if d.Host != "" {
		return formatName(d.Host)
	}
	return d.Addr.String()
}
