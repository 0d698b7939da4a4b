package member

import (
	"errors"
	"path/filepath"
	"slices"

	"geodns/internal/base/plain"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/role"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/owners/settings"
)

// Promote makes this server the primary.
func (m *Member) Promote(o control.PromoteRequest) (control.Promotion, error) {
	if m == nil {
		return control.Promotion{}, errors.New("promote requires fleet.servers in the configuration; " +
			`without it, follow "Without the list of servers" in docs/runbooks/lost-primary.md`)
	}
	out := control.Promotion{
		DryRun: o.DryRun, Unheard: []string{}, Taken: []control.TakenCopy{}, Unraised: []string{}, Keyless: []string{},
		Held: []control.HeldFile{}, Fileless: []string{},
	}
	// The files are described first, because a primary no longer compares its checkout.
	m.compareCheckout()
	m.describeFiles(&out)
	before := m.Role()
	out.FormerKeyless = before.Primary != before.Self && before.PrimaryLacksKeys()
	p, err := m.promote(o)
	out.Kind = string(p.Kind)
	out.Primary = p.To.Primary
	out.Term = p.To.Term
	out.Former = p.From.Primary
	out.Refused = p.Refused
	out.Unheard = append(out.Unheard, p.Unheard...)
	for _, c := range p.Copies {
		if c.Zone != m.fleet().Catalog {
			out.Taken = append(out.Taken, control.TakenCopy{Zone: c.Zone, From: c.Member, Serial: c.Version.Serial})
		}
	}
	if m.Writing() && p.Kind != role.None {
		m.correctFiles(&out)
	}
	m.describeZones(&out, p.Kind == role.Takeover)
	if p.Kind == role.Switchover || p.Kind == role.Takeover {
		out.Config = m.Standby.ChangeFrom(p.From)
	}
	return out, adviseLoser(err, p.To.Primary, before.Self)
}

// adviseLoser adds the next step to the error of a promotion that another server has won.
func adviseLoser(err error, winner, self string) error {
	if err == nil || winner == "" || winner == self {
		return err
	}
	return plain.Advised{Err: err, Remedy: "make changes on " + winner + ", or run geodns promote here again to have it hand over"}
}

// describeZones lists the zones that a promotion cannot fully take over.
func (m *Member) describeZones(out *control.Promotion, takeover bool) {
	rules, err := settings.NewZones(m.Settings.Config(), nil)
	for _, z := range m.zones() {
		name := wire.NameString(z.Apex())
		// A takeover raises the serials, except where they must be those of the file.
		strict := err == nil && rules.Zone(z.Apex()).Strict
		if takeover && (dnssec.Presigned(z) || strict) {
			out.Unraised = append(out.Unraised, name)
		}
		if !m.Keys.HasKeysOf(z) {
			out.Keyless = append(out.Keyless, name)
		}
	}
	slices.Sort(out.Unraised)
	slices.Sort(out.Keyless)
}

// describeFiles lists the files that would be held, and how the first ones differ.
func (m *Member) describeFiles(out *control.Promotion) {
	d := m.checkout.result.Load()
	if d == nil {
		return
	}
	out.Fileless = append(out.Fileless, d.fileless...)
	hasCatalog := lineage.Of(m.servedCatalog()).Term != 0
	rules, err := settings.NewZones(m.Settings.Config(), nil)
	for _, f := range d.files {
		served := m.Publisher.Serving(f.apex)
		if !m.wouldHold(f.apex, served, hasCatalog) {
			continue
		}
		held := control.HeldFile{
			Zone: wire.NameString(f.apex), File: filepath.Join(m.Settings.Start.Zones, f.name),
			Unlisted: served == nil, Broken: f.digest == 0,
			OnlyServed: []string{}, OnlyInFile: []string{},
		}
		if served != nil {
			merges := err == nil && rules.Zone(f.apex).Updates != nil
			held.OnlyAdds = merges && m.Publisher.Storage.MustGuess(served)
			if len(out.Held) < plain.MaxListed {
				m.describeRecords(&held, served, f.name, merges)
			}
		}
		out.Held = append(out.Held, held)
	}
}

// wouldHold reports whether a new primary would hold a file that differs from the served zone, instead of loading it.
// served is nil if the former primary did not serve the zone.
func (m *Member) wouldHold(apex []byte, served *zone.Zone, hasCatalog bool) bool {
	if served == nil {
		return hasCatalog // without a catalog, nothing suggests that the zone was removed
	}
	return !dnssec.Presigned(served) && m.Publisher.Storage.Inherited(apex)
}

// describeRecords adds the records in which a file differs from the served zone. merges is true if the zone takes
// updates, so that accepting the file keeps some of the records that it lacks.
func (m *Member) describeRecords(held *control.HeldFile, served *zone.Zone, name string, merges bool) {
	file := m.readFile(name)
	if file == nil {
		return
	}
	c := publish.Difference(served, file)
	removed := c.Del
	var kept []wire.RR
	if merges {
		removed, kept = m.Publisher.Storage.SplitByMerge(served, file, c.Del)
	}
	// The list is cut short, so the records that would be removed come first.
	lines := append(zonefile.Lines(removed, plain.MaxListed), zonefile.Lines(kept, plain.MaxListed)...)
	held.OnlyServed = append(held.OnlyServed, lines[:min(len(lines), plain.MaxListed)]...)
	held.OnlyServedAll = len(c.Del)
	held.Kept = len(kept)
	held.OnlyInFile = append(held.OnlyInFile, zonefile.Lines(c.Add, plain.MaxListed)...)
	held.OnlyInFileAll = len(c.Add)
}

// correctFiles replaces the forecast by what happened, since newer copies may have arrived.
func (m *Member) correctFiles(out *control.Promotion) {
	forecast := out.Held
	out.Held = []control.HeldFile{}
	out.Fileless = append([]string{}, m.Files.Fileless()...)
	for _, held := range m.Files.Held() {
		if i := slices.IndexFunc(forecast, func(f control.HeldFile) bool { return f.Zone == held.Zone }); i >= 0 {
			held = forecast[i]
		}
		out.Held = append(out.Held, held)
	}
	out.Held = append(out.Held, slices.DeleteFunc(forecast, func(f control.HeldFile) bool { return !f.Broken })...)
}
