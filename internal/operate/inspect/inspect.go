// Package inspect runs the rules of geodns check and geodns test on a version inside a running server.
package inspect

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/change"
	"geodns/internal/change/publish"
	"geodns/internal/change/risk"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/operate/check"
	"geodns/internal/operate/forecast"
	"geodns/internal/operate/offline"
	"geodns/internal/operate/review"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// Inspector implements risk.Inspector. It is safe for concurrent use.
type Inspector struct {
	*change.Parts
	files change.Notes[*expectFile]
	cells forecast.CellCache
}

type expectFile struct {
	review.Suite
	info os.FileInfo
}

// Flaws implements risk.Inspector.
func (in *Inspector) Flaws(c publish.Candidate, file string, scope risk.Scope) (list []risk.Flaw) {
	found := check.Names(c.Zone, scope.Names)
	if found != nil { // rare, so most updates need no second version
		found = check.Names(in.settled(c, scope), scope.Names)
	}
	for _, f := range found {
		text := f.Pos.File + ": " + f.Message
		list = append(list, risk.Flaw{Command: "check", ID: text, Text: text})
	}
	if c.Program == nil {
		c.Program = c.Compile(c.Zone)
	}
	if scope.AllAnswers && c.Program != nil {
		known := map[string]bool{}
		for _, entry := range in.Settings.Config().Checks {
			known[entry.Name] = true
		}
		for _, f := range check.Entries(c.Program, known) {
			list = append(list, risk.Flaw{Command: "check", ID: f.Message, Text: f.Message})
		}
	}
	apex := c.Zone.Apex()
	suite, some := in.suite(apex, file).Select(func(name string) bool {
		return scope.AllAnswers || slices.ContainsFunc(scope.Names, func(changed string) bool {
			// A wildcard, a delegation and a DNAME also decide the answers below them.
			return name == changed || len(changed) > len(apex) && strings.HasSuffix(name, strings.TrimPrefix(changed, "\x01*"))
		})
	})
	if some {
		for _, r := range suite.Failures(in.model(c, scope), &in.cells) {
			list = append(list, risk.Flaw{Command: "test", ID: r.Text, Text: fmt.Sprintf("%s:%d: %s: %s", r.File, r.Line, r.Text, r.Why)})
		}
	}
	return list
}

// suite returns the expectations beside a zone's file.
func (in *Inspector) suite(apex []byte, file string) review.Suite {
	name, dir := wire.NameString(apex), in.Settings.Start.Zones
	path := filepath.Join(dir, file)
	if file == "" {
		path = cmp.Or(in.Dir.StateOf(name).File, filepath.Join(dir, name))
	}
	stems := []string{strings.TrimSuffix(path, zonedir.Suffix), filepath.Join(filepath.Dir(path), strings.TrimSuffix(name, ".")), path}
	for _, stem := range slices.Compact(stems) {
		info, err := os.Stat(stem + zonedir.ExpectSuffix)
		if err != nil {
			continue
		}
		f := in.files.Get(apex)
		if f == nil || file != "" || !os.SameFile(f.info, info) || !f.info.ModTime().Equal(info.ModTime()) || f.info.Size() != info.Size() {
			data, unreadable := offline.ReadExpectations(stem + zonedir.ExpectSuffix)
			suite, invalid := review.Parse(info.Name(), data, apex)
			if err := cmp.Or(unreadable, invalid); err != nil {
				in.Log.Warn("cannot read all expectations: changes are tested against the valid lines only",
					"event", "expectations-invalid", "zone", name, "error", err, "remedy", "correct the file, and run geodns test")
			}
			f = &expectFile{suite, info}
			in.files.Edit(apex, func(kept **expectFile) { *kept = f })
		}
		return f.Suite
	}
	return review.Suite{}
}

// withoutOrphans removes the deleted names that signatures keep in existence until z is signed again.
func withoutOrphans(z *zone.Zone, names []string) *zone.Zone {
	var c zone.Changeset
	for _, name := range names {
		list := check.RecordsAt(z, []byte(name))
		if !slices.ContainsFunc(list, func(rr wire.RR) bool { return !dnssec.Generated(z, rr.Owner, rr.Type) }) {
			c.Del = append(c.Del, list...)
		}
	}
	if c.Empty() {
		return z
	}
	next, _ := z.Apply(&c) // it has all of these records
	return cmp.Or(next, z)
}

// settled returns a version that depends neither on signing nor on the look-ups of its aliases.
func (in *Inspector) settled(c publish.Candidate, scope risk.Scope) *zone.Zone {
	z, from := withoutOrphans(c.Zone, scope.Names), sources{c.Others(), in.Settings.Zones().Zone(c.Zone.Apex()).Access}
	if bare, err := alias.Bare(z); err == nil && alias.Present(bare) {
		expanded, _ := steer.Expanded(bare, alias.Expand(bare, nil, alias.Owners(bare), from))
		z = cmp.Or(expanded, z)
	}
	return z
}

// model returns a version as geodns test sees it: with all nodes up, and no drains.
func (in *Inspector) model(c publish.Candidate, scope risk.Scope) *forecast.Model {
	z, others := in.settled(c, scope), c.Others()
	if c.Program != nil && c.Program.Zone() != z {
		c.Program = c.Compile(z)
	}
	s := world.Serve(z)
	if c.Program != nil {
		s = world.Steered(c.Program)
	}
	s.Access = in.Settings.Zones().Zone(z.Apex()).Access
	return forecast.New(&world.World{Zones: others.With(world.Change{Put: []*world.Served{s}})}, in.Publisher.Programs.Rankings().Table)
}

// sources implements alias.Sources for a zone with the given access.
type sources struct {
	zones  *world.Table
	access *world.Access
}

func (s sources) Zone(apex []byte) (alias.Source, bool) {
	z := s.zones.Get(apex)
	if z == nil {
		return alias.Source{}, false
	}
	return alias.Source{Zone: z.Zone, Private: !z.Access.Covers(s.access)}, true
}

func (sources) Answer(host steertxt.Name) (alias.Answer, bool) { return alias.StandIns(host), true }
