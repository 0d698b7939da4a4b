// Package history tells what happened from the record: one episode for each root cause, and the availability.
//
// Each server is a witness (witness.go). For each moment, the witnesses vote on each site, node and name (verdict.go).
// The results become episodes, to which their consequences and people's commands are added.
//
// Invariant: the story depends only on the lines, so servers with the same lines tell the same story. Time that no server
// saw is unknown, and never up.
package history

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/control"
	"geodns/internal/status/record"
)

const (
	// usualPeriod applies if a request has no start.
	usualPeriod = 7 * record.Day
	// leadIn is how much earlier the lines are read, so that an episode that began before a period has its start.
	leadIn = 7 * record.Day
)

// Source supplies the lines and the current state for a story.
type Source struct {
	// Read is record.Archive.Read.
	Read func(within record.Time) []*record.Line
	// Current says until when the last lines of some servers are known to be true.
	Current func() map[string]record.Time
	// Uses returns the sites and nodes that a steered name has now.
	Uses func(name string) []record.Subject
}

// hear returns the evidence from a time on, and the moment that it reaches.
func (src *Source) hear(since, now record.Time) narrator {
	current := src.Current() // first, so that no line is missing that was written until then
	lines := src.Read(since - leadIn)
	if beginsWithinSiteFault(lines) {
		lines = src.Read(1)
	}
	isWronglyDated := func(l *record.Line) bool { return l.At > now+record.Minute }
	ev := hearWitnesses(slices.DeleteFunc(lines, isWronglyDated), current)
	// The last second is not on record yet, and must not show as unknown.
	if watch := ev.findWatch(); len(watch) > 0 && watch[len(watch)-1].to > now-recent {
		now = min(now, watch[len(watch)-1].to)
	}
	return narrator{ev, now}
}

// beginsWithinSiteFault reports whether a site was already down or drained before the lines. Which came first decides its figures.
func beginsWithinSiteFault(lines []*record.Line) bool {
	first := slices.IndexFunc(lines, func(l *record.Line) bool { return l.Checkpoint })
	return first >= 0 && slices.ContainsFunc(lines[first].Began, func(g record.Group) bool { return isOfSite(&g) && !g.Unknown })
}

// Tell returns the story of a period.
func (src *Source) Tell(o control.StoryRequest, at time.Time) (control.Story, error) {
	period := span{max(1, record.TimeOf(o.Since)), record.TimeOf(o.Until)}
	if o.Until.IsZero() || o.Until.After(at) {
		period.to = record.TimeOf(at)
	}
	if o.Since.IsZero() {
		period.from = period.to - usualPeriod
	}
	if period.from >= period.to {
		return control.Story{}, errors.New("--since must be in the past, and earlier than --until")
	}
	n := src.hear(period.from, record.TimeOf(at))
	period.to = max(period.from, min(period.to, n.now))
	f, err := n.findFocus(o.Subject, period, src.Uses)
	if err != nil {
		return control.Story{}, err
	}
	s := control.Story{
		Since: period.from.UTC(), Until: period.to.UTC(), Episodes: []control.Episode{},
		Sites: n.measure(f.sites, period), Nodes: n.measure(f.nodes, period), Names: n.measureNames(period, f.wantsName),
	}
	if watch := n.findWatch(); len(watch) > 0 && watch[0].from > period.from {
		s.FirstSeen = watch[0].from.UTC()
	}
	for _, e := range n.findEpisodes() {
		if e.touches(period) && f.wants(e) {
			s.Episodes = append(s.Episodes, n.describe(e))
		}
	}
	return s, nil
}

// focus is what a request is about.
type focus struct {
	sites, nodes []record.Subject
	wantsName    func(string) bool
	wants        func(*episode) bool
}

func (n narrator) findFocus(subject string, period span, uses func(string) []record.Subject) (focus, error) {
	if subject == "" {
		return focus{
			sites: n.listWatched(record.Site, period), wantsName: func(string) bool { return true }, wants: func(*episode) bool { return true },
		}, nil
	}
	word := strings.ToLower(strings.TrimSuffix(subject, "."))
	find := func(kind record.Kind) []record.Subject {
		return slices.DeleteFunc(n.listSubjects(kind), func(s record.Subject) bool { return !n.answersTo(s)(word) })
	}
	f := focus{sites: find(record.Site), nodes: find(record.Node)}
	f.wantsName = func(id string) bool { return slices.Contains(record.ListNameIDs(word), id) }
	names := slices.Concat(find(record.Name), find(record.UncheckedName))
	isServer := slices.ContainsFunc(n.witnesses, func(w *witness) bool { return strings.EqualFold(w.name, word) })
	if len(f.sites)+len(f.nodes)+len(names) == 0 && !isServer {
		return f, fmt.Errorf("the history has no site, node, steered name or name server %q; run geodns history to see all, "+
			"add --since for a period, or run geodns zone history ZONE for a zone's edits", subject)
	}
	related := slices.Concat(f.sites, f.nodes, names)
	for _, node := range f.nodes {
		related = append(related, record.Subject{Kind: record.Site, ID: n.labels[node].Site})
	}
	if len(names) > 0 {
		related = append(related, uses(word)...)
	}
	f.wants = func(e *episode) bool {
		isAtSite := slices.ContainsFunc(f.sites, func(s record.Subject) bool { return slices.Contains(n.listSites(e), s.ID) })
		namesIt := slices.ContainsFunc(e.events, func(x record.Event) bool {
			return x.What == word || slices.Contains(x.Subjects, word) ||
				slices.ContainsFunc(f.sites, func(s record.Subject) bool { return slices.ContainsFunc(x.Subjects, n.answersTo(s)) })
		})
		return isAtSite || namesIt || e.concerns(related, word)
	}
	return f, nil
}

// concerns reports whether an episode or one of its consequences is about some subjects, or about a server.
func (e *episode) concerns(subjects []record.Subject, server string) bool {
	isServer := len(e.subjects) == 0 && slices.ContainsFunc(e.servers, func(name string) bool { return strings.EqualFold(name, server) })
	return isServer || slices.ContainsFunc(e.subjects, func(s record.Subject) bool { return slices.Contains(subjects, s) }) ||
		slices.ContainsFunc(e.consequences, func(x *episode) bool { return x.concerns(subjects, server) })
}
