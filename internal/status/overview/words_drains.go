package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
)

func describeDrain(s *survey, x *control.Incident, d *control.Drain, state *drainState) {
	nodes := state.nodes
	x.Headline = s.displayName(d.Name, d.Zone) + " is drained" + s.clock.extent(d) + "."
	x.Detail = "Reason: " + cmp.Or(d.Reason, "none given") + "."
	if d.Token != "" {
		x.Detail += " Set by token " + d.Token + "."
	}
	affected := users("No.", "Other nodes serve them.")
	if at := s.siteNamed(d.Name, d.Zone); at != nil && len(at.movedTo) > 0 {
		affected.Long = sentences("They are served from "+join(at.movedTo)+".", loads(at.movedTo))
	}
	if keepsHosts(nodes) {
		affected = users("Possibly.", "Some clients are still sent there.")
	}
	if text := needsIPv4Text(nodes); text != "" {
		affected = users("Yes, some.", text)
	}
	if failed := where(nodes, (*node).failing); len(failed) > 0 {
		x.Headline += " " + clause(failed, "is", "are") + " also down."
	}
	if state.returning {
		affected = usersOfRecovery()
	} else if state.failure != nil {
		affected = describeImpact(s, state.failure)
	}
	if dead := namesOf(nodes, (*node).deadNames); len(dead) > 0 {
		affected = users("Yes.", noneLive(dead, "no other live node"))
		if allAre(dead, staysOnWorkingNodes) {
			affected = usersOfDrainedChoice()
		}
	}
	cli, on := s.adviser.cliFor(d)
	fix := todo("Cancel the drain"+on+" when you are done.", "", commandOn(cli, "undrain", d, s.drains.zoneFlag(d)))
	if !d.Until.IsZero() {
		hours := fmt.Sprintf("%dh", int(d.Until.Sub(s.Now).Hours())+3)
		fix = todo("Finish by "+s.clock.format(d.Until)+".", "Or extend the drain"+on+", or end it early:",
			commandOn(cli, "drain", d, s.drains.zoneToExtend(d), "--for", hours, "--reason", cmp.Or(d.Reason, "maintenance")),
			fix.Commands[0])
	}
	if s.forRecord {
		x.Advice = []control.Advice{affected, fix}
		return
	}
	notes := roleWarnings(s, d)
	off := control.Advice{Question: control.SwitchOffQuestion}
	off.Short, off.Long = describeSwitchOff(s, d, state)
	if state.obstacle == noObstacle && len(notes) > 0 {
		off.Short = "The nodes, yes; the name server, not yet."
	}
	off.Long = sentences(off.Long, sentences(notes...))
	x.Advice = []control.Advice{affected, off, fix}
}

func describeUnmatchedDrain(s *survey, x *control.Incident, d *control.Drain, retired bool) {
	x.Headline = "The drain of " + d.Name + d.For() + " has no effect."
	x.Detail = "No zone uses that name any more. If it was renamed, drain it by its new name."
	switch {
	case s.drains.mayBeUnavailable(d):
		x.Headline = "The drain of " + d.Name + d.For() + " cannot be checked while a zone is not being served."
		x.Detail = "No other zone uses that name. If it was renamed, drain it by its new name."
		return
	case retired:
		x.Headline = d.Name + " was removed while it was drained."
		x.Detail = "No steered name uses its addresses any more."
	case d.Owner != "":
		x.Detail = "That name does not use it any more."
	}
	x.Brief = control.Brief{Headline: x.Headline, Impact: x.Detail, OmitsDetail: true} // its condition comes before the command
	cli, on := s.adviser.cliFor(d)
	x.Advice = []control.Advice{todo("Cancel this drain"+on+".", "", commandOn(cli, "undrain", d, s.drains.zoneFlag(d)))}
}

