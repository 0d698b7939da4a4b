package explain

import (
	"slices"

	"geodns/internal/health"
	"geodns/internal/steer"
)

// maxVotes limits the votes of one choice.
const maxVotes = 12

// Vote says how the name servers of a fleet voted on one check of a node.
type Vote struct {
	Address  string `json:"address"`
	Check    string `json:"check"`
	Disputed bool   `json:"disputed"`
	Text     string `json:"text"`
}

// votes returns the first votes on the chain's members, disputed ones first, and their total number.
func (ch *chain) votes(of func(slot uint32) (text string, disputed bool)) (list []Vote, all int) {
	if of == nil || ch.m.Slots == nil {
		return nil, 0
	}
	var agreed []Vote
	seen := map[uint32]bool{}
	for i := range ch.members {
		for _, p := range probesOf(&ch.members[i]) {
			if p.State == health.Unknown || seen[p.Slot] {
				continue
			}
			seen[p.Slot] = true
			v := Vote{Address: steer.Target{Addr: p.Addr, Host: p.Host}.Name(), Check: p.Check}
			if v.Text, v.Disputed = of(p.Slot); v.Disputed {
				list = append(list, v)
			} else if v.Text != "" {
				agreed = append(agreed, v)
			}
		}
	}
	list = append(list, agreed...)
	return list[:min(len(list), maxVotes)], len(list)
}

// probesOf returns the probes of a record, or of the addresses of its host.
func probesOf(m *steer.Member) []steer.Probe {
	probes := slices.Clip(m.Probes)
	for _, a := range m.Addresses {
		probes = append(probes, a.Probes...)
	}
	return probes
}
