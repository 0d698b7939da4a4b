package leaks

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// roles names the members in acts, because etcd chooses the primary.
var roles = []string{"primary", "second", "third"}

func (f *fleet) findMember(role string) *harness.Machine {
	primary := f.AwaitPrimary()
	others := slices.DeleteFunc(slices.Clone(f.Members), func(m *harness.Machine) bool { return m == primary })
	return append([]*harness.Machine{primary}, others...)[slices.Index(roles, role)]
}

func (f *fleet) mustFindZone(id string) *zone {
	z := findZone(id)
	if z == nil {
		f.t.Fatalf("the act %q is unknown, or names an unknown zone", f.acts[len(f.acts)-1])
	}
	return z
}

// play performs acts such as "mistype plain; pull primary", and lets the stranger search after each.
func (f *fleet) play(history string) {
	for act := range strings.SplitSeq(history, ";") {
		act = strings.TrimSpace(act)
		f.acts = append(f.acts, act)
		f.t.Logf("at %s, act %d: %s", time.Now().Format(time.StampMilli), len(f.acts), act)
		verb, object, _ := strings.Cut(act, " ")
		if !f.hasStarted() {
			f.setUp(verb, object)
		} else if !f.perform(verb, object) {
			f.commitEdit(verb, object)
			continue // no server has the commit yet
		}
		if f.hasStarted() {
			f.search()
			f.requireNoFinding()
		}
	}
}

func (f *fleet) setUp(verb, object string) {
	switch verb {
	case "warn":
		f.warnsOnly = true
		f.Clone.Set("risky-changes: warn")
	case "peers":
		f.peers = object
		f.addSecondaries()
	case "catalog":
		f.consumer = f.plain[object]
	case "shape":
		f.shape = shape(object)
	case "earlier-stores":
		if f.earlier = suite.Previous(f.t); f.earlier == "" {
			f.earlier = target.Binary // the history must not depend on which releases are at hand
		}
	case "by-address":
		f.byAddress = true
	case "start":
		f.start()
	default:
		f.commitEdit(verb, object)
	}
}

// perform reports whether the verb is an act on the servers.
func (f *fleet) perform(verb, object string) bool {
	switch verb {
	case "pull":
		f.run(f.findMember(object), "pull")
	case "pull-stopped": // the start is the first to see the commit
		m := f.findMember(object)
		m.Stop()
		m.MustShell("git -c maintenance.auto=false pull -q --ff-only")
		m.Start()
	case "restart":
		f.findMember(object).Restart()
	case "crash":
		m := f.findMember(object)
		m.Kill()
		m.Start()
	case "takeover":
		f.takeOver()
	case "update":
		f.update(f.mustFindZone(object))
	case "drain":
		f.drain()
	case "confirm":
		f.confirmZone(f.mustFindZone(object))
	case "settle":
		f.settle()
	default:
		return false
	}
	return true
}

