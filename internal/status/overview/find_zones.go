package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// findTableProblems reports the kinds that have their headline in the table.
func findTableProblems(s *survey) (list []finding) {
	for _, name := range slices.Sorted(maps.Keys(s.kinds)) {
		k := s.kinds[name]
		if k.headline == "" {
			continue
		}
		problems := s.problems.listed(k.explains...)
		// A young problem must not join the messages about an older one.
		if lasting := where(problems, func(p problem.Problem) bool { return !s.isYoung(name, p.Since) }); len(lasting) > 0 {
			problems = lasting
		}
		for _, x := range problemIncident(name, headlineOf(s, name), k.affected, problems) {
			if k.patience > 0 {
				x.Since = problem.Oldest(problems).Since
			}
			if name == kindRisky {
				x.onlyNonCritical = s.areNonCritical(zonesOfProblems(problems)...)
			}
			if name == kindPull && failingPulls(s) != nil {
				x.Failed = members(s, func(m control.RoleServer) bool {
					return m.PullFailure != "" && !s.isYoung(name, m.PullSince)
				})
			}
			list = append(list, x)
		}
	}
	return list
}

// problemIncident returns one finding for problems, if there are any.
func problemIncident(kind, headline, affected string, problems []problem.Problem) []finding {
	if len(problems) == 0 {
		return nil
	}
	f := newFinding(kind, time.Time{})
	f.Failed = where(lists.Map(problems, subjectOf), func(subject string) bool { return subject != "" })
	f.FailedTruncated = len(problems) > humanize.MaxListed
	f.describe = func(x *control.Incident) { describeProblems(x, headline, affected, problems) }
	return []finding{f}
}

// subjectOf returns the node, file or zone that a problem is about, or "".
func subjectOf(p problem.Problem) string {
	if p.Code == problem.StoreRefusesChanges { // its zone is only the last that was refused
		return ""
	}
	if p.Code == problem.UpdatesDropped && p.Zone != "" { // a second loss in the zone needs its own message
		return fmt.Sprintf("%s (serial %d)", short(p.Zone), p.Serial)
	}
	return short(cmp.Or(p.Node, p.File, p.Zone))
}

// findEtcdFaults reports that this server cannot use etcd, or one of its servers.
func findEtcdFaults(s *survey) []finding {
	problems := s.problems.listed(problem.EtcdUnusable)
	if r := s.Status.Role; r != nil && r.Takeover != nil && !r.Takeover.Etcd {
		return problemIncident(kindEtcd, "etcd does not answer.", "No. But no server can take over if the primary fails.", problems)
	}
	if r := s.Status.Role; r != nil && r.Takeover != nil && r.Takeover.EtcdRefuses {
		return problemIncident(kindEtcd, "etcd refuses writes.", "No. But the loss of a server can stop changes.", problems)
	}
	return problemIncident(kindEtcdMember, "An etcd server cannot be used.", "No. The others still answer.", problems)
}

// findCheckEdits reports the edited checks that no node passes. One commit can edit many, so they are one incident.
func findCheckEdits(s *survey) []finding {
	problems := s.problems.listed(problem.CheckOnTrial)
	if len(problems) == 0 {
		return nil
	}
	const affected = "No. The edit is not in force, and the previous check decides."
	list := problemIncident(kindCheckEdit, "An edited check in "+short(problems[0].Zone)+" fails on every node.", affected, problems)
	list[0].onlyNonCritical = s.areNonCritical(zonesOfProblems(problems)...)
	return list
}

// findUnsteered reports lost steering. Nothing else would, because such names have no nodes that fail.
func findUnsteered(s *survey) []finding {
	zones := lists.Map(s.Status.Unsteered, func(u control.Unsteered) string { return u.Zone })
	if len(zones) == 0 {
		return nil
	}
	f := newFinding(kindUnsteered, time.Time{})
	f.Hides = s.ids.hiddenWithSteering()
	f.Failed = lists.Map(zones, short)
	f.FailedTruncated = s.Status.UnsteeredAll > len(zones)
	f.onlyNonCritical = s.areNonCritical(zones...)
	f.describe = func(x *control.Incident) { describeUnsteered(s.Status, x) }
	return []finding{f}
}

// maxAliasIncidents limits the targets that get an incident of each kind. The warnings list all of them.
const maxAliasIncidents = 3

