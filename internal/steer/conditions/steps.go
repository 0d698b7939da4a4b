package conditions

import (
	"cmp"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// ManualSteps returns the active step of each failover with failback=manual, by relative owner name.
// The program need not be served yet; a failover without a stored step is on its first.
func (k *SnapshotKeeper) ManualSteps(program *steer.Program) map[string]string {
	states := program.Inherit(k.RuleStates(program.Zone().Domain()))
	steps := map[string]string{}
	for _, r := range program.Rules() {
		active := r.ActiveStep(states[r.Number])
		if r.Shared() && report.FailbackName(r) == "manual" {
			steps[string(r.Owner)] = cmp.Or(active.Step, r.Spec.Order[0])
		}
	}
	return steps
}

// RuleStates returns the states that the next version of a zone inherits. The zone need not be served.
func (k *SnapshotKeeper) RuleStates(apex wire.Domain) []*steer.RuleState {
	return k.readZoneState(apex).states
}
