package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func findIsolation(s *survey) []control.Incident {
	if !isIsolated(s.Status) {
		return nil
	}
	i := s.Status.Nodes.Isolation
	x := control.Incident{
		Kind: kindIsolated, Since: i.Since,
		Headline: "This name server is cut off. Other sites may be fine.", Detail: "No connectivity check and no remote node responds.",
	}
	b := draftAdvice{
		Users: users("Unknown from here.", "Look at another name server."),
		Done:  done("Marked unreachable nodes down.", "It waited until "+s.clock.format(i.Until)+" for the network to return."),
		Todo:  todo("Fix the network of "+s.Server+".", "Do not drain sites because of what this server reports."),
	}
	if i.Until.After(s.Now) {
		x.Until = i.Until
		b.Done = done("Kept its answers unchanged.", "At "+s.clock.format(i.Until)+" it will mark unreachable nodes down.")
	}
	x.Advice = b.list()
	return []control.Incident{x}
}

func findOverload(s *survey) []control.Incident {
	x := s.Meter.recent()
	switch many := max(100, x.queries/100); {
	case x.dropped > many:
		return []control.Incident{{
			Kind: kindOverload, Headline: "This name server is overloaded.",
			Detail: fmt.Sprintf("It answers %.0f queries per second and loses %.0f.", x.rate(x.queries), x.rate(x.dropped)),
			Advice: []control.Advice{
				users("Some see delays.", "Their resolvers must retry, or ask another name server."),
				todo("Find the source of the queries.", "Filter a flood upstream, or give geodns more CPUs."),
			},
		}}
	case x.limited > many:
		return []control.Incident{{
			Kind: kindRateLimited, Headline: "Some clients exceed the rate limit.",
			Detail: fmt.Sprintf(
				"%.0f responses per second are over the limit. The log names a source; if it is legitimate, add it to rrl.exempt.",
				x.rate(x.limited)),
		}}
	}
	return nil
}

func findUnavailableZones(s *survey) []control.Incident {
	if len(s.unavailable) == 0 {
		return nil
	}
	names := lists.Map(s.unavailable, short)
	fix := todo("Fix the zone's file or transfer.", "This shows the cause:", s.CLI.CommandOn("zone status", names[0]))
	if lost := s.problems.listed(problem.UpdatesLost); len(lost) > 0 {
		p := slices.MinFunc(lost, func(a, b problem.Problem) int { return cmp.Compare(a.Zone, b.Zone) })
		const why = "The store has lost its latest version. "
		fix = adviseOnRemedy(p)
		fix.Brief = "Recover " + short(p.Zone) + ". " + why + cmp.Or(fix.Brief, fix.Short)
		fix.Short, fix.Long = "Recover "+short(p.Zone)+".", why+fix.Short
	}
	hidden := s.ids.hiddenWithSteering()
	if s.problems.listed(problem.ZoneExpired) != nil {
		hidden = append(hidden, kindRefresh, kindDNSSECFailing, kindDNSSECBogus)
	}
	return []control.Incident{{
		Kind: kindZoneDown, Hides: hidden, Failed: names, Headline: clause(names, "is", "are") + " not being served.",
		Advice: []control.Advice{
			users("Yes, unless another name server answers.", "Resolvers try the zone's other name servers."),
			done("It returns SERVFAIL.", "It has no usable version."),
			fix,
		},
	}}
}

// maxFileIncidents is how many broken files get an incident each. More usually have a common cause.
const maxFileIncidents = 3

// keptZone reports a refused file that leaves the answers as they were.
func keptZone(s *survey, z *control.Zone) control.Incident {
	headline := "The file of " + short(z.Name) + " has errors."
	switch {
	case z.Missing:
		headline = "The file of " + short(z.Name) + " is missing."
	case z.New:
		headline = "The new zone " + short(z.Name) + " is not served."
	case z.Confirm != "":
		headline = "A change of " + short(z.Name) + " is held."
	}
	b := adviseOnFile(s, z)
	x := control.Incident{
		Kind: kindZoneFile, Subjects: []string{short(z.Name)}, Since: z.Since,
		Headline: headline, Advice: b.list(),
	}
	if f := z.Findings[0]; b.Todo.Brief != "" { // it omits the finding
		impact := sentence(f.Message) + " " + b.Users.WithQuestion()
		if z.Confirm != "" && !z.Missing { // by itself, the finding would read as if the harm were done
			impact = b.Users.WithQuestion() + " " + sentence("Reason: "+f.Message)
		}
		x.Brief = control.Brief{Headline: headline, Impact: impact, Detail: "See " + f.At + "."}
	}
	return x
}

