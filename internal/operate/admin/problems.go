package admin

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/change/gitdir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
	"geodns/internal/steer/world"
)

// ownersProblems collects the problems of every owner that can fail /readyz. Causes come before their effects.
func (ad *Admin) ownersProblems(scope problem.Scope) []problem.Problem {
	return slices.Concat(
		ad.serverProblems(),
		ad.Store.Problems(),
		ad.Certificates.Problems(),
		ad.Primary.Problems(scope),
		ad.Secondary.Problems(time.Now()),
		ad.Files.Problems(scope),
		ad.Geography.Problems(),
		ad.missingWithZones(),
	)
}

// maxUndos limits the histories that one status reads, because one commit can edit thousands of checks.
const maxUndos = 5

// trialProblems reports the edited checks that no node passes, with the rollback that undoes each.
func (ad *Admin) trialProblems() (list []problem.Problem) {
	for i, t := range ad.Monitor.Trials() {
		p := t.Problem()
		if i < maxUndos {
			if serial, ok := ad.Versions.SerialWith(t.Zone, t.IsPrevious); ok {
				p.Remedy = fmt.Sprintf("revert the edit, or run geodns zone rollback %s %d to undo it and all later changes",
					t.Zone, serial)
			}
		}
		list = append(list, p)
	}
	return list
}

// pullProblems reports this server's failing pull, unless the next pull is expected to end the failure.
func (ad *Admin) pullProblems() []problem.Problem {
	git := gitdir.Observe(ad.Settings.Config().Zones)
	if ad.Member != nil && ad.Member.Standby.NextPullMaySucceed() {
		return nil
	}
	return git.Problems()
}

// addProblems adds all problems to a status that is otherwise complete.
func (ad *Admin) addProblems(s *control.Status) {
	var signing []problem.Problem
	s.DNSSEC, signing = ad.Keys.Summary()
	w := ad.World.Load()
	list := slices.Concat(
		ad.MountProblems(),
		ad.Judge.Problems(),
		ad.Member.Problems(),
		signing,
		ad.ownersProblems(problem.WithWarnings),
		ad.Aliases.Problems(),
		ad.Fleet.Status().Problems,
		ad.routeProblems(),
		ad.Monitor.TLSAProblems(w),
		ad.Monitor.KeptFaults(),
		ad.Monitor.CertificateProblems(time.Now()),
		ad.clients.problems(time.Now(), ad.isKnownSource),
		unmatchedTags(w),
		ignoredTags(w),
		vacantPolicies(w),
		unknownBackups(w),
		ad.StatusFiles.Problems(),
		ad.Settings.Config().PublicChildren(w.Apexes),
		ad.API.Problems(),
		ad.Notifications.Problems(),
		ad.Settings.Config().ExposedSecrets(),
		ad.pullProblems(),
		partialLoads(s.Fleet, s.Nodes.Loads),
		ad.trialProblems(),
	)
	for _, u := range s.Unsteered {
		list = append(list, problem.Problem{Code: problem.Unsteered, Zone: u.Zone, Text: u.Reason})
	}
	for _, x := range s.XDP {
		if x.Problem != "" {
			list = append(list, problem.Problem{
				Code: problem.XDPUnavailable, Text: "AF_XDP is not in use on " + x.Interface + ": " + x.Problem,
			})
		}
	}
	s.Problems = problem.Arrange(list)
	s.Reasons, s.Warnings = problem.Lines(s.Problems)
}

// Reasons explains why the server is degraded, for /readyz.
func (ad *Admin) Reasons() []string {
	reasons, _ := problem.Lines(problem.Arrange(ad.ownersProblems(problem.OnlyUnready)))
	return reasons
}

// Notes returns the warnings that /readyz shows. They don't fail it: otherwise, losing a primary would
// take all of its secondaries out of service at once.
func (ad *Admin) Notes() (notes []string) {
	for _, p := range ad.Secondary.Problems(time.Now()) {
		if p.Code == problem.PrimaryLost {
			notes = append(notes, p.String())
		}
	}
	return notes
}

