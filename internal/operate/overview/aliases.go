package overview

import (
	"cmp"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// maxAliasIncidents limits the targets that get an incident of each kind. The warnings list all of them.
const maxAliasIncidents = 3

// findAliasFaults reports the ALIAS targets that are gone, and those whose look-ups fail.
func findAliasFaults(s *survey) []finding {
	var gone, failing []finding
	targets := cmp.Or(s.Status.Aliases, &control.Aliases{}).Targets
	for i := range targets {
		switch t := &targets[i]; t.State {
		case control.AliasGone:
			f := newFinding(kindAliasGone, t.Since, short(t.Target))
			f.onlyNonCritical = s.areNonCritical(lists.Map(t.Names, s.findZone)...)
			f.describe = func(x *control.Incident) { describeGoneAlias(s, x, t) }
			gone = append(gone, f)
		case control.AliasFailing:
			f := newFinding(kindAliasFailing, t.Since, short(t.Target))
			if len(t.Addresses) == 0 {
				f.effect = missAliasTarget
			}
			f.describe = func(x *control.Incident) { describeFailingAlias(x, t) }
			failing = append(failing, f)
		}
	}
	return append(firstAliases(s, gone), firstAliases(s, failing)...)
}

// firstAliases limits the incidents of one kind. The last one stands for the rest, so that those are notified too.
func firstAliases(s *survey, list []finding) []finding {
	setLevels(s, list)
	slices.SortStableFunc(list, finding.compare)
	kept := truncateIncidents(list, maxAliasIncidents)
	for _, x := range list[len(kept):] {
		last := &kept[len(kept)-1]
		last.Failed = append(last.Failed, x.Subjects...)
	}
	return kept
}

func describeGoneAlias(s *survey, x *control.Incident, t *control.AliasTarget) {
	did := aliasAbsent("none")
	if len(t.Addresses) > 0 {
		did = done("It keeps the last addresses for an hour.", "Then it removes them, because a stranger may get them next.")
	}
	fix := todo(redirect(s.Status.Workflows.Zones, "Correct or remove the ALIAS."),
		"The host may be mistyped, or its provider may have removed it.")
	if t.Dropped != "" {
		fix = todo(redirect(s.Status.Workflows.Config, "If the address is meant to be published, add it to probe-allow."), t.Dropped+".")
	}
	x.Headline = "No address is left at the ALIAS target " + short(t.Target) + "."
	x.Detail = "Cause: " + t.Error + "."
	x.Advice = []control.Advice{users("Probably.", aliasUsers(t)), did, fix}
}

// findZone returns the served zone that a name belongs to, or "".
func (tp *topology) findZone(name string) string {
	for apex := []byte(zonefile.Apex(name)); len(apex) > 1; apex = wire.Parent(apex) {
		if tp.World.Zones.Get(apex) != nil {
			return wire.NameString(apex)
		}
	}
	return ""
}

func describeFailingAlias(x *control.Incident, t *control.AliasTarget) {
	affected, did := "Probably.", aliasAbsent("SERVFAIL")
	if len(t.Addresses) > 0 {
		affected = "Only if its addresses have changed."
		did = done("It answers with the last addresses.", "Probes still leave out dead ones.")
	}
	x.Headline = "Cannot look up the ALIAS target " + short(t.Target) + "."
	x.Detail = "Cause: " + t.Error + "."
	x.Advice = []control.Advice{users(affected, aliasUsers(t)), did, todo("Check the resolver, and the host's name servers.", "")}
}

func aliasAbsent(otherwise string) control.Advice {
	return done("It answers without this host.", "A name with no other host gets the addresses in empty=, or "+otherwise+".")
}

func aliasUsers(t *control.AliasTarget) string {
	if t.Names == nil {
		return ""
	}
	return "It is the ALIAS target of " + plain.List(lists.Map(t.Names, short), 3) + "."
}