// findAliasFaults reports the ALIAS targets that are gone, and those whose look-ups fail.
func findAliasFaults(s *survey) []finding {
	var gone, failing []finding
	targets := cmp.Or(s.Status.Aliases, &control.Aliases{}).Targets
	for i := range targets {
		switch t := &targets[i]; t.State {
		case control.AliasGone:
			f := newFinding(kindAliasGone, t.Since, short(t.Target))
			f.onlyNonCritical = s.areNonCritical(lists.Map(t.Names, s.findZone)...)
			f.describe = func(x *control.Incident) { describeGoneAlias(s, x, t) }
			gone = append(gone, f)
		case control.AliasFailing:
			f := newFinding(kindAliasFailing, t.Since, short(t.Target))
			if len(t.Addresses) == 0 {
				f.effect = missAliasTarget // this skips the patience, because names may get SERVFAIL
			}
			f.describe = func(x *control.Incident) { describeFailingAlias(x, t) }
			failing = append(failing, f)
		}
	}
	return append(firstAliases(s, gone), firstAliases(s, failing)...)
}

// firstAliases limits the incidents of one kind. The last one stands for the rest, so that those are notified too.
func firstAliases(s *survey, list []finding) []finding {
	setLevels(s, list)
	slices.SortStableFunc(list, finding.compare)
	kept := truncateIncidents(list, maxAliasIncidents)
	for _, x := range list[len(kept):] {
		last := &kept[len(kept)-1]
		last.Failed = append(last.Failed, x.Subjects...)
	}
	return kept
}

// findFailingNameServers lists no zones as failed, because each server notices the fault with other zones.
func findFailingNameServers(s *survey) []finding {
	faults := where(s.problems.listed(problem.NameServersFailing), func(p problem.Problem) bool { return !s.problems.isKnownAsBogus(p.Zone) })
	if len(faults) == 0 {
		return nil
	}
	p := problem.Oldest(faults)
	f := newFinding(kindNameServers, p.Since)
	f.unconfirmed = s.problems.lacksSecondOpinion(faults) && !s.isYoung(f.Kind, f.Since)
	f.describe = func(x *control.Incident) { describeFailingNameServers(s, x, p, f.unconfirmed) }
	return []finding{f}
}

// findUnreachableZones gives each zone an incident, so that its open alert does not swallow that of the next.
func findUnreachableZones(s *survey) (list []finding) {
	shared := s.problems.listed(problem.NameServersFailing)
	for _, p := range s.problems.all(problem.DelegationLost) {
		x := examineUnreachable(s, kindDelegationLost, p)
		holdsNameServers := slices.ContainsFunc(shared, func(o problem.Problem) bool { return o.Zone == p.Zone })
		if holdsNameServers && !s.problems.isKnownAsBogus(p.Zone) {
			x.Cause = kindNameServers
		}
		list = append(list, x)
	}
	for _, p := range s.problems.all(problem.ZoneUnresolvable) {
		if !s.problems.isKnownAsBogus(p.Zone) {
			list = append(list, examineUnreachable(s, kindUnresolvable, p))
		}
	}
	return keepWorst(s, append(list, findMisconfiguredZones(s)...))
}

func examineUnreachable(s *survey, kind string, p problem.Problem) finding {
	f := newFinding(kind, p.Since, short(p.Zone))
	f.onlyNonCritical = s.areNonCritical(p.Zone)
	f.describe = func(x *control.Incident) { describeUnreachable(x, p) }
	return f
}

// findBogusZones reports the zones whose signatures have expired, which is the fault of the name servers.
func findBogusZones(s *survey) []finding {
	sum := cmp.Or(s.Status.DNSSEC, &control.SigningSummary{})
	expired := where(sum.Bogus, func(zone string) bool { return !slices.Contains(sum.Misconfigured, zone) })
	if len(expired) == 0 {
		return nil
	}
	return []finding{examineBogus(s, nil, expired...)}
}

