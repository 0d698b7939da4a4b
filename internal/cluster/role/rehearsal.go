package role

import (
	"context"
	"time"

	"geodns/internal/base/due"
)

// Each member keeps trying what the loss of another server would ask of it, and reports the first step that fails.
// The reports decide whether the fleet is protected, and which candidate goes first. They never keep a member from
// trying to take over.

const (
	// RehearseEvery is the pause between two attempts at one step.
	RehearseEvery = 2 * time.Second
	// ProofLasts is how long a step counts as working after it has succeeded.
	ProofLasts = 6 * time.Second
)

// Flaw is the step of the rehearsal that fails on a member, or "" if none does.
type Flaw string

// Values of Flaw, in the order in which they are checked. Different releases exchange them.
const (
	FlawStore   Flaw = "store"   // it has not just written to its store, or its disk is full
	FlawEtcd    Flaw = "etcd"    // it has not just written to etcd
	FlawClock   Flaw = "clock"   // it would refuse to sign because of its clock
	FlawWitness Flaw = "witness" // without the primary, it would have no witness (rule 3)
	FlawQuorum  Flaw = "quorum"  // without one more of etcd's members, it would reach no majority
)

// disables reports whether a takeover would fail now. FlawQuorum is only about the next loss.
func (f Flaw) disables() bool { return f != "" && f != FlawQuorum }

// describe continues a sentence that begins with the member's name.
func (f Flaw) describe() string {
	switch f {
	case FlawStore:
		return "cannot write to its store, or its disk is full"
	case FlawEtcd:
		return "cannot write to etcd"
	case FlawClock:
		return "cannot sign, because its clock has jumped or seems wrong"
	case FlawWitness:
		return "does not reach the standby"
	case FlawQuorum:
		return "would lack a majority after the loss of another server"
	}
	return "fails its rehearsal; see geodns status there" // a later release has more steps
}

// testimony is a witness's answer in the rehearsal.
type testimony struct {
	witness Process
	at      time.Time
}

// callWitness keeps sending the standby the request with which a new term begins, until the Auto is closed.
func (a *Auto) callWitness() {
	for due.Rest(a.ctx, readEvery) {
		r, _ := a.register.last()
		if len(r.Set) < 2 { // there is no standby
			continue
		}
		if r.Leader == a.id || r.Set[1] == a.self() { // a member of the set is its own witness
			continue
		}
		witness := r.Set[1]
		ctx, cancel := context.WithTimeout(a.ctx, LateAfter)
		if a.replica.Request(ctx, witness.Name, Request{Process: witness.ID, Role: r.Role}) == nil {
			a.testimony.Store(&testimony{witness, time.Now()})
		}
		cancel()
	}
}

// rehearse returns this member's Flaw. heard holds the reports that arrive directly.
func (a *Auto) rehearse(r Reading, heard map[string]Report) Flaw {
	flaw := a.replica.Flaw()
	if flaw.disables() || r.Primary == a.k.o.Name {
		return flaw
	}
	// Of the set, only the standby outlives the primary, and it counts only if it answers.
	survivors := map[string]Report{}
	if t := a.testimony.Load(); t != nil && time.Since(t.at) < ProofLasts {
		if report := heard[t.witness.Name]; report.Process == t.witness.ID && t.witness.Name != r.Primary {
			survivors[t.witness.Name] = report
		}
	}
	if a.witnessed(r.Set, able(survivors)) != nil {
		return FlawWitness
	}
	return flaw
}
