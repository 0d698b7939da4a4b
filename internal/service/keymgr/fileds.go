package keymgr

import (
	"slices"
	"strings"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
)

// This file handles the DS records that a person keeps in the file of a parent that is served here. They name another
// signer's keys until the child moves in, and must count no longer than the file has them.

// HasKeys reports whether the key directory may have a key of a zone.
func (k *KeyKeeper) HasKeys(apex wire.Domain) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e := k.zones.byName[apex]; e != nil && len(e.state.Keys) > 0 {
		return true
	}
	k.files.list()
	isPrivate := func(name string) bool { return strings.HasSuffix(name, ".private") }
	return k.files.unreadable != nil || slices.ContainsFunc(k.files.names[filePrefix(apex)], isPrivate)
}

// isArriving reports whether a zone is not in service yet, and its parent's file has a DS. The same scan may delete that DS.
func (ob *observer) isArriving(apex wire.Domain) bool {
	z := ob.delegating(apex)
	if !dnssec.Managed(z) || ob.served.Load().Zones.Named(apex) != nil {
		return false
	}
	return dsRecords(z, apex) != nil && !dnssec.Generated(z, []byte(apex), wire.TypeDS)
}

// awaitArrival waits for the scan that has brought a zone to the gate, and reports whether it has accepted the zone.
func (k *KeyKeeper) awaitArrival(e *entry) bool {
	if k.Scans == nil || !k.observer.isArriving(e.apex) {
		return true
	}
	k.Scans.Lock()
	defer k.Scans.Unlock()
	if k.Snapshot.Load().Zones.Named(e.apex) != nil {
		return true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.resetGate(e)
	e.refusal = nil
	return false
}

// forgetDeletedDS asks about a refused zone again if the parent's file has lost the DS that refused it. The caller holds k.mu.
func (k *KeyKeeper) forgetDeletedDS(e *entry) {
	g := &e.gate
	if g.open || g.seen == nil || !g.seen.followsFile(&e.state) || len(g.seen.parent.filed) == 0 {
		return
	}
	if z := k.observer.delegating(e.apex); z == nil || dsRecords(z, e.apex) != nil {
		return
	}
	g.finish()
	g.seen = nil
	g.justAsked = false
	k.inquiries.askSoon(e)
}

// followsFile reports whether only the parent's file decides about the DS of a zone that was never signed by our servers.
// The parent's other servers merely repeat what the file has, or had.
func (ev *evidence) followsFile(s *state) bool {
	isOnSecondary := func(w *witness) bool { return w.isOurs() && w.notified }
	if len(s.Keys) > 0 || slices.ContainsFunc(ev.copies, isOnSecondary) {
		return false
	}
	return ev.parent.byFile
}
