package probing

import (
	"fmt"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// ZonesChanged drops the removed entries of "checks" that no served version needs any longer.
func (p *Probes) ZonesChanged() { p.listKept() }

// Reloaded returns the warnings about kept entries, once a reload has read the zones. force drops those entries instead.
func (p *Probes) Reloaded(force bool) []problem.Problem {
	if force {
		p.ZonesChanged() // an unused entry is not worth a log line
		for _, name := range p.uses.Entries.dropKept() {
			p.uses.Log.Warn("removed check entry is no longer kept: the checks that use it are disabled",
				"event", "check-entry-dropped", "entry", name)
		}
	}
	list := p.keptProblems()
	for _, x := range list {
		p.uses.Log.Warn("removed check entry is kept", "event", "check-entry-kept", "problem", x.Text, "remedy", x.Remedy)
	}
	return list
}

// listKept returns the names of the removed entries that are still needed.
func (p *Probes) listKept() []string {
	if !p.uses.Answering() {
		return nil // the zones are incomplete, as while the server resumes after a failed upgrade
	}
	return p.uses.Entries.dropUnused(p)
}

func (p *Probes) keptProblems() (list []problem.Problem) {
	for _, name := range p.listKept() {
		zones := lists.Strings(p.listUsing(name))
		slices.Sort(zones)
		x := problem.Problem{Code: problem.CheckEntryKept, Text: fmt.Sprintf(
			`entry %q was removed from "checks", but this server keeps probing with it, because %s still uses it`, name, describeUsers(zones))}
		list = append(list, x.Advise("restore the entry, or change use= in the zone; to revoke the entry now, on each server run",
			p.uses.Settings.Config().Mistakes().ForceHere()))
	}
	return list
}

func describeUsers(zones []string) string {
	if len(zones) == 1 {
		return "the served version of " + zones[0]
	}
	return "each of the zones " + humanize.List(zones, humanize.MaxListed)
}

// needs implements users. A zone from an outside primary keeps no entry: the entry is a permission for that primary's
// owner, who must not decide when it ends.
func (p *Probes) needs(apex wire.Domain, entry string) bool {
	return !p.isForeign(apex) && usesEntry(p.uses.Snapshot.Load().Zones.Named(apex).Program(), entry)
}

// listNeeding implements users.
func (p *Probes) listNeeding(entry string) []wire.Domain {
	return slices.DeleteFunc(p.listUsing(entry), p.isForeign)
}

// listUsing returns the served zones that probe with an entry, including those from outside primaries.
func (p *Probes) listUsing(entry string) (zones []wire.Domain) {
	for s := range p.uses.Snapshot.Load().Zones.Each {
		if usesEntry(s.Program(), entry) {
			zones = append(zones, s.Domain())
		}
	}
	return zones
}

func usesEntry(program *steer.Program, entry string) bool {
	if program == nil {
		return false
	}
	for _, t := range program.UsedTargets {
		if program.Checks[t.Check].Use == entry {
			return true
		}
	}
	return false
}
