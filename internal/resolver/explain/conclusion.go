package explain

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
)

// conclude says in one sentence what the client gets. The rest of r must be complete.
func (e *explainer) conclude(r *Report) string {
	name := nameInSentence(r.Question.Name)
	switch {
	case r.Zone == nil:
		return "This server has no zone for " + name + "."
	case !e.admitted():
		return "The zone " + nameInSentence(r.Zone.Name) + " is hidden from this client, because the client is not in its query-allow."
	case e.trace.Omitted != nil:
		return "This client gets only an alias, and its resolver then asks for " + nameInSentence(wire.NameString(e.trace.Omitted)) + "."
	case len(r.Choices) > 0:
		return e.steeredConclusion(r)
	case e.outcome == resolver.Referral && e.asked.Sample:
		return "Other name servers answer for " + name + ", so every client gets a referral."
	case e.outcome == resolver.Referral:
		return "Other name servers answer for " + name + ", so this client gets a referral."
	case r.Answer.Rcode != "NOERROR":
		return fmt.Sprintf("Every client gets %s for %s.", r.Answer.Rcode, name)
	case len(r.Answer.Answer) == 0:
		return fmt.Sprintf("This server has no %s records for %s.", r.Question.Type, name)
	}
	return "Every client gets the same answer for " + name + "."
}

// admitted reports whether the zone's query-allow, if there is one, lets the client ask.
func (e *explainer) admitted() bool {
	return e.asked.Sample || e.trace.Zone == nil || e.trace.Zone.Access.Admits(e.asked.Client)
}

func nameInSentence(name string) string { return cmp.Or(strings.TrimSuffix(name, "."), "the root") }

// steeredConclusion is the conclusion on a response for which a policy made a choice. The response decides first, because a
// fallback, a later alias or a missing signature can overrule any choice.
func (e *explainer) steeredConclusion(r *Report) string {
	const gets = "This client gets "
	last := &e.trace.Choices[len(e.trace.Choices)-1]
	end := e.trace.Path[len(e.trace.Path)-1].Name
	endName := nameInSentence(wire.NameString(end))
	switch e.outcome {
	case resolver.NoWriter:
		return gets + "SERVFAIL, because no writable node was found."
	case resolver.BadPolicy:
		return gets + "SERVFAIL, because this server cannot use the failover policy."
	case resolver.NoListedSite:
		return gets + "SERVFAIL, because no record can be returned at the sites that its map record allows."
	case resolver.NoSignature:
		return gets + "SERVFAIL, because this server cannot sign the steered answer."
	case resolver.Unresolved:
		return gets + "SERVFAIL, because the addresses of an ALIAS are not known yet."
	case resolver.NXDomain:
		return gets + "NXDOMAIN, because its alias leads to " + endName + ", which does not exist."
	case resolver.Loop:
		return gets + "only aliases, because their chain loops or is too long."
	case resolver.NoData:
		what := "an empty answer"
		if len(r.Answer.Answer) > 0 {
			what = "only an alias"
		}
		if !e.steered(end) && last.Use != resolver.ForLastResort {
			return gets + what + ", because " + endName + " has no " + r.Question.Type + " records."
		}
		if r.Choices[len(r.Choices)-1].overIPv4 {
			return gets + what + ", because no eligible AAAA record is live, and the fallback would take it from nodes that work over IPv4."
		}
		if last.Result.Stage.IsEmpty() {
			return gets + what + ", because no eligible " + wire.TypeString(last.Type) + " record is live."
		}
		return gets + what + ", because no node is live and the fallback has no " + r.Question.Type + " record."
	}
	if r.Answer.Rcode != "NOERROR" {
		return gets + r.Answer.Rcode + "."
	}
	return e.recordsConclusion(r)
}

// recordsConclusion is the conclusion on a steered response that has records.
func (e *explainer) recordsConclusion(r *Report) string {
	// The last policy in a chain of aliases chooses the records. Choices for its fallback or for hints come after it.
	last := len(r.Choices) - 1
	for last >= 0 && e.trace.Choices[last].Use != resolver.ForAnswer {
		last--
	}
	switch {
	case last < 0 && r.Choices[0].Hint:
		return e.hintsConclusion(r)
	case last < 0:
		return "This client gets the fallback, because the policy has no records."
	case e.tableMissing:
		return "This client gets records without steering, because the signatures of the steered answer are missing or have expired."
	case e.unfiltered(&e.trace.Choices[last]):
		return "This client gets all " + r.Choices[last].Type + " records, because a signed zone cannot filter this many."
	case last > 0:
		c := &r.Choices[last]
		return "This client is steered to " + nameInSentence(c.Owner) + ", where it gets " + c.Diagram().result() + "."
	}
	return "This client gets " + r.Choices[0].Diagram().result() + "."
}

