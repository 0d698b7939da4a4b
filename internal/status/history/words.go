package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/status/record"
)

// This file puts episodes into words.

const (
	// namedSubjects is how many subjects a sentence names, and listedSubjects how many the JSON has.
	namedSubjects, listedSubjects = 3, 20
	// namedEvents limits the commands and switches in a line.
	namedEvents = 8
	// recent is how close to the present an episode ends if it goes on, because servers record once a second.
	recent = 3 * record.Second
)

// narrator words the episodes of some evidence.
type narrator struct {
	*evidence
	now record.Time
}

func seconds(t record.Time) int64 { return int64((t + record.Second/2) / record.Second) }

func formatLength(t record.Time) string { return humanize.Age(time.Duration(seconds(t)) * time.Second) }

func (n narrator) isOngoing(e *episode) bool {
	if e.kind == control.EpisodeChange || e.kind == control.EpisodeFlapping || e.to < n.now-recent {
		return false
	}
	return !slices.ContainsFunc(n.witnesses, func(w *witness) bool { return w.running.has(e.to) })
}

// describe returns an episode as users get it.
func (n narrator) describe(e *episode) control.Episode {
	out := control.Episode{
		Kind: e.kind, Level: chooseLevel(e), Start: e.from.UTC().Truncate(time.Second), Seconds: seconds(e.length()),
		Ongoing: n.isOngoing(e), MovedTo: e.MovedTo, Headline: n.writeHeadline(e), Subjects: e.servers,
	}
	out.AtLeast = e.atLeast && !out.Ongoing
	if len(e.subjects) > 0 {
		out.Subjects = n.idsOf(e)
	} else if e.kind == control.EpisodeChange {
		out.Subjects = e.events[0].Subjects
	}
	out.Subjects = append([]string{}, out.Subjects[:min(len(out.Subjects), listedSubjects)]...)
	out.Sites = n.listSites(e)
	out.DeadNames = len(n.listDeadNames(e))
	details := slices.Concat(n.describeCause(e), n.describeUsers(e), n.describeConsequences(e), n.describeEvents(e))
	out.Detail = strings.Join(details, " ")
	for _, x := range e.consequences {
		out.Consequences = append(out.Consequences, n.describe(x))
	}
	for _, x := range e.events {
		event := control.EpisodeEvent{At: x.At.UTC().Truncate(time.Second), Event: string(x.Act), Subjects: x.Subjects, ByCommand: x.ByCommand}
		out.Events = append(out.Events, event)
	}
	return out
}

func chooseLevel(e *episode) control.Level {
	switch {
	case e.hasDeadNames() || e.Critical:
		return control.LevelCritical
	case e.kind == control.EpisodeDrain, e.kind == control.EpisodeServerDown && (e.why == stopped || e.Planned):
		return control.LevelPlanned
	case e.isMajor(), e.kind == control.EpisodeIncident:
		return control.LevelWarning
	}
	return control.LevelNotice
}

// idsOf sorts only once, because an episode can have thousands of names.
func (ev *evidence) idsOf(e *episode) []string {
	if e.ids == nil {
		e.ids = ev.listIDs(e.subjects)
	}
	return e.ids
}

