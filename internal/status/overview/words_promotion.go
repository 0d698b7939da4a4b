package overview

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// promoteFirst puts the promotion before the drain in fix. A drain on a secondary would outlast the next primary's undrain.
func promoteFirst(s *survey, fix *control.Advice) {
	fix.NamesServer = true
	if r := s.Status.Role; r.Takeover != nil {
		fix.Long = strings.TrimSuffix(fix.Long, ":") + ". The primary " + r.Primary + s.fleet.describeAbsence() +
			". Run this on the server that takes over:"
		return
	}
	next, cli := s.adviser.nextPrimary()
	fix.Long = strings.TrimSuffix(fix.Long, ":") + ". The primary " + s.Status.Role.Primary + s.fleet.describeAbsence() + ". " +
		cmp.Or(cutOffWarning(s), s.adviser.outsideWarning()) + unreadyWarning(s.Status.Role, next) +
		"Unless the primary will be back in minutes, first promote " + next + ". Run both commands on " + next + ":"
	fix.Commands = slices.Insert(fix.Commands, 0, cli.Command("promote"))
}

// promoteAdvice says which server should replace a lost primary.
func promoteAdvice(s *survey) control.Advice {
	r := s.Status.Role
	next, cli := s.adviser.nextPrimary()
	on := " on " + next + ":"
	hasKeys := func(x control.RoleServer) bool { return x.Name == next && x.Keys == control.KeysAll }
	if next != r.Self && slices.ContainsFunc(r.Servers, hasKeys) {
		on = " on " + next + ", which has the signing keys:"
	}
	fix := todoOnServer("Restart "+r.Primary+", or promote "+next+".", "", cli.Command("promote"))
	risk := "If " + r.Primary + " still runs, its new updates will be set aside. "
	fix.Long = cmp.Or(cutOffWarning(s), risk) + unreadyWarning(r, next) + "Run this" + on
	if silent := s.fleet.unheardHalf(); slices.ContainsFunc(silent, func(x control.FleetServer) bool { return x.Name == r.Primary }) {
		fix.Short = "First check " + r.Primary + " and its site from outside."
		fix.Long = "If " + r.Primary + " still answers queries, repair the link, and do not promote. " + unreadyWarning(r, next) +
			"If it is down, and you cannot restart it soon, run this" + on
		return fix
	}
	return s.adviser.checkOtherHalf(fix)
}

// describeGettingPrimary says how to get a primary, for a command that needs one.
func describeGettingPrimary(s *survey) string {
	r := s.Status.Role
	next, _ := s.adviser.nextPrimary()
	check := "check from outside that it is down, and "
	if s.fleet.isPrimaryStopped() {
		check = ""
	}
	return "The primary " + r.Primary + s.fleet.describeAbsence() + ". " + unreadyWarning(r, next) +
		"Start " + r.Primary + ", or " + check + "run geodns promote on " + next + "."
}

// unreadyWarning returns a sentence and a space if the server to promote is not ready, or else "".
func unreadyWarning(r *control.Role, next string) string {
	for _, x := range r.Servers {
		if x.Name == next && x.Ready == control.ReadyNo {
			return "The best choice is " + next + ", but " + x.Why + ". "
		}
	}
	return ""
}

// ifOthersAreLost returns a space and the step for the last site, or "" if it needs none.
func ifOthersAreLost(s *survey) string {
	r := s.Status.Role
	if r == nil {
		return ""
	}
	primarySilent := s.problems.listed(problem.PrimarySilent) != nil
	next := r.Primary
	if primarySilent {
		next, _ = s.adviser.nextPrimary()
	}
	// The built-in etcd has lost its majority with the other sites. A plain promotion would accept no changes.
	if t := r.Takeover; t != nil && t.BuiltIn && !t.Etcd && next != "" {
		return " " + strings.TrimSpace("If they are permanently lost, run geodns promote --new-etcd --force on "+next+". "+unreadyWarning(r, next))
	}
	if !primarySilent {
		return ""
	}
	return " " + strings.TrimSpace("If they are lost, run geodns promote on "+next+". "+unreadyWarning(r, next))
}

// successor returns the most ready of the eligible servers that are heard. Keys count most, because a pull or
// reload cannot bring them. Ties go by name, so that all servers suggest the same one.
func successor(r *control.Role, eligible func(control.RoleServer) bool) string {
	heard := where(r.Servers, func(x control.RoleServer) bool { return x.Heard && eligible(x) })
	if len(heard) == 0 {
		return ""
	}
	return slices.MinFunc(heard, func(a, b control.RoleServer) int {
		return cmp.Or(
			trueFirst(a.Keys == control.KeysAll, b.Keys == control.KeysAll),
			trueFirst(a.Ready == control.ReadyYes, b.Ready == control.ReadyYes),
			trueFirst(a.Config != control.MatchDiffers, b.Config != control.MatchDiffers),
			trueFirst(a.Checkout != control.MatchDiffers, b.Checkout != control.MatchDiffers),
			trueFirst(a.PullFailure == "", b.PullFailure == ""),
			cmp.Compare(a.Name, b.Name),
		)
	}).Name
}