func adviseOnFile(s *survey, z *control.Zone) draftAdvice {
	effect := "But the latest edit is not being served."
	remedy := redirect(s.Status.Workflows.Zones, "Correct the file.")
	if z.Missing {
		effect = "The zone is still served, because its removal is held."
		remedy = "Restore the file, or confirm the removal."
	} else if z.Confirm != "" {
		effect = "This change is not served" + z.DescribeWaiting() + "."
		remedy = "Revert the change, or confirm it."
	}
	if z.New {
		return draftAdvice{
			Users: users("Possibly.", "They are if the zone is delegated to these servers already."), Done: done("Left the zone out, because its file is refused.", ""),
			Todo: adviseOnFinding(s, z, remedy),
		}
	}
	affected := "No."
	if !z.Missing && slices.Contains(zonesOfProblems(s.problems.listed(problem.QueryAllowKept)), z.Name) {
		affected, effect = "Possibly.", "The new settings are not in force, so the zone has the same clients and secondaries as before."
	}
	if s.lacksCheckEntry(z.Name) {
		affected = "Unknown."
		effect = "This server cannot run all health checks of the version that it serves."
	}
	return draftAdvice{
		Users: users(affected, effect),
		Done:  done("Kept the last good version.", fmt.Sprintf("Its serial is %d.", z.Serial)),
		Todo:  adviseOnFinding(s, z, remedy),
	}
}

// adviseOnFinding follows a summary, or the way to undo a held change, with the file's first finding.
// The command that confirms a change gets a line of its own.
func adviseOnFinding(s *survey, z *control.Zone, summary string) control.Advice {
	f := z.Findings[0]
	step := problem.Problem{Remedy: f.Remedy, Command: z.Confirm}.Step()
	if step.Command == "" || step.Rest != "" {
		return todo(summary, f.String())
	}
	found := f.At + ": " + strings.TrimSuffix(f.Message, ".") + "."
	if z.Missing {
		fix := todo(summary, found+" "+leadIn(step.Intro), z.Confirm)
		fix.Brief = leadIn(step.Intro)
		return fix
	}
	confirm := " Only if the change is intended, run this on " + s.adviser.self() + ":"
	undo := sentence(s.Status.Workflows.Zones.Revert("undo the edit"))
	fix := todo(undo, found+confirm, z.Confirm)
	fix.Brief = undo + confirm
	return fix
}

func fileFault(z *control.Zone) string {
	if z.Missing {
		return "is missing"
	}
	if z.Confirm != "" {
		return "has a held change"
	}
	return "has errors"
}

