package files

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/storelayout"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/service/persist"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Drains match by name, so an edit can take a site or node from its drain. This file records what became of it, because the
// watcher may load the edit before geodns pull asks, and a restarted server has not seen the old version.

// A fate is one of these two, or the name under which a drained address is back in the answers.
const (
	fateRetired     = "-"
	fateUndrainable = "?"
)

// maxFatesSize limits the bytes in a mark. The store refuses longer values.
const maxFatesSize = 1024

// fatePrefix begins the words of a mark that are about a drain. Each word ends with one fate.
func fatePrefix(name, owner string) string { return name + "/" + owner + "=" }

func (ld *Loader) fatesOf(zone, name, owner string) (fates []string) {
	mark, _ := ld.store.Marks(storelayout.DrainFates).Get(zonefile.Apex(zone))
	for word := range strings.FieldsSeq(mark.Value) {
		if fate, ok := strings.CutPrefix(word, fatePrefix(name, owner)); ok {
			fates = append(fates, fate)
		}
	}
	return fates
}

// WasRetired reports whether an edit has taken everything that a drain covered out of service.
func (ld *Loader) WasRetired(d *control.Drain) bool {
	return slices.Equal(ld.fatesOf(d.Zone, d.Name, d.Owner), []string{fateRetired})
}

// noteDrainFates updates the marks after files were published, and forgets the drains that have ended.
func (ld *Loader) noteDrainFates(before *snapshot.Table) {
	drains, _ := ld.Conditions.Drains()
	var edits []steeringEdit
	if len(drains) > 0 {
		edits = findSteeringEdits(before, ld.Snapshot.Load().Zones)
	}
	words := map[wire.Domain][]string{}
	for _, d := range drains {
		fates := ld.fatesOf(d.Zone, d.Name, d.Owner)
		for _, e := range edits {
			fates = append(fates, e.findFates(&d)...)
		}
		apex := zonefile.Apex(d.Zone)
		for _, fate := range fates {
			words[apex] = lists.AppendNew(words[apex], fatePrefix(d.Name, d.Owner)+fate)
		}
	}
	marks := ld.store.Marks(storelayout.DrainFates)
	for zone := range marks.All() {
		if words[zone] == nil {
			marks.Clear(zone)
		}
	}
	for zone, list := range words {
		text := strings.Join(list, " ")
		if len(text) > maxFatesSize {
			text = text[:max(0, strings.LastIndexByte(text[:maxFatesSize], ' '))]
		}
		marks.Set(zone, persist.Mark{Value: text})
	}
}

// steeringEdit is two versions of a zone, of which the first is steered.
type steeringEdit struct{ old, next *snapshot.Served }

func findSteeringEdits(before, after *snapshot.Table) (edits []steeringEdit) {
	for old := range before.Each {
		next := after.Get(old.Apex())
		if old.Program() != nil && next != nil && next.Zone != nil && next.Program() != old.Program() {
			edits = append(edits, steeringEdit{old, next})
		}
	}
	return edits
}

// findFates returns nil unless the edit has taken from a drain all that it covered in the zone.
func (e steeringEdit) findFates(d *health.Drain) []string {
	units := coveredUnits(e.old, d)
	if len(units) == 0 || len(coveredUnits(e.next, d)) > 0 {
		return nil
	}
	drained := map[string]bool{}
	fates := map[string]string{} // by address or host
	for owner, x := range eachMember(e.old, d) {
		if units[x.Unit] || units[x.Own] || (x.Site != nil && units[e.old.Program().SiteUnit(x.SiteIndex)]) {
			drained[x.Name()] = true
			if e.keepsRecord(owner, &x) {
				fates[x.Name()] = fateUndrainable
			}
		}
	}
	for _, x := range eachMember(e.next, d) {
		if drained[x.Name()] && !x.Stray() {
			fates[x.Name()] = e.findNewName(&x, d)
		}
	}
	if len(fates) == 0 {
		return []string{fateRetired}
	}
	return slices.Compact(slices.Sorted(maps.Values(fates)))
}

