package publish

import (
	"net/netip"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// charge records how much of its primary's steer.SharedBudget a secondary zone uses.
type charge struct {
	primary netip.AddrPort
	amount  int64
}

// setCharge updates a zone's budget usage from its program, which may be nil. The caller must hold
// ps.mu.
func (ps *Programs) setCharge(apex wire.Domain, program *steer.Program) {
	old := ps.charges[apex]
	ps.charged[old.primary] -= old.amount
	delete(ps.charges, apex)
	if c := (charge{ps.o.Rules.ZoneSettings(apex).Primary, program.Charge()}); c.primary.IsValid() && c.amount > 0 {
		ps.charges[apex] = c
		ps.charged[c.primary] += c.amount
	}
}

// chargedByOthers returns the budget used by other zones from the same primary. The caller must hold
// ps.mu.
func (ps *Programs) chargedByOthers(apex wire.Domain) int64 {
	primary := ps.o.Rules.ZoneSettings(apex).Primary
	if own := ps.charges[apex]; own.primary == primary {
		return ps.charged[primary] - own.amount
	}
	return ps.charged[primary]
}
