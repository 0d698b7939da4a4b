package drill

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/transfer/converge"
)

// This file finds how soon a zone's outside secondaries get a new version.

const (
	// obeysWithin is the longest delay of a secondary that acts on NOTIFY. A slower one probably waits for the SOA's refresh.
	obeysWithin = 2 * time.Minute
	// behindAfter is the lag from which a secondary counts as behind, as in the status.
	behindAfter = 10 * time.Second
	// SerialQueryRate is the number of zones that BIND refreshes in a second, unless its serial-query-rate is raised.
	SerialQueryRate = 20
)

// Secondary is what this server has seen of one of a zone's secondaries.
type Secondary struct {
	converge.Delay
	// RefusesNotify is set if it has refused the last NOTIFY, or has not answered it.
	RefusesNotify bool
}

// Transfer says how soon the outside secondaries get a new version.
type Transfer struct {
	// Seconds is the time that the plan allows. It is 0 with a Doubt.
	Seconds float64 `json:"seconds"`
	// Secondary is the slowest one, or the one in doubt. It is zero if no delay was measured.
	Secondary netip.AddrPort `json:"secondary,omitzero"`
	Doubt     Doubt          `json:"doubt,omitempty"`
	// Assumed is set if some secondary has no measured delay.
	Assumed bool `json:"assumed,omitempty"`
	// Queued is the number of zones that change together, if Seconds is what BIND needs for them at its SerialQueryRate.
	Queued int `json:"queued-zones,omitempty"`
}

// Doubt is the reason why a plan promises no time for a secondary.
type Doubt string

// The values of a Doubt.
const (
	IsSilent      Doubt = "silent"
	IsBehind      Doubt = "behind"
	IgnoresNotify Doubt = "ignores-notify"
)

func (s *Secondary) findDoubt() Doubt {
	followedAtOnce := s.Last > 0 && s.Last <= followWithin // some servers obey NOTIFY without an answer
	switch {
	case s.Silent:
		return IsSilent
	case s.Last > obeysWithin, s.RefusesNotify && !followedAtOnce:
		return IgnoresNotify
	case s.Lag > max(s.Longest, behindAfter):
		return IsBehind
	}
	return ""
}

// timeTransfer goes by the slowest of the outside secondaries that survive.
func (b *blackout) timeTransfer(f *Follower) Transfer {
	var list []Secondary
	if b.Secondaries != nil {
		list = b.Secondaries(f.served.Domain())
	}
	list = slices.DeleteFunc(list, func(s Secondary) bool { return b.Config.Fleet.IsMember(s.Peer) })
	t := Transfer{Assumed: len(list) == 0}
	var longest time.Duration
	slices.SortFunc(list, func(x, y Secondary) int { return cmp.Or(cmp.Compare(y.Longest, x.Longest), x.Peer.Compare(y.Peer)) })
	for _, s := range list {
		if b.contains(s.Peer.Addr()) {
			continue
		}
		if doubt := s.findDoubt(); doubt != "" {
			return Transfer{Secondary: s.Peer, Doubt: doubt}
		}
		t.Assumed = t.Assumed || s.Longest == 0
		if took := max(s.Longest, s.Lag); took > longest {
			longest, t.Secondary = took, s.Peer
		}
	}
	t.Seconds = max(longest, followWithin).Seconds()
	return t
}

// allowForQueue lengthens the transfers if many zones change at once. A measured delay may be that of a single zone's change,
// and the software of a secondary is unknown, so the plan allows what BIND needs.
func (b *blackout) allowForQueue(list []Follower) {
	isQueued := func(f *Follower) bool {
		return f.Transfer.Seconds > 0 && f.moves() && b.Config.HasOutsideSecondary(f.Zone)
	}
	zones := map[string]bool{}
	for i := range list {
		if isQueued(&list[i]) {
			zones[list[i].Zone] = true
		}
	}
	needed := followWithin.Seconds() + float64((len(zones)-1)/SerialQueryRate)
	for i := range list {
		f := &list[i]
		more := needed - f.Transfer.Seconds
		if !isQueued(f) || more <= 0 {
			continue
		}
		f.Transfer.Seconds = needed
		f.Transfer.Queued = len(zones)
		if f.Converge.Total > 0 {
			f.Converge.Server += more
			f.Converge.Total += more
		}
	}
}

// ListDoubtful returns the Followers whose Transfer has a Doubt.
func (p *Plan) ListDoubtful() []Follower {
	return slices.DeleteFunc(slices.Clone(p.Followers), func(f Follower) bool { return f.Transfer.Doubt == "" })
}
