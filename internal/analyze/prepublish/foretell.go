package prepublish

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"

	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/review"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/service"
	"geodns/internal/service/changeguard"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// ForetellHolds returns what a server that has accepted one version of the files would hold of the next.
func ForetellHolds(before, after *offline.Version) ([]review.Hold, error) {
	r, err := newRehearsal(before, after)
	if err != nil {
		return nil, err
	}
	ofConfig, err := r.reloadConfig()
	if err != nil {
		return nil, err
	}
	ofZones, err := r.reloadZones()
	holds := slices.Concat(ofConfig, r.reloadGeography(), ofZones)
	for i := range holds {
		holds[i].Reason = after.Display(holds[i].Reason)
	}
	return holds, err
}

// rehearsal is the part of a server that judges changes. It has no store, keys or updates.
type rehearsal struct {
	*service.Parts
	judge         *changeguard.Judge
	before, after *offline.Version
	accepted      map[string]*zonedir.Result // the files of before, by name
	unaffected    offline.Unaffected         // these zones are neither compiled nor read again
}

// newRehearsal serves before, and has the files of after in its directory, as between a checkout and its reload.
func newRehearsal(before, after *offline.Version) (*rehearsal, error) {
	cfg := *before.Config()
	cfg.Zones = after.Dir()
	cfg.Keys = nil // their secrets may be absent
	current, err := settings.New(&cfg)
	if err != nil {
		return nil, err
	}
	p := &service.Parts{Log: slog.New(slog.DiscardHandler), Settings: current, Snapshot: snapshot.NewCurrent(), Dir: zonedir.New(cfg.Zones)}
	r := &rehearsal{Parts: p, judge: changeguard.New(p, &Inspector{Parts: p}), before: before, after: after, accepted: map[string]*zonedir.Result{}}
	p.Conditions = conditions.New(p.Snapshot, conditions.Options{Offline: true})
	p.Publisher = publish.New(p.Conditions, publish.Options{
		Rankings: after.Rankings(), Rules: current, Judge: r.judge, Offline: true,
	})
	if r.unaffected, err = r.findUnaffected(); err != nil {
		return nil, err
	}
	if err := after.CopyExpectations(r.unaffected); err != nil {
		return nil, err
	}
	r.unaffected.Serve(p.Conditions)
	var files []*zonedir.Result
	for _, file := range before.Results {
		if file.Zone != nil && !current.Zones().Lists(file.Apex) {
			r.accepted[file.Name] = &file
			p.Dir.Adopt(&file, before.Dir())
			if !r.unaffected.Has(file.Apex) {
				files = append(files, &file)
			}
		}
	}
	zonedir.Check(p.Publisher, files, publish.Rest{})
	p.Publisher.Publish(lists.Map(files, (*zonedir.Result).Change))
	return r, nil
}

// findUnaffected returns the unaffected zones, unless a server's settings make it treat them otherwise than the
// offline versions do.
func (r *rehearsal) findUnaffected() (none offline.Unaffected, err error) {
	unaffected := r.after.UnaffectedSince(r.before.Files)
	was, cfg := r.Settings.Zones(), r.after.Config()
	next, err := settings.NewZones(cfg, cfg.Secondaries())
	if err != nil {
		return none, err
	}
	for s := range r.before.Snapshot().Zones.Each {
		apex := s.Domain()
		keepsAccess := s.Restriction().Equal(was.Zone(apex).Access) && s.Restriction().Equal(next.Zone(apex).Access)
		if was.Lists(apex) || next.Lists(apex) || (unaffected.Has(apex) && !keepsAccess) {
			return none, nil
		}
	}
	return unaffected, nil
}

// reloadConfig puts the new configuration in force, and returns what that holds of the secondary zones.
func (r *rehearsal) reloadConfig() (holds []review.Hold, err error) {
	was, cfg := r.Settings.Zones(), r.after.Config()
	next, err := settings.NewZones(cfg, cfg.Secondaries())
	if err != nil {
		return nil, err
	}
	hold := func(zone, harm string) {
		holds = append(holds, review.Hold{Zone: zone, Reason: "this change " + harm, Command: cfg.Mistakes().ForceHere(), EachServer: true})
	}
	for _, s := range settings.FindHeldRemovals(r.Settings.Config(), cfg, r.after.Dir()) {
		hold(s.Zone, settings.RemovalHarm)
	}
	for _, s := range cfg.Secondary {
		apex := zonefile.Apex(s.Zone)
		list := was.Zone(apex).Access
		if change := publish.ForetellAccess(list, next.Zone(apex).Access); change != 0 && was.Secondary(apex) {
			hold(s.Zone, change.Harm(list, next.Zone(apex).Access))
		}
	}
	r.Settings.Set(cfg, next)
	slices.SortFunc(holds, func(a, b review.Hold) int { return cmp.Compare(a.Zone, b.Zone) })
	return holds, nil
}

