package aliases

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// The short history has the acts that a pair fears most. The seed chooses only their details.
func TestShortHistory(t *testing.T) {
	t.Parallel()
	h := newHistory(t, 2, harness.Knot)
	h.play(h.switchMailboxes, func() { h.loseSite(0) }, h.switchMailboxes, h.promoteOther, h.endFault)
}

func TestRandomHistory(t *testing.T) {
	for title, members := range map[string]int{"pair": 2, "fleet": 3} {
		t.Run(title, func(t *testing.T) {
			suite.Random.Only(t) // TestShortHistory stays
			t.Parallel()
			h := newHistory(t, members, harness.Knot, harness.NSD, harness.BIND)
			for range suite.Size(t, 24) {
				h.play(h.chooseAct())
			}
			for len(h.open) > 0 {
				h.play(h.endFault)
			}
		})
	}
}

// A random history seldom has a fault alone, so this one has each of them, in a random order.
func TestHistoryOfSingleFaults(t *testing.T) {
	for title, members := range map[string]int{"pair": 2, "fleet": 3} {
		t.Run(title, func(t *testing.T) {
			suite.Random.Only(t) // TestShortHistory stays
			t.Parallel()
			h := newHistory(t, members, harness.Knot, harness.NSD, harness.BIND)
			faults := []func(){h.killNode, h.drain, h.losePrimary, func() { h.loseSite(0) }, func() { h.loseSite(1) }}
			for _, from := range allCuts {
				faults = append(faults, func() { h.cutPrimary(from) })
			}
			for _, i := range h.random.Perm(len(faults)) {
				h.play(faults[i], h.endFault)
			}
		})
	}
}

// history is an estate with the faults that have not ended yet.
type history struct {
	*estate
	random *rand.Rand
	open   []fault
	// steady is how long the rules must hold after the current act.
	steady time.Duration
}

type fault struct {
	name string
	end  func()
	// needsPrimary is set if a command ends the fault.
	needsPrimary bool
}

func pick[T any](r *rand.Rand, among []T) T { return among[r.IntN(len(among))] }

// newHistory starts an estate with one outside secondary, of one of the kinds.
func newHistory(t *testing.T, members int, kinds ...harness.Kind) *history {
	r := suite.Rand(t, uint64(members))
	l := layout{members: members, outside: []harness.Kind{pick(r, kinds)}, web: pick(r, labels)}
	for i, domain := range domains {
		l.bare[i] = steered{pick(r, labels), pick(r, []string{domain, subzone})}
	}
	t.Logf("%s is outside, the bare domains point to %s, and %q has the HTTP check", l.outside[0], l.bare, l.web)
	h := &history{estate: newEstate(t, l), random: r}
	h.launch()
	h.watch()
	h.settle(briefly)
	return h
}

func (h *history) play(acts ...func()) {
	for _, act := range acts {
		h.steady = briefly
		act()
		h.settle(h.steady)
		h.requireNothing()
		if len(h.open) == 0 {
			h.faults = 0
		}
	}
}

// chooseAct draws among the acts that are possible now. At most one member is lost or cut off, so a fleet keeps its quorum.
func (h *history) chooseAct() func() {
	whole := h.cut == nil && len(h.Running()) == len(h.Members)
	room := len(h.open) < 3
	var acts []func()
	for _, c := range []struct {
		act      func()
		weight   int
		possible bool
	}{
		{h.endFault, 5 + 4*len(h.open), len(h.open) > 0},
		{h.killNode, 4, room && len(h.stops) > 0},
		{func() { h.loseSite(h.random.IntN(len(sites))) }, 3, room && whole},
		{h.losePrimary, 2, room && whole},
		{func() { h.cutPrimary(pick(h.random, allCuts)) }, 4, room && whole},
		{h.drain, 2, room && h.isLed() && len(h.drained) == 0},
		{h.switchMailboxes, 3, h.cut == nil},
		{h.failBack, 1, len(h.open) == 0},
		{h.promoteOther, 1, whole},
		{h.promoteOther, 5, h.primary == nil},
		{h.restart, 2, whole},
		{h.edit, 3, h.isLed()},
	} {
		if c.possible {
			acts = append(acts, slices.Repeat([]func(){c.act}, c.weight)...)
		}
	}
	return pick(h.random, acts)
}

// isLed reports whether a primary can pass changes to all running servers.
func (h *history) isLed() bool { return h.cut == nil && h.primary != nil }

