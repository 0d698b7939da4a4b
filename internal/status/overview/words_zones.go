package overview

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func describeProblems(x *control.Incident, headline, affected string, problems []problem.Problem) {
	x.Headline, x.Runbook = headline, problems[0].Code.Runbook()
	x.Advice = []control.Advice{users(affected, ""), adviseOnProblem(problems[0])}
	if len(problems) > 1 {
		x.Detail = "The long status has " + humanize.Count(len(problems), "message") + " about this."
	}
}

func headlineOf(s *survey, kind string) string {
	if kind == kindPull && failingPulls(s) != nil {
		return "geodns pull is failing on " + join(failingPulls(s)) + "."
	}
	if kind == kindDropped {
		zones := lists.Map(zonesOfProblems(s.problems.all(problem.UpdatesDropped)), short)
		return s.kinds[kind].headline + " Check " + join(zones) + "."
	}
	return s.kinds[kind].headline
}

// maxReported limits the text of a problem in a message, so that the remedy after it is never cut.
const maxReported = 500

func adviseOnProblem(p problem.Problem) control.Advice {
	fix := adviseOnRemedy(p)
	reported := strings.TrimSuffix(p.Text, ".")
	fix.Long = "Reported: " + reported + "."
	if p.Remedy == "" { // the text has it
		fix.Brief = fix.Long
	} else {
		fix.Brief = "Reported: " + humanize.Clip(reported, maxReported, "..") + ". " + cmp.Or(fix.Brief, fix.Short)
	}
	return fix
}

// adviseOnRemedy gives the command of a problem's remedy a line of its own.
func adviseOnRemedy(p problem.Problem) control.Advice {
	step := p.Step()
	if step.Command == "" {
		return todo(sentence(cmp.Or(p.Remedy, "fix the cause")), "")
	}
	fix := todo(sentence(step.Intro+" the command below"), "", step.Command)
	fix.Brief = leadIn(step.Intro)
	if step.Rest != "" {
		fix.BriefRest = sentence(step.Rest)
		fix.Short += " " + fix.BriefRest
	}
	return fix
}

func describeUnsteered(st *control.Status, x *control.Incident) {
	which := x.Failed[0]
	if st.UnsteeredAll > 1 {
		which = fmt.Sprintf("%d zones", st.UnsteeredAll)
	}
	x.Headline = "Steering does not work as written in " + which + "."
	x.Advice = []control.Advice{
		users("Possibly.", "They can be sent to dead, drained or distant nodes, and no failure there is reported."),
		done("It serves the records that it could read.", ""),
		todo(redirect(st.Workflows.Zones, "Fix the steering records."), st.Unsteered[0].Reason),
	}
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
	return "It is the ALIAS target of " + humanize.List(lists.Map(t.Names, short), 3) + "."
}

const asCachesExpire = "Yes, as the caches of resolvers expire."

func describeFailingNameServers(s *survey, x *control.Incident, p problem.Problem, unconfirmed bool) {
	x.Headline = "Resolvers get no valid answers from the name servers."
	x.Advice = []control.Advice{users(asCachesExpire, ""), adviseOnProblem(p)}
	if unconfirmed {
		x.Headline = "The resolver of " + s.Server + " gets no valid answers from the name servers."
		x.Advice = []control.Advice{
			users("Unknown.", "No other member could confirm it, because of a planned stop. Behind NAT, a resolver may not reach this server."),
			todo("Look up "+short(p.Zone)+" from outside.", "If that fails too, start the stopped server, and "+p.Remedy+"."),
		}
	}
}

func describeUnreachable(x *control.Incident, p problem.Problem) {
	x.Headline = short(p.Zone) + " can no longer be resolved."
	if p.Code == problem.DelegationLost {
		x.Headline = short(p.Zone) + " is no longer delegated to its name servers."
	}
	x.Advice = []control.Advice{users(asCachesExpire, ""), adviseOnProblem(p)}
}

func describeBogus(s *survey, x *control.Incident, zone string, wrongDS *problem.Problem) {
	fix := s.adviser.adviseOnSigning(zone)
	if wrongDS != nil {
		fix = adviseOnProblem(*wrongDS)
	}
	x.Headline = "DNSSEC validation fails for " + humanize.List(x.Failed, 3) + "."
	affected := users("Yes, if the parent has a DS.", "Validating resolvers return SERVFAIL for the zone.")
	x.Advice = []control.Advice{affected, done("It serves the last version that it has.", ""), fix}
}

func describeSigningFault(s *survey, x *control.Incident, zone string) {
	x.Headline = clause(x.Failed, "is", "are") + " not being signed."
	if x.Deadline.After(s.Now) {
		x.Headline += " The signatures of " + short(zone) + " expire" + onDate(x.Deadline)
	} else if !x.Deadline.IsZero() { // it is not bogus, because no DS record has been seen
		x.Headline += " The signatures of " + short(zone) + " expired" + onDate(x.Deadline)
	}
	affected := users("Not yet.", "But edits, updates and drains are not published. "+
		"Validating resolvers will reject the zone once its signatures expire.")
	x.Advice = []control.Advice{affected, done("It serves the last version that it has.", ""), s.adviser.adviseOnSigning(zone)}
}

func describeUnrefreshed(s *survey, x *control.Incident, next *control.TransferStatus) {
	zone := short(next.Zone)
	x.Headline = s.Server + " cannot refresh " + join(x.Failed) + ". Its copy of " + zone + " expires" + onDate(next.Expires)
	x.Detail = sentence("The last error for " + zone + ": " + next.Error)
	x.Advice = []control.Advice{
		users("Not yet, but they miss recent changes.",
			zone+" expires in "+humanize.Span(next.Expires.Sub(s.Now))+", and this server then returns SERVFAIL."),
		done("It serves its copy, and keeps trying.", ""),
		todoOnServer("Repair the primary, the link or the TSIG key.", "Then run this on "+s.Server+":", s.CLI.CommandOn("zone retransfer", zone)),
	}
}

// onDate ends a headline with a deadline, because messages show no more of a consequence.
func onDate(t time.Time) string { return " on " + t.UTC().Format("2 Jan 2006 at 15:04") + " UTC." }

// describePeer completes a sentence about a secondary.
func describePeer(p *control.Peer, fault peerFault) string {
	zones := humanize.Count(cmp.Or(p.Ahead, p.Behind), "zone")
	if p.Behind+p.Ahead == 1 && len(p.List) > 0 {
		zones = short(p.List[0].Zone)
	}
	return [...]string{
		noPeerFault:   "is in sync",
		peerSilent:    "is not responding",
		peerDiffers:   "has different records under the same serial",
		peerAhead:     "has a newer version of " + zones,
		peerLags:      "is out of date for " + zones,
		peerCatchesUp: "is catching up on " + zones,
		peerUnchecked: "cannot be checked",
	}[fault]
}
