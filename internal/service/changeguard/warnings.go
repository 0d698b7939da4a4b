package changeguard

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// shownFor ends a warning about a change that was probably intended, since it has not been undone.
const shownFor = time.Hour

// warnings holds the last humanize.MaxListed warnings, oldest first.
type warnings struct {
	mu   sync.Mutex
	list []*warning
}

type warning struct {
	problem.Problem
	*harm
	apex wire.Domain
	at   time.Time
	// adopted is true if a former primary has judged the change.
	adopted bool
	// confirmed is the last state in which the harm was found, or nil.
	confirmed atomic.Pointer[evidence]
}

// evidence is the state that decides whether a harm lasts. The pointers are weak, so that old zones can be freed.
type evidence struct {
	zone   weak.Pointer[zone.Zone]
	access *snapshot.Access
	// zones is set only for a harm across zones.
	zones weak.Pointer[snapshot.Table]
}

// stillApplies reports whether the harm lasts. It examines the zone only if that has changed.
func (w *warning) stillApplies(zones *snapshot.Table) bool {
	if w.moot != nil && w.moot() {
		return false
	}
	s := zones.Named(w.apex)
	if s == nil {
		return w.lasts(nil)
	}
	now := evidence{zone: weak.Make(s.Zone), access: s.Access}
	if w.acrossZones {
		now.zones = weak.Make(zones)
	}
	if last := w.confirmed.Load(); last != nil && *last == now {
		return true
	}
	if !w.lasts(s) {
		return false
	}
	w.confirmed.Store(&now)
	return true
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
		replaced := ws.list[i]
		ws.list[i] = w
		return replaced.Remedy != w.Remedy || replaced.expired()
	}
	ws.list = append(ws.list[max(0, len(ws.list)+1-humanize.MaxListed):], w)
	return true
}

func (w *warning) expired() bool { return time.Since(w.at) >= shownFor }

func (j *Judge) warn(apex wire.Domain, author string, h *harm, undo string) {
	j.warnWith(apex, author, h, problem.Problem{Remedy: "to undo it, " + undo, Command: problem.InPlace.Command()}) // undo may end in a reload
}

// warnWith is like warn, with the remedy and the command of advice.
func (j *Judge) warnWith(apex wire.Domain, author string, h *harm, advice problem.Problem) {
	j.report(apex, h, problem.RiskyChange, author+" "+h.text, advice)
}

const ifIntended = "; if it is intended, run "

// problem adds the narrowest command that ends a warning, which depends on this server's current role.
func (j *Judge) problem(w *warning) problem.Problem {
	p := w.Problem
	p.Since = w.at
	p.Names = w.broken
	where := ""
	if self := j.Settings.Start.Fleet.Self; self != "" {
		where = " on " + self // all members show the warning, but only this one can end it
	}
	switch {
	case p.Code != problem.RiskyChange:
	case w.rollback, j.Settings.Secondary(w.apex), j.Settings.Config().Fleet.Follows():
		p.Remedy += ifIntended + j.Settings.Config().Mistakes().ForceHere() + where + ", which also accepts all refused files"
	default:
		p.Remedy += ifIntended + "geodns zone reload " + p.Zone + " --force" + where
	}
	return p
}

func (j *Judge) report(apex wire.Domain, h *harm, code problem.Code, text string, advice problem.Problem) {
	name := apex.String()
	p := problem.Problem{Code: code, Zone: name, Text: humanize.Text(name + ": " + text), Remedy: advice.Remedy, Command: advice.Command}
	j.raise(&warning{Problem: p, harm: h, apex: apex, at: time.Now()})
}

func (j *Judge) raise(w *warning) {
	if j.warnings.add(w) {
		j.Log.With("event", string(w.Code)).Warn(w.Text, "zone", w.Zone, "remedy", j.problem(w).Remedy)
	}
}

// Problems lists the recent risky changes that have not been repaired, and the refused updates. j may be nil.
func (j *Judge) Problems() (list []problem.Problem) {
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
		if !w.stillApplies(j.Snapshot.Load().Zones) {
			j.warnings.remove(func(o *warning) bool { return o == w })
		} else {
			list = append(list, w)
		}
	}
	return list
}

// RiskWarnings returns the warnings about served changes for a command's output: those of one zone, or all for "".
// It reads the expectations again.
func (j *Judge) RiskWarnings(zone wire.Domain) (list []problem.Problem) {
	for _, w := range j.warnings.remove((*warning).expired) {
		w.confirmed.Store(nil)
	}
	for _, p := range j.Problems() {
		if p.Code == problem.RiskyChange && (zone == "" || p.Zone == zone.String()) {
			list = append(list, p)
		}
	}
	return list
}

// AcceptZone is like Accept for one zone.
func (j *Judge) AcceptZone(apex wire.Domain) {
	j.warnings.remove(func(w *warning) bool { return w.apex == apex })
	j.Replaced(apex)
}

// Accept ends all warnings, and forgets the losses of earlier updates.
func (j *Judge) Accept() {
	j.warnings.remove(func(*warning) bool { return true })
	for apex := range j.tallies.Where(func(*tally) bool { return true }) {
		j.Replaced(apex)
	}
}
