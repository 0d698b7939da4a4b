package overview

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/world"
)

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

func (ad *adviser) adviseOnSigning(zone string) control.Advice {
	return todo("Find the cause.", "This shows it, with the remedy:", ad.here().CommandOn("dnssec status", zone))
}

// examineBogus returns one finding for zones. wrongDS is nil if the signer has found the fault.
func examineBogus(s *survey, wrongDS *problem.Problem, zones ...string) finding {
	f := newFinding(kindDNSSECBogus, time.Time{})
	f.Failed = lists.Map(zones, short)
	f.FailedTruncated = len(zones) >= plain.MaxListed
	f.describe = func(x *control.Incident) { describeBogus(s, x, zones[0], wrongDS) }
	return f
}

func describeBogus(s *survey, x *control.Incident, zone string, wrongDS *problem.Problem) {
	fix := s.adviser.adviseOnSigning(zone)
	if wrongDS != nil {
		fix = adviseOnProblem(*wrongDS)
	}
	x.Headline = "DNSSEC validation fails for " + plain.List(x.Failed, 3) + "."
	affected := users("Yes, if the parent has a DS.", "Validating resolvers return SERVFAIL for the zone.")
	x.Advice = []control.Advice{affected, done("It serves the last version that it has.", ""), fix}
}

// findSigningFaults reports the zones that cannot be signed.
func findSigningFaults(s *survey) []finding {
	sum := s.Status.DNSSEC
	if sum == nil || len(sum.Failing) == 0 {
		return nil
	}
	f := newFinding(kindDNSSECFailing, time.Time{})
	f.Failed = lists.Map(sum.Failing, short)
	f.FailedTruncated = len(f.Failed) >= plain.MaxListed
	f.Deadline = sum.MostUrgent.At
	f.deadlineIsNear = s.clock.isNear(sum.MostUrgent)
	f.describe = func(x *control.Incident) { describeSigningFault(s, x, cmp.Or(sum.MostUrgent.Zone, sum.Failing[0])) }
	return []finding{f}
}

func describeSigningFault(s *survey, x *control.Incident, zone string) {
	x.Headline = clause(x.Failed, "is", "are") + " not being signed."
	if x.Deadline.After(s.Now) {
		x.Headline += " The signatures of " + short(zone) + " expire" + onDate(x.Deadline)
	} else if !x.Deadline.IsZero() { // it is not bogus, because no DS record has been seen
		x.Headline += " The signatures of " + short(zone) + " expired" + onDate(x.Deadline)
	}
	affected := users("Not yet.", "But edits, updates and drains are not published. "+
		"Validating resolvers will reject the zone once its signatures expire.")
	x.Advice = []control.Advice{affected, done("It serves the last version that it has.", ""), s.adviser.adviseOnSigning(zone)}
}

// lostKeyFiles reports the keys that the running server can still save.
func lostKeyFiles(s *survey) []control.Incident {
	names := cmp.Or(s.Status.DNSSEC, &control.SigningSummary{}).KeysOnlyInMemory
	if len(names) == 0 {
		return nil
	}
	zones := lists.Map(names, short)
	return []control.Incident{{
		Kind: kindKeyFileLost, Failed: first(zones, plain.MaxListed), FailedTruncated: len(zones) > plain.MaxListed,
		Headline: "A DNSSEC key file of " + plain.List(zones, 3) + " is gone or unreadable.",
		Advice: []control.Advice{
			users("Not yet.", "But a restart may destroy the last copy of the key."),
			done("It signs with the key in its memory.", ""),
			todo("Save the key before any restart.", "This shows how:", s.adviser.here().CommandOn("dnssec status", names[0])),
		},
	}}
}

// waitingKeys reports the zones whose keys cannot advance, because that needs an answer from each entry of fleet.servers.
func waitingKeys(s *survey) []control.Incident {
	peers := where(s.Peers.Peers, func(p control.Peer) bool { return p.Name != "" && !p.Silent.IsZero() })
	silent := lists.Map(peers, func(p control.Peer) string { return p.Name })
	if silent == nil || s.Status.DNSSEC == nil {
		return nil
	}
	in := s.Status.DNSSEC.States
	zones := in[control.KeysPublishing] + in[control.KeysRollAlgorithm] + in[control.KeysRollPublish] + in[control.KeysRollSign]
	if zones == 0 {
		return nil
	}
	return []control.Incident{{
		Kind: kindDNSSECWaiting, Subjects: silent,
		Headline: "Publishing the DNSSEC keys of " + plain.Count(zones, "zone") + " waits for " + join(silent) + ". Signing continues.",
		Advice: []control.Advice{
			users("No.", ""), todo("Bring back "+join(silent)+".", "This lists the zones:", s.CLI.Command("dnssec", "status")),
		},
	}}
}

// signing returns what to add to a zone's state if it is signed.
func signing(w *world.World, name string) string {
	if name != "" {
		if z := w.Zones.Get([]byte(zonefile.Apex(name))); z != nil && z.Zone != nil && z.Zone.Signed() {
			return "; signed"
		}
	}
	return ""
}
