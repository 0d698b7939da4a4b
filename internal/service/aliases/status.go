package aliases

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

const (
	resolverRemedy = `check the resolver ("probe-resolver", or else /etc/resolv.conf) and the target's name servers`
	goneRemedy     = "correct or remove the ALIAS"
	droppedRemedy  = "if the address is meant to be published, add it to probe-allow"
)

// Target returns the state of an outside host, if this server looks it up.
func (f *Follower) Target(host wire.Domain) (control.AliasTarget, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if t := f.targets[host]; t != nil {
		return f.describe(t, absence{}), true
	}
	return control.AliasTarget{}, false
}

func texts(addrs []netip.Addr) []string {
	list := make([]string, len(addrs))
	for i, a := range addrs {
		list[i] = a.String()
	}
	return list
}

func (f *Follower) describe(t *target, noted absence) control.AliasTarget {
	cur, _ := f.o.Zones.Answer(t.host)
	if cur.Pending {
		cur.Addrs = noted.addrs
	}
	out := control.AliasTarget{
		Target: t.host.String(), State: control.AliasOK, Addresses: texts(cur.Addrs), Names: noted.names,
		Confirmed: t.confirmed, Dropped: t.dropped, Held: t.held,
	}
	if t.err != nil {
		out.State = control.AliasFailing
		out.Since = t.failing
		out.Error = humanize.Text(t.err.Error())
	} else if !t.asked {
		out.State = control.AliasWaiting
	}
	gone := cur.Gone
	if t.asked {
		gone = t.seen.Gone
	}
	if !gone.IsZero() {
		out.State = control.AliasGone
		out.Since = gone
		out.Until = gone.Add(Grace)
		out.Error = "it " + cmp.Or(t.absent, "had no address at the last look-up")
	}
	return out
}

// Status returns the outside targets, those with trouble first, or nil if there are no targets or
// problems. limit bounds the list.
func (f *Follower) Status(limit int) *control.Aliases {
	noted := f.absences.in(f.o.Snapshot.Load())
	f.mu.Lock()
	s := &control.Aliases{Targets: []control.AliasTarget{}, All: len(f.targets), Answered: f.answered, Failed: f.failed}
	for _, t := range f.targets {
		s.Targets = append(s.Targets, f.describe(t, noted[t.host]))
	}
	f.mu.Unlock()
	if s.Problems = len(f.o.Zones.Problems()); s.All+s.Problems == 0 {
		return nil
	}
	slices.SortFunc(s.Targets, func(a, b control.AliasTarget) int {
		return cmp.Or(slices.Index(control.AliasStates(), a.State)-slices.Index(control.AliasStates(), b.State),
			cmp.Compare(a.Target, b.Target))
	})
	s.Targets = s.Targets[:min(len(s.Targets), limit)]
	return s
}

// Problems returns the warnings about targets and aliases.
func (f *Follower) Problems() (list []problem.Problem) {
	noted := f.absences.in(f.o.Snapshot.Load())
	f.mu.Lock()
	for _, t := range f.targets {
		if x := f.describe(t, noted[t.host]); x.Error != "" || x.Dropped != "" {
			list = append(list, problemOf(&x, f.o.Zones.Zones(t.host)))
		}
		delete(noted, t.host)
	}
	f.mu.Unlock()
	for host, x := range noted { // the targets of secondary zones
		if !x.gone.IsZero() {
			p := problemOf(&control.AliasTarget{
				Target: host.String(), State: control.AliasGone, Addresses: texts(x.addrs), Names: x.names,
				Error: "the primary found no usable address", Until: x.gone.Add(Grace),
			}, x.apexes)
			list = append(list, p.Advise("for the cause, on the primary, run", "geodns status"))
		}
	}
	list = append(list, f.zoneProblems()...)
	slices.SortFunc(list, func(a, b problem.Problem) int { return cmp.Compare(a.Text, b.Text) })
	return list
}

// Unresolved returns the warnings about the targets that give no address, for the output of a reload.
// A mistake that many zones share is one warning.
func (f *Follower) Unresolved() []string {
	var list []problem.Problem
	noted := f.absences.in(f.o.Snapshot.Load())
	f.mu.Lock()
	for _, t := range f.targets {
		if x := f.describe(t, noted[t.host]); x.Error != "" && len(x.Addresses) == 0 {
			list = append(list, problemOf(&x, f.o.Zones.Zones(t.host)))
		}
	}
	f.mu.Unlock()
	for _, p := range f.zoneProblems() {
		if p.Code == problem.AliasEmpty {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(a, b problem.Problem) int { return cmp.Compare(a.Text, b.Text) })
	groups := fold.ByDomain(list, func(p problem.Problem) (domain, key string) { return p.Zone, p.String() })
	warnings := humanize.Top(lists.Map(groups, func(g fold.Group[problem.Problem]) string {
		p := g.First()
		p.Text = g.Annotate(p.Text)
		return p.String()
	}))
	if more := len(groups) - len(warnings); more > 0 {
		warnings = append(warnings, humanize.Count(more, "more warning")+" about ALIAS targets")
	}
	return warnings
}

// zoneProblems returns the rules that the served aliases break.
func (f *Follower) zoneProblems() (list []problem.Problem) {
	for apex, problems := range f.o.Zones.Problems() {
		for _, p := range problems {
			remedy := p.Remedy
			p.Remedy = ""
			list = append(list, problem.Problem{Code: codeOf(p.Rule), Zone: apex.String(), Text: p.Error(), Remedy: remedy})
		}
	}
	return list
}

// codeOf returns the code for the rule that a served alias breaks.
func codeOf(rule string) problem.Code {
	if code := problem.Code(rule); slices.Contains(problem.OfAliases.Codes(), code) {
		return code
	}
	return problem.AliasInvalid
}

func problemOf(t *control.AliasTarget, apexes []wire.Domain) (p problem.Problem) {
	what := "ALIAS target " + t.Target
	if len(apexes) == 1 {
		p.Zone = apexes[0].String()
	}
	switch {
	case t.Names != nil:
		what += " of " + humanize.List(t.Names, 3)
	case p.Zone != "":
		what += " (zone " + p.Zone + ")"
	default:
		what += " (" + humanize.Count(len(apexes), "zone") + ")"
	}
	switch t.State {
	case control.AliasGone:
		fate := "the last addresses stay until " + t.Until.UTC().Format(time.RFC3339)
		if len(t.Addresses) == 0 {
			fate = "no address of it is published"
		}
		p.Code = problem.AliasTargetGone
		p.Text = fmt.Sprintf("%s is gone: %s, and %s", what, t.Error, fate)
		p.Remedy = goneRemedy
		if t.Dropped != "" {
			p.Remedy = t.Dropped + ": " + droppedRemedy
		}
	case control.AliasFailing:
		p.Code, p.Remedy = problem.AliasLookupFailed, resolverRemedy
		fate := "its names keep the last addresses"
		if len(t.Addresses) == 0 {
			fate = "it has given no address, so a name without other addresses gets SERVFAIL"
		}
		p.Text = fmt.Sprintf("cannot look up %s: %s; %s", what, t.Error, fate)
	default:
		p.Code = problem.AliasAddressDropped
		p.Text = "an address of " + what + " is not published: " + t.Dropped
		p.Remedy = droppedRemedy
	}
	return p
}