func (r *rehearsal) reloadGeography() (holds []review.Hold) {
	if r.before.Rankings() == r.after.Rankings() {
		return nil // the files are the same
	}
	measure := func(v *offline.Version) riskychange.Version {
		sizes := geo.Sizes(v.Rankings().Table().Describe())
		for i := range sizes {
			sizes[i].Name = v.Relative(sizes[i].Name)
		}
		return riskychange.Version{Sizes: sizes}
	}
	policy := r.after.Config().Mistakes()
	for _, l := range riskychange.Decide(riskychange.Change{Before: measure(r.before), After: measure(r.after)}, policy).Losses {
		if policy.Refuses(l.RefusedFrom) {
			holds = append(holds, review.Hold{Reason: fmt.Sprintf("%s loses %s", l.Name, l), Command: policy.ForceHere(), EachServer: true})
		}
	}
	return holds
}

func (r *rehearsal) reloadZones() (holds []review.Hold, err error) {
	r.Dir.Configure(r.after.Config())
	r.Dir.Pulled = r.chooseGate().IsPulled()
	r.Dir.Accept = r.acceptZones
	r.Dir.Serving = r.Publisher.Serving
	r.Dir.CompareWithAccepted = r.Publisher.CompareWithAccepted
	r.Dir.NeedsNoFile = r.Settings.Zones().Lists
	var o zonedir.ScanOptions
	if names, ok := r.listAffectedFiles(); ok {
		r.Dir.Finder = r.after.Finder() // it knows the zone files already
		o = zonedir.ScanOptions{All: true, Names: names}
	}
	results, err := r.Dir.Scan(o)
	pointers := r.describePointers(results)
	for i := range results {
		if file := &results[i]; file.Held {
			h := describeHold(file)
			h.Reason += pointers[file.Apex]
			holds = append(holds, h)
		}
	}
	return holds, err
}

// describePointers says what the new files have that points into the zones whose removal is held.
func (r *rehearsal) describePointers(results []zonedir.Result) map[wire.Domain]string {
	var kept snapshot.Change
	for i := range results {
		if s := r.Snapshot.Load().Zones.Named(results[i].Apex); s != nil && results[i].Missing {
			kept.Put = append(kept.Put, s)
		}
	}
	if kept.Put == nil {
		return nil
	}
	return r.judge.DescribePointers(r.after.Snapshot().Zones.With(kept), lists.Map(kept.Put, (*snapshot.Served).Domain), nil, r.Dir.Locate)
}

// listAffectedFiles returns the files that must be read. ok is false if a zone has left its file: only a scan of the whole
// directory tells whether the file is gone or damaged, and whether another one takes its place.
func (r *rehearsal) listAffectedFiles() (names []string, ok bool) {
	names = []string{} // nil would stand for all files
	kept := 0
	for i := range r.after.Results {
		file := &r.after.Results[i]
		if was := r.accepted[file.Name]; was != nil && was.Apex == file.Apex {
			kept++
		}
		if !r.unaffected.Has(file.Apex) {
			names = append(names, file.Name)
		}
	}
	return names, r.unaffected.Len() > 0 && kept == len(r.accepted)
}

func (r *rehearsal) acceptZones(files []*zonedir.Result, rest publish.Rest) {
	changed := slices.DeleteFunc(slices.Clone(files), func(file *zonedir.Result) bool {
		was := r.accepted[file.Name]
		keepsAccess := r.Snapshot.Load().Zones.Named(file.Apex).Restriction().Equal(r.Settings.Zones().Zone(file.Apex).Access)
		return was != nil && was.Source == file.Source && keepsAccess
	})
	for _, file := range changed {
		file.Gate = r.chooseGate()
	}
	zonedir.Check(r.Publisher, changed, rest)
	for _, file := range changed {
		was := r.accepted[file.Name]
		hadFault := was != nil && was.Ineffective != nil
		refuses := r.Settings.Config().RefusesRisky() || file.Gate.IsPulled()
		if refuses && !hadFault {
			file.RiskIneffective(problem.AnyWorkflow)
		}
	}
}

// chooseGate returns the gate of the changed files. A change in git reaches the servers by geodns pull.
func (r *rehearsal) chooseGate() publish.Gate {
	switch {
	case len(r.accepted) == 0:
		return publish.Lenient
	case r.before.IsRevision(), r.after.IsRevision():
		return publish.SameTests
	}
	return publish.Edited
}

func describeHold(file *zonedir.Result) review.Hold {
	h := review.Hold{Zone: file.Apex.String(), Reason: "the zone would be removed, because its file is gone", Command: file.Confirm()}
	if i := slices.IndexFunc(file.Findings, func(f zonefile.Finding) bool { return f.Severity == zonefile.Error }); !file.Missing {
		h.Reason = file.Findings[i].Message
	}
	if file.Risk != nil && file.IsFaulty() {
		h.Reason = "this change " + file.Risk.Harm
		h.Flawed = true
	}
	if file.Risk != nil && file.Risk.Summary == publish.ChangesAccess {
		h.Reason += " (undoing a closing within a day, and closing a zone that was private before, may need no confirmation)"
	}
	if file.Risk != nil && file.Risk.Active != "" {
		h.Reason += "; this assumes that " + file.Risk.Active + " is active, so check geodns status"
	}
	return h
}
