package member

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/role"
	"geodns/internal/cluster/standby"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/files"
	"geodns/internal/service/keymgr"
	"geodns/internal/service/settings"
)

// promoter carries out geodns promote.
type promoter struct {
	Settings  *settings.Current
	Standby   *standby.Tracker
	Publisher *publish.Publisher
	Files     *files.Loader
	Keys      *keymgr.KeyKeeper

	alive    context.Context
	keeper   *role.RoleKeeper
	takeover *takeover // nil without fleet.etcd
	zones    *zoneSet
	checkout *checkout
	status   *statusReader
}

// promote makes this server the primary, and describes the effects.
func (pm *promoter) promote(o control.PromoteRequest) (control.Promotion, error) {
	out := control.Promotion{
		DryRun: o.DryRun, Unheard: []string{}, Taken: []control.TakenCopy{}, Unraised: []string{}, Keyless: []string{},
		Held: []control.HeldFile{}, Fileless: []string{},
	}
	// The files are described first, because a primary no longer compares its checkout.
	pm.checkout.compareFiles()
	pm.describeFiles(&out)
	before := pm.status.describeRole()
	out.FormerKeyless = before.Primary != before.Self && before.PrimaryLacksKeys()
	p, err := pm.changeRole(o)
	out.Kind = string(p.Kind)
	out.Primary = p.To.Primary
	out.Term = p.To.Term
	out.Former = p.From.Primary
	out.Refused = p.Refused
	out.Unheard = append(out.Unheard, p.Unheard...)
	for _, c := range p.Copies {
		if c.Zone != fleetOf(pm.Settings).Catalog {
			out.Taken = append(out.Taken, control.TakenCopy{Zone: c.Zone, From: c.Member, Serial: c.Version.Serial})
		}
	}
	if isWriting(pm.Settings) && p.Kind != role.None {
		pm.correctFiles(&out)
	}
	pm.describeZones(&out, p.Kind == role.Takeover)
	if p.Kind == role.Switchover || p.Kind == role.Takeover {
		out.Config = pm.Standby.ChangeFrom(p.From)
	}
	return out, adviseLoser(err, p.To.Primary, before.Self)
}

// adviseLoser adds the next step to the error of a promotion that another server has won.
func adviseLoser(err error, winner, self string) error {
	if err == nil || winner == "" || winner == self {
		return err
	}
	return humanize.Advised{Err: err, Remedy: "make changes on " + winner + ", or run geodns promote here again to have it hand over"}
}

// describeZones lists the zones that a promotion cannot fully take over.
func (pm *promoter) describeZones(out *control.Promotion, takeover bool) {
	rules, err := settings.NewZones(pm.Settings.Config(), nil)
	for _, z := range pm.zones.all() {
		name := wire.NameString(z.Apex())
		// A takeover raises the serials, except where they must be those of the file.
		strict := err == nil && rules.Zone(z.Domain()).Strict
		if takeover && (dnssec.Presigned(z) || strict) {
			out.Unraised = append(out.Unraised, name)
		}
		if !pm.Keys.HasKeysOf(z) {
			out.Keyless = append(out.Keyless, name)
		}
	}
	slices.Sort(out.Unraised)
	slices.Sort(out.Keyless)
}

// describeFiles lists the files that would be held, and how the first ones differ.
func (pm *promoter) describeFiles(out *control.Promotion) {
	d := pm.checkout.result.Load()
	if d == nil {
		return
	}
	out.Fileless = append(out.Fileless, d.fileless...)
	hasCatalog := lineage.Of(pm.zones.servedCatalog()).Term != 0
	rules, err := settings.NewZones(pm.Settings.Config(), nil)
	for _, f := range d.files {
		served := pm.Publisher.Serving(f.apex)
		if !pm.wouldHold(f.apex, served, hasCatalog) {
			continue
		}
		held := control.HeldFile{
			Zone: f.apex.String(), File: filepath.Join(pm.Settings.Start.Zones, f.name),
			Unlisted: served == nil, Broken: f.digest == 0,
			OnlyServed: []string{}, OnlyInFile: []string{},
		}
		if served != nil {
			merges := (err == nil && rules.Zone(f.apex).Updates != nil) || pm.Publisher.Storage.HasUngrantedUpdates(served)
			held.OnlyAdds = merges && pm.Publisher.Storage.MustGuess(served)
			if len(out.Held) < humanize.MaxListed {
				pm.describeRecords(&held, served, f.name, merges)
			}
		}
		out.Held = append(out.Held, held)
	}
}

