package member

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/role"
	"geodns/internal/cluster/standby"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

const (
	// endedShown is how long the status lists the drains that ended with the role.
	endedShown = 24 * time.Hour
	// silentAfter is how long the primary may be unheard before that is a problem. A restart takes less.
	silentAfter = 10 * time.Second
)

// Role returns who the primary is, or nil without fleet.servers.
func (m *Member) Role() *control.Role {
	if m == nil {
		return nil
	}
	v := m.keeper.View()
	f := m.fleet()
	r := &control.Role{
		Self: f.Self, Primary: v.Primary, Term: v.Term, Phase: string(v.Phase), Since: v.Since, Former: v.Former, Replaced: v.Replaced,
		HeardBy: append([]string{}, v.HeardBy...), LastHeard: v.PrimaryHeard, Takeover: m.takeoverStatus(),
		RelayCommands: f.RelayCommands,
	}
	keys := m.keysOfMembers()
	for _, s := range f.Servers {
		heard := s.Name == f.Self || hearsDirectly(v, s.Name)
		if s.Name == v.Primary {
			r.PrimarySite = s.Site
			r.Heard = heard
		}
		r.Servers = append(r.Servers, control.RoleServer{
			Name: s.Name, Site: s.Site, Address: s.Address.String(), Fleet: s.Fleet.String(),
			Signer: s.Signer, Heard: heard, Keys: keys[s.Name], Phase: string(phaseOf(v, s.Name, f.Self)),
		})
	}
	if r.Heard {
		r.LastHeard = time.Now()
	}
	m.Standby.Describe(r)
	m.takeover.markUnable(r)
	return r
}

// phaseOf returns a member's phase, or "" unless it is known to have the same role as this server.
func phaseOf(v role.View, name, self string) role.Phase {
	if name == self {
		return v.Phase
	}
	if report, heard := v.Heard[name]; heard && report.Role == v.Role {
		return report.Phase
	}
	return ""
}

// HearsPrimary reports whether this server is the primary or hears it.
func (m *Member) HearsPrimary() bool {
	v := m.keeper.View()
	return hearsDirectly(v, v.Primary) || v.Primary == m.fleet().Self
}

// hearsDirectly reports whether a member's reports arrive without a relay. A relay carries no transfers.
func hearsDirectly(v role.View, name string) bool {
	report, heard := v.Heard[name]
	return heard && !report.Relayed
}

// Problems lists what keeps changes from being made, and what a change of primary has left behind. None
// fails /readyz, because the server still answers.
func (m *Member) Problems() []problem.Problem {
	if m == nil {
		return nil
	}
	r := m.Role()
	return slices.Concat(
		m.takeover.problems(r, m.roleProblems(r)),
		m.signers.problems(r),
		m.leftKeys(r),
		m.checkoutProblems(r),
		standby.Problems(r),
		m.Standby.TakeoverProblems(),
		m.exportProblems(problem.Exported, "this server"),
		m.notices.problems(),
		m.rehearsalProblems(),
		m.endedDrainProblems(r),
	)
}

// endedDrainProblems lists the drains that recently ended with this server's term, and could be repeated.
func (m *Member) endedDrainProblems(r *control.Role) []problem.Problem {
	e := m.ended.Load()
	if e == nil || time.Since(e.at) >= endedShown {
		return nil
	}
	list := slices.DeleteFunc(slices.Clone(e.list), m.Conditions.MatchesNothing)
	if len(list) == 0 {
		return nil
	}
	var names []string
	for _, d := range list {
		names = append(names, d.Name)
	}
	when := "stopped being the primary"
	if r.Primary == r.Self {
		when = "took newer zones from the others"
	}
	return []problem.Problem{{
		Code:   problem.DrainsEnded,
		Text:   "these drains ended when this server " + when + ": " + plain.List(names, plain.MaxListed),
		Remedy: "if they are still needed, repeat them on " + r.Primary + ", starting with " + drainCommand(&list[0]),
	}}
}