func (ev *evidence) listIDs(subjects []record.Subject) (ids []string) {
	for _, s := range subjects {
		switch s.Kind {
		case record.Name:
			ids = append(ids, ev.peers[s.ID]...)
		case record.Node:
			ids = append(ids, cmp.Or(ev.labels[s].Title, s.ID))
		default:
			ids = append(ids, s.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// listSites returns the IDs of the sites that an episode concerns.
func (ev *evidence) listSites(e *episode) (ids []string) {
	for _, s := range e.subjects {
		if s.Kind == record.Site {
			ids = lists.AppendNew(ids, s.ID)
		} else if site := ev.labels[s].Site; site != "" {
			ids = lists.AppendNew(ids, site)
		}
	}
	for _, x := range e.consequences {
		for _, id := range ev.listSites(x) {
			ids = lists.AppendNew(ids, id)
		}
	}
	return ids
}

func (ev *evidence) listDeadNames(e *episode) (names []string) {
	for _, x := range append([]*episode{e}, e.consequences...) {
		if x.kind == control.EpisodeNameDown {
			names = append(names, ev.idsOf(x)...)
		}
	}
	return names
}

// enumerate names the first of some things, as in "a, b, c and 7 more".
func enumerate(first []string, all int) string {
	first = first[:min(len(first), namedSubjects)]
	if all > len(first) {
		return fmt.Sprintf("%s and %d more", strings.Join(first, ", "), all-len(first))
	}
	return humanize.Join(first, "and")
}

func (ev *evidence) titleOfSite(id string) string {
	return cmp.Or(ev.labels[record.Subject{Kind: record.Site, ID: id}].Title, id)
}

// nameSubjects returns the subject of a sentence, and whether it is a plural.
func (ev *evidence) nameSubjects(e *episode) (text string, plural bool) {
	if len(e.subjects) == 0 {
		return enumerate(e.servers, len(e.servers)), len(e.servers) > 1
	}
	if e.subjects[0].Kind == record.Site {
		return ev.titleOfSite(e.subjects[0].ID), false
	}
	ids := ev.idsOf(e)
	text = enumerate(ids, len(ids))
	if e.subjects[0].Kind != record.Node {
		return text, len(ids) > 1
	}
	if len(ids) > 1 {
		return "Nodes " + text + ev.locateNodes(e), true
	}
	return "Node " + text + ev.locateNodes(e), false
}

func (ev *evidence) locateNodes(e *episode) string {
	site := ev.labels[e.subjects[0]].Site
	if site == "" || slices.ContainsFunc(e.subjects, func(s record.Subject) bool { return ev.labels[s].Site != site }) {
		return ""
	}
	return " in " + ev.titleOfSite(site)
}

// writeSentence returns one such as "London was down for 44s".
func (n narrator) writeSentence(e *episode, state string) string {
	who, plural := n.nameSubjects(e)
	verb := map[[2]bool]string{{false, false}: "was", {false, true}: "were", {true, false}: "has been", {true, true}: "have been"}
	return who + " " + verb[[2]bool{n.isOngoing(e), plural}] + " " + state + n.describeLength(e)
}

func (n narrator) describeLength(e *episode) string {
	switch {
	case n.isOngoing(e):
		return " for " + formatLength(e.length()) + " so far"
	case e.atLeast:
		return " for at least " + formatLength(e.length())
	}
	return " for " + formatLength(e.length())
}

func (n narrator) writeHeadline(e *episode) string {
	who, _ := n.nameSubjects(e)
	switch e.kind {
	case control.EpisodeSiteDown, control.EpisodeNodeDown:
		if e.reachedBy != nil {
			return n.writeSentence(e, "unreachable from other sites") + humanize.Aside(e.Reason) + "."
		}
		return n.writeSentence(e, "down") + humanize.Aside(e.Reason) + "."
	case control.EpisodeNameDown:
		return who + " had no live node for some or all users" + n.describeLength(e) + "."
	case control.EpisodeDisputed:
		return n.writeSentence(e, "unreachable from "+enumerate(e.servers, len(e.servers))) + "."
	case control.EpisodeFlapping:
		return fmt.Sprintf("%s had %s by %s, which lasted %s in total.",
			who, humanize.Count(e.count, "more brief outage"), min(e.to, n.now).UTC().Format("15:04"), formatLength(e.off))
	case control.EpisodeDrain:
		return n.writeSentence(e, "drained") + humanize.Aside(e.Reason) + "."
	case control.EpisodeServerDown, control.EpisodeCutOff, control.EpisodeUnrecorded:
		return n.describeServer(e)
	case control.EpisodeIncident:
		return fmt.Sprintf(`%s reported%s: "%s"`, enumerate(e.servers, len(e.servers)), n.describeLength(e), e.Reason)
	}
	return n.describeEvent(&e.events[0]) + "."
}

func (n narrator) describeServer(e *episode) string {
	who, plural := n.nameSubjects(e)
	switch {
	case e.kind == control.EpisodeCutOff && plural:
		return "Name servers " + who + " did not hear each other" + n.describeLength(e) + "."
	case e.kind == control.EpisodeCutOff:
		return "Name server " + n.writeSentence(e, "cut off") + "."
	case e.why == stopped, e.Planned:
		return "Name server " + n.writeSentence(e, "stopped") + "."
	case e.why == crashed:
		return "Name server " + who + " was off for up to " + formatLength(e.length()) + ", after a crash, kill or power cut."
	case e.why == stalled:
		return "Name server " + who + " recorded nothing" + n.describeLength(e) + ": it was frozen, its disk hung, or its clock jumped."
	case e.why == damaged:
		return "The record of name server " + who + " is incomplete or damaged" + n.describeLength(e) + "."
	case e.why == unaccounted:
		return "Name server " + who + " has no record" + n.describeLength(e) + ", as after a restore."
	case e.why == tooManyLines:
		return "Name server " + who + " recorded nothing" + n.describeLength(e) + ", because that day had too many changes."
	}
	return "Name server " + n.writeSentence(e, "silent") + "."
}

func (n narrator) describeCause(e *episode) []string {
	switch {
	case e.kind == control.EpisodeDisputed && e.reachedBy != nil:
		return []string{enumerate(e.reachedBy, len(e.reachedBy)) + " still got replies, so what users got is unknown."}
	case e.kind == control.EpisodeDisputed:
		return []string{"No other name server can confirm that, so what users got is unknown."}
	case e.reachedBy != nil:
		return []string{enumerate(e.reachedBy, len(e.reachedBy)) + " still got replies, so the network was at fault."}
	case e.kind == control.EpisodeDrain && e.off > lag:
		return []string{"Meanwhile probes failed for " + formatLength(e.off) + "."}
	}
	return nil
}

// describeUsers says who was sent elsewhere.
func (n narrator) describeUsers(e *episode) []string {
	isOfNodes := e.kind == control.EpisodeSiteDown || e.kind == control.EpisodeNodeDown || e.kind == control.EpisodeDrain
	dead := n.listDeadNames(e)
	slices.Sort(dead)
	isDead := func(name string) bool { _, found := slices.BinarySearch(dead, name); return found }
	names := slices.DeleteFunc(slices.Clone(e.Names), isDead)
	others := max(len(names), e.NamesAll-len(slices.Compact(dead)))
	if !isOfNodes || others == 0 {
		return nil
	}
	who := humanize.Count(others, "other name")
	if len(names) > 0 {
		who = enumerate(names, others)
	}
	if e.MovedTo == nil { // the users stayed at their site
		return []string{"Other nodes served " + who + "."}
	}
	where := enumerate(e.MovedTo, len(e.MovedTo))
	if e.subjects[0].Kind == record.Node { // its site may still serve most of them
		where = "other nodes, some of them in " + where
	}
	return []string{"Users of " + who + " went to " + where + "."}
}

func (n narrator) describeConsequences(e *episode) (list []string) {
	var disputed []string
	for _, x := range e.consequences {
		if x.kind == control.EpisodeDisputed {
			who, _ := n.nameSubjects(x)
			disputed = lists.AppendNew(disputed, enumerate(x.servers, len(x.servers))+" could not reach "+strings.Replace(who, "Node", "node", 1))
		} else {
			list = append(list, n.writeHeadline(x))
		}
	}
	if disputed != nil {
		list = append(list, enumerate(disputed, len(disputed))+".",
			"A lost site and a cut link look the same from there, so what users got is unknown.")
	}
	if len(list) > namedEvents {
		return append(list[:namedEvents], "The JSON has "+humanize.Count(len(list)-namedEvents, "more consequence")+".")
	}
	return list
}

func (n narrator) describeEvents(e *episode) (list []string) {
	for i, event := range e.events {
		if i == 0 && e.kind == control.EpisodeChange {
			continue // the headline has it
		}
		if i == namedEvents {
			return append(list, "The JSON has "+humanize.Count(len(e.events)-i, "more event")+".")
		}
		if e.kind == control.EpisodeDrain && event.Reason == e.Reason {
			event.Reason = "" // the headline has it
		}
		layout := time.TimeOnly
		if event.At-e.from >= record.Day/2 {
			layout = "2 Jan 15:04"
		}
		list = append(list, "At "+event.At.UTC().Format(layout)+", "+n.describeEvent(&event)+".")
	}
	return list
}

func (n narrator) describeEvent(e *record.Event) string {
	who := cmp.Or(e.User, "someone")
	if e.Token != "" {
		who = "token " + e.Token
	}
	what := enumerate(e.Subjects, e.Count)
	if e.What != "" && (e.Act == record.DrainSet || e.Act == record.DrainCancelled) {
		what += " for " + e.What
	}
	switch e.Act {
	case record.DrainSet:
		return who + " drained " + what + humanize.Aside(e.Reason)
	case record.DrainCancelled:
		return who + " undrained " + what
	case record.FailoverMoved:
		if !e.ByCommand {
			who = "geodns"
		}
		return who + " switched " + what + " from " + e.From + " to " + e.To + humanize.Aside(e.Reason)
	case record.DrillStarted:
		return who + " began a drill for " + what
	case record.DrillEnded:
		return "the drill for " + what + " ended"
	case record.PrimaryChanged:
		return what + " became the primary"
	case record.ConfigChanged:
		return "A reload changed the configuration" + humanize.Aside(e.What)
	case record.ZoneRemoved:
		return "geodns stopped serving " + what
	case record.Command:
		return strings.TrimSpace(who + " ran geodns " + e.What + " " + what)
	case record.CommandFailed:
		return "that command failed"
	case record.Omitted:
		return "geodns left out " + humanize.Count(e.Count, "routine event") + ", such as drains of nodes, because the day had too many"
	}
	return string(e.Act) + " " + what // from a later release
}
