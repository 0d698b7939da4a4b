package primary

import (
	"slices"

	"geodns/internal/base/storelayout"
	"geodns/internal/dns/wire"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
)

// One entry of geodns.yaml makes a server a hidden primary, or ends that. If that would send out private zones that have been
// kept from some peers, or withdraw zones from them, the server stays what it was until geodns reload --force.

// Values of storelayout.Hiding. It is empty while the closing that would make the server a hidden primary is held.
const (
	isHidden    = "hidden"
	isConfining = "confining"
)

// listDependent returns the served private zones that some peer gets only from a hidden primary.
func (pr *Primary) listDependent() []wire.Domain {
	return slices.DeleteFunc(pr.Publisher.QueryACLs.Remembered(), func(apex wire.Domain) bool {
		return !pr.Settings.DependsOnSharing(apex, pr.Snapshot.Load().Zones.Named(apex).Restriction())
	})
}

func (pr *Primary) isConfiguredPrivate(apex wire.Domain) bool {
	return !pr.Settings.Zones().Zone(apex).Access.IsPublic()
}

// readHiding returns the stored state. Before layout 1.19, a private "*" made a hidden primary even beside public zones.
func (pr *Primary) readHiding() (state string, stored bool) {
	mark, stored := pr.store.Marks(storelayout.Hiding).Get(persist.AllZones)
	_, hasServed := pr.store.Marks(storelayout.Strips).Get(persist.AllZones)
	if !stored && hasServed && !pr.Settings.Zones().All.Access.IsPublic() {
		return isHidden, false
	}
	return mark.Value, stored
}

// followHiding brings settings.Sharing in line with the configuration, as far as that needs no confirmation.
func (pr *Primary) followHiding(confirmed bool) {
	pr.hiding.Lock()
	defer pr.hiding.Unlock()
	dependent := pr.listDependent()
	was, stored := pr.readHiding()
	state := was
	if confirmed || len(dependent) == 0 {
		state = ""
	}
	mayBeMistake := pr.Publisher.QueryACLs.KeepsAnyPublic() // the list of "*" waits for a confirmation
	switch {
	case state != "":
	case !pr.Settings.Zones().HidesAll:
		state = isConfining // even without a private zone, because a copy can arrive at any time
	case !mayBeMistake:
		state = isHidden
	}

	sharing := settings.SharesAll
	if state == isConfining {
		sharing = settings.SharesNone
	} else if mayBeMistake {
		sharing = settings.SharesDefault
	}
	before := pr.Settings.Sharing()
	if pr.Settings.SetSharing(sharing); pr.Settings.Sharing() != before {
		pr.AccessChanged()
	}
	if state != was || !stored {
		pr.store.Marks(storelayout.Hiding).Set(persist.AllZones, persist.Mark{Value: state})
		_ = pr.store.SaveMarks() // it logs a failure
	}
}

// ConfirmHiding accepts what HeldHiding returns.
func (pr *Primary) ConfirmHiding() { pr.followHiding(true) }

// HeldHiding returns the first zone whose peers wait for a confirmation on this server, or "". harm follows "this change".
func (pr *Primary) HeldHiding() (apex wire.Domain, harm string) {
	hidesAll := pr.Settings.Zones().HidesAll
	if state, _ := pr.readHiding(); state == "" || (state == isHidden) == hidesAll {
		return "", ""
	}
	dependent := pr.listDependent()
	if i := slices.IndexFunc(dependent, pr.isConfiguredPrivate); i >= 0 { // the opening of any other is reported already
		return dependent[i], settings.DescribeHiding(hidesAll)
	}
	return "", ""
}
