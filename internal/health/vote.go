package health

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
)

// TargetID identifies a target among the name servers of a fleet.
type TargetID uint64

// MaxQuestions is the most IDs on which a fleet votes.
const MaxQuestions = 250_000

// IdentifyTarget returns the ID of an address and a check in canonical form. Different releases compare
// IDs, so they must not change.
func IdentifyTarget(a netip.Addr, check string) TargetID {
	sum := sha256.Sum256(append(append(a.AppendTo(nil), ' '), check...))
	return TargetID(binary.BigEndian.Uint64(sum[:]))
}

// Count is a number of votes.
type Count struct{ Up, Down uint16 }

// With returns c with one more vote. A state other than Up or Down abstains.
func (c Count) With(s State) Count {
	var one Count // a recount of scattered failures is faster without branches
	if s == Up {
		one.Up = 1
	}
	if s == Down {
		one.Down = 1
	}
	return Count{c.Up + one.Up, c.Down + one.Down}
}

// Total returns the number of votes.
func (c Count) Total() int { return int(c.Up) + int(c.Down) }

// Majority returns the state with more votes, or Unknown on a tie.
func (c Count) Majority() State {
	switch {
	case c.Up > c.Down:
		return Up
	case c.Down > c.Up:
		return Down
	}
	return Unknown
}

// Tally sums up what the other name servers report about one target. The zero Tally means that
// none is heard.
type Tally struct {
	Here    Count // the other servers at this server's site
	Sites   Count // the other sites, one vote each
	Servers Count // all other servers
	// Before counts those of Servers whose names sort before this server's. It gives each server its turn to probe.
	Before uint16
	// OneWay is set if a server that reports the target down does not hear this one directly.
	OneWay bool
}

// WithSite returns t with the servers of one site added. here is true for this server's site.
func (t Tally) WithSite(servers Count, here bool) Tally {
	t.Servers.Up += servers.Up
	t.Servers.Down += servers.Down
	if here {
		t.Here = servers
	} else {
		t.Sites = t.Sites.With(servers.Majority())
	}
	return t
}

// Disputed reports whether some servers find the target up and others down.
func (t Tally) Disputed(own State) bool {
	all := t.Servers.With(own)
	return all.Up > 0 && all.Down > 0
}

// Tied reports whether the servers disagree, and no majority of sites decides.
func (t Tally) Tied(own State) bool { return t.Disputed(own) && t.majority(own) == Unknown }

func (t Tally) majority(own State) State { return t.Sites.With(t.Here.With(own).Majority()).Majority() }

// Borrow returns the state to answer by for a server that cannot probe a target, given that some peer can.
// On a tie, some site reaches the target.
func Borrow(t Tally) State {
	if t.majority(Unknown) == Down {
		return Down
	}
	return Up
}

// Vote returns the state to answer by. Each site has one vote, which is the majority of its servers,
// and the majority of sites decides. The server's own verdict stands on a tie, or if it is neither Up
// nor Down.
func Vote(own State, t Tally) State {
	voted := t.majority(own)
	hasVerdict := own == Up || own == Down
	if voted == Unknown || !hasVerdict {
		return own
	}
	return voted
}
