package steer

import (
	"geodns/internal/dns/wire"
	"geodns/internal/health"
)

// The ladder lists what geodns accepts as an answer, best first. Addresses, CNAMEs, MX and SRV, failovers and
// reports all descend it, and stop at the first pass that gives something. A new state of health is one more row.
var ladder = [...]pass{
	{stage: Steady, floors: true, spread: true},
	{stage: Normal, floors: true, spread: true},
	// If all clients must share one step, and none works in both families, far more of them need IPv4 than IPv6.
	{stage: BelowFloor, without: ipv6},
	{stage: PartlyLive, without: ipv6},
	{stage: BelowFloor, spread: true},
	{stage: PartlyLive},
	{stage: Reached},
	// From here on, nothing is known to work, and empty= must allow the records.
	{stage: Late},
	{stage: heldAccepting},
	{stage: Accepting, floors: true},
	{stage: Accepting},
	{stage: Held},
	{stage: AsIfLive, floors: true},
	{stage: AsIfLive},
	{stage: AsIfUndrained, floors: true},
	{stage: AsIfUndrained},
}

// pass is one attempt to find records.
type pass struct {
	stage Stage
	// floors is set if a site must meet floor= and work in both families, and spread if sites and nodes may shed the client.
	floors, spread bool
	// without holds the families whose records do not count when a failover's step is judged.
	without familySet
}

// counts reports whether a record can make a failover's step eligible in the pass.
func (p pass) counts(x *member) bool { return p.without&familiesOf(x.addr) == 0 }

// What descends the ladder: the records of a Family, or one of these.
const (
	ofTargets = int(families) + iota // MX or SRV records
	ofSteps                          // the steps of a failover
)

// tries reports whether a pass can apply to a rule's records of a family, ofTargets or ofSteps.
func (in *Inputs) tries(r *Rule, of int, p pass) bool {
	// Floors and families don't choose a writer: one that falls short of them is still the only one.
	choosesWriter := of == ofSteps && r.needsWriter != nil
	if p.without != 0 {
		return of == ofSteps && r.Shared() && !choosesWriter
	}
	if p.floors && choosesWriter {
		return false
	}
	switch p.stage {
	case Steady:
		return in.avoidsFlaky(r)
	case Reached: // a node that most sites cannot reach is better than a dead one, but not better than a last resort
		return in.Verdicts.Any(health.Reached) && r.Spec.Empty.KeepsRecords()
	case Late:
		return in.Verdicts.Any(health.Busy) && r.ranksFailures()
	case heldAccepting:
		return r.ranksFailures() && in.someAccepts(r) && in.hasHeld(r, of)
	case Accepting:
		return r.ranksFailures() && in.someAccepts(r)
	case Held:
		return in.hasHeld(r, of)
	}
	return true
}

// someAccepts reports whether a record that is down accepts connections. If none does, the moments at which the nodes
// stopped must not choose among them.
func (in *Inputs) someAccepts(r *Rule) bool { return in.someHas(r, health.Accepting) }

// someHas reports whether one of a rule's targets has a mark.
func (in *Inputs) someHas(r *Rule, mark health.Mark) (some bool) {
	if in.Slots == nil || !in.Verdicts.Any(mark) {
		return false
	}
	r.EachTarget(func(local uint32) { some = some || in.Verdicts.Has(mark, in.Slots[local]) })
	return some
}

// ranksFailures reports whether the way in which nodes fail may choose among them. That is too little to choose a
// writer, and a sender tries every MX host anyway.
func (r *Rule) ranksFailures() bool {
	wouldMoveManual := r.Shared() && r.orderPerFamily // its active step binds only one family
	return r.Spec.Empty.KeepsRecords() && r.needsWriter == nil && !wouldMoveManual && r.filteredType != wire.TypeMX
}

// Stage is the fallback level at which an answer was found: a stage of the ladder, or an outcome without own records.
type Stage int8

// Steady comes before all other stages: live records that are not flaky. Results and traces show it as Normal.
const Steady Stage = -1

// These stages are no rows of the ladder: they widen what it has found. See choose_widen.go.
const (
	Restarted Stage = -2 // like Steady, counting targets that are back from a restart
	Serving   Stage = -3 // like Steady, counting targets that still give right replies
	Passing   Stage = -4 // like Restarted, counting all targets that only wait for rise= or damping
	Receiving Stage = -5 // like Normal, without the mail servers that defer mail: see choose_mail.go
)

// The stages, from most to least preferred.
const (
	Normal        Stage = iota // live records at sites that meet their floor
	BelowFloor                 // live records, ignoring floors and the IPv6 addresses of a host
	PartlyLive                 // nothing is live: records that work, ignoring need= and their nodes' other addresses
	Reached                    // the same, counting targets that are down although some name server reaches them
	Late                       // the same, also counting targets whose right replies come too late
	heldAccepting              // those of Held that accept connections
	Accepting                  // like Late, also counting targets that only accept connections, or have just stopped
	Held                       // nothing is live: the last live records (empty=hold)
	AsIfLive                   // nothing is live: all undrained records
	AsIfUndrained              // everything is drained: all records
	LastResort                 // the addresses or host in empty=
	Nothing                    // empty=none: no data
	NoWriter                   // role=writable: no possible writer is known
	OtherFamily                // the active failover step has only the other address family: no data
	Blocked                    // the failover policy failed to compile: see Rule.Problem
	Confined                   // only=yes: the listed sites have nothing to give
)

// shown returns the stage that results and traces show. Programs know these, and the others only narrow them.
func (s Stage) shown() Stage {
	switch s {
	case Late, Accepting:
		return AsIfLive
	case heldAccepting:
		return Held
	}
	return max(s, Normal)
}

// holds reports whether the stage has only the last live records.
func (s Stage) holds() bool { return s.shown() == Held }

// IsLive reports whether the answer has live records.
func (s Stage) IsLive() bool { return s <= BelowFloor }

// mayWork reports whether some probe reaches the answer's records.
func (s Stage) mayWork() bool { return s <= Reached }

// HasOwnRecords reports whether the answer has records of the steered name, and not a last resort or nothing.
func (s Stage) HasOwnRecords() bool { return s < LastResort }

// IsEmpty reports whether the answer has no records at all.
func (s Stage) IsEmpty() bool { return s > LastResort }

// within reports whether s is one of the stages from first to last.
func (s Stage) within(first, last Stage) bool { return first <= s && s <= last }

// String returns the stage's name as shown in explanations.
func (s Stage) String() string {
	return [...]string{
		"normal", "below-floor", "partly-live", "reached", "late", "held-accepting", "accepting",
		"held", "as-if-live", "as-if-undrained", "last-resort",
		"nothing", "no-writer", "other-family", "invalid-policy", "no-listed-site",
	}[s]
}