func (h *history) note(format string, args ...any) {
	h.t.Helper()
	h.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (h *history) beginFault(name string, end func()) {
	h.note("begins: %s", name)
	h.open = append(h.open, fault{name: name, end: end})
	h.faults++
}

func (h *history) endFault() {
	i := h.random.IntN(len(h.open))
	if h.open[i].needsPrimary && !h.isLed() {
		i = (i + 1) % len(h.open) // the loss or cut is open too
	}
	f := h.open[i]
	h.open = slices.Delete(h.open, i, i+1)
	h.note("ends: %s", f.name)
	f.end()
}

func (h *history) keepRunning(nodes ...string) []string {
	return slices.DeleteFunc(nodes, func(node string) bool { return !h.isRunning(node) })
}

func (h *history) killNode() {
	node := pick(h.random, h.keepRunning(h.lon, h.nyc, h.spare))
	h.beginFault(fmt.Sprintf("the node %s in %s is dead", node, h.siteOf(node)), func() { h.startNodes(node) })
	h.stopNodes(node)
}

// loseSite ends the nodes of sites[i], and the member there.
func (h *history) loseSite(i int) {
	m, nodes := h.Members[i], h.keepRunning(h.nodesAt(sites[i])...)
	h.beginFault(fmt.Sprintf("%s is lost with %s, and the primary was %s", sites[i], m, h.primary), func() {
		h.startNodes(nodes...)
		h.boot(m)
	})
	m.Kill()
	h.stopNodes(nodes...)
	h.noteLoss(m)
}

func (h *history) losePrimary() {
	m := h.primary
	h.beginFault(fmt.Sprintf("the primary %s is lost", m), func() { h.boot(m) })
	m.Kill()
	h.noteLoss(m)
}

func (h *history) noteLoss(m *harness.Machine) {
	if len(h.Members) == 2 && m == h.primary {
		h.primary = nil
	} else {
		h.awaitRoles()
	}
}

// boot starts a member, which then pulls the edits that it has missed.
func (h *history) boot(m *harness.Machine) {
	m.Start()
	h.awaitRoles()
	h.Pull()
}

func (h *history) listOthers(m *harness.Machine) []*harness.Machine {
	return slices.DeleteFunc(h.Running(), func(other *harness.Machine) bool { return other == m })
}

// cut is what the primary cannot reach.
type cut string

const (
	fromEverything cut = "everything"
	fromMembers    cut = "the other members"
	fromNodes      cut = "all nodes"
	fromLondon     cut = "the nodes in lon"
	fromNewYork    cut = "the nodes in nyc"
)

var allCuts = []cut{fromEverything, fromMembers, fromNodes, fromLondon, fromNewYork}

func (h *history) cutPrimary(from cut) {
	m := h.primary
	var members []string
	for _, other := range h.listOthers(m) {
		members = append(members, other.Addr)
	}
	nodes := []string{h.lon, h.nyc, h.spare}
	addresses := map[cut][]string{
		fromEverything: slices.Concat(members, nodes, []string{h.outside[0].Addr}),
		fromMembers:    members,
		fromNodes:      nodes,
		fromLondon:     h.nodesAt("lon"),
		fromNewYork:    h.nodesAt("nyc"),
	}[from]
	setLinks := func(up bool) {
		for _, address := range addresses {
			harness.SetLink(h.t, m.Addr, address, up)
		}
	}
	if h.faults == 0 {
		h.await(h.checkNoneOverruled)
		h.await(h.checkAllVotedOn)
	}
	h.beginFault(fmt.Sprintf("the primary %s is cut off from %s", m, from), func() {
		setLinks(true)
		h.cut, h.steady = nil, pastVerdict
		h.awaitRoles()
	})
	if h.faults == 1 {
		h.forbidNarrowing()
	}
	setLinks(false)
	h.cut, h.steady = m, pastVerdict
	h.isolated, h.blind = from == fromEverything, from == fromNodes
}

// checkNoneOverruled fails while the vote hides an earlier fault. A member that still damps a returned node votes it
// down, and would have the majority together with a primary that is cut off from the node.
func (h *history) checkNoneOverruled() error {
	for _, m := range h.Running() {
		var status control.Status
		body, err := m.Get("status")
		if err = cmp.Or(err, json.Unmarshal(body, &status)); err != nil {
			return err
		}
		if i := slices.IndexFunc(status.Nodes.Targets, func(t control.Target) bool { return t.Own != "" }); i >= 0 {
			return fmt.Errorf("%s is overruled on %+v, want all members to agree", m, status.Nodes.Targets[i])
		}
	}
	return nil
}

// checkAllVotedOn fails while the primary lacks the others' votes on a check, which can take ten seconds after a start.
func (h *history) checkAllVotedOn() error {
	for _, a := range h.aliases {
		out, err := h.primary.Run("explain", a.target.String(), "A", "-o", "json")
		if err != nil || strings.Contains(out, "without a vote") {
			return fmt.Errorf("explain %s on %s = %v\n%s\nwant a vote on each node", a.target, h.primary, err, out)
		}
	}
	return nil
}

// forbidNarrowing requires until the next act that the outside secondary keeps all nodes of the names without a failover.
func (h *history) forbidNarrowing() {
	for _, a := range h.aliases {
		if l := a.target.label; l == roundRobin || l == nearest || l == withEmpty {
			h.require(question{h.outside[0], a.name}, h.listNodes(l))
		}
	}
}

// command repeats a command while the role of the primary moves, as a person would.
func (h *history) command(m *harness.Machine, args ...string) {
	h.t.Helper()
	h.note("runs on %s: %q", m, args)
	h.await(func() error { _, err := m.Run(args...); return err })
}

// drain counts as a fault, because it takes nodes that plain DNS would give.
func (h *history) drain() {
	site := pick(h.random, sites)
	h.beginFault(site+" is drained", func() {
		h.command(pick(h.random, h.Running()), "undrain", site)
		clear(h.drained)
	})
	h.open[len(h.open)-1].needsPrimary = true
	h.command(pick(h.random, h.Running()), "drain", site, "--force")
	h.drained[site] = true
}

// chooseName returns a steered name or one of its ALIASes, because failback on any of them moves all.
func (h *history) chooseName(s steered) string {
	if h.random.IntN(2) == 0 {
		return s.String()
	}
	return pick(h.random, h.listAliases(s)).name
}

func (h *history) switchMailboxes() {
	s := steered{manual, pick(h.random, zones)}
	h.active[s.zone] = sites[1-slices.Index(sites, h.active[s.zone])]
	for _, a := range h.listAliases(s) {
		h.allowAlso(a.name, h.mailboxesOf(s))
	}
	args := []string{"failback", h.chooseName(s), "--to", h.active[s.zone], "--force"}
	if h.primary == nil {
		args = append(args, "--local")
	}
	h.command(pick(h.random, h.Running()), args...)
}

func (h *history) failBack() {
	s, site := steered{staying, pick(h.random, zones)}, pick(h.random, sites)
	h.command(pick(h.random, h.Running()), "failback", h.chooseName(s), "--to", site)
	for _, m := range h.Running() {
		h.await(func() error { return m.Expect(s.String(), h.nodesAt(site)[0]) })
	}
}

func (h *history) promoteOther() {
	m := pick(h.random, h.listOthers(h.primary))
	h.note("promotes %s", m)
	h.promote(m)
}

func (h *history) restart() {
	m := pick(h.random, h.Members)
	if h.random.IntN(2) == 0 {
		h.note("restarts %s; the primary is %s", m, h.primary)
		m.Stop()
	} else {
		h.note("kills and starts %s; the primary is %s", m, h.primary)
		m.Kill()
	}
	h.boot(m)
}

// edit makes a change that no guard may hold.
func (h *history) edit() {
	i := h.random.IntN(len(domains))
	to := steered{pick(h.random, labels), pick(h.random, []string{domains[i], subzone})}
	bare := &h.aliases[i]
	switch choice := h.random.IntN(3); {
	case choice == 0 && len(h.open) == 0:
		h.toggleSpare(pick(h.random, []label{roundRobin, nearest, withEmpty, automatic}))
	case choice == 1 && to.label != manual && bare.target.label != manual:
		h.note("points %s to %s", bare.name, to)
		old := bare.record()
		bare.target = to
		h.Clone.Replace(fileOf(bare.name), old, bare.record())
	default:
		a := h.addAlias(domains[i], fmt.Sprint("new", len(h.aliases)), to)
		h.note("adds %s ALIAS %s", a.name, to)
		if to.label == manual {
			h.allowOnly(slices.Concat(h.Members, h.outside), a.name, h.mailboxesOf(to))
		}
		h.watchNew(a.name)
	}
	h.Push()
	h.Pull()
}

func (h *history) toggleSpare(l label) {
	h.withSpare[l] = !h.withSpare[l]
	h.note("edits %s; it has the spare: %v", l, h.withSpare[l])
	record := fmt.Sprintf("%s A %s\n", l, h.spare)
	for _, zone := range zones {
		if h.withSpare[l] {
			h.Clone.Append(fileOf(zone), record)
		} else {
			h.Clone.Replace(fileOf(zone), record, "")
		}
	}
}
