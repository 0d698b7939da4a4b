package member

import (
	"strings"
	"time"

	"geodns/internal/base/storelayout"
	"geodns/internal/cluster/role"
	"geodns/internal/service/persist"
)

// The warning about lost updates is stored, because only a person can tell when those updates have been repeated.

// StoreLoss implements role.Replica.
func (r *replica) StoreLoss(loss role.Loss) {
	mark := persist.Mark{Value: loss.At.UTC().Format(time.RFC3339) + " " + loss.Member}
	r.Store.Marks(storelayout.Unrecovered).Set(persist.AllZones, mark)
}

// storedLoss returns what StoreLoss has kept, if anything.
func storedLoss(store *persist.Store) (role.Loss, bool) {
	mark, _ := store.Marks(storelayout.Unrecovered).Get(persist.AllZones)
	when, member, _ := strings.Cut(mark.Value, " ")
	at, err := time.Parse(time.RFC3339, when)
	return role.Loss{Member: member, At: at}, err == nil
}

// ForgetLoss ends the warning about lost updates.
func (m *Member) ForgetLoss() {
	if m == nil {
		return
	}
	m.Store.Marks(storelayout.Unrecovered).Clear(persist.AllZones)
	if m.takeover != nil {
		m.takeover.auto.ForgetLoss()
	}
}
