package health

import "testing"

// Agent requests are applied to a copy of the verdicts and do not change the states.
func TestWithAsked(t *testing.T) {
	var table Table
	for slot, s := range []State{Up, Down, Up} {
		table.Set(s, false, AgentRequest{Slot: uint32(slot), Share: WholeShare})
	}
	plain := table.Verdicts()
	if table.Verdicts() != plain {
		t.Error("an unchanged table made a new snapshot, want the previous one")
	}
	table.Set(Up, false, AgentRequest{Slot: 0, Share: 30})
	table.Set(Up, false, AgentRequest{Slot: 2, Drain: true, Share: WholeShare})
	v := table.Verdicts()
	if v.Share(0) != 30 || v.Share(1) != WholeShare || v.Share(2) != WholeShare || v.Share(99) != WholeShare || !v.Shared() {
		t.Errorf("the shares are %d, %d and %d, want 30, 100 and 100", v.Share(0), v.Share(1), v.Share(2))
	}
	if v.Drained(0) || v.Drained(1) || !v.Drained(2) || v.Drained(99) || !v.Drains() {
		t.Error("the wrong slots are drained, want only slot 2")
	}
	if v.State(0) != Up || v.State(1) != Down || v.State(2) != Up {
		t.Error("Set changed the states, want up, down and up")
	}
	if plain.Drains() || plain.Shared() || plain.Share(0) != WholeShare {
		t.Error("Set modified an earlier snapshot")
	}
	table.Set(Down, false, AgentRequest{Slot: 1, Share: 10})
	more := table.Verdicts()
	if v.Share(1) != WholeShare || more.Share(0) != 30 || more.Share(1) != 10 {
		t.Error("a second Set lost a share, or modified an earlier snapshot")
	}
	table.Set(Up, false, AgentRequest{Slot: 1, Share: WholeShare})
	if table.Verdicts().Quiet() {
		t.Error("Quiet = true with an agent's drain")
	}
}
