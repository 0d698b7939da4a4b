package leaks

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"geodns/tests/harness"
)

// roles names the members in acts, because etcd chooses the primary.
var roles = []string{"primary", "second", "third"}

func (f *fleet) findMember(role string) *harness.Machine {
	primary := f.AwaitPrimary()
	others := slices.DeleteFunc(slices.Clone(f.Members), func(m *harness.Machine) bool { return m == primary })
	return append([]*harness.Machine{primary}, others...)[slices.Index(roles, role)]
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
		f.Clone.Set("risky-changes:")
	case "peers":
		f.peers = object
		f.addSecondaries()
	case "catalog":
		f.consumer = f.plain[object]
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
		f.update(findZone(object))
	case "drain":
		f.drain()
	case "confirm":
		f.confirmZone(findZone(object))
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
	next, fits := f.edit(verb, findZone(object), f.makeMarker("file"))
	if !fits {
		f.t.Fatalf("the act %q is unknown, or does not fit the last commit", verb+" "+object)
	}
	f.push(next)
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// drawSetUp returns the acts up to the start, with three private zones, two public ones, and an unused name.
func drawSetUp(r *rand.Rand) string {
	acts := []string{"peers " + pick(r, "top", "star", "pattern"), "catalog " + pick(r, "bind", "knot")}
	for _, option := range []string{"by-address", "warn"} {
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

// drawActs returns the next acts. They depend only on the seed and the history.
func (f *fleet) drawActs(r *rand.Rand) string {
	switch n := r.IntN(100); {
	case n < 25:
		return f.drawEdit(r, "add", "add-public", "add-public", "split", "split", "edit", "edit", "narrow", "widen")
	case n < 50:
		return f.drawRisk(r)
	case n < 75:
		return drawEvent(r)
	case n < 88:
		return f.drawUpdate(r)
	case n < 92:
		return "drain"
	case n < 95:
		return "confirm " + pick(r, parents...).id
	}
	return "settle"
}

// drawEdit returns a commit with one of the verbs, or an edit of home if none fits.
func (f *fleet) drawEdit(r *rand.Rand, verbs ...string) string {
	for _, i := range r.Perm(len(verbs)) {
		fitting := slices.DeleteFunc(slices.Clone(zones), func(z *zone) bool {
			_, fits := f.edit(verbs[i], z, "")
			return !fits || z == home
		})
		if len(fitting) > 0 {
			return verbs[i] + " " + pick(r, fitting...).id
		}
	}
	return "edit " + home.id
}

// drawRisk returns a commit that may be held, some events, and what the operator then does. Most mistakes are
// reverted, because a zone that has once been opened can no longer show an unconfirmed opening.
func (f *fleet) drawRisk(r *rand.Rand) string {
	edit := f.drawEdit(r, "mistype", "mistype", "drop", "open", "close", "close", "remove", "remove")
	acts := []string{edit}
	if r.IntN(3) > 0 {
		acts = append(acts, "pull primary")
	}
	for range 1 + r.IntN(3) {
		acts = append(acts, drawEvent(r))
	}
	verb, object, _ := strings.Cut(edit, " ")
	isMistake := verb == "mistype" || verb == "drop"
	switch n := r.IntN(10); {
	case n < 2 || object == home.id: // the commit stays, unconfirmed
	case n < 4 || isMistake:
		acts = append(acts, "revert")
	default:
		acts = append(acts, "confirm "+strings.TrimPrefix(object, "lab."))
		if verb == "remove" && findZone(object).parent == nil && r.IntN(2) == 0 {
			acts = append(acts, drawEvent(r), "add-public "+object)
		}
	}
	return strings.Join(acts, "; ")
}

func drawEvent(r *rand.Rand) string {
	switch n := r.IntN(100); {
	case n < 65:
		return "pull " + pick(r, roles...)
	case n < 93:
		return pick(r, "restart ", "crash ", "pull-stopped ", "pull-stopped ") + pick(r, roles...)
	}
	return "takeover"
}

// drawUpdate chooses among the zones that the primary is known to have.
func (f *fleet) drawUpdate(r *rand.Rand) string {
	served := slices.DeleteFunc(slices.Clone(zones), func(z *zone) bool { return !f.facts[z].seenPublic && !f.facts[z].seenPrivate })
	return "update " + pick(r, served...).id
}
