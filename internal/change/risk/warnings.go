package risk

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/world"
)

// shownFor ends a warning about a change that was probably intended, since it has not been undone.
const shownFor = time.Hour

// warnings holds the last plain.MaxListed warnings, oldest first.
type warnings struct {
	mu   sync.Mutex
	list []*warning
}

type warning struct {
	plain.Problem
	*harm
	apex []byte
	at   time.Time
	// adopted is true if a former primary has judged the change.
	adopted bool
	// confirmed is the last entry of the zone in which the harm was found.
	confirmed atomic.Pointer[world.Served]
}

// remove deletes the warnings that match, and returns the others.
func (ws *warnings) remove(match func(*warning) bool) []*warning {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.list = slices.DeleteFunc(ws.list, match)
	return slices.Clone(ws.list)
}

// add reports whether w says more than a warning that it replaces.
func (ws *warnings) add(w *warning) (news bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if i := slices.IndexFunc(ws.list, func(o *warning) bool { return o.Zone == w.Zone && o.id == w.id }); i >= 0 {
		news, ws.list[i] = ws.list[i].Remedy != w.Remedy || ws.list[i].expired(), w
		return news
	}
	ws.list = append(ws.list[max(0, len(ws.list)+1-plain.MaxListed):], w)
	return true
}

func (w *warning) expired() bool { return time.Since(w.at) >= shownFor }

func (j *Judge) warn(apex []byte, author string, h *harm, undo string) {
	j.report(apex, h, problem.RiskyChange, author+" "+h.text, "to undo it, "+undo)
}

const ifIntended = "; if it is intended, run geodns "

// problem adds the narrowest command that ends a warning, which depends on this server's current role.
func (j *Judge) problem(w *warning) plain.Problem {
	p, where := w.Problem, ""
	if self := j.Settings.Start.Fleet.Self; self != "" {
		where = " on " + self // all members show the warning, but only this one can end it
	}
	switch {
	case p.Code != problem.RiskyChange:
	case w.rollback, j.Settings.Secondary(w.apex), j.World.Load().Zones.Get(w.apex) == nil:
		p.Remedy += ifIntended + "reload --force" + where + ", which also accepts all refused files"
	default:
		p.Remedy += ifIntended + "zone reload " + p.Zone + " --force" + where
	}
	return p
}

// warnRefused reports a refused update, and any loss that preceded it. The repair of that loss ends both warnings.
func (j *Judge) warnRefused(p *publish.Proposal, h *harm, e *publish.RiskError) {
	apex, by := p.After.Zone.Apex(), author(p)
	refusal := &harm{id: by, lasts: func(s *world.Served) bool { return s != nil }}
	if h.earlier != nil {
		j.warn(apex, "before "+by+" was refused, other updates", h.earlier, j.undo(p, h))
		refusal.lasts = h.earlier.lasts
	}
	j.report(apex, refusal, problem.RiskyRefused, by+" was refused because it "+e.Harm, e.Remedy)
}

func (j *Judge) report(apex []byte, h *harm, code plain.Code, text, remedy string) {
	name := wire.NameString(apex)
	p := plain.Problem{Code: code, Zone: name, Text: plain.Text(name + ": " + text), Remedy: remedy}
	j.raise(&warning{Problem: p, harm: h, apex: slices.Clone(apex), at: time.Now()})
}

func (j *Judge) raise(w *warning) {
	if j.warnings.add(w) {
		j.Log.With("event", string(w.Code)).Warn(w.Text, "zone", w.Zone, "remedy", j.problem(w).Remedy)
	}
}

// Problems lists the recent risky changes that have not been repaired, and the refused updates. j may be nil.
func (j *Judge) Problems() (list []plain.Problem) {
	for _, w := range j.current() {
		list = append(list, j.problem(w))
	}
	return list
}

func (j *Judge) current() (list []*warning) {
	if j == nil {
		return nil
	}
	for _, w := range j.warnings.remove((*warning).expired) {
		s, last := j.World.Load().Zones.Get(w.apex), w.confirmed.Load()
		if s != nil && last != nil && s.Zone == last.Zone && s.Access == last.Access || w.lasts(s) {
			w.confirmed.Store(s)
			list = append(list, w)
		} else {
			j.warnings.remove(func(o *warning) bool { return o == w })
		}
	}
	return list
}

// Lines returns the warnings about served changes for a command's output: those of one zone, or all for "".
// It reads the expectations again.
func (j *Judge) Lines(zone string) (lines []string) {
	for _, w := range j.warnings.remove((*warning).expired) {
		w.confirmed.Store(nil)
	}
	for _, p := range j.Problems() {
		if p.Code == problem.RiskyChange && (zone == "" || p.Zone == zone) {
			lines = append(lines, p.String())
		}
	}
	return lines
}

// AcceptZone is like Accept for one zone.
func (j *Judge) AcceptZone(apex []byte) {
	j.warnings.remove(func(w *warning) bool { return slices.Equal(w.apex, apex) })
	j.Replaced(apex)
}

// Accept ends all warnings, and forgets the losses of earlier updates.
func (j *Judge) Accept() {
	j.warnings.remove(func(*warning) bool { return true })
	for apex := range j.tallies.Where(func(*tally) bool { return true }) {
		j.Replaced([]byte(apex))
	}
}
