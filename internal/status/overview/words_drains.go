package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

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
	if staying := where(namesUsing(nodes), func(n *name) bool { return n.census.ServesDespiteDrain }); d.Local && len(staying) > 0 {
		affected = users("No.", clause(staying, "stays", "stay")+" at the active choice, because a local drain moves no sticky failover.")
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
	if !state.obstacle.forbidsSwitchOff() && len(notes) > 0 {
		off.Long = sentences(sentences(notes...), "For the nodes, the answer is yes"+strings.TrimPrefix(off.Short, "Yes"), off.Long)
		off.Short = "No, only the nodes."
	} else {
		off.Long = sentences(off.Long, sentences(notes...))
	}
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
