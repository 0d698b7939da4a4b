package member

import (
	"net/http"

	"geodns/internal/cluster/role"
	"geodns/internal/control"
)

// beginCommand read-locks commands, unless the role is ending.
func (tr *transition) beginCommand() (done func(), err error) {
	led := fleetOf(tr.Settings).Leads
	if tr.Settings.Role().Phase == role.HandingOver {
		tr.Settings.AwaitRole()
	}
	tr.commands.RLock()
	steppedDown := led && !fleetOf(tr.Settings).Leads
	if tr.Settings.Role().Phase == role.HandingOver || steppedDown {
		tr.commands.RUnlock()
		const text = "the primary is changing, so nothing was done; repeat the command on the primary that geodns status names"
		return nil, &control.Refusal{Status: http.StatusConflict, Text: text}
	}
	return tr.commands.RUnlock, nil
}

// Unconfirmed reports whether this server acts as the primary although another may have replaced it. Call
// it between BeginCommand and done.
func (m *Member) Unconfirmed() bool {
	return m != nil && fleetOf(m.Settings).Leads && mayBeReplaced(m.Settings.Role(), m.keeper.View())
}

func mayBeReplaced(own role.State, v role.View) bool {
	for _, r := range v.Heard {
		if r.Role.Compare(own.Role) > 0 {
			return true
		}
	}
	return own.Phase == role.Starting
}
