package keymgr

import (
	"bytes"
	"cmp"
	"os"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file passes the states from one primary of fleet.servers to the next. The other signers keep each state as a spare,
// which has no effect until they take over. A server may have missed some steps, so a state from elsewhere is only
// put in force if it fits the served zone. Otherwise the gate rebuilds the state from that zone and the key files.

// Edition orders the states of one zone across servers. It is zero outside fleet.servers, and in files stored before release 1.6.
type Edition struct {
	// Term is that of the last step. Mere progress keeps it, or else a new primary's outdated state would soon be the newest.
	Term uint64 `json:"term"`
	Step uint64 `json:"step"`
	// Progress counts how often the state was stored within its step.
	Progress uint64 `json:"progress"`
}

// supersedes reports whether s is newer than o. Either may be empty.
func (s *state) supersedes(o *state) bool {
	if s.Phase == "" || o.Phase == "" {
		return s.Phase != ""
	}
	a, b := s.Edition, o.Edition
	if unnumbered := a.Step == 0 || b.Step == 0; unnumbered && !s.Since.Equal(o.Since) {
		return s.Since.After(o.Since)
	}
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Step, b.Step), cmp.Compare(a.Progress, b.Progress)) > 0
}

// editionAfter returns the edition with which s replaces was.
func (s *state) editionAfter(was *state, term uint64) Edition {
	last := was.Edition
	sameChecks := s.Confirmed == was.Confirmed && s.Doubt == was.Doubt
	sameDS := s.Exposed == was.Exposed && s.Withdrawn == was.Withdrawn
	if s.sameStep(was) && sameChecks && sameDS {
		last.Progress++
		return last
	}
	return Edition{Term: max(term, last.Term), Step: last.Step + 1}
}

// newestState returns the newer of a zone's spare and its state in force. It may be empty. The caller holds the lock.
func (k *KeyKeeper) newestState(name wire.Domain) *state {
	spare := k.files.spares[name]
	if e := k.zones.byName[name]; e != nil && !spare.supersedes(&e.state) {
		return new(e.state)
	}
	return &spare
}

// fits reports whether s can follow the served version z, which may be nil, without undoing a step that z shows.
func (s *state) fits(z *zone.Zone) bool {
	switch {
	case z == nil:
		return true // the gate judges s when the zone arrives
	case !dnssec.Managed(z):
		return !s.active() || !s.Exposed || s.has(other)
	case !s.active():
		// A move can begin while the zone still has a key that was made in error.
		isCurrent := func(p public) bool { return !slices.Contains(s.Keys, key{public: p, Role: retired}) }
		return s.has(other) && !slices.ContainsFunc(keysOf(z), isCurrent)
	}
	// The new key of a roll-over may still wait for a signer.
	published := s.with(func(k key) bool { return k.published() && (k.Role != next || slices.Contains(keysOf(z), k.public)) })
	return sameSet(keysOf(z), publics(published)) && s.signsApex(z) && s.matchesCDS(z)
}

// signsApex reports whether the keys that sign the SOA record of z are those that s prescribes.
func (s *state) signsApex(z *zone.Zone) bool {
	tags := lists.Map(s.with(key.signs), key.tag)
	set, _ := z.ApexNode().Signatures(wire.TypeSOA)
	for data := range wire.Records(set.Records) {
		if !slices.Contains(tags, dnssec.Head(data).Tag()) {
			return false
		}
	}
	return signedBy(z, wire.TypeSOA, s.with(key.signsData)[0].public) && !s.behind(z)
}

// matchesCDS reports whether z asks the parent for the same DS records as s.
func (s *state) matchesCDS(z *zone.Zone) bool {
	offered := publics(s.offered())
	if s.Phase == control.KeysMoveNS {
		offered = nil // see build
	}
	differs := func(p public) bool { return requested(z, p) != slices.Contains(offered, p) }
	return !slices.ContainsFunc(keysOf(z), differs) && requestsRemoval(z) == (s.Phase == control.KeysLeaving)
}

// requestsRemoval reports whether z asks the parent to remove the DS (RFC 8078 4).
func requestsRemoval(z *zone.Zone) bool {
	set, _ := z.ApexNode().Set(wire.TypeCDS)
	return slices.ContainsFunc(slices.Collect(wire.Records(set.Records)), func(data []byte) bool {
		return bytes.Equal(data, []byte{0, 0, 0, 0, 0})
	})
}

// SuspendStates turns the states in force into spares when this server stops being the primary, because the next
// primary moves on from them. The key files stay.
func (k *KeyKeeper) SuspendStates() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, e := range k.zones.byName {
		if e.state.Phase == "" {
			continue
		}
		if spare := k.files.spares[name]; !spare.supersedes(&e.state) {
			k.files.spares[name] = e.state
			_ = k.files.dir.renameState(name, stateSuffix, spareSuffix) // the next primary sends it again
		}
		k.dropState(e)
	}
	k.files.list()
}

