package persist

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/update"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// Unavailable returns an error if a zone's newest version can't be loaded, so that queries get
// SERVFAIL instead of stale data. For a dynamic zone, only the store has that version, because
// updates are not written to the file.
func (st *Store) Unavailable(apex wire.Domain) error {
	intact := st.Err == nil && st.Lost(apex) == nil
	if intact || !st.mayHaveUpdates(apex) {
		return nil
	}
	if st.Err != nil {
		return fmt.Errorf("cannot load the dynamic updates for %s from the store: %w", apex.String(), st.Err)
	}
	return st.Lost(apex)
}

// Lost returns why a local zone's newest version is corrupt, as long as nothing replaces it, or nil.
func (st *Store) Lost(apex wire.Domain) error { return st.zones.Get(apex).lost }

// AnyLost reports whether Lost returns an error for any zone.
func (st *Store) AnyLost() bool {
	return len(st.zones.Where(func(z zoneState) bool { return z.lost != nil })) > 0
}

// adviseOnLost puts better remedies before a restore, which would replace the members' whole copies.
func (st *Store) adviseOnLost(apex wire.Domain) (p problem.Problem) {
	switch {
	case !allowsLasting(st.Settings.Zones().Zone(apex).Granted) && !st.mayHaveUpdates(apex):
		return problem.Problem{Remedy: "wait: this server takes it from another one, or from its file, once it accepts changes as the primary"}
	case len(st.Settings.Config().Fleet.Servers) < 2:
		return p.Advise("to see what can be recovered, run", control.OnPrimary().CommandOn("zone restore", apex.String(), "--dry-run")).
			Then("to restore that, repeat the command without --dry-run")
	}
	return p.Advise("this server takes it from any member that has the lost version; to use an older copy, on another server, run",
		"geodns promote")
}

// Recovered clears Lost.
func (st *Store) Recovered(apex wire.Domain) {
	st.zones.Edit(apex, func(z *zoneState) { z.lost = nil })
}

// CheckLost detects lost dynamic updates before a zone is first served. Serving the file alone
// would overwrite the secondaries' copies, which may be the only ones left.
func (st *Store) CheckLost(apex wire.Domain) {
	if st.Publisher.Serving(apex) != nil || !st.StoresUpdates(apex) {
		return
	}
	if err := st.DB.ReadZone(apex); errors.Is(err, zonestore.ErrCorrupt) {
		st.noteLost(apex, err)
	}
}

// noteLost handles a zone whose stored data is corrupt.
func (st *Store) noteLost(apex wire.Domain, err error) {
	name := apex.String()
	switch {
	case st.mayHaveUpdates(apex):
		if st.zones.Edit(apex, func(z *zoneState) { z.lost = err }).lost != nil {
			return
		}
		st.Log.Error("dynamic updates lost to store corruption: the zone returns SERVFAIL until it is restored",
			"event", "updates-lost", "zone", name, "error", err,
			"remedy", st.adviseOnLost(apex).Remedy)
	case st.Settings.Secondary(apex):
		st.Log.Error("secondary zone lost to store corruption: it will be transferred again",
			"event", "copy-lost", "zone", name, "error", err)
		if err := st.DB.Forget(apex); err != nil {
			st.Log.Error("cannot remove the corrupt secondary zone from the store",
				"event", "copy-delete-failed", "zone", name, "error", err)
		}
	default:
		source := "its file"
		if st.Settings.Role().Phase.Compares() { // the members' copies come before a checkout that may be stale
			st.zones.Edit(apex, func(z *zoneState) { z.lost = err })
			source = "a member's copy or its file, once a member is heard"
		}
		st.Log.Error("zone history lost to store corruption: serving the zone from "+source,
			"event", "history-lost", "zone", name, "error", err)
	}
	st.CountError()
}

// StoresUpdates reports whether a local zone may have dynamic updates, and has a durable store for them. ACME challenges
// do not count, because their loss harms nobody.
func (st *Store) StoresUpdates(apex wire.Domain) bool {
	if !st.Durable() {
		return false
	}
	if z := st.Publisher.Serving(apex); z != nil && !st.grantsLastingUpdates(apex) && !st.Settings.Secondary(apex) {
		return st.Publisher.Storage.HasLastingUpdates(z)
	}
	return st.mayHaveUpdates(apex)
}

// grantsLastingUpdates reports whether some key may change more than ACME challenges.
func (st *Store) grantsLastingUpdates(apex wire.Domain) bool {
	return allowsLasting(st.Settings.Zones().Zone(apex).Updates)
}

func allowsLasting(keys map[string]update.Grants) bool {
	for _, grants := range keys {
		if slices.ContainsFunc(grants, func(g update.Grant) bool { return !g.ACME }) {
			return true
		}
	}
	return false
}

// mayHaveUpdates is like StoresUpdates for a zone that is not served, and whose records or store may be lost.
func (st *Store) mayHaveUpdates(apex wire.Domain) bool {
	rules := st.Settings.Zones()
	if st.grantsLastingUpdates(apex) {
		return true
	}
	if rules.Secondary(apex) {
		return false
	}
	if info, err := st.DB.Zone(apex); err != nil || !publish.ShowsUpdates(&info) {
		return false
	}
	if rules.Zone(apex).Updates == nil {
		return true // they are from before its last grant was revoked
	}
	// Challenges leave the same traces, so only the records can show updates from an earlier grant.
	z, err := st.DB.LoadZone(apex)
	return err == nil && st.Publisher.Storage.HasLastingUpdates(z)
}

// RestoreLocal loads a local zone from the store, which may have changes that are not in the file. It
// does nothing if the zone is already served, or waits for geodns zone restore, and reports whether it is served afterwards.
func (st *Store) RestoreLocal(apex wire.Domain) bool {
	isRestorable := st.Publisher.Serving(apex) == nil && st.Lost(apex) == nil
	if isRestorable && !st.Publisher.MustStayRemoved(apex) {
		st.RestoreZone(apex, nil) // the file's problems were already logged
	}
	return st.Publisher.Serving(apex) != nil
}

// RestoreZone serves the stored version of a zone. If the data is corrupt, a secondary zone is
// transferred again, a dynamic zone waits for geodns zone restore, and any other zone is served
// from its file with a newer serial.
func (st *Store) RestoreZone(apex wire.Domain, report func([]steer.Problem)) {
	z, err := st.Publisher.Storage.Load(apex)
	switch {
	case errors.Is(err, zonestore.ErrNotFound):
	case err != nil:
		st.noteLost(apex, err)
	default:
		st.Publisher.Restore(z, report)
	}
}

// CopyProblemLogger returns a function that logs a secondary zone's steering problems.
func (st *Store) CopyProblemLogger(apex wire.Domain) func([]steer.Problem) {
	return func(problems []steer.Problem) {
		var texts []string
		for i := range problems[:min(len(problems), 5)] {
			texts = append(texts, problems[i].Error())
		}
		name, text := apex.String(), strings.Join(texts, "; ")
		if st.zones.Edit(apex, func(z *zoneState) { z.problems = text }).problems != text {
			message := "transferred zone has steering warnings: review them on the primary"
			if slices.ContainsFunc(problems, func(p steer.Problem) bool { return !p.Warning || p.Rule == steer.RuleInstead }) {
				message = "transferred zone has steering errors: fix them on the primary"
			}
			st.Log.Warn(message, "event", "steering-problems-found", "zone", name, "problems", text)
		}
	}
}
