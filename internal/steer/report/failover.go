package report

import (
	"cmp"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
)

// Answers returns the current fallback stage and candidate addresses for an address family. c may
// be any idle Chooser.
func Answers(b *steer.LiveProgram, r *steer.Rule, f steer.Family, v *health.Verdicts, c *steer.Chooser) (steer.Stage, []netip.Addr) {
	return listCandidates(&steer.Inputs{LiveProgram: b, Verdicts: v, NoClient: true}, r, f, c)
}

func listCandidates(m *steer.Inputs, r *steer.Rule, f steer.Family, c *steer.Chooser) (steer.Stage, []netip.Addr) {
	var t steer.Trace
	c.Reset()
	stage := c.Address(m, r, f, &t).Stage
	if !stage.HasOwnRecords() {
		return stage, nil
	}
	var out []netip.Addr
	for _, i := range t.Candidates {
		out = append(out, m.Member(r, f, int(i)).Addr)
	}
	return stage, slices.Clip(out)
}

// SwitchCondition describes, for status output, what would make the failover switch to another step.
func SwitchCondition(r *steer.Rule, s *steer.FailoverState) string {
	switch {
	case s.Link == failoversync.Connecting:
		return "waiting for the primary"
	case s.Link == failoversync.Connected && s.Ahead:
		return "reporting this decision to the primary"
	case s.ByHand && s.Link != failoversync.Lost:
		return "switches only if you run geodns failback (failover=manual)"
	case s.Link == failoversync.Connected && s.Follows:
		return "follows the primary"
	case s.Outnumbered:
		return "this server hears fewer than half of the sites: check from outside that it is not cut off; " +
			"switches only if you run geodns failback --to SITE" + localFlag(s) + " here"
	case s.Follows:
		return "primary unreachable: check its site from outside; switches only if you run geodns failback --local here"
	case s.Link == failoversync.Lost, s.Link == failoversync.Connected:
		return "primary unreachable: " + trigger(r, s)
	}
	return trigger(r, s)
}

// localFlag returns a space and the flag that keeps a secondary from passing a command to its primary.
func localFlag(s *steer.FailoverState) string {
	if s.Copy {
		return " --local"
	}
	return ""
}

// trigger describes when this server switches the failover step automatically.
func trigger(r *steer.Rule, s *steer.FailoverState) string {
	leaves := "switches when " + s.Step + " fails"
	if !r.Probed() {
		leaves = "not probed; switches when " + s.Step + " is drained"
	}
	switch {
	case s.Role:
		return "switches when another choice is the only writable one"
	case s.By == steer.ByForce:
		return "stays until " + s.Step + " recovers or you run geodns failback"
	case s.Unproven:
		return "another choice is up; switches when new probes show that it works and that " + s.Step + " still fails"
	case s.Held:
		return "switches when another choice is up, unless " + s.Step + " recovers first"
	case r.Shared():
		return leaves + " or you run geodns failback"
	case s.First:
		return leaves
	case r.Spec.Failback.Mode == steertxt.FailbackAfter:
		return leaves + " or a preferred choice has been up for " + FailbackName(r)
	}
	return leaves + " or a preferred choice is up"
}

// Why describes who chose the active step, and why.
func Why(s *steer.FailoverState) string {
	server := cmp.Or(s.Server, "this server")
	text := "chosen by " + server
	switch s.By {
	case steer.ByCommand:
		text = "by command on " + server
	case steer.ByForce:
		text = "forced on " + server
	}
	if s.Reason != "" {
		text += ": " + s.Reason
	}
	return text
}

// FailbackName returns the value of failback= as written in a zone.
func FailbackName(r *steer.Rule) string {
	switch r.Spec.Failback.Mode {
	case steertxt.FailbackManual:
		return "manual"
	case steertxt.FailbackAfter:
		return r.Spec.Failback.After.String()
	}
	return "auto"
}

// AnyDown reports whether one of the addresses fails a check of p, which may be nil.
func AnyDown(p *steer.LiveProgram, v *health.Verdicts, addrs []netip.Addr) bool {
	if p == nil || p.Slots == nil {
		return false
	}
	for local, t := range p.UsedTargets {
		if v.State(p.Slots[local]) == health.Down && slices.Contains(addrs, t.Addr) {
			return true
		}
	}
	return false
}
