package overview

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// cacheSlack is added to the expiry of answers, because a program acts on the result at once. Resolvers count
// TTLs in whole seconds, and from the arrival of the answer.
const cacheSlack = 2 * time.Second

// SwitchOff answers control.SwitchOffQuestion for a site or node, as the incidents of its drains do. zone
// is empty or in lower case with the trailing dot.
func SwitchOff(in *Input, zone, name string) control.SwitchOff {
	earlier := *in
	earlier.Now = in.Now.Add(-cacheSlack)
	s := newSurvey(&earlier)
	out := switchOff(s, zone, name)
	if out.Safe || !out.Drained {
		return out
	}
	if off := s.fleet.silentSecondaries(); off != nil && !s.fleet.mayBeCutOff() {
		silent := lists.Map(off, func(x absentee) string { return x.label })
		s = s.without(off)
		rest := switchOff(s, zone, name)
		out.Silent, out.SafeWithoutSilent = silent, rest.Safe
		out.Condition = rest.Condition
		out.Why += " Apart from " + join(silent) + ": " + rest.Why
	}
	return out
}

func switchOff(s *survey, zone, name string) control.SwitchOff {
	all := where(s.Status.Nodes.Drains, func(d control.Drain) bool {
		inZone := zone == "" || d.Zone == "" || d.Zone == zone
		return d.Name == name && d.Owner == "" && !d.Unmatched && inZone
	})
	if len(all) == 0 {
		return control.SwitchOff{Why: name + " is not drained. The drain has ended, or was cancelled."}
	}
	// In each zone, the oldest drain proves the most.
	slices.SortStableFunc(all, func(a, b control.Drain) int { return a.From.Compare(b.From) })
	out := control.SwitchOff{Drained: true, Why: "The drain starts at " + s.clock.format(all[0].From) + "."}
	seen := map[string]bool{}
	for _, d := range where(all, func(d control.Drain) bool { return d.Active }) {
		if seen[d.Zone] || seen[""] {
			continue
		}
		seen[d.Zone] = true
		nodes, sites := s.drains.drained(&d)
		short, long, proof := canSwitchOff(s, &d, nodes, sites)
		out.Safe = proof != unproven
		out.Why = short + " " + long
		if !out.Safe {
			out.Condition = ""
			break
		}
		if proof == provenWithCondition {
			out.Condition = out.Why
		}
		out.Why = cmp.Or(out.Condition, out.Why) // a yes for one zone must not hide the condition of another
	}
	return out
}

// checkTraffic follows every answer that allows switching off.
const checkTraffic = "Check its traffic first: connections may be open, and browsers keep an address for a minute."

// drainProof says whether a drain has done all that it can.
type drainProof uint8

const (
	unproven            drainProof = iota
	provenWithCondition            // the operator must check something that the server cannot
	proven
)

// canSwitchOff answers whether clients can still be sent to drained nodes.
func canSwitchOff(s *survey, d *control.Drain, nodes []*node, sites []*site) (short, long string, proof drainProof) {
	names := namesUsing(nodes, sites...)
	e := s.tracer.exposure(withDrainedAddress(d, nodes), sites...)
	inFleet := s.poll.askFleet(&e, &e.spareExpires, drainKey(d, nodes),
		"has not confirmed the drain. It may not have it yet, or serve other zones")
	doubt := e.doubts.worst()
	until, cached := s.clock.deadline(e.spareExpires), e.spareExpires.After(s.Now)
	ours := "This server's old answers have expired."
	if cached {
		ours = "Old answers may be cached until " + until + "."
	}
	switch {
	case d.Owner != "":
		return "No.", "This drain is only" + d.For() + ".", unproven
	case len(e.steered) > 0:
		return "No.", clause(e.steered, "still points", "still point") + " to it.", unproven
	case len(namesOf(nodes, (*node).deadNames)) > 0:
		return "No.", "It may be needed to end the outage.", unproven
	case d.Isolated || (!d.Primary && slices.ContainsFunc(names, func(n *name) bool { return n.inputs.Copy })):
		return "No.", "This drain applies only to this name server.", unproven
	case e.byOthers():
		return "No.", e.elsewhere, unproven
	case len(names) == 0:
		return "Unknown.", "No steered name uses it.", unproven
	case s.Status.Role.PrimaryLacksKeys():
		return "Unknown.", "The primary lacks signing keys, so its signed zones may not follow this drain.", unproven
	}
	otherFamily := s.drains.missedAddresses(d)
	switch {
	case doubt.rank == secondaryLate:
		short, long = "Not yet.", doubt.text
	case d.Primary && !inFleet && s.fleet.primaryTrouble(d.Zone) != "":
		short, long = "Unknown.", "Check the other name servers, because "+s.fleet.primaryTrouble(d.Zone)+". "+ours
	case d.Primary && !inFleet:
		short, long = "Unknown.", "Ask the primary, which monitors the other name servers. "+ours
	case doubt.rank != noDoubt:
		short, long = "Unknown.", doubt.text+" "+ours
	case cached:
		short, long = "Not before "+until+".", "Until then, resolvers may have its addresses cached."
	case s.tracer.unrecorded(d):
		short, long = "Unknown.", "Answers from before "+s.clock.format(s.tracer.knownSince)+
			" are not on record, and may have had a longer TTL. Check its traffic."
	case len(e.plain) > 0:
		short, long = "Only if unsteered names can go down.", "Other old answers have expired."
	case otherFamily.addrs != nil && len(sites) > 0 && !s.nodeLabels[d.Name]:
		proof = provenWithCondition
		short = "Only if the site has no other address in service."
		long = "Old answers with its known addresses have expired."
	case otherFamily.addrs != nil:
		proof = provenWithCondition
		short = "Only if the machine has no other address in service."
		long = "Old answers with " + d.Name + " have expired."
	case keepsHosts(nodes), len(e.withOtherMX) > 0:
		proof = provenWithCondition
		short, long = "Only if some mail or requests can wait until it is back.", "Other old answers have expired."
	default:
		proof = proven
		short = "Yes, since " + s.clock.deadline(due.Later(e.spareExpires, d.From)) + "."
		long = "Old answers have expired."
	}
	long = sentences(long, otherFamily.text(), keptText(nodes), e.otherMXText())
	if proof != unproven {
		long += " " + checkTraffic
	}
	if proof != unproven && s.Now.Sub(s.tracer.knownSince) < 24*time.Hour {
		long += " Answers from before " + s.clock.format(s.tracer.knownSince) + " are not on record."
	}
	if cached && !d.Until.IsZero() && d.Until.Before(e.spareExpires) {
		long += " The drain ends before that: extend it."
	}
	return short, sentences(long, e.plainText()), proof
}
