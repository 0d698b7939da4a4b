package daemon

import (
	"bytes"
	"errors"
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/change/update"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// submitUpdate queues a dynamic update, unless its zone is about to be removed.
func (d *instance) submitUpdate(apex []byte, req *update.Request, key string, grants update.Grants, done func(wire.Rcode, error)) {
	if d.isUnwanted(apex) {
		done(wire.RcodeRefused, errors.New("this secondary zone is being removed; send updates to its primary"))
		return
	}
	d.sync.updater.Submit(apex, req, key, grants, done)
}

// applyUpdates edits a zone, and schedules an update of its _state records if it may need one.
func (d *instance) applyUpdates(apex []byte, edit func(*zone.Zone) []publish.Version) error {
	program := func() *steer.Program {
		if s := d.holder.Load().Zones.Get(apex); s != nil && s.Steering != nil {
			return s.Steering.Program
		}
		return nil
	}
	before := program()
	err := d.publisher.Edit(apex, zonestore.FromUpdate, edit)
	if after := program(); after != before && d.affectsState(after.RevisionOf(before)) {
		wake(d.sync.conditionsDirty)
	}
	return err
}

// affectsState reports whether a revision may change which drains and decisions a zone publishes.
// v is nil if the whole zone was compiled.
func (d *instance) affectsState(v *steer.Revision) bool {
	if v == nil {
		return true
	}
	if len(v.Old)+len(v.New) == 0 {
		return false
	}
	shared := func(list []*steer.Rule) []*steer.Rule {
		return slices.DeleteFunc(slices.Clone(list), func(r *steer.Rule) bool { return !r.Shared() })
	}
	drains, _ := d.conditions.Drains()
	return len(drains) > 0 || !slices.EqualFunc(shared(v.Old), shared(v.New), func(a, b *steer.Rule) bool {
		return bytes.Equal(a.Owner, b.Owner) && a.Types() == b.Types()
	})
}