// keepsRecord reports whether a name may still lead to a member, with or without a policy.
func (e steeringEdit) keepsRecord(owner []byte, x *steer.Member) bool {
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME, wire.TypeMX, wire.TypeSRV} {
		for data := range wire.Records(e.next.Zone.Set(owner, t).Records) {
			isHost := x.Host != "" && strings.HasSuffix(string(data), string(x.WireHost()))
			if isHost || slices.Equal(data, x.Addr.AsSlice()) {
				return true
			}
		}
	}
	return false
}

// findNewName returns what to drain in place of d. It never names a site that was in service already.
func (e steeringEdit) findNewName(x *steer.Member, d *health.Drain) string {
	wasSite := func(label string) bool {
		return slices.ContainsFunc(e.old.Program().Sites, func(s steer.Site) bool { return s.Name == label })
	}
	switch {
	case x.Site != nil && wasSite(d.Name) && !wasSite(x.Site.Name):
		return x.Site.Name
	case x.Node != nil, x.Addr.IsValid():
		return cmp.Or(x.NodeName(), x.Name())
	}
	return fateUndrainable
}

func coveredUnits(s *snapshot.Served, d *health.Drain) map[uint32]bool {
	units := map[uint32]bool{}
	if p := s.Program(); p != nil {
		p.Covered(d, func(unit uint32) { units[unit] = true })
	}
	return units
}

// eachMember yields the records of the steered names that a drain applies to, each with its name.
func eachMember(s *snapshot.Served, d *health.Drain) iter.Seq2[[]byte, steer.Member] {
	return func(yield func([]byte, steer.Member) bool) {
		if s.Program() == nil {
			return
		}
		in := &steer.Inputs{LiveProgram: s.Steering}
		for _, r := range in.Rules() {
			owner := slices.Concat(r.Owner, s.Apex())
			if d.Owner != "" && d.Owner != wire.NameString(owner) {
				continue
			}
			for _, x := range in.AllMembers(r) {
				if !yield(owner, x) {
					return
				}
			}
		}
	}
}

// RenameWarnings lists the drains that an edit has left behind, until they are repeated or have ended.
func (ld *Loader) RenameWarnings() (list []string) {
	drains, _ := ld.Conditions.Drains()
	for _, d := range drains {
		for _, fate := range ld.fatesOf(d.Zone, d.Name, d.Owner) {
			again := d
			again.Name = fate
			repeated := slices.ContainsFunc(drains.Of("", fate), func(o health.Drain) bool {
				return (o.Zone == "" || o.Zone == d.Zone) && (o.Owner == "" || o.Owner == d.Owner)
			})
			if fate == fateRetired || fate == fateUndrainable || repeated || ld.Conditions.MatchesNothing(again) {
				continue
			}
			list = append(list, fmt.Sprintf("the drain of %s does not cover its new name %s, which gets clients; to keep it drained, run: %s",
				d.Name, fate, repeatCommand(&again, time.Now())))
		}
	}
	return humanize.Top(list)
}

// repeatCommand returns the command that sets what remains of a drain.
func repeatCommand(d *health.Drain, now time.Time) string {
	var flags []string
	if d.Zone != "" {
		flags = append(flags, "--zone", d.Zone)
	}
	if d.Owner != "" {
		flags = append(flags, "--name", d.Owner)
	}
	start := now
	if d.From.After(now) {
		start = d.From
		flags = append(flags, "--at", start.UTC().Format(time.RFC3339))
	}
	length := "forever"
	if !d.Until.IsZero() {
		length = fmt.Sprintf("%.0fm", max(1, math.Ceil(d.Until.Sub(start).Minutes())))
	}
	flags = append(flags, "--for", length)
	if d.Reason != "" {
		flags = append(flags, "--reason", d.Reason)
	}
	return control.OnPrimary().CommandOn("drain", d.Name, flags...)
}
