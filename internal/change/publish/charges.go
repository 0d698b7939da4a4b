package publish

import (
	"net/netip"

	"geodns/internal/steer"
)

// charge records how much of its primary's steer.SharedBudget a secondary zone uses.
type charge struct {
	primary netip.AddrPort
	amount  int64
}

// setCharge updates a zone's budget usage from its program, which may be nil. The caller must hold
// p.mu.
func (p *Publisher) setCharge(apex []byte, program *steer.Program) {
	old := p.charges[string(apex)]
	p.charged[old.primary] -= old.amount
	delete(p.charges, string(apex))
	if c := (charge{p.o.Rules.ZoneSettings(apex).Primary, program.Charge()}); c.primary.IsValid() && c.amount > 0 {
		p.charges[string(apex)] = c
		p.charged[c.primary] += c.amount
	}
}

// chargedByOthers returns the budget used by other zones from the same primary. The caller must hold
// p.mu.
func (p *Publisher) chargedByOthers(apex []byte) int64 {
	primary := p.o.Rules.ZoneSettings(apex).Primary
	if own := p.charges[string(apex)]; own.primary == primary {
		return p.charged[primary] - own.amount
	}
	return p.charged[primary]
}
