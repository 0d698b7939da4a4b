// Package healthtest makes health.Verdicts for tests.
package healthtest

import "geodns/internal/health"

// Verdicts returns verdicts for slots 0 to len(states)-1. troubled, if not nil, holds
// health.Target.Troubled for each slot.
func Verdicts(states []health.State, troubled []bool) *health.Verdicts {
	var t health.Table
	for i, s := range states {
		t.Set(s, troubled != nil && troubled[i], health.AgentRequest{Slot: uint32(i), Share: health.WholeShare})
	}
	return t.Verdicts()
}
