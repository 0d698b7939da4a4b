package overview

import (
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// maxAliasIncidents limits the targets that get an incident of each kind. The warnings list all of them.
const maxAliasIncidents = 3

// aliasTargets reports the ALIAS targets that are gone, and those whose look-ups fail.
func aliasTargets(s *survey) []control.Incident {
	a := s.Status.Aliases
	if a == nil {
		return nil
	}
	var gone, failing []control.Incident
	for i := range a.Targets {
		switch t := &a.Targets[i]; t.State {
		case control.AliasGone:
			gone = append(gone, aliasGone(s, t))
		case control.AliasFailing:
			failing = append(failing, aliasFailing(t))
		}
	}
	slices.SortStableFunc(failing, func(a, b control.Incident) int { return control.WorstFirst(s.levelOf(&a), s.levelOf(&b)) })
	slices.SortStableFunc(gone, worstFirst)
	return append(firstAliases(gone), firstAliases(failing)...)
}

// firstAliases limits the incidents of one kind. The last one stands for the rest, so that those are notified too.
func firstAliases(list []control.Incident) []control.Incident {
	kept := truncateIncidents(list, maxAliasIncidents)
	for _, x := range list[len(kept):] {
		last := &kept[len(kept)-1]
		last.Failed = append(last.Failed, x.Subjects...)
	}
	return kept
}

func aliasGone(s *survey, t *control.AliasTarget) control.Incident {
	did := aliasAbsent("none")
	if len(t.Addresses) > 0 {
		did = done("It keeps the last addresses for an hour.", "Then it removes them, because a stranger may get them next.")
	}
	fix := todo(redirect(s.Status.Workflows.Zones, "Correct or remove the ALIAS."),
		"The host may be mistyped, or its provider may have removed it.")
	if t.Dropped != "" {
		fix = todo(redirect(s.Status.Workflows.Config, "If the address is meant to be published, add it to probe-allow."), t.Dropped+".")
	}
	return control.Incident{
		Kind: kindAliasGone, Level: s.capForAll(lists.Map(t.Names, s.findZone)), Subjects: []string{short(t.Target)}, Since: t.Since,
		Headline: "No address is left at the ALIAS target " + short(t.Target) + ".", Detail: "Cause: " + t.Error + ".",
		Advice: []control.Advice{users("Probably.", aliasUsers(t)), did, fix},
	}
}

// findZone returns the served zone that a name belongs to, or "".
func (s *survey) findZone(name string) string {
	for apex := []byte(zonefile.Apex(name)); len(apex) > 1; apex = wire.Parent(apex) {
		if s.World.Zones.Get(apex) != nil {
			return wire.NameString(apex)
		}
	}
	return ""
}

func aliasFailing(t *control.AliasTarget) control.Incident {
	affected, did := "Probably.", aliasAbsent("SERVFAIL")
	level := control.LevelWarning // without patience, because names may get SERVFAIL
	if len(t.Addresses) > 0 {
		level = ""
		affected = "Only if its addresses have changed."
		did = done("It answers with the last addresses.", "Probes still leave out dead ones.")
	}
	return control.Incident{
		Kind: kindAliasFailing, Level: level, Subjects: []string{short(t.Target)}, Since: t.Since,
		Headline: "Cannot look up the ALIAS target " + short(t.Target) + ".", Detail: "Cause: " + t.Error + ".",
		Advice: []control.Advice{users(affected, aliasUsers(t)), did, todo("Check the resolver, and the host's name servers.", "")},
	}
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