// dropState removes the state in force, and all that was derived from it.
func (k *KeyKeeper) dropState(e *entry) {
	_ = os.Remove(k.files.dir.path(filePrefix(e.apex) + stateSuffix)) // the gate would find such a state outdated
	k.resetGate(e)
	e.state = state{Zone: e.state.Zone}
	e.private = nil
	e.value = nil
	e.serial = nil
	e.seen = observation{}
	e.uncopied = nil
	e.refusal, e.unsaved, e.lost = nil, nil, nil
	k.files.revision++
	k.zones.changes.Add(1)
}

// ResumeStates puts the usable spares in force, discards the others, and has all zones checked. A new primary calls it
// before its first versions. It calls it again once the zones are local, because copies get no checks.
func (k *KeyKeeper) ResumeStates() {
	if k.Paused.Load() {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.files.list()
	for name, s := range k.files.spares {
		e, z := k.zones.entry(name), k.Publisher.Serving(name)
		preferred := s.supersedes(&e.state) || !e.state.fits(z)
		if preferred && s.fits(z) && k.hasKeysFor(&s) {
			e.unsaved = k.files.dir.renameState(name, spareSuffix, stateSuffix)
			k.inheritState(e, s)
		}
		k.files.dropSpare(name)
	}
	for _, e := range k.zones.byName {
		k.zones.checkSoon(e)
	}
}

// inheritState puts in force a state from another server, which is stored already.
func (k *KeyKeeper) inheritState(e *entry, s state) {
	apex := e.apex
	signed := dnssec.Managed(k.Publisher.Serving(apex))
	if signed && !k.Settings.Config().SigningOf(s.Zone).On {
		s.Exposed = true // this server's configuration may be the older one, so signing must not stop at once
	}
	if e.gate.open && !signed && !s.sameStep(&e.state) {
		k.resetGate(e) // it was opened for other keys
	}
	delete(k.files.damaged, filePrefix(e.apex))
	k.files.dir.retire(&s)
	k.files.revision++
	k.set(e, s)
	// Without a parent, only the answers of all servers end that doubt, and the former primary may never return.
	if signed && s.Doubt == unanswered && !k.observer.hasPublicParent(s.Zone) {
		s.Doubt = ""
		e.unsaved = k.commit(e, s)
	}
}

// spareOnly returns a zone's spare if that is all that this server has of a zone that moves here, and otherwise nil.
// The caller holds the lock.
func (k *KeyKeeper) spareOnly(e *entry) *state {
	if s := k.files.spares[e.apex]; e.state.Phase == "" && s.arriving() {
		return &s
	}
	return nil
}

// hasInheritedLeaving reports whether a former primary has begun to turn DNSSEC off, perhaps after a commit that this
// server has not pulled yet. Its own "dnssec: on" must not cancel that. The caller holds the lock.
func (k *KeyKeeper) hasInheritedLeaving(s *state) bool {
	if s.Phase != control.KeysLeaving || s.Edition.Term == 0 {
		return false
	}
	begunEarlier := s.Edition.Term < k.Settings.Role().Term
	// A state that the gate has rebuilt has this term. It marks no key as offered, because the zone's CDS named none.
	rebuilt := !s.offersDS()
	return (begunEarlier || rebuilt) && k.doubtsConfiguration()
}

// doubtsConfiguration reports whether this member's configuration may be older than a former primary's. The caller holds the lock.
func (k *KeyKeeper) doubtsConfiguration() bool { return k.trustedTerm != k.Settings.Role().Term }

// warnOfDoubtedSetting returns a problem if hasInheritedLeaving overrides a zone's setting.
func (k *KeyKeeper) warnOfDoubtedSetting(name wire.Domain) []problem.Problem {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.zones.byName[name]
	if e == nil || !k.hasInheritedLeaving(&e.state) || k.Settings.Secondary(name) || !k.effectiveSetting(name).On {
		return nil
	}
	return []problem.Problem{{
		Code: problem.DNSSECOffInherited, Zone: name.String(),
		Text: "DNSSEC is still being turned off for " + name.String() +
			`, because this server's "dnssec: on" may be older than the former primary's command`,
		Remedy:  k.Settings.Workflows().Config.Update("check that this server's geodns.yaml is up to date,"),
		Command: k.Settings.Workflows().Config.Command(),
	}}
}

// termOfStep returns the term for the edition with which s replaces was. The caller holds the lock.
func (k *KeyKeeper) termOfStep(was, s *state) uint64 {
	if s.Phase == control.KeysLeaving && k.hasInheritedLeaving(was) {
		return was.Edition.Term // it stays inherited, as after geodns dnssec confirm
	}
	return k.Settings.Role().Term
}

// TrustConfiguration notes that an operator or a successful pull vouches for the configuration in force.
func (k *KeyKeeper) TrustConfiguration() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.zones.byName {
		if k.hasInheritedLeaving(&e.state) {
			k.zones.checkSoon(e)
			k.zones.changes.Add(1)
		}
	}
	k.trustedTerm = k.Settings.Role().Term
}
