package explain

import (
	"geodns/internal/base/lists"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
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
		for _, p := range ch.probesOf(&ch.members[i]) {
			if p.State == health.Unknown || seen[p.Slot] {
				continue
			}
			seen[p.Slot] = true
			v := Vote{Address: p.Target, Check: p.Check}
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

// probe is the health of one address or host under one check.
type probe struct {
	Check, Target string
	State         health.State
	Slot          uint32 // valid if there is health data
}

// probesOf returns the probes of a record, or of the addresses of its host.
func (ch *chain) probesOf(m *steer.Member) (list []probe) {
	for _, local := range report.TargetsOf(m) {
		t := ch.m.Targets[local]
		p := probe{Check: ch.m.Checks[t.Check].Name, Target: t.Name()}
		if ch.m.Slots != nil {
			p.Slot, p.State = ch.m.Slots[local], ch.m.Verdicts.State(ch.m.Slots[local])
		}
		list = lists.AppendNew(list, p)
	}
	return list
}

// neverPassedWhy describes the first probe of a live record whose failures do not count yet, or returns "".
func (ch *chain) neverPassedWhy(m *steer.Member) string {
	if ch.unpassed == nil || ch.m.Slots == nil {
		return ""
	}
	for _, p := range ch.probesOf(m) {
		if why := ch.unpassed(p.Slot); why != "" {
			return "check " + p.Check + " of " + p.Target + " " + why
		}
	}
	return ""
}
