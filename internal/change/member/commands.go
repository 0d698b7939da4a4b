package member

import (
	"net/http"

	"geodns/internal/change/role"
	"geodns/internal/server/control"
)

// BeginCommand keeps the role from ending until done is called, so that a drain or failback is published
// before a switchover. It refuses a command that was meant for a primary that has stepped down meanwhile.
func (m *Member) BeginCommand() (done func(), err error) {
	if m == nil {
		return func() {}, nil
	}
	led := m.fleet().Leads
	if m.Settings.Role().Phase == role.HandingOver {
		m.Settings.AwaitRole()
	}
	m.commands.RLock()
	if m.Settings.Role().Phase == role.HandingOver || led && !m.fleet().Leads {
		m.commands.RUnlock()
		const text = "the primary is changing, so nothing was done; repeat the command on the primary that geodns status names"
		return nil, &control.Refusal{Status: http.StatusConflict, Text: text}
	}
	return m.commands.RUnlock, nil
}

// Unconfirmed reports whether this server acts as the primary although another may have replaced it. Call
// it between BeginCommand and done.
func (m *Member) Unconfirmed() bool {
	if m == nil || !m.fleet().Leads {
		return false
	}
	own := m.Settings.Role()
	for _, r := range m.keeper.View().Heard {
		if r.Role.Compare(own.Role) > 0 {
			return true
		}
	}
	return own.Phase == role.Starting
}
