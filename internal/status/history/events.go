package history

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/status/record"
)

// This file gives commands and switches to the episodes that they belong to.

// echo is how much later another server may record the same switch.
const echo = record.Minute

// testimony is an event, with the servers that have recorded it.
type testimony struct {
	record.Event
	servers []string
}

// listEvents returns the events of all servers, each once, oldest first.
func (ev *evidence) listEvents() []record.Event {
	var all []testimony
	for _, w := range ev.witnesses {
		for _, e := range foldEvents(w.events) {
			isOwnBelief := e.Act == record.FailoverMoved && !e.ByCommand && w.unsure.has(e.At) && ev.wasCutOff(w, e.At)
			if !isOwnBelief {
				all = append(all, testimony{e, []string{w.name}})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b testimony) int { return cmp.Compare(a.At, b.At) })
	terms := map[[2]string]bool{}
	var distinct []*testimony
	lastMoves := map[string]*testimony{} // by name
	for _, e := range all {
		if e.Act == record.PrimaryChanged && len(e.Subjects) > 0 { // a server that was away learns of it hours later
			term := [2]string{e.Subjects[0], e.What}
			if terms[term] {
				continue
			}
			terms[term] = true
		}
		first := findEcho(distinct, lastMoves, &e)
		if first == nil {
			distinct = append(distinct, &e)
			for _, name := range e.Subjects {
				if e.Act == record.FailoverMoved {
					lastMoves[name] = &e
				}
			}
			continue
		}
		first.servers = append(first.servers, e.servers...)
		if first.User == "" && first.Token == "" {
			first.User, first.Token = e.User, e.Token
		}
	}
	return lists.Map(distinct, func(e *testimony) record.Event { return e.Event })
}

// wasCutOff reports whether other servers were in touch while a witness was not.
func (ev *evidence) wasCutOff(w *witness, at record.Time) bool {
	return slices.ContainsFunc(ev.witnesses, func(other *witness) bool { return other != w && other.alert.has(at) && !other.unsure.has(at) })
}

// foldEvents joins one server's events that differ only in their subjects, as when a site's loss moves many failovers.
func foldEvents(events []record.Event) (folded []record.Event) {
	for _, e := range events {
		e.Subjects = slices.Clone(e.Subjects)
		last := len(folded) - 1
		isAlone := e.Act == record.DrainSet || e.Act == record.DrainCancelled || e.Act == record.Omitted
		if isAlone || last < 0 || e.At-folded[last].At > lag || !folded[last].Absorb(&e) {
			folded = append(folded, e)
		}
	}
	return folded
}

// findEcho returns the event that another server has recorded for the same thing, or nil.
func findEcho(list []*testimony, lastMoves map[string]*testimony, e *testimony) *testimony {
	if e.Act == record.Command || e.Act == record.DrainSet || e.Act == record.DrainCancelled || e.Act == record.Omitted {
		return nil // only one server records it
	}
	isByOthers := func(x *testimony) bool { return !slices.Contains(x.servers, e.servers[0]) }
	for _, name := range e.Subjects {
		// A server that was away follows a switch hours later.
		if x := lastMoves[name]; e.Act == record.FailoverMoved && x != nil && x.To == e.To && isByOthers(x) {
			return x
		}
	}
	for i := len(list) - 1; i >= 0 && e.At-list[i].At <= echo; i-- {
		x := list[i]
		isSameChange := x.Act == e.Act && x.What == e.What && x.From == e.From && x.To == e.To
		sharesSubject := slices.Equal(x.Subjects, e.Subjects) || slices.ContainsFunc(x.Subjects, func(s string) bool {
			return slices.Contains(e.Subjects, s)
		})
		if isSameChange && sharesSubject && isByOthers(x) {
			return x
		}
	}
	return nil
}

// addEvents gives each event to its episode, or makes one of it.
func (ev *evidence) addEvents(all *timeline) {
	var own []*episode
	// The drain of a lost site ends long after the outage.
	drained := map[string]*episode{}
	var lastCommand record.Event
	var ofLastCommand *episode
	for _, e := range ev.listEvents() {
		if e.Act == record.CommandFailed {
			if strings.HasPrefix(lastCommand.What, e.What) && ofLastCommand != nil && e.At-lastCommand.At <= echo {
				ofLastCommand.events = append(ofLastCommand.events, e)
				ofLastCommand = nil
			}
			continue
		}
		parent := all.find(e.At, func(x *episode) bool { return ev.isAbout(x, &e) })
		if e.Act == record.DrainSet && e.What == "" && len(e.Subjects) > 0 {
			drained[e.Subjects[0]] = parent
		} else if e.Act == record.DrainCancelled && e.What == "" && len(e.Subjects) > 0 {
			parent = cmp.Or(parent, drained[e.Subjects[0]])
			delete(drained, e.Subjects[0])
		}
		if last := len(own) - 1; parent == nil && last >= 0 && followsPromotion(&e, &own[last].events[0]) {
			parent = own[last]
		}
		if parent == nil {
			parent = &episode{kind: control.EpisodeChange, span: span{e.At, e.At}}
			own = append(own, parent)
		}
		parent.events = append(parent.events, e)
		if e.Act == record.Command {
			lastCommand, ofLastCommand = e, parent
		}
	}
	all.add(own)
}

// isAbout reports whether an event belongs to an episode.
func (ev *evidence) isAbout(x *episode, e *record.Event) bool {
	switch e.Act {
	case record.DrainSet, record.DrainCancelled:
		isNamed := func(s record.Subject) bool { return slices.ContainsFunc(e.Subjects, ev.answersTo(s)) }
		return e.What == "" && x.widen(lag, blink).has(e.At) && slices.ContainsFunc(x.subjects, isNamed)
	case record.FailoverMoved:
		isOfNodes := len(x.subjects) > 0 && x.kind != control.EpisodeIncident
		followsStart := span{x.from, x.from}.widen(lag, reach).has(e.At)
		if isOfNodes && followsStart {
			return true
		}
		// A later switch belongs only to a major episode, because a single node can be down for weeks.
		canCauseSwitch := isOfNodes || x.kind == control.EpisodeCutOff
		return canCauseSwitch && x.isMajor() && x.widen(0, reach).has(e.At)
	case record.PrimaryChanged:
		return x.involvesServer() && x.widen(lag, lag).has(e.At)
	case record.Command:
		return isPromotion(e) && x.involvesServer() && x.has(e.At)
	}
	return false
}

func isPromotion(e *record.Event) bool {
	return e.Act == record.Command && (e.What == "promote" || e.What == "promote --force")
}

func followsPromotion(e, earlier *record.Event) bool {
	return e.Act == record.PrimaryChanged && isPromotion(earlier) && e.At-earlier.At <= echo
}

func (e *episode) involvesServer() bool {
	isOfServer := func(x *episode) bool { return x.kind == control.EpisodeServerDown || x.kind == control.EpisodeCutOff }
	return isOfServer(e) || slices.ContainsFunc(e.consequences, isOfServer)
}

// answersTo returns a function that reports whether a word names a site, node or name.
func (ev *evidence) answersTo(s record.Subject) func(string) bool {
	label := ev.labels[s]
	return func(word string) bool {
		switch s.Kind {
		case record.Site:
			return word == s.ID || word == label.Place || strings.EqualFold(word, label.Title)
		case record.Node:
			return word == label.Title || word == control.AddressOfPart(s.ID)
		}
		return slices.ContainsFunc(record.ListNameIDs(word), func(id string) bool {
			_, found := slices.BinarySearch(ev.peers[s.ID], id)
			return found
		})
	}
}