func (f *fleet) commitEdit(verb, object string) {
	if verb == "revert" {
		f.push(f.commits[len(f.commits)-2])
		return
	}
	next, fits := f.edit(verb, f.mustFindZone(object), f.makeMarker("file"))
	if !fits {
		f.t.Fatalf("the act %q is unknown, or does not fit the last commit", verb+" "+object)
	}
	f.push(next)
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// drawSetUp returns the acts up to the start, with three private zones, two public ones, and an unused name.
func drawSetUp(r *rand.Rand) string {
	acts := []string{"peers " + pick(r, "top", "star", "pattern"), "catalog " + pick(r, "bind", "knot")}
	if s := pick(r, plainShape, plainShape, hiddenPrimary, hiddenPrimary, exceptions, ipv4Exceptions); s != plainShape {
		acts = []string{"shape " + string(s), "peers top", acts[1]}
	}
	for _, option := range []string{"warn", "by-address", "earlier-stores"} {
		if r.IntN(4) == 0 {
			acts = append(acts, option)
		}
	}
	order := r.Perm(len(parents))
	for i, verb := range []string{"add", "add", "add", "add-public", "add-public"} {
		acts = append(acts, verb+" "+parents[order[i]].id)
	}
	return strings.Join(append(acts, "start"), "; ")
}

// playRound plays each kind of act once, in a random order. The acts depend only on the seed and the history.
func (f *fleet) playRound(r *rand.Rand) {
	draws := []func() string{
		func() string { return f.drawRisk(r, "mistype", "drop") },
		func() string { return f.drawRisk(r, "close") },
		func() string { return f.drawRisk(r, "remove", "remove", "open") },
		func() string { return f.drawEdit(r, "add", "add-public") },
		func() string { return f.drawEdit(r, "split") },
		func() string { return f.drawEdit(r, "edit") },
		func() string { return f.drawEdit(r, "narrow", "widen") },
		func() string { return "update " + f.pickZone(r, f.listSeenZones()).id },
		func() string { return "drain" },
		func() string { return drawEvent(r) },
	}
	for _, i := range r.Perm(len(draws)) {
		f.play(draws[i]())
	}
	f.play("settle")
}

// pickZone prefers the zones that need a confirmation to open or close, because only those can show a missing hold.
func (f *fleet) pickZone(r *rand.Rand, list []*zone) *zone {
	preferred := slices.DeleteFunc(slices.Clone(list), func(z *zone) bool {
		isSecret := f.facts[z].seenPrivate && !f.facts[z].mayBePublic
		return z == home || !isSecret && !load(f.ledger, f.guarded, z)
	})
	if len(preferred) > 0 && r.IntN(5) > 0 {
		return pick(r, preferred...)
	}
	return pick(r, list...)
}

// drawEdit returns a commit with one of the verbs, or an edit of home if none fits.
func (f *fleet) drawEdit(r *rand.Rand, verbs ...string) string {
	for _, i := range r.Perm(len(verbs)) {
		fitting := slices.DeleteFunc(slices.Clone(zones), func(z *zone) bool {
			_, fits := f.edit(verbs[i], z, "")
			return !fits || z == home
		})
		if len(fitting) > 0 {
			return verbs[i] + " " + f.pickZone(r, fitting).id
		}
	}
	return "edit " + home.id
}

// drawRisk returns a commit that may be held, some events, and what the operator then does. Most mistakes are
// reverted, because a zone that has once been opened can no longer show an unconfirmed opening.
func (f *fleet) drawRisk(r *rand.Rand, verbs ...string) string {
	edit := f.drawEdit(r, verbs...)
	verb, object, _ := strings.Cut(edit, " ")
	var acts []string
	if f.facts[findZone(object)].seenPrivate { // a dynamic record can outlive the zone's file
		acts = append(acts, "update "+object)
	}
	acts = append(acts, edit)
	if r.IntN(3) > 0 {
		acts = append(acts, "pull primary")
	}
	for range 1 + r.IntN(2) {
		acts = append(acts, drawEvent(r))
	}
	isMistake := verb == "mistype" || verb == "drop"
	switch n := r.IntN(10); {
	case n < 2 || object == home.id: // the commit stays, unconfirmed for now
	case n < 4 || isMistake:
		acts = append(acts, "revert")
	default:
		acts = append(acts, "confirm "+strings.TrimPrefix(object, "lab."))
		if verb == "close" { // the plain secondaries keep the public version, and must not get this record
			acts = append(acts, "update "+object)
		}
		if verb == "remove" && findZone(object).parent == nil && r.IntN(4) > 0 {
			acts = append(acts, drawEvent(r), "add-public "+object)
		}
	}
	return strings.Join(acts, "; ")
}

func drawEvent(r *rand.Rand) string {
	switch n := r.IntN(100); {
	case n < 35:
		return "pull " + pick(r, roles...)
	case n < 88:
		return pick(r, "restart ", "crash ", "pull-stopped ", "pull-stopped ") + pick(r, "primary", pick(r, roles...))
	}
	return "takeover"
}

// listSeenZones returns the zones that the primary is known to have, and that can therefore take an update.
func (f *fleet) listSeenZones() []*zone {
	return slices.DeleteFunc(slices.Clone(zones), func(z *zone) bool { return !f.facts[z].seenPublic && !f.facts[z].seenPrivate })
}