// wouldHold reports whether a new primary would hold a file that differs from the served zone, instead of loading it.
// served is nil if the former primary did not serve the zone.
func (pm *promoter) wouldHold(apex wire.Domain, served *zone.Zone, hasCatalog bool) bool {
	if served == nil {
		return hasCatalog // without a catalog, nothing suggests that the zone was removed
	}
	return !dnssec.Presigned(served) && pm.Publisher.Storage.Inherited(apex)
}

// describeRecords adds the records in which a file differs from the served zone. merges is true if the zone takes
// updates, so that accepting the file keeps some of the records that it lacks.
func (pm *promoter) describeRecords(held *control.HeldFile, served *zone.Zone, name string, merges bool) {
	file := pm.checkout.readFile(name)
	if file == nil {
		return
	}
	c := publish.Difference(served, file)
	removed := c.Del
	var kept []wire.RR
	if merges {
		removed, kept = pm.Publisher.Storage.SplitByMerge(served, file, c.Del)
	}
	// The list is cut short, so the records that would be removed come first.
	lines := append(zonefile.Lines(removed, humanize.MaxListed), zonefile.Lines(kept, humanize.MaxListed)...)
	held.OnlyServed = append(held.OnlyServed, lines[:min(len(lines), humanize.MaxListed)]...)
	held.OnlyServedAll = len(c.Del)
	held.Kept = len(kept)
	held.OnlyInFile = append(held.OnlyInFile, zonefile.Lines(c.Add, humanize.MaxListed)...)
	held.OnlyInFileAll = len(c.Add)
}

// correctFiles replaces the forecast by what happened, since newer copies may have arrived.
func (pm *promoter) correctFiles(out *control.Promotion) {
	forecast := out.Held
	out.Held = []control.HeldFile{}
	out.Fileless = append([]string{}, pm.Files.Fileless()...)
	for _, held := range pm.Files.Held() {
		if i := slices.IndexFunc(forecast, func(f control.HeldFile) bool { return f.Zone == held.Zone }); i >= 0 {
			held = forecast[i]
		}
		out.Held = append(out.Held, held)
	}
	out.Held = append(out.Held, slices.DeleteFunc(forecast, func(f control.HeldFile) bool { return !f.Broken })...)
}

// changeRole carries out a request.
func (pm *promoter) changeRole(o control.PromoteRequest) (role.Promotion, error) {
	switch {
	case !o.NewEtcd:
		return pm.keeper.Promote(pm.alive, o.Force, o.DryRun)
	case pm.takeover == nil || pm.takeover.voter == nil:
		return role.Promotion{}, errors.New("--new-etcd requires fleet.etcd.built-in, and a store that works")
	case pm.takeover.lastDiagnosis().Answers && pm.takeover.lastDiagnosis().Refusal == nil:
		return role.Promotion{}, errors.New("etcd works, so --new-etcd is not needed; see geodns status")
	}
	if !o.Force {
		return pm.foundWithAll(o.DryRun)
	}
	before := pm.keeper.State().Term
	p, err := pm.keeper.PromoteWithoutEtcd(pm.alive, o.DryRun)
	// The term may have begun although it accepts no changes yet.
	if s := pm.keeper.State(); !o.DryRun && s.Term > before && s.Primary == fleetOf(pm.Settings).Self {
		pm.takeover.voter.FoundAgain()
	}
	return p, err
}

// foundWithAll replaces the built-in etcd if all members agree that it is lost. That needs no new term: the role's
// rules treat the new etcd like one that was emptied.
func (pm *promoter) foundWithAll(dryRun bool) (role.Promotion, error) {
	v, f := pm.keeper.View(), fleetOf(pm.Settings)
	p := role.Promotion{Kind: role.None, From: v.Role, To: v.Role}
	for _, other := range f.Others() {
		if !hearsDirectly(v, other.Name) {
			p.Unheard = append(p.Unheard, other.Name)
		}
	}
	switch reaching := pm.takeover.voter.WhoReaches(); {
	case reaching != nil:
		p.Refused = "etcd still works for " + humanize.Join(reaching, "and") + ", so repair this server's connection to it"
	case p.Unheard != nil:
		p.Refused = "not heard: " + strings.Join(p.Unheard, ", ") + "; if they are only cut off, there can be two primaries, " +
			"and going ahead can lose updates"
	case v.Term != 0 && v.Primary != f.Self:
		return p, fmt.Errorf("%s is the primary; run this command there", v.Primary)
	case !dryRun:
		pm.takeover.voter.FoundAgain()
	}
	return p, nil
}
