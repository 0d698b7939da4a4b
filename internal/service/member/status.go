package member

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/cluster/standby"
	"geodns/internal/control"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
)

// silentAfter is how long the primary may be unheard before that is a problem. A restart takes less.
const silentAfter = 10 * time.Second

// statusReader describes the role, and collects the parts' problems.
type statusReader struct {
	Settings *settings.Current
	Store    *persist.Store
	Standby  *standby.Tracker
	Fleet    *fleet.Fleet

	keeper   *role.RoleKeeper
	takeover *takeover // nil without fleet.etcd
	signers  *signers
	checkout *checkout
	exports  *exports
	notices  *notices
	drains   *drainReview
	builtIn  *builtInEtcd
}

// describeRole returns who the primary is, and the state of each member.
func (sr *statusReader) describeRole() *control.Role {
	v := sr.keeper.View()
	f := fleetOf(sr.Settings)
	r := &control.Role{
		Self: f.Self, Primary: v.Primary, Term: v.Term, Phase: string(v.Phase), Since: v.Since, Former: v.Former, Replaced: v.Replaced,
		HeardBy: append([]string{}, v.HeardBy...), LastHeard: v.PrimaryHeard, Takeover: sr.builtIn.takeoverStatus(),
		RelayCommands: f.RelayCommands,
	}
	keys := sr.signers.keysOfMembers()
	reports := sr.signers.keyReports()
	for _, s := range f.Servers {
		heard := s.Name == f.Self || hearsDirectly(v, s.Name)
		if s.Name == v.Primary {
			r.PrimarySite = s.Site
			r.Heard = heard
		}
		r.Servers = append(r.Servers, control.RoleServer{
			Name: s.Name, Site: s.Site, Address: s.Address.String(), Fleet: s.Fleet.String(),
			Signer: s.Signer, Heard: heard, Keys: keys[s.Name], Phase: string(phaseOf(v, s.Name, f.Self)),
			SendsKeys: reports[s.Name].Sends,
		})
	}
	if r.Heard {
		r.LastHeard = time.Now()
	}
	sr.Standby.Describe(r)
	sr.takeover.markUnable(r)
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
	return hearsDirectly(v, v.Primary) || v.Primary == fleetOf(m.Settings).Self
}

// hearsDirectly reports whether a member's reports arrive without a relay. A relay carries no transfers.
func hearsDirectly(v role.View, name string) bool {
	report, heard := v.Heard[name]
	return heard && !report.Relayed
}

// collectProblems returns the problems of all parts.
func (sr *statusReader) collectProblems() []problem.Problem {
	r := sr.describeRole()
	return slices.Concat(
		sr.takeover.problems(r, sr.roleProblems(r)),
		sr.signers.problems(r),
		sr.signers.leftKeys(r),
		sr.checkout.problems(r),
		standby.Problems(r),
		sr.Standby.TakeoverProblems(),
		sr.exports.problems(problem.Exported, "this server"),
		sr.notices.problems(),
		sr.rehearsalProblems(),
		sr.drains.problems(r),
	)
}

// roleProblems says why no primary accepts changes, as far as this server can tell.
func (sr *statusReader) roleProblems(r *control.Role) []problem.Problem {
	v := sr.keeper.View()
	silence := time.Since(r.LastHeard)
	waiting := v.Phase.Compares()
	checkFirst := ""
	if len(r.Servers) == 2 && r.HearsNoOther() {
		checkFirst = "first check the other server's site from outside, because only the link may be cut; "
	}
	var p problem.Problem
	switch {
	case r.Term == 0:
		p = problem.Problem{
			Code: problem.NoPrimary, Text: "there is no primary yet, so zone files and updates are not accepted",
		}.Advise("on one server, run", "geodns promote")
	case waiting && v.Obstacle != nil:
		p = problem.Problem{
			Code: problem.PrimaryWaiting, Text: "this primary holds updates, zone files and new keys: " + oneLine(v.Obstacle),
		}.Advise("repair that; only if you cannot, stop that server, and on this one, run", "geodns promote --force")
	case waiting && time.Since(v.Since) > role.HeardFor:
		p = problem.Problem{
			Code: problem.PrimaryWaiting,
			Text: "this primary holds updates, zone files and new keys until it hears another server, which may have been promoted",
		}.Advise(checkFirst+"start or reconnect another server; only if none was promoted, and this store is not from a backup, on this server, run",
			"geodns promote --force")
	case r.Heard || silence < silentAfter || sr.isRestarting(r.Primary):
		return nil
	case len(r.HeardBy) > 0:
		p = problem.Problem{
			Code: problem.PrimaryCutOff,
			Text: fmt.Sprintf("this server has not heard the primary %s for %s, but it reaches %s",
				r.Primary, humanize.Age(silence), strings.Join(r.HeardBy, ", ")),
			Remedy: "repair the network between the two",
		}
	default:
		p = problem.Problem{
			Code: problem.PrimarySilent,
			Text: fmt.Sprintf("the primary %s has not been heard for %s, so zones cannot be changed", r.Primary, humanize.Age(silence)),
		}.Advise(checkFirst+"if the primary will not return soon, on one server, run", "geodns promote")
	}
	return []problem.Problem{p}
}

// isRestarting reports whether a planned stop explains why a server reports no role. A server that returns is heard in
// the fleet while it still loads its zones.
func (sr *statusReader) isRestarting(name string) bool {
	isHeard := func(x fleet.Server) bool { return x.Name == name && x.Heard && !x.Relayed }
	return sr.Fleet.IsStopped(name) || (sr.Fleet.WasOffLately(name) && slices.ContainsFunc(sr.Fleet.Status().Servers, isHeard))
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