// roleWarnings returns a sentence each if the primary, or the only copy of a key, is in a drained site.
func roleWarnings(s *survey, d *control.Drain) (notes []string) {
	r := s.Status.Role
	if r == nil || d.Owner != "" {
		return nil
	}
	elsewhere := func(x control.RoleServer) bool { return !strings.EqualFold(x.Site, d.Name) }
	if strings.EqualFold(r.PrimarySite, d.Name) {
		remedy := "no server at another site is heard"
		if next := successor(r, elsewhere); next != "" {
			remedy = "first run geodns promote on " + next
		}
		notes = append(notes, "The primary, "+r.Primary+", is in this site: "+remedy+".")
	}
	holders := where(r.Servers, func(x control.RoleServer) bool { return x.Keys == control.KeysAll })
	if len(holders) > 0 && !slices.ContainsFunc(holders, elsewhere) {
		notes = append(notes,
			"The only known copy of a signing key is in this site: another site needs a running server with signer: true.")
	}
	return notes
}

// checkTraffic follows every answer that allows switching off.
const checkTraffic = "Check its traffic first: connections may be open, and browsers keep an address for a minute."

// describeSwitchOff answers control.SwitchOffQuestion.
func describeSwitchOff(s *survey, d *control.Drain, state *drainState) (short, long string) {
	e := state.exposure
	doubt := e.doubts.worst()
	until, cached := s.clock.deadline(e.spareExpires), e.spareExpires.After(s.Now)
	ours := "This server's old answers have expired."
	if cached {
		ours = "Old answers may be cached until " + until + "."
	}
	switch state.obstacle {
	case onlyForOneName:
		return "No.", "This drain is only" + d.For() + "."
	case stillSteered:
		return "No.", clause(e.steered, "still points", "still point") + " to it."
	case neededInOutage:
		return "No.", "It may be needed to end the outage."
	case onlyOnThisServer:
		return "No.", "This drain applies only to this name server."
	case answeredElsewhere:
		return "No.", e.elsewhere
	case usedByNoName:
		return "Unknown.", "No steered name uses it."
	case primaryLacksKeys:
		return "Unknown.", "The primary lacks signing keys, so its signed zones may not follow this drain."
	}
	otherFamily := s.drains.missedAddresses(d)
	switch state.obstacle {
	case awaitsSecondary:
		short, long = "Not yet.", doubt.text
	case onlyPrimaryKnows:
		short, long = "Unknown.", "Ask the primary, which monitors the other name servers. "+ours
		if trouble := s.fleet.primaryTrouble(d.Zone); trouble != "" {
			long = "Check the other name servers, because " + trouble + ". " + ours
		}
	case othersInDoubt:
		short, long = "Unknown.", doubt.text+" "+ours
	case stillCached:
		short, long = "Not before "+until+".", "Until then, resolvers may have its addresses cached."
	case notOnRecord:
		short, long = "Unknown.", "Answers from before "+s.clock.format(s.tracer.knownSince)+
			" are not on record, and may have had a longer TTL. Check its traffic."
	case usedUnsteered:
		short, long = "Only if unsteered names can go down.", "Other old answers have expired."
	case siteMayHaveMore:
		short = "Only if the site has no other address in service."
		long = "Old answers with its known addresses have expired."
	case machineMayHaveMore:
		short = "Only if the machine has no other address in service."
		long = "Old answers with " + d.Name + " have expired."
	case hostsStay:
		short, long = "Only if some mail or requests can wait until it is back.", "Other old answers have expired."
	default:
		short = "Yes, since " + s.clock.deadline(due.Later(e.spareExpires, d.From)) + "."
		long = "Old answers have expired."
	}
	long = sentences(long, otherFamily.text(), keptText(state.nodes), e.otherMXText())
	if !state.obstacle.forbidsSwitchOff() {
		long += " " + checkTraffic
	}
	if !state.obstacle.forbidsSwitchOff() && s.Now.Sub(s.tracer.knownSince) < 24*time.Hour {
		long += " Answers from before " + s.clock.format(s.tracer.knownSince) + " are not on record."
	}
	if cached && !d.Until.IsZero() && d.Until.Before(e.spareExpires) {
		long += " The drain ends before that: extend it."
	}
	return short, sentences(long, e.plainText("there"))
}
