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

// bogusZones reports the zones whose signatures have expired, which is the fault of the name servers.
func bogusZones(s *survey) []control.Incident {
	sum := cmp.Or(s.Status.DNSSEC, &control.SigningSummary{})
	expired := where(sum.Bogus, func(zone string) bool { return !slices.Contains(sum.Misconfigured, zone) })
	if len(expired) == 0 {
		return nil
	}
	return []control.Incident{describeBogus(s.adviseOnBogus(expired[0]), expired...)}
}

// misconfiguredZones reports each zone that validating resolvers reject for a reason of its own.
func misconfiguredZones(s *survey) (list []control.Incident) {
	addZone := func(zone string, since time.Time, fix control.Advice) {
		x := describeBogus(fix, zone)
		x.Subjects = x.Failed
		x.Since = since
		x.Level = s.capLevel(zone, control.LevelCritical)
		x.Explains = []problem.Code{problem.DelegationDSWrong}
		list = append(list, x)
	}
	fromSigner := cmp.Or(s.Status.DNSSEC, &control.SigningSummary{}).Misconfigured
	since := map[string]time.Time{}
	for _, p := range s.lastingWrongDS() {
		since[p.Zone] = p.Since
		if !slices.Contains(fromSigner, p.Zone) {
			addZone(p.Zone, p.Since, adviseOnProblem(p))
		}
	}
	for _, zone := range fromSigner {
		addZone(zone, since[zone], s.adviseOnBogus(zone))
	}
	return list
}

func (s *survey) adviseOnBogus(zone string) control.Advice {
	return todo("Find the cause.", "This shows it, with the remedy:", s.here().CommandOn("dnssec status", zone))
}

func describeBogus(fix control.Advice, names ...string) control.Incident {
	zones := lists.Map(names, short)
	return control.Incident{
		Kind: kindDNSSECBogus, Failed: zones, FailedTruncated: len(zones) >= plain.MaxListed,
		Headline: "DNSSEC validation fails for " + plain.List(zones, 3) + ".",
		Advice: []control.Advice{
			users("Yes, if the parent has a DS.", "Validating resolvers return SERVFAIL for the zone."),
			done("It serves the last version that it has.", ""),
			fix,
		},
	}
}

// signingFaults reports the zones that cannot be signed.
func signingFaults(s *survey) (list []control.Incident) {
	sum := s.Status.DNSSEC
	if sum == nil {
		return nil
	}
	if zones := lists.Map(sum.Failing, short); len(zones) > 0 {
		next := sum.MostUrgent
		x := control.Incident{
			Kind: kindDNSSECFailing, Failed: zones, FailedTruncated: len(zones) >= plain.MaxListed,
			Headline: clause(zones, "is", "are") + " not being signed.",
			Advice: []control.Advice{
				users("Not yet.", "But edits, updates and drains are not published. "+
					"Validating resolvers will reject the zone once its signatures expire."),
				done("It serves the last version that it has.", ""),
				todo("Find the cause.", "This shows it, with the remedy:",
					s.here().CommandOn("dnssec status", cmp.Or(next.Zone, sum.Failing[0]))),
			},
		}
		if next.At.After(s.Now) {
			s.setDeadline(&x, next, "The signatures of "+short(next.Zone)+" expire")
		} else if !next.At.IsZero() { // it is not bogus, because no DS record has been seen
			s.setDeadline(&x, next, "The signatures of "+short(next.Zone)+" expired")
		}
		list = append(list, x)
	}
	return list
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
			todo("Save the key before any restart.", "This shows how:", s.here().CommandOn("dnssec status", names[0])),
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