func (e *explainer) unfiltered(c *resolver.Choice) bool {
	tables := e.trace.Zone.Steering.Signatures
	return tables != nil && tables.Unfiltered(c.Rule)
}

// hintsConclusion is the conclusion on HTTPS or SVCB records, which are returned whatever is chosen for their address hints.
func (e *explainer) hintsConclusion(r *Report) string {
	gets := "This client gets the " + r.Question.Type + " records"
	if e.asked.Type == wire.TypeANY {
		gets = "This client gets the records"
	}
	if !slices.ContainsFunc(e.reply.Answer, hasHints) {
		return gets + " without address hints, because steering found no address to return."
	}
	result := r.Choices[0].Diagram().result()
	for i := range r.Choices {
		choseOwnRecords := e.trace.Choices[i].Result.Stage.HasOwnRecords()
		if !choseOwnRecords || r.Choices[i].Diagram().result() != result {
			return gets + ", with address hints adjusted by steering."
		}
	}
	return gets + " with address hints for " + result + "."
}

// hasHints reports whether s has an HTTPS or SVCB record with an ipv4hint or ipv6hint.
func hasHints(s wire.Set) bool {
	if s.Type != wire.TypeHTTPS && s.Type != wire.TypeSVCB {
		return false
	}
	for data := range wire.Records(s.Records) {
		_, params := wire.Service(data)
		for one, rest := wire.NextServiceKey(params); one != nil; one, rest = wire.NextServiceKey(rest) {
			if key := binary.BigEndian.Uint16(one); key == wire.KeyIPv4Hint || key == wire.KeyIPv6Hint {
				return true
			}
		}
	}
	return false
}

// result names what a choice with records or a fallback returns, and says why.
func (d *Diagram) result() string {
	var names []string
	for _, l := range d.Lanes {
		if l.End == Chosen {
			names = append(names, l.Name)
		}
	}
	chosen := humanize.Join(names, "and")
	if len(names) > 3 {
		chosen = humanize.List(names, 2)
	}
	only := ""
	if d.Map != nil && d.Map.Only {
		only = " at the sites that its map record allows"
	}
	if d.manualStep != "" {
		only = " at the active choice; with failover=manual, only geodns failback moves clients"
	}
	if d.Stage == "last-resort" {
		return "the fallback, because no node is live" + only
	}
	if len(names) == 0 {
		return "the default " + d.Type + ", because no site was chosen"
	}
	if d.Widened != "" {
		return chosen + d.widenedWhy
	}
	switch d.Stage {
	case "partly-live":
		return chosen + ", which works in part, because no eligible node is live" + only
	case "reached":
		return chosen + ", which is down but still responds, because no eligible node is live" + only
	case "held", "as-if-live":
		return chosen + ", although no eligible node is live" + only
	case "as-if-undrained":
		return chosen + " despite a drain, because no alternative is available" + only
	}
	return chosen + d.reason()
}

// reason returns the end of the conclusion on a choice that needed no fallback. The choice must have a lane.
func (d *Diagram) reason() string {
	for _, l := range d.Lanes {
		for _, it := range l.in["live"] {
			answered := slices.ContainsFunc(l.Records(), func(x Item) bool { return x.Name == it.Name })
			if it.Kept != "" && answered {
				return "; " + nameInSentence(it.Name) + " is kept, because " + it.Kept
			}
		}
	}
	first := d.Lanes[0]
	switch {
	case d.manualStep != "":
		return ", the active failover step"
	case d.bypassed != "":
		return ", because the active choice, " + d.bypassed + ", has no live " + d.Type + " record"
	case d.Policy == "nearest" && len(d.Ranking) == 0:
		return ", because its location is unknown"
	case len(d.preference()) == 0:
		if i := slices.IndexFunc(d.Lanes, func(l *Lane) bool { return l.cause != "" }); i >= 0 {
			return "; " + d.Lanes[i].Name + " " + d.Lanes[i].cause
		}
		return ", regardless of its location"
	case first.cause != "":
		return ", because " + first.Name + " " + first.cause
	case len(d.Ranking) == 0:
		return ", the active failover step" // programs may compare the JSON field verdict
	case first.End != Chosen || d.Ranking[0].Basis == ByNothing:
		return ", the best remaining site"
	case d.Map != nil && d.Ranking[0].Basis == ByMap:
		return ", because it matches " + cmp.Or(d.Map.Selector, "the default record") + " in map " + d.Map.Name
	case d.Ranking[0].Basis == ByDistance:
		return ", the nearest site"
	}
	return ", because it matches " + d.Ranking[0].By
}
