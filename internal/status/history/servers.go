package history

import (
	"slices"

	"geodns/internal/control"
	"geodns/internal/status/record"
)

// This file finds what happened to the name servers themselves.

// noticeable is the length from which a silence is more than a start or a lost packet.
const noticeable = 15 * record.Second

func (ev *evidence) findServerEpisodes() (list []*episode) {
	watch := ev.findWatch()
	for _, w := range ev.witnesses {
		for _, g := range w.gaps {
			e := &episode{kind: control.EpisodeServerDown, span: g.span, servers: []string{w.name}, why: g.why}
			if g.wasAbsent() {
				list = append(list, e)
			} else if g.why != upgraded && g.length()-watch.within(g.span).length() > blink { // otherwise nothing is missing
				e.kind = control.EpisodeUnrecorded
				list = append(list, e)
			}
		}
	}
	return slices.Concat(list, ev.findSilences(), ev.findCuts())
}

// findSilences returns the absences of servers that have not come back, or have lost their own lines.
func (ev *evidence) findSilences() (list []*episode) {
	for _, subject := range ev.listSubjects(record.Silence) {
		var missed, watch spans
		for _, w := range ev.witnesses {
			if w.name != subject.ID {
				missed, watch = unite(missed, w.saw(subject.Kind, subject.ID)), unite(watch, w.running)
			}
		}
		server := ev.findWitness(subject.ID)
		for _, s := range missed.bridge(watch, blink).without(unite(server.running, server.absences())) {
			if s.length() >= noticeable {
				list = append(list, &episode{
					kind: control.EpisodeServerDown, span: s, servers: []string{subject.ID}, why: silent, Details: ev.findDetails(subject, s),
				})
			}
		}
	}
	return list
}

// findCuts returns the times in which servers ran without their network, or without hearing others that ran too.
func (ev *evidence) findCuts() (list []*episode) {
	for _, w := range ev.witnesses {
		var others spans
		for _, other := range ev.witnesses {
			if other != w {
				others = unite(others, other.running.within(w.saw(record.Silence, other.name)...))
			}
		}
		for _, s := range unite(w.unsure.within(others...), w.findIsolation()).bridge(unite(w.running, w.absences()), blink) {
			if s.length() < noticeable {
				continue
			}
			isOtherEnd := func(e *episode) bool { return max(e.from-s.from, s.from-e.from, e.to-s.to, s.to-e.to) <= lag/2 }
			if i := slices.IndexFunc(list, isOtherEnd); i >= 0 {
				list[i].servers = append(list[i].servers, w.name)
			} else {
				list = append(list, &episode{kind: control.EpisodeCutOff, span: s, servers: []string{w.name}, atLeast: w.absences().has(s.to)})
			}
		}
	}
	return list
}

// explainsServer reports whether a server was lost with its site, or was off during the site's drain.
func (ev *evidence) explainsServer(cause, server *episode) bool {
	if cause.subjects[0].Kind != record.Site || server.kind == control.EpisodeUnrecorded {
		return false
	}
	place := ev.labels[cause.subjects[0]].Place
	isThere := slices.ContainsFunc(server.servers, func(name string) bool { return ev.findWitness(name).place == place })
	if cause.kind == control.EpisodeDrain {
		return isThere && cause.has(server.from)
	}
	// A server's last sign of life is some seconds before its crash.
	return isThere && span{cause.from, cause.from}.widen(2*lag, lag).has(server.from)
}

// explainsDispute reports whether the servers could not compare their probes, because they did not hear each other.
func explainsDispute(cause, dispute *episode) bool {
	isOutOfTouch := cause.kind == control.EpisodeCutOff || (cause.kind == control.EpisodeServerDown && cause.why == silent)
	return isOutOfTouch && cause.widen(lag, 0).has(dispute.from)
}
