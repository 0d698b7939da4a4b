package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// This file covers the name servers and their zones, as opposed to the nodes behind them.

func isolation(s *survey) []control.Incident {
	if !isIsolated(s.Status) {
		return nil
	}
	i := s.Status.Nodes.Isolation
	x := control.Incident{
		Kind: kindIsolated, Since: i.Since,
		Headline: "This name server is cut off. Other sites may be fine.", Detail: "No connectivity check and no remote node responds.",
	}
	b := briefing{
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

func overload(s *survey) []control.Incident {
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

func unavailableZones(s *survey) []control.Incident {
	if len(s.unavailable) == 0 {
		return nil
	}
	names := lists.Map(s.unavailable, short)
	fix := todo("Fix the zone's file or transfer.", "This shows the cause:", s.CLI.CommandOn("zone status", names[0]))
	if lost := s.problems.listed(problem.UpdatesLost); len(lost) > 0 {
		p := slices.MinFunc(lost, func(a, b problem.Problem) int { return cmp.Compare(a.Zone, b.Zone) })
		fix = todo("Recover "+short(p.Zone)+".", "The store has lost its latest version. "+sentence(p.Remedy))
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

// keptZone reports a zone that is still served although its file was refused.
func keptZone(s *survey, z *control.Zone) control.Incident {
	b := adviseOnFile(s, z)
	return control.Incident{
		Kind: kindZoneFile, Subjects: []string{short(z.Name)}, Since: z.Since,
		Headline: "The file of " + short(z.Name) + " " + fileFault(z) + ".", Advice: b.list(),
	}
}

func adviseOnFile(s *survey, z *control.Zone) briefing {
	effect, remedy := "But the latest edit is not being served.", "Correct the file."
	if z.Missing {
		effect, remedy = "The zone is still served.", "Restore the file, or confirm the removal."
	}
	affected := "No."
	if !z.Missing && slices.Contains(zonesOfProblems(s.problems.listed(problem.QueryAllowKept)), z.Name) {
		affected, effect = "Possibly.", "The clients that only the new query-allow admits are still refused."
	}
	return briefing{
		Users: users(affected, effect),
		Done:  done("Kept the last good version.", fmt.Sprintf("Its serial is %d.", z.Serial)),
		Todo:  todo(redirect(s.Status.Workflows.Zones, remedy), z.Findings[0].String()),
	}
}

func fileFault(z *control.Zone) string {
	if z.Missing {
		return "is missing"
	}
	return "has errors"
}

// degraded reports the reasons for which /readyz fails.
func degraded(s *survey) (list []control.Incident) {
	reasons := where(s.Status.Problems, func(p problem.Problem) bool { return p.Unready && p.Code != problem.Isolated })
	if r := s.Status.Role; r != nil && r.Term == 0 {
		reasons = where(reasons, func(p problem.Problem) bool { return p.Zone != s.Catalog }) // noPrimary explains it
	}
	broken := where(s.Status.Broken, func(z control.Zone) bool { return z.State == control.StateKept && len(z.Findings) > 0 })
	for _, z := range broken {
		reasons = where(reasons, func(p problem.Problem) bool { return p.Code != problem.FileBroken || p.Zone != z.Name })
		list = append(list, keptZone(s, &z))
	}
	if len(list) > maxFileIncidents {
		count := plain.Count(len(list), "zone file")
		if s.Status.BrokenAll > len(s.Status.Broken) {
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
		b.Todo.Short = "Restore or correct the files. The first problem:"
		list[0].Advice = b.list()
	}
	texts, _ := problem.Lines(reasons)
	for _, x := range messages(kindDegraded, "This name server is degraded.", texts) {
		x.Failed = lists.Map(reasons, func(p problem.Problem) string { return string(p.Code) + plain.Aside(subjectOf(p)) })
		x.FailedTruncated = len(reasons) > plain.MaxListed
		if len(s.problems.listed(problem.ReloadFailed)) > 0 {
			x.Advice = append([]control.Advice{users(rightsMayRemain, "")}, x.Advice...)
		}
		list = append(list, x)
	}
	return list
}

func warnings(s *survey) []control.Incident {
	_, texts := problem.Lines(where(s.Status.Problems, func(p problem.Problem) bool {
		return p.Code != problem.Unsteered && !hasOwnIncident(p)
	}))
	if keys := s.Status.Restart; len(keys) > 0 {
		texts = append(texts, "restart required for: "+strings.Join(keys, ", "))
	}
	return messages(kindWarnings, "This name server has "+plain.Count(len(texts), "warning")+".", texts)
}

// messages turns status messages, which include their own remedies, into one incident.
func messages(kind, headline string, texts []string) []control.Incident {
	if len(texts) == 0 {
		return nil
	}
	x := control.Incident{Kind: kind, Headline: headline, Detail: texts[0]}
	if len(texts) > 1 {
		x.Advice = []control.Advice{todo(fmt.Sprintf("Start with the first of %d:", len(texts)), texts[0])}
	}
	return []control.Incident{x}
}

// peerProblem describes what is wrong with a secondary, or returns "".
func (fv *fleetView) peerProblem(p *control.Peer) (text string, since time.Time) {
	what := plain.Count(p.Behind+p.Ahead, "zone")
	if p.Behind+p.Ahead == 1 && len(p.List) > 0 {
		what = short(p.List[0].Zone)
	}
	switch lag := time.Duration(p.LagSeconds * float64(time.Second)); {
	case !p.Silent.IsZero():
		return "is not responding", p.Silent
	case p.Differs > 0:
		return "has different records under the same serial", time.Time{}
	case p.Ahead > 0 && p.Behind > 0:
		return "has a newer version of " + plain.Count(p.Ahead, "zone"), time.Time{}
	case p.Ahead > 0:
		return "has a newer version of " + what, time.Time{}
	case lag > usualLag:
		return "is out of date for " + what, fv.Now.Add(-lag)
	case p.Error != "" && p.Behind == 0:
		return "cannot be checked", time.Time{}
	}
	return "", time.Time{}
}

func secondaries(s *survey) (list []control.Incident) {
	for _, p := range s.Peers.Peers {
		if text, since := s.fleet.peerProblem(&p); text != "" {
			next := todo("Read that server's log.", "Check its network, its TSIG key and transfer.allow here. For details:",
				s.CLI.Command("status", "--peers"))
			if p.Name != "" { // fleet.servers gives it its key and its permission
				next.Long = cutOffWarning(s) +
					"Check that it runs, its network, and that it has the same geodns.yaml and fleet key. For details:"
			}
			if p.Differs > 0 && p.Silent.IsZero() {
				next = todo("Transfer the zones again.", "This shows which, and how:", s.CLI.Command("status", "--peers"))
			}
			if p.Ahead > 0 && p.Silent.IsZero() {
				next = todo("Stop edits and updates here.",
					"They are refused, or would replace the newer version. "+
						"Was this server restored, or was the secondary promoted? For details:",
					s.CLI.Command("status", "--peers"))
			}
			if s.OnlyFromNS != nil && s.OnlyFromNS(p.Address) {
				next.Long = `If it is not your secondary, replace "ns" in transfer.notify with the secondaries' addresses. ` + next.Long
			}
			list = append(list, control.Incident{
				Kind: kindSecondary, Subjects: []string{s.fleet.peerName(&p)}, Since: since,
				Headline: "The secondary " + p.Label() + " " + text + ".", Detail: p.Error,
				Advice: []control.Advice{
					users("Some may be.", "Resolvers that ask it may get other answers than here, or none."),
					done("It keeps checking.", "A primary can announce changes, but cannot force a transfer."),
					next,
				},
			})
		}
	}
	return list
}

func (fv *fleetView) peerName(p *control.Peer) string {
	return cmp.Or(p.Name, fv.silentServer(p.Address), p.Address)
}

// theSecondary begins a sentence about the secondary with an address.
func (fv *fleetView) theSecondary(address string) string {
	return "The secondary " + cmp.Or(fv.Status.Role.NameAt(address), address)
}

func nameServers(s *survey) control.NameServers {
	n, waiting := control.NameServers{Level: control.LevelOK}, ""
	for _, p := range first(s.Peers.Peers, maxEvents) {
		text, _ := s.fleet.peerProblem(&p)
		switch {
		case text != "":
			n.Level = control.LevelWarning
		case p.InSync < p.Zones:
			waiting, text = "Waiting for secondaries.", fmt.Sprintf("has confirmed %d of %s", p.InSync, plain.Count(p.Zones, "zone"))
		case p.SerialOnly > 0:
			text = "is in sync (only serials compared)"
		}
		n.Details = append(n.Details, p.Label()+" "+cmp.Or(text, "is in sync"))
	}
	var unmonitored []string
	copies := s.Copies()
	for z := range s.World.Zones.Each {
		if len(copies) > 0 || len(s.Peers.Peers) == 0 || len(unmonitored) > maxEvents {
			break
		}
		unmonitored = append(unmonitored, s.poll.unmonitored(z)...)
	}
	for _, c := range copies {
		text := "This server follows the primary " + cmp.Or(s.Status.Role.NameAt(c.Primary), c.Primary)
		if c.Error != "" || c.Primary == "" {
			n.Level, text = control.LevelWarning, "This server cannot refresh all zones from its primaries"
		} else if c.Behind {
			n.Level, text = control.LevelWarning, "A primary has announced a version that this server does not have yet"
		}
		n.Details = lists.AppendNew(n.Details, text)
	}
	slices.Sort(unmonitored)
	switch {
	case n.Level != control.LevelOK:
		n.Summary = "Zone versions may differ."
	case len(copies) > 0:
		// A secondary learns nothing between refreshes, if NOTIFYs are lost or refused.
		oldest := slices.MinFunc(copies, func(a, b *control.TransferStatus) int { return a.Confirmed.Compare(b.Confirmed) })
		n.Summary = "Up to date as of " + s.clock.format(oldest.Confirmed) + "."
		n.Details = append(n.Details, "Only the primary knows whether there is a newer version")
	case len(n.Details) == 0 && s.Status.Fleet != nil && len(s.Status.Fleet.Servers) > 1:
		n.Summary = "Zone versions agree in the fleet."
	case len(n.Details) == 0:
		n.Summary, n.Details = "No others are monitored.", []string{"List secondaries under transfer.notify to see them here."}
	case len(unmonitored) > 0:
		n.Summary = cmp.Or(waiting, "The monitored secondaries are in sync.")
		n.Details = append(n.Details, "The name "+notMonitored(unmonitored))
	default:
		n.Summary = cmp.Or(waiting, "Zone versions agree.")
	}
	addFleet(&n, s.Status.Fleet)
	if r := s.Status.Role; r != nil {
		n.Details = slices.Insert(n.Details, 0, "Primary: "+r.Summary())
		if r.Takeover != nil {
			n.Details = slices.Insert(n.Details, 1, "Takeover: "+r.Takeover.Summary())
		}
	}
	if note := s.Status.UpgradeNote(); note != "" {
		n.Details = append(n.Details, "Note: "+note)
	}
	return n
}

// listedZones chooses the zones to show: those with problems, recently changed ones, then any.
func listedZones(s *survey) map[string]bool {
	names := map[string]bool{}
	add := func(list ...string) bool {
		for _, name := range first(list, maxZones-len(names)) {
			names[name] = true
		}
		return len(names) < maxZones
	}
	add(s.unavailable...)
	for _, z := range s.Status.Broken {
		add(z.Name)
	}
	for _, p := range s.Peers.Peers {
		for _, z := range p.List {
			add(z.Zone)
		}
	}
	// The fleet's catalog is not counted as a zone, so it is listed only if it has a problem.
	isCatalog := func(name string) bool { return name == s.Catalog }
	add(slices.DeleteFunc(s.Journal.recentZones(), isCatalog)...)
	for z := range s.World.Zones.Each {
		if name := wire.NameString(z.Apex()); !isCatalog(name) && !add(name) {
			break
		}
	}
	return names
}

// zoneCount returns the number of zones. Like the status, it leaves out the fleet's catalog.
func zoneCount(in *Input) int {
	zones := in.World.Zones
	if in.Catalog != "" && zones.Get([]byte(zonefile.Apex(in.Catalog))) != nil {
		return zones.Len() - 1
	}
	return zones.Len()
}

// addZones adds the zones, with their past changes and upcoming expiries.
func addZones(s *survey, o *control.Overview) {
	zones := first(s.Zones(listedZones(s)), maxZones)
	o.NameServers, o.Zones = nameServers(s), []control.ZoneView{}
	for _, z := range zones {
		v := control.ZoneView{Name: cmp.Or(short(z.Name), z.File), Serial: z.Serial, Records: z.Records, Changed: z.Loaded}
		v.Level, v.State = zoneState(s, &z)
		v.State += signing(s.World, z.Name)
		for i, version := range s.Versions(z.Name) {
			by := strings.TrimSpace(version.Origin + " " + version.By)
			if version.Origin == "file" {
				by = "zone file"
			}
			if version.Commit != "" {
				by += ", after commit " + version.Commit
			}
			if i == 0 {
				v.Changed, v.By = version.At, by
			}
			if !version.Initial {
				text := fmt.Sprintf("changed: %s added, %d removed", plain.Count(version.Added, "record"), version.Deleted)
				if version.DiffOmitted {
					text = "changed"
				}
				o.Changes = append(o.Changes, control.Event{At: version.At, Subject: v.Name, Text: text, By: by})
			}
		}
		if c := z.Copy; c != nil && c.Error != "" && c.Expires.After(s.Now) {
			o.Next = append(o.Next, control.Event{At: c.Expires, Subject: v.Name, Text: "expires unless a primary responds"})
		}
		o.Zones = append(o.Zones, v)
	}
	slices.SortFunc(o.Zones, func(a, b control.ZoneView) int {
		return cmp.Or(control.WorstFirst(a.Level, b.Level), cmp.Compare(a.Name, b.Name))
	})
}

func zoneState(s *survey, z *control.Zone) (control.Level, string) {
	switch {
	case z.State == control.StateKept:
		return control.LevelWarning, "file " + fileFault(z)
	case z.State != control.StateServing:
		return control.LevelCritical, "not served: " + z.State
	case z.Copy != nil && z.Copy.Error != "":
		return control.LevelWarning, "cannot refresh: " + z.Copy.Error
	case z.Copy != nil:
		return control.LevelOK, "secondary zone"
	case len(z.Notified) == 0:
		return control.LevelOK, "no secondaries"
	}
	level := control.LevelOK
	var notes []string
	for _, p := range s.Peers.Peers {
		i := slices.IndexFunc(p.List, func(x control.PeerZone) bool { return x.Zone == z.Name })
		switch {
		case i >= 0 && p.List[i].State != control.PeerInSync:
			notes = append(notes, fmt.Sprintf("%s on %s for %s", p.List[i].State, p.Label(),
				plain.Span(s.Now.Sub(due.Later(p.List[i].Since, s.Status.Started)))))
		case i >= 0 || !p.Silent.IsZero() || p.ListAll > len(p.List):
			notes = append(notes, "unknown on "+p.Label())
		default:
			continue
		}
		if text, _ := s.fleet.peerProblem(&p); text != "" {
			level = control.LevelWarning
		}
	}
	return level, cmp.Or(join(notes), "in sync")
}
