package files

import (
	"bytes"
	"os"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// openingShownFor ends the message about an opened zone, which nobody has closed again.
const openingShownFor = time.Hour

// isNarrowed reports whether a zone, which may be nil, turns away clients that the configuration admits.
func (ld *Loader) isNarrowed(s *snapshot.Served) bool {
	return s != nil && s.Zone != nil && !s.Access.Covers(ld.Settings.Zones().Zone(s.Domain()).Access)
}

// keepsList is like isNarrowed, but also counts a zone that admits other clients than the configuration does.
func (ld *Loader) keepsList(s *snapshot.Served) bool {
	return ld.isNarrowed(s) || (s != nil && s.Zone != nil && !ld.Settings.Zones().Zone(s.Domain()).Access.Covers(s.Access))
}

// applyAwaitedAccess keeps the records of files private that are read before the reload that applies their query-allow.
// It returns the files that it has not refused.
func (ld *Loader) applyAwaitedAccess(list []*zonedir.Result) (accepted []*zonedir.Result) {
	if !ld.ConfigAwaitsReload() {
		return list
	}
	text, _ := os.ReadFile(ld.config.Path) // the reload reports all errors
	returnsPrivate := func(r *zonedir.Result) bool {
		return !ld.Settings.Zones().Zone(r.Apex).Access.IsPublic() && (r.WasMissing || ld.Publisher.MustStayRemoved(r.Apex))
	}
	if !bytes.Contains(bulkinput.Decode(text), []byte("query-allow")) && !slices.ContainsFunc(list, returnsPrivate) {
		return list
	}
	next, cfg := parseSettings(ld.config.Path, text)
	strayLists := sync.OnceValue(func() []string { return settings.FindStrayLists(cfg) })
	for _, r := range list {
		s := ld.Snapshot.Load().Zones.Named(r.Apex)
		isNew := s == nil || s.Zone == nil
		switch {
		case next == nil && isNew:
			r.Refuse(zonedir.RuleVersion, "geodns.yaml has errors, so it is unknown whether this new zone is private", "correct them, and "+reloadRemedy)
			continue
		case next == nil && r.WasMissing && ld.isNarrowed(s):
			r.Refuse(zonedir.RuleVersion, "geodns.yaml has errors, so it is unknown whether this zone stays private", "correct them, and "+reloadRemedy)
			continue
		case next == nil:
		case next.Zone(r.Apex).Access.IsPublic() && returnsPrivate(r):
			// It would get the old updates now, and the reload would publish them.
			r.Refuse(zonedir.RuleVersion, "this name belonged to a private zone, whose query-allow is still in force", reloadRemedy)
			continue
		case isNew && next.Zone(r.Apex).Access.IsOpen() && !ld.Settings.Zones().Zone(r.Apex).Access.IsOpen():
			// It would be private now, and the reload would have to hold its opening.
			r.Refuse(zonedir.RuleVersion, "the settings that make this new zone public are not in force yet", reloadRemedy)
			continue
		case isNew && next.Zone(r.Apex).Access.IsPublished() && slices.ContainsFunc(strayLists(), mayBeMeantFor(r.Apex)):
			r.Refuse(zonedir.RuleVersion, "a query-allow that may be meant for this new zone is not in force yet", reloadRemedy)
			continue
		case isNew && losesTrusted(ld.Settings.Zones().Zone(r.Apex), next.Zone(r.Apex)):
			r.Refuse(zonedir.RuleVersion, "this new zone would go to secondaries that its entry, which is not in force yet, leaves out", reloadRemedy)
			continue
		case isNew || ld.isNarrowed(s):
			r.Awaited = next.Zone(r.Apex).Access
		case closes(s.Access, next.Zone(r.Apex).Access) && !publish.Matches(s.Zone, r.Zone):
			// The closing is judged only once it is in force.
			r.Refuse(zonedir.RuleVersion, "this edit would be public, because the zone's new entry is not in force yet", reloadRemedy)
			continue
		}
		accepted = append(accepted, r)
	}
	return accepted
}

// closes reports whether a zone would no longer be public, here or at the secondaries of a hidden primary.
func closes(now, next *snapshot.Access) bool {
	if now.IsPublic() {
		return !next.IsPublic()
	}
	return now.Closes(next)
}

// losesTrusted reports whether a zone stays private, but may go to fewer secondaries.
func losesTrusted(now, next *settings.Zone) bool {
	return now.DescribeTrusted() != "" && !next.Access.IsPublic() && next.DescribeTrusted() != now.DescribeTrusted()
}

const reloadRemedy = "run geodns reload"

func mayBeMeantFor(apex wire.Domain) func(entry string) bool {
	return func(entry string) bool { return publish.IsMeantFor(entry, apex, true) } // the reload judges whether there are zones
}

// parseSettings returns nil for an invalid configuration.
func parseSettings(path string, text []byte) (*settings.Zones, *config.Config) {
	cfg, err := config.Parse(path, text)
	if err != nil {
		return nil, nil
	}
	zones, _ := settings.NewZones(cfg, nil)
	return zones, cfg
}

// noteAbsence remembers a held removal, so that a file that reuses the zone's name does not count as an edit.
func (ld *Loader) noteAbsence(r *zonedir.Result) {
	isAccepted := r.Zone != nil && !ld.IsHeld(r.Apex)
	isOver := isAccepted || r.Gone
	if r.Missing || (isOver && ld.zones.Get(r.Apex).wasMissing) {
		ld.zones.Edit(r.Apex, func(z *zoneState) { z.wasMissing = r.Missing })
	}
}

// NoteReplaced is like noteAbsence for files whose removal no scan will see.
func (ld *Loader) NoteReplaced(files []string) {
	ld.Lock()
	defer ld.Unlock()
	for _, name := range files {
		// A zone whose file is held may already come from a commit after the removal.
		if apex := ld.Dir.FindZone(name); apex != "" && !ld.IsHeld(apex) {
			ld.zones.Edit(apex, func(z *zoneState) { z.wasMissing = true })
		}
	}
	ld.markVacated()
	_ = ld.store.SaveMarks() // it logs a failure
}

// markVacated lets the absences that guard private updates outlast a restart.
func (ld *Loader) markVacated() {
	marks := ld.store.Marks(storelayout.Vacated)
	for apex := range marks.All() {
		if !ld.zones.Get(apex).wasMissing {
			marks.Clear(apex)
		}
	}
	for apex := range ld.zones.Where(func(z zoneState) bool { return z.wasMissing }) {
		s := ld.Snapshot.Load().Zones.Named(apex)
		if s != nil && s.Zone != nil && !s.Access.IsPublic() && ld.store.StoresUpdates(apex) {
			marks.Set(apex, persist.Mark{})
		}
	}
}

// restoreVacated reads what markVacated has stored.
func (ld *Loader) restoreVacated() {
	for apex := range ld.store.Marks(storelayout.Vacated).All() {
		ld.zones.Edit(apex, func(z *zoneState) { z.wasMissing = true })
	}
}

// noteOpening keeps what the message about an opened zone says of its updates. It saves those that are given up.
func (ld *Loader) noteOpening(r *zonedir.Result, o *publish.Opening) {
	if o == nil || r.Zone == nil {
		return
	}
	text := ""
	if o.Published > 0 {
		text = ", including " + humanize.Count(o.Published, "dynamic record") + " that its file lacks (" +
			control.OnPrimary().CommandOn("zone revert", r.Apex.String(), "--drop-updates") + " undoes all updates)"
	}
	if o.Abandoned != nil {
		path, err := ld.SaveRemoved(o.Abandoned)
		if err != nil {
			r.Refuse(zonedir.RuleVersion, "cannot save the dynamic updates of the removed private zone of this name: "+err.Error(),
				"repair the store's disk, and "+reloadRemedy)
			return
		}
		text = ", but without the dynamic updates from before its removal, which are saved in " + path
	}
	ld.zones.Edit(r.Apex, func(z *zoneState) { z.opening = text })
}

// privacyProblems lists the zones that have been opened, and those that do not follow their configured query-allow.
func (ld *Loader) privacyProblems() (list []problem.Problem) {
	workflows := sync.OnceValue(ld.Settings.Workflows)
	heldCopies := map[string]bool{}
	for _, z := range ld.heldCopies() {
		heldCopies[z.Name] = true
	}
	for _, apex := range ld.Publisher.QueryACLs.Remembered() {
		s := ld.Snapshot.Load().Zones.Named(apex)
		opened := ld.Publisher.QueryACLs.Memory(apex).Switched
		switch {
		case s == nil || s.Zone == nil:
		case heldCopies[apex.String()]: // Broken has it
		case ld.keepsList(s):
			list = append(list, ld.explainKeptList(s, workflows().Config)...)
		case s.Access != nil && s.Access.Catalog: // it is private only while this member copies it
		case s.Access.IsPublic() && time.Since(opened) < openingShownFor:
			name := wire.NameString(s.Apex())
			list = append(list, problem.Problem{
				Code: problem.ZoneOpened, Zone: name, Since: opened,
				Text:    name + " was private, and is now open to everyone" + ld.zones.Get(s.Domain()).opening,
				Remedy:  "if that is a mistake, " + workflows().Config.Revert(problem.InPlace.Apply("restore its query-allow")),
				Command: workflows().Config.Command(),
			})
		}
	}
	return list
}

// describeKept says how a zone's service differs from its configuration. The text follows the zone's name.
func describeKept(served, configured *snapshot.Access) string {
	switch {
	case served.IsPublic():
		return "is still open to everyone despite its query-allow"
	case served.AdmitsSame(configured):
		return "still goes to the same secondaries, despite the configuration"
	case configured.Covers(served):
		return "keeps a narrower query-allow than the configuration has"
	}
	return "keeps another query-allow than the configuration has"
}

// explainKeptList says what the configured query-allow waits for.
func (ld *Loader) explainKeptList(s *snapshot.Served, w problem.Workflow) []problem.Problem {
	name := wire.NameString(s.Apex())
	configured := ld.Settings.Zones().Zone(s.Domain()).Access
	p := problem.Problem{Code: problem.QueryAllowKept, Zone: name, Text: name + " " + describeKept(s.Access, configured) + ", "}
	state := ld.Dir.StateOf(name)
	switch {
	case ld.Settings.Secondary(s.Domain()) && dnssec.Presigned(s.Zone):
		p.Text += "because this server lacks the file that the primary loaded"
		p.Remedy, p.Command = "unless the zone is being removed, "+w.Update("copy that file here"), w.Command()
	case ld.Settings.Secondary(s.Domain()):
		p.Text += "because the primary has not made that change"
		p = p.Advise("if this lasts once all servers have the same configuration, on the primary, run", "geodns status")
	case !ld.Settings.Role().Phase.Writes():
		return nil
	case ld.Publisher.QueryACLs.IsInherited(s.Domain()) && state.Broken.IsZero():
		p.Code = problem.QueryAllowInherited
		p.Text += "because the former primary may have had a newer geodns.yaml"
		p.Remedy, p.Command = w.Update("check that this server's geodns.yaml is up to date,"), w.Command()
	case state.File == "" || ld.IsHeld(s.Domain()):
		return nil // the status says that the former primary's version is served
	case state.Held && !state.Missing:
		p.Text += "because a change of the zone is held"
		p.Remedy = "follow the message about that change"
	case !state.Broken.IsZero():
		p.Text += "because the change or removal of its file is refused"
		p.Remedy = "follow the message about that file"
		if ld.zones.Get(s.Domain()).wasMissing {
			p.Remedy += "; if you bring the file back, restore its query-allow first"
		}
	case ld.ConfigAwaitsReload():
		p.Text += "because an edit of geodns.yaml is not applied yet"
		p.Remedy, p.Command = reloadRemedy, problem.InPlace.Command()
	default:
		p.Text += "because a rollback has restored private records"
		p.Text += ", and saving them in the file would disclose them"
		who := "the configured clients"
		if configured.IsOpen() {
			who = "everyone"
		}
		p = p.Advise("only if "+who+" may see the file and all dynamic records, run", control.OnPrimary().CommandOn("zone reload", name, "--force"))
	}
	return []problem.Problem{p}
}

// PrivacyWarnings returns the same messages for a command's output: those of one zone, or all for "".
func (ld *Loader) PrivacyWarnings(zone wire.Domain) (list []problem.Problem) {
	for _, p := range problem.Arrange(ld.privacyProblems()) {
		if zone == "" || p.Zone == zone.String() {
			list = append(list, p)
		}
	}
	return list
}
