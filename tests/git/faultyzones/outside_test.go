package faultyzones

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"geodns/internal/base/lists"
	"geodns/tests/harness/suite"
)

// TestClientsLoseNothing lets a validating unbound and pyspf judge random commits. What has worked for a client must keep
// working, unless its own records are deleted. A correct commit must be served whole, and geodns diff must foretell each hold.
//
// GEODNS_TEST_ACTS replaces the drawn acts:
//
//	add:HOST, retire:HOST    a shared host with all its pointers
//	rename:HOST[:POINTER]    forgets one of webPointers, or "mx" for the host "mail"
//	split:LABEL[:MISTAKE]    makes one of the departments a subzone
//	merge:LABEL              moves it back
//	spf:FORM                 rewrites the shared record, as one of validSPF or brokenSPF
//	private-mx               points a public MX record into a private zone
//	repair, revert           end all mistakes
//	+typo:ZONE, +stopped     add a syntax error to a commit, or pull it while the server is stopped
//	confirm, publish-ds      accept the removals, or make the signed subzones secure; both need a correct commit
//	restart
func TestClientsLoseNothing(t *testing.T) {
	t.Parallel()
	random := suite.Rand(t, 0)
	count := suite.Count(t, 8, 25)
	given := strings.Fields(os.Getenv("GEODNS_TEST_ACTS"))
	o := startOperator(t)
	for _, act := range given {
		o.perform(act)
	}
	for len(given) == 0 && len(o.acts) < count {
		o.perform(o.draw(random))
	}
	o.finish()
}

// TestClientsSurviveEachMistake has one mistake of each kind, which a few random acts would miss.
func TestClientsSurviveEachMistake(t *testing.T) {
	t.Parallel()
	o := startOperator(t)
	for act := range strings.FieldsSeq("rename:web:alias revert rename:api:pool+stopped repair " +
		"split:lab:no-delegation repair publish-ds merge:lab restart confirm " +
		"split:vpn:no-mx repair+spf:outside spf:eleventh") {
		o.perform(act)
	}
	o.finish()
}

// finish leaves nothing held, so that every service must work.
func (o *operator) finish() {
	if o.plan.hasMistake() {
		o.perform("repair")
	}
	if len(o.listRemovals()) > 0 {
		o.perform("confirm")
	}
	o.t.Logf("%d acts: %d trials work now, and %d times a trial kept working", len(o.acts), len(o.worked), o.survivals)
	const leastPerAct = 40 // no act deletes that many
	if want := leastPerAct * len(o.acts); o.survivals < want {
		o.t.Errorf("a trial kept working %d times, want at least %d", o.survivals, want)
	}
}

// draw returns an act that fits the state.
func (o *operator) draw(random *rand.Rand) string {
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	var act string
	switch {
	case oneIn(12):
		return "restart"
	case !o.plan.hasMistake() && len(o.listRemovals()) > 0 && !oneIn(3):
		return "confirm"
	case o.isClean() && o.hasInsecureSubzone() && oneIn(2):
		return "publish-ds"
	case o.plan.hasMistake() && !oneIn(3):
		act = pick(random, "repair", "repair", "revert")
	default:
		act = o.plan.drawEdit(random, oneIn(3))
		if oneIn(5) {
			act += "+typo:" + pick(random, o.listEditedZones(act)...)
		}
	}
	if oneIn(8) {
		act += "+stopped"
	}
	return act
}

func (o *operator) hasInsecureSubzone() bool {
	return slices.ContainsFunc(o.listSignedSubzones(), func(d department) bool { return !o.office.validates("db." + d.zone()) })
}

// listEditedZones returns the files that an edit would write, or the hub if it changes none.
func (o *operator) listEditedZones(edit string) []string {
	next := o.plan.clone()
	next.commit++
	must(o.t, next.edit(edit))
	files := next.render(o.server.Addr)
	zones := lists.Filter(o.inGit.listDifferences(files), func(zone string) bool { return zone != bystander && files[zone] != nil })
	if len(zones) == 0 {
		return []string{hub}
	}
	return zones
}

func (p *plan) drawEdit(random *rand.Rand, isMistake bool) string {
	switch pick(random, "host", "host", "department", "department", "department", "mail") {
	case "host":
		return p.drawHostEdit(random, isMistake)
	case "department":
		return p.drawDepartmentEdit(random, isMistake)
	default:
		return drawMailEdit(random, isMistake)
	}
}

func (p *plan) drawHostEdit(random *rand.Rand, isMistake bool) string {
	host := pick(random, "web", "web", "api", "api", "mail")
	_, exists := p.generations[host]
	switch {
	case !exists:
		return "add:" + host
	case isMistake && host == "mail":
		return "rename:mail:mx"
	case isMistake:
		return "rename:" + host + ":" + pick(random, slices.Sorted(maps.Keys(webPointers))...)
	case host == "api":
		return pick(random, "rename:api", "retire:api")
	default:
		return "rename:" + host
	}
}

func (p *plan) drawDepartmentEdit(random *rand.Rand, isMistake bool) string {
	d := pick(random, departments...)
	if len(p.subzones) > 0 && random.IntN(3) == 0 {
		return "merge:" + pick(random, slices.Sorted(maps.Keys(p.subzones))...)
	}
	switch {
	case p.subzones[d.label]:
		return "merge:" + d.label
	case !isMistake:
		return "split:" + d.label
	case d.private: // it needs no delegation
		return "split:" + d.label + ":" + pick(random, forgottenAddress, forgottenMX)
	default:
		return "split:" + d.label + ":" + pick(random, forgottenDelegation, forgottenDelegation, forgottenAddress, forgottenMX)
	}
}

func drawMailEdit(random *rand.Rand, isMistake bool) string {
	switch {
	case !isMistake:
		return "spf:" + pick(random, validSPF...)
	case random.IntN(5) == 0:
		return "private-mx"
	default:
		return "spf:" + pick(random, brokenSPF...)
	}
}