// roleProblems says why no primary accepts changes, as far as this server can tell.
func (m *Member) roleProblems(r *control.Role) []problem.Problem {
	v := m.keeper.View()
	silence := time.Since(r.LastHeard)
	waiting := v.Phase.Compares()
	var p problem.Problem
	switch {
	case r.Term == 0:
		p = problem.Problem{
			Code: problem.NoPrimary, Text: "there is no primary yet, so zone files and updates are not accepted",
			Remedy: "run geodns promote on one server",
		}
	case waiting && v.Obstacle != nil:
		p = problem.Problem{
			Code: problem.PrimaryWaiting, Text: "this primary holds updates, zone files and new keys: " + oneLine(v.Obstacle),
			Remedy: "repair that, or stop that server and run geodns promote --force here",
		}
	case waiting && time.Since(v.Since) > role.HeardFor:
		p = problem.Problem{
			Code: problem.PrimaryWaiting,
			Text: "this primary holds updates, zone files and new keys until it hears another server, which may have been promoted",
			Remedy: "start or reconnect another server; if you are sure that none was promoted, run geodns promote --force here " +
				"(with a store from a backup, that can drop later updates)",
		}
	case r.Heard || silence < silentAfter:
		return nil
	case len(r.HeardBy) > 0:
		p = problem.Problem{
			Code: problem.PrimaryCutOff,
			Text: fmt.Sprintf("this server has not heard the primary %s for %s, but it reaches %s",
				r.Primary, plain.Age(silence), strings.Join(r.HeardBy, ", ")),
			Remedy: "repair the network between the two",
		}
	default:
		p = problem.Problem{
			Code:   problem.PrimarySilent,
			Text:   fmt.Sprintf("the primary %s has not been heard for %s, so zones cannot be changed", r.Primary, plain.Age(silence)),
			Remedy: "if it will not return soon, run geodns promote on one server",
		}
	}
	return []problem.Problem{p}
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// checkoutMatch sums up the last comparison of the zone files. It proves nothing while a zone has not arrived.
func (m *Member) checkoutMatch() control.Match {
	var unsure bool
	m.editReport(func(r *keyReport) { unsure = r.Unsure })
	switch d := m.checkout.result.Load(); {
	case d == nil || unsure:
		return control.MatchUnknown
	case d.err != nil || len(d.files) > 0 || slices.ContainsFunc(d.fileless, m.primaryServes):
		return control.MatchDiffers
	case len(d.fileless) > 0: // the catalog that removes these zones has not been accepted
		return control.MatchUnknown
	}
	return control.MatchSame
}

// primaryServes is false for a zone that is only still here because this server has refused its removal.
func (m *Member) primaryServes(zone string) bool { return !m.Secondary.Dropped(string(apexOf(zone))) }

// checkoutProblems lists the zone files that differ from the primary's.
func (m *Member) checkoutProblems(r *control.Role) (list []problem.Problem) {
	d := m.checkout.result.Load()
	s := m.Settings.Role()
	followsPrimary := s.Term != 0 && s.Phase == role.Following
	if d == nil || !followsPrimary {
		return nil
	}
	if m.servedCatalog() == nil { // it is not known yet which zones the primary has
		return nil
	}
	remedy := "run geodns pull here and on " + s.Primary + ", or update the older files; if this persists, see geodns status there"
	if commit := commitOf(r, r.Self); commit != "" && commit == commitOf(r, s.Primary) {
		remedy = standby.SameCommitRemedy(r.Self, s.Primary)
	}
	add := func(zone, text string) {
		list = append(list, problem.Problem{Code: problem.CheckoutDiffers, Zone: zone, Text: text, Remedy: remedy})
	}
	if d.err != nil {
		add("", d.err.Error())
		return list
	}
	if standby.AwaitsPull(r) { // after every push, the timers fire at different times
		return nil
	}
	for _, f := range d.files {
		if text := f.difference(m.Publisher.Serving(f.apex) != nil); text != "" {
			add(wire.NameString(f.apex), text)
		}
	}
	for _, name := range d.fileless {
		if m.primaryServes(name) {
			add(name, name+" has no file here")
		}
	}
	return list
}

// commitOf returns the commit of a server's checkout, or "" if it is unknown.
func commitOf(r *control.Role, name string) string {
	if i := slices.IndexFunc(r.Servers, func(s control.RoleServer) bool { return s.Name == name }); i >= 0 {
		return r.Servers[i].Commit
	}
	return ""
}

// difference describes a file that did not match in the last comparison, or returns "" if that is outdated.
func (f localFile) difference(served bool) string {
	switch {
	case f.digest == 0:
		return "the file " + f.name + " has errors here"
	case !served:
		return fmt.Sprintf("the file %s is here, but the primary does not serve %s", f.name, wire.NameString(f.apex))
	case f.compared == 0: // the zone has arrived since
		return ""
	}
	return "the file " + f.name + " differs from the one that the primary loaded"
}