// findDegradation reports the reasons for which /readyz fails.
func findDegradation(s *survey) (list []control.Incident) {
	reasons := where(s.Status.Problems, func(p problem.Problem) bool { return p.Unready && p.Code != problem.Isolated })
	if r := s.Status.Role; r != nil && r.Term == 0 {
		reasons = where(reasons, func(p problem.Problem) bool { return p.Zone != s.Catalog }) // findMissingPrimary explains it
	}
	broken := where(s.Status.Broken, func(z control.Zone) bool { return (z.State == control.StateKept || z.New) && len(z.Findings) > 0 })
	for _, z := range broken {
		reasons = where(reasons, func(p problem.Problem) bool { return p.Code != problem.FileBroken || p.Zone != z.Name })
		list = append(list, keptZone(s, &z))
	}
	if len(list) > maxFileIncidents {
		count := humanize.Count(len(list), "zone file")
		if len(broken) == len(s.Status.Broken) { // this incident also stands for the files that are only counted
			count = humanize.Count(max(len(list), s.Status.BrokenAll), "zone file")
			reasons = where(reasons, func(p problem.Problem) bool { return p.Code != problem.FileBroken })
		} else if s.Status.BrokenAll > len(s.Status.Broken) {
			count = "At least " + count
		}
		for _, x := range list {
			list[0].Failed = append(list[0].Failed, x.Subjects...)
			list[0].Hides = append(list[0].Hides, idOf(x.Kind, x.Subjects...))
		}
		list = list[:1]
		list[0].FailedTruncated = s.Status.BrokenAll > len(s.Status.Broken)
		list[0].Headline = count + " are missing or have errors."
		b := adviseOnFile(s, &broken[0])
		b.Done = done("Kept the last good versions.", "")
		b.Todo.Brief = ""
		b.Todo.Short = "Restore or correct the files. The first problem:"
		if !slices.ContainsFunc(broken, func(z control.Zone) bool { return z.Confirm == "" }) {
			list[0].Headline = count + " are missing or have held changes."
			b.Todo.Short = "Restore the files, or confirm the changes. The first one:"
		}
		if isHeld := func(z control.Zone) bool { return z.Confirm != "" }; broken[0].Confirm == "" && slices.ContainsFunc(broken, isHeld) {
			list[0].Headline = count + " have errors or held changes."
		}
		list[0].Headline += " The first is that of " + short(broken[0].Name) + "."
		list[0].Advice = b.list()
		list[0].Brief = control.Brief{}
	}
	texts, _ := problem.Lines(reasons)
	for _, x := range messages(kindDegraded, "This name server is degraded.", texts, 0) {
		x.Failed = lists.Map(reasons, func(p problem.Problem) string { return string(p.Code) + humanize.Aside(subjectOf(p)) })
		x.FailedTruncated = len(reasons) > humanize.MaxListed
		x.Brief = control.Brief{Next: new(adviseOnProblem(reasons[0])), OmitsDetail: true}
		if len(reasons) > 1 {
			x.Brief.Next.Brief = fmt.Sprintf("Start with the first of %d reasons. %s", len(reasons), x.Brief.Next.Brief)
		}
		if len(s.problems.listed(problem.ReloadFailed)) > 0 {
			x.Advice = append([]control.Advice{users(rightsMayRemain, "")}, x.Advice...)
		}
		list = append(list, x)
	}
	return list
}

func findWarnings(s *survey) []control.Incident {
	isPlain := func(p problem.Problem) bool { return p.Code != problem.Unsteered && !hasOwnIncident(p) }
	isPlainWarning := func(p problem.Problem) bool { return isPlain(p) && (p.StaysReady || !p.Code.Audience().Unready) }
	_, texts := problem.Lines(where(s.Status.Problems, isPlain))
	unlisted := max(len(where(s.Status.AllProblems, isPlainWarning))-len(texts), 0)
	if keys := s.Status.Restart; len(keys) > 0 {
		texts = append(texts, "restart required for: "+strings.Join(keys, ", "))
	}
	return messages(kindWarnings, "This name server has "+humanize.Count(len(texts)+unlisted, "warning")+".", texts, unlisted)
}

// messages turns status messages, which include their own remedies, into one incident.
func messages(kind, headline string, texts []string, unlisted int) []control.Incident {
	if len(texts) == 0 {
		return nil
	}
	x := control.Incident{Kind: kind, Headline: headline, Detail: texts[0]}
	if len(texts) > 1 {
		x.Advice = []control.Advice{todo(fmt.Sprintf("Start with the first of %d:", len(texts)+unlisted), texts[0])}
	}
	return []control.Incident{x}
}

// findLostKeyFiles reports the keys that the running server can still save.
func findLostKeyFiles(s *survey) []control.Incident {
	names := cmp.Or(s.Status.DNSSEC, &control.SigningSummary{}).KeysOnlyInMemory
	if len(names) == 0 {
		return nil
	}
	zones := lists.Map(names, short)
	return []control.Incident{{
		Kind: kindKeyFileLost, Failed: first(zones, humanize.MaxListed), FailedTruncated: len(zones) > humanize.MaxListed,
		Headline: "A DNSSEC key file of " + humanize.List(zones, 3) + " is gone or unreadable.",
		Advice: []control.Advice{
			users("Not yet.", "But a restart may destroy the last copy of the key."),
			done("It signs with the key in its memory.", ""),
			todo("Save the key before any restart.", "This shows how:", s.adviser.here().CommandOn("dnssec status", names[0])),
		},
	}}
}