// serverProblems lists the problems of the process, its sockets and its network.
func (ad *Admin) serverProblems() (list []problem.Problem) {
	if err := ad.Health(); err != nil {
		list = append(list, problem.Problem{
			Code: problem.NotServing, Text: err.Error(), Remedy: "if this lasts, restart the server", Unready: true,
		})
	}
	failure, stuck := ad.UpgradeFailure()
	if stuck {
		list = append(list, problem.Problem{
			Code: problem.ResumeFailed, Text: "cannot resume after a failed upgrade", Unready: true,
			Remedy: "repair the cause that the log gives at resume-failed; the server keeps trying",
		})
	}
	if failure != "" {
		list = append(list, problem.Problem{
			Code: problem.UpgradeFailed, Text: failure, Remedy: "repair the cause, then run geodns upgrade again",
		})
	}
	if i := ad.Isolation(); i != nil && i.Isolated {
		list = append(list, i.Problem())
	}
	if err := ad.Server.DnstapErr(); err != nil {
		list = append(list, problem.Problem{
			Code: problem.QueryLogFailed, Text: "cannot write the query log: " + err.Error(),
			Remedy: "check the disk and the permissions, or the collector; the server keeps trying",
		})
	}
	return append(list, ad.Server.BalancerProblems()...)
}

// missingWithZones lists the zones referenced by with= that are missing or not permitted. Failover names
// that depend on such a zone return SERVFAIL.
func (ad *Admin) missingWithZones() (list []problem.Problem) {
	missing := map[string]string{} // maps each missing zone to the first zone that needs it
	for s := range ad.World.Load().Zones.Each {
		if s.Steering == nil || s.Steering.Program == nil {
			continue
		}
		for i, apex := range s.Steering.With() {
			if s.Steering.CompiledWith(i) == nil && missing[string(apex)] == "" {
				missing[string(apex)] = wire.NameString(s.Apex())
			}
		}
	}
	for _, apex := range slices.Sorted(maps.Keys(missing)) {
		name, user := wire.NameString([]byte(apex)), missing[apex]
		p := problem.Problem{
			Code: problem.WithZoneMissing, Zone: user, Unready: true,
			Text: "zone " + name + " is not served here, but zone " + user + " needs it (with=" +
				name + "): failover names return SERVFAIL",
			Remedy: `add the missing zone to the "secondary" section`,
		}
		if ad.Publisher.Serving([]byte(apex)) != nil {
			p.Code = problem.WithZoneRefused
			p.Text = "zone " + user + " may not use zone " + name + " (with=" + name +
				") because its primaries are not allowed to transfer that zone: its failover names return SERVFAIL"
			p.Remedy = `if you control both zones, set "shared: true" for ` + name + ` in the "zone" section`
		}
		list = append(list, p)
	}
	return list
}

// unmatchedTags lists the steering tags in w that match no client.
func unmatchedTags(w *world.World) (list []problem.Problem) {
	texts := advice.Unmatched(func(yield func(*steer.Program) bool) {
		for s := range w.Zones.Each {
			if s.Steering != nil && s.Steering.Program != nil && !yield(s.Steering.Program) {
				return
			}
		}
	})
	for _, text := range texts {
		list = append(list, problem.Problem{Code: problem.TagUnmatched, Text: text})
	}
	return list
}

// ignoredTags lists steering tags that have no effect: one policy's for each zone, and those
// of sites and nodes.
func ignoredTags(w *world.World) (list []problem.Problem) {
	var idle advice.IdleDeclarations
	var found []*steer.Problem
	for s := range w.Zones.Each {
		if s.Steering == nil {
			continue
		}
		idle.Add(s.Steering.Program)
		if p := s.Steering.IgnoredTag(); p != nil {
			found = append(found, p)
		}
	}
	for _, p := range append(found, idle.Problems()...) {
		list = append(list, problem.Problem{Code: problem.TagIgnored, Text: p.Error()})
	}
	slices.SortFunc(list, func(a, b problem.Problem) int { return strings.Compare(a.Text, b.Text) })
	return list
}

// vacantPolicies lists the policies whose records are gone, or not there yet.
func vacantPolicies(w *world.World) (list []problem.Problem) {
	for s := range w.Zones.Each {
		if s.Steering == nil {
			continue
		}
		for _, p := range s.Steering.Vacancies() {
			text := wire.NameString(p.Owner) + " is idle: " + p.Text
			list = append(list, problem.Problem{Code: problem.PolicyIdle, Zone: wire.NameString(s.Apex()), Text: text, Remedy: p.Remedy})
		}
	}
	return list
}

// unknownBackups lists the MX policies that do not say what their backups do with mail.
func unknownBackups(w *world.World) (list []problem.Problem) {
	for s := range w.Zones.Each {
		if s.Steering == nil {
			continue
		}
		for _, r := range s.Steering.Rules() {
			if r.BackupMayBounce() {
				list = append(list, problem.Problem{
					Code: problem.MXBackupUnknown, Zone: wire.NameString(s.Apex()),
					Text: r.SteerName + ": " + advice.BackupText, Remedy: advice.BackupRemedy,
				})
			}
		}
	}
	slices.SortFunc(list, func(a, b problem.Problem) int { return strings.Compare(a.Text, b.Text) })
	return list
}
