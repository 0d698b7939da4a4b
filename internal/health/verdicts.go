// Package health owns the node health states (verdicts) that are derived from probe results and
// used to choose answers.
//
// Invariant: a Verdicts value is immutable. Every change creates a new one, which is published as
// part of a new Snapshot. This package does no I/O and never reads the clock.
//
// Verdicts use five bits per slot, and are replaced in the Snapshot as a whole. Zones never call
// health, and the resolver only reads bits. Judge holds the rules that turn results into a verdict.
// While the server is isolated, Isolation keeps targets from going down; it detects that from
// anchors and nodes at other sites. The subpackage probe does the I/O.
//
// The monitor, which decides what is probed and applies these rules to each result, is package steer/monitor.
package health

import (
	"cmp"
	"math/bits"
)

// State is the health of one target.
type State uint8

// State values. Unknown counts as live unless the check requires a confirmed result. Joining marks
// a target that has not yet been found up or down, and was added to a name already being served or
// has failed its first probes.
// Joining does not count as live, and Judge never returns it.
const (
	Unknown State = iota
	Up
	Down
	Joining
)

// String returns the state's display name.
func (s State) String() string { return [...]string{"unknown", "up", "down", "joining"}[s&3] }

// Each target takes four bits: two for its state, one for Target.Troubled and one for a drain
// requested by its agent.
const (
	slotBits  = 4
	perWord   = 64 / slotBits
	slotMask  = 1<<slotBits - 1
	stateMask = 3
	trouble   = 4
	drained   = 8
)

// judged masks the state and drain bits, which determine whether a target may appear in answers.
const judged = 0xbbbb_bbbb_bbbb_bbbb

// WholeShare is the percentage of its usual traffic that a target gets unless its agent requests
// less.
const WholeShare = 100

// Verdicts is a snapshot of the health of all probe targets, indexed by Registry slot. A nil
// Verdicts reports every target as Unknown.
type Verdicts struct {
	words    []uint64
	down     int
	troubled int
	drained  int
	shares   []uint8 // percent by slot; nil if all are WholeShare
	marks    [Marks]slotSet
}

// AgentRequest holds the drain and share requested by a target's agent.
type AgentRequest struct {
	// Slot identifies the target.
	Slot uint32
	// Drain is true if the target should get no new clients.
	Drain bool
	// Share is the percentage of its usual clients that the target should get, up to WholeShare.
	Share uint8
}

func (v *Verdicts) slot(slot uint32) uint64 {
	if v == nil || int(slot/perWord) >= len(v.words) {
		return 0
	}
	return v.words[slot/perWord] >> (slot % perWord * slotBits)
}

// EachChanged calls f for each slot whose state, agent drain or marks differ between was and v. A
// slot may repeat.
func (v *Verdicts) EachChanged(was *Verdicts, f func(slot uint32)) {
	if v == was {
		return
	}
	for m := range Marks {
		v.sets().marks[m].eachDifferent(was.sets().marks[m], f)
	}
	for i := range max(v.wordCount(), was.wordCount()) {
		for changed := v.judgedBits(i) ^ was.judgedBits(i); changed != 0; {
			at := bits.TrailingZeros64(changed) / slotBits // the first changed slot in this word
			f(uint32(i*perWord + at))
			changed &^= slotMask << (at * slotBits)
		}
	}
}

func (v *Verdicts) wordCount() int {
	if v == nil {
		return 0
	}
	return len(v.words)
}

// judgedBits returns the state and drain bits of word i, or 0 if there is no such word.
func (v *Verdicts) judgedBits(i int) uint64 {
	if i >= v.wordCount() {
		return 0
	}
	return v.words[i] & judged
}

// State returns a slot's state, or Unknown if the slot doesn't exist.
func (v *Verdicts) State(slot uint32) State { return State(v.slot(slot) & stateMask) }

// sets returns v, or empty verdicts if v is nil.
func (v *Verdicts) sets() *Verdicts { return cmp.Or(v, &Verdicts{}) }

// Troubled reports whether answers involving the target in slot should have a short TTL.
func (v *Verdicts) Troubled(slot uint32) bool { return v.slot(slot)&trouble != 0 }

// Calm reports whether all targets are stable, so that no answer needs a short TTL.
func (v *Verdicts) Calm() bool { return v == nil || v.troubled == 0 }

// Quiet reports whether no target is down, joining, flaky or drained by its agent.
func (v *Verdicts) Quiet() bool { return v == nil || v.down+v.drained+v.marks[Flaky].count == 0 }

// Drained reports whether the target in slot has been drained by its agent.
func (v *Verdicts) Drained(slot uint32) bool { return v.slot(slot)&drained != 0 }

// Drains reports whether any agent has requested a drain.
func (v *Verdicts) Drains() bool { return v != nil && v.drained > 0 }

// Shared reports whether any agent has asked for less traffic.
func (v *Verdicts) Shared() bool { return v != nil && v.shares != nil }

// Share returns the percentage of its usual clients that the target in slot should get, up to
// WholeShare.
func (v *Verdicts) Share(slot uint32) uint8 {
	if v == nil || int(slot) >= len(v.shares) {
		return WholeShare
	}
	return v.shares[slot]
}