// findMisconfiguredZones reports each zone that validating resolvers reject for a reason of its own.
func findMisconfiguredZones(s *survey) (list []finding) {
	addZone := func(zone string, since time.Time, wrongDS *problem.Problem) {
		x := examineBogus(s, wrongDS, zone)
		x.Subjects = x.Failed
		x.Since = since
		x.onlyNonCritical = s.areNonCritical(zone)
		x.Explains = []problem.Code{problem.DelegationDSWrong}
		list = append(list, x)
	}
	fromSigner := cmp.Or(s.Status.DNSSEC, &control.SigningSummary{}).Misconfigured
	since := map[string]time.Time{}
	for _, p := range s.problems.lastingWrongDS() {
		since[p.Zone] = p.Since
		if !slices.Contains(fromSigner, p.Zone) {
			addZone(p.Zone, p.Since, &p)
		}
	}
	for _, zone := range fromSigner {
		addZone(zone, since[zone], nil)
	}
	return list
}

// examineBogus returns one finding for zones. wrongDS is nil if the signer has found the fault.
func examineBogus(s *survey, wrongDS *problem.Problem, zones ...string) finding {
	f := newFinding(kindDNSSECBogus, time.Time{})
	f.Failed = lists.Map(zones, short)
	f.FailedTruncated = len(zones) >= humanize.MaxListed
	f.describe = func(x *control.Incident) { describeBogus(s, x, zones[0], wrongDS) }
	return f
}

// findSigningFaults reports the zones that cannot be signed.
func findSigningFaults(s *survey) []finding {
	sum := s.Status.DNSSEC
	if sum == nil || len(sum.Failing) == 0 {
		return nil
	}
	f := newFinding(kindDNSSECFailing, time.Time{})
	f.Failed = lists.Map(sum.Failing, short)
	f.FailedTruncated = len(f.Failed) >= humanize.MaxListed
	f.Deadline = sum.MostUrgent.At
	f.deadlineIsNear = s.isNear(sum.MostUrgent)
	f.describe = func(x *control.Incident) { describeSigningFault(s, x, cmp.Or(sum.MostUrgent.Zone, sum.Failing[0])) }
	return []finding{f}
}

// findUnrefreshed reports the secondary zones that will expire unless a primary responds. A primary outside
// the fleet sends no message.
func findUnrefreshed(s *survey) []finding {
	copies := unrefreshedCopies(s)
	if len(copies) == 0 {
		return nil
	}
	next := copies[0]
	f := newFinding(kindRefresh, next.FailingSince)
	f.Failed = lists.Map(copies, func(c *control.TransferStatus) string { return short(c.Zone) })
	f.Deadline = next.Expires
	f.deadlineIsNear = s.isNear(expiryOf(next))
	f.describe = func(x *control.Incident) { describeUnrefreshed(s, x, next) }
	return []finding{f}
}

// unrefreshedCopies returns the served secondary zones that need attention, with the most urgent first.
func unrefreshedCopies(s *survey) []*control.TransferStatus {
	if s.problems.listed(staleCodes()...) == nil {
		return nil // listing the copies takes long if there are many
	}
	copies := where(s.Copies(), func(c *control.TransferStatus) bool { return c.Error != "" && c.Expires.After(s.Now) })
	// One zone's brief failure must not worsen the incident of another.
	copies = prefer(copies, func(c *control.TransferStatus) bool {
		return !s.isYoung(kindRefresh, c.FailingSince) || s.isNear(expiryOf(c))
	})
	// No user has made the fleet's catalog.
	copies = prefer(copies, func(c *control.TransferStatus) bool { return c.Zone != s.Catalog })
	slices.SortFunc(copies, func(a, b *control.TransferStatus) int {
		return cmp.Or(expiryOf(a).CriticalFrom().Compare(expiryOf(b).CriticalFrom()), cmp.Compare(a.Zone, b.Zone))
	})
	return copies
}

func expiryOf(c *control.TransferStatus) control.Expiry {
	return control.Expiry{Zone: c.Zone, At: c.Expires, Lifetime: c.Expires.Sub(cmp.Or(c.Confirmed, c.FailingSince))}
}

func (s *survey) isNear(e control.Expiry) bool {
	return !e.At.IsZero() && !s.Now.Before(e.CriticalFrom())
}

func (s *survey) isYoung(kind string, since time.Time) bool {
	return s.kinds[kind].stillWaits(s.Now.Sub(since))
}

// areNonCritical reports whether all zones have "critical: false". That is unknown for a list that may have been cut short.
func (s *survey) areNonCritical(zones ...string) bool {
	areKnown := len(zones) < humanize.MaxListed && !slices.Contains(zones, "")
	return areKnown && s.NonCritical != nil && allAre(zones, s.NonCritical)
}
