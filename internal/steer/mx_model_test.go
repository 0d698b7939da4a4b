package steer_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"

	"pgregory.net/rapid"
)

// MX filtering matches the oracle.
func TestThinEqualsOracle(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel()
		m.drawSites(t)
		m.drawChecks(t)
		m.drawExchangers(t)
		m.steer.Types = []wire.Type{wire.TypeMX}
		m.steer.Answers = rapid.IntRange(0, 2).Draw(t, "answers")
		m.steer.Empty = rapid.SampledFrom([]steertxt.Empty{steertxt.EmptyAll, steertxt.EmptyNone, steertxt.EmptyHold}).Draw(t, "empty")
		if m.steer.Empty != steertxt.EmptyNone && rapid.Bool().Draw(t, "forwards") {
			m.steer.Backup = steertxt.BackupForwards
		}
		m.drawMoment(t)
		c := m.serve(t, dir, "mail")
		r := c.rule(t, "mail", wire.TypeMX)
		records := c.records(t, "mail", wire.TypeMX)
		for range 8 {
			c.ask(drawClient(t), rapid.Uint64().Draw(t, "draw"))
			res := c.chooser.FilterHosts(&c.moment, r, nil)
			if wrong := m.thinned(res, records); wrong != "" {
				t.Fatalf("FilterHosts = %+v, which differs from the model: %s\n%s", res, wrong, m.text("mail"))
			}
		}
	})
}

func (m *model) drawExchangers(t *rapid.T) {
	var all []netip.Addr
	for i := range rapid.IntRange(1, 7).Draw(t, "exchangers") {
		e := exchanger{priority: 10 * rapid.IntRange(1, 3).Draw(t, "priority"), target: fmt.Sprintf("mx%d", i)}
		for j := range rapid.IntRange(1, 3).Draw(t, "addrs") {
			f := rapid.IntRange(0, 1).Draw(t, "family")
			e.addrs = append(e.addrs, siteAddr(f, rapid.IntRange(-1, len(m.sites)-1).Draw(t, "site"), 10*i+j+1))
		}
		if chance(t, 5) {
			e.target, e.addrs = e.target+".elsewhere.test.", nil
		}
		m.exch = append(m.exch, e)
		all = append(all, e.addrs...)
	}
	m.drawNodes(t, all)
}

// withNextHops adds to fit the exchangers of each priority that has none in it and is not the worst: those
// that are not drained, or else all.
func (m *model) withNextHops(fit []int) []int {
	for _, l := range []level{asIfLive, asIfUndrained} {
		had := slices.Clone(fit)
		for i, e := range m.exch {
			hasWorse := slices.ContainsFunc(m.exch, func(other exchanger) bool { return other.priority > e.priority })
			present := slices.ContainsFunc(had, func(at int) bool { return m.exch[at].priority == e.priority })
			if hasWorse && !present && (e.addrs == nil || len(m.these(e.addrs, l)) > 0) {
				fit = append(fit, i)
			}
		}
	}
	return fit
}

// withIPv4 adds the best exchangers with an IPv4 address to fit, if it has none.
func (m *model) withIPv4(fit []int, hasIPv4 func(int) bool) []int {
	for _, l := range []level{asIfLive, asIfUndrained} {
		if slices.ContainsFunc(fit, hasIPv4) {
			break
		}
		for i, e := range m.exch {
			if hasIPv4(i) && (e.addrs == nil || len(m.these(e.addrs, l)) > 0) {
				fit = append(fit, i)
			}
		}
	}
	return fit
}

// thinned describes any error in an MX answer.
func (m *model) thinned(res steer.Result, records []byte) string {
	stage, fit := steer.Nothing, []int(nil)
	for l, s := range []steer.Stage{steer.Normal, steer.PartlyLive, steer.Reached, steer.Held, steer.AsIfLive, steer.AsIfUndrained} {
		if s > steer.PartlyLive && m.steer.Empty == steertxt.EmptyNone {
			break
		}
		for i, e := range m.exch {
			if level(l) == asLast {
				// The target needs at least one undrained address.
				if slices.Contains(m.keptMX, i) && (e.addrs == nil || len(m.these(e.addrs, asIfLive)) > 0) {
					fit = append(fit, i)
				}
				continue
			}
			if e.addrs == nil || len(m.these(e.addrs, level(l))) > 0 {
				fit = append(fit, i)
			}
		}
		if fit != nil {
			stage = s
			break
		}
	}
	if res.Stage != stage || res.Scope != 0 {
		return fmt.Sprintf("want %v, for everybody", stage)
	}
	if stage == steer.Nothing {
		return ""
	}
	eligible := slices.Clone(fit)
	// In a short answer, a host that is only kept for its IPv4 address gets no place beside an eligible one.
	displaced := func(i int) bool {
		samePriority := func(other int) bool { return m.exch[other].priority == m.exch[i].priority }
		return m.steer.Answers > 0 && !slices.Contains(eligible, i) && slices.ContainsFunc(eligible, samePriority)
	}
	for _, i := range eligible {
		represents := func(at uint16) bool { return m.exch[at].priority == m.exch[i].priority && !displaced(int(at)) }
		if !slices.ContainsFunc(res.Pick, represents) {
			return fmt.Sprintf("priority %d has none of the eligible records %v", m.exch[i].priority, eligible)
		}
	}
	forwards := m.steer.Backup == steertxt.BackupForwards
	if forwards {
		fit = m.withNextHops(fit)
	}
	hasIPv4 := func(i int) bool {
		return m.exch[i].addrs == nil || slices.ContainsFunc(m.exch[i].addrs, netip.Addr.Is4)
	}
	fit = m.withIPv4(fit, hasIPv4)
	if slices.ContainsFunc(fit, hasIPv4) && !slices.ContainsFunc(res.Pick, func(i uint16) bool { return hasIPv4(int(i)) }) {
		return "no host has an IPv4 address"
	}
	best := slices.MinFunc(m.exch, func(a, b exchanger) int { return a.priority - b.priority }).priority
	wanted, got := map[int]int{}, map[int]int{}
	for _, i := range fit {
		if displaced(i) {
			continue
		}
		p := m.exch[i].priority
		if m.steer.Answers == 0 || wanted[p] < m.steer.Answers || (forwards && p != best) {
			wanted[p]++
		}
	}
	list := data(records)
	for i, at := range res.Pick {
		p := int(list[at][0])<<8 | int(list[at][1])
		if got[p]++; !slices.Contains(fit, int(at)) || slices.Contains(res.Pick[:i], at) || m.exch[at].priority != p {
			return fmt.Sprintf("record %d is none of %v, or stands twice", at, fit)
		}
	}
	// A short answer of hosts without IPv4 grows by those that have it.
	grown := m.steer.Answers > 0 && slices.ContainsFunc(res.Pick, func(i uint16) bool { return !hasIPv4(int(i)) })
	for p, n := range wanted {
		if grown && got[p] > n {
			got[p] = n
		}
	}
	if !reflect.DeepEqual(got, wanted) {
		return fmt.Sprintf("of each priority there are %v, not %v", got, wanted)
	}
	return ""
}
