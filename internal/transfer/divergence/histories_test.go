package divergence

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"geodns/internal/dns/zone"
	"geodns/tests/harness/suite"
)

// TestAllHistories plays every short history of a lone primary and one secondary. The oracle knows which records each
// side has, and asks only what the operator needs:
//
//   - A copy with changes that the primary lacks is not replaced, or left under our serial, without a trace.
//   - If those changes may be updates, and the first run after the loss hears the secondary, the copy stays until a confirmation.
//   - Nothing is saved, refused or reported if no store was lost, or if a copy that can be read has lost nothing.
//     The copy of a secondary that alters records may be saved and reported, but causes no refusal unless a store was lost.
//   - An increment builds only on the records that the primary has under that serial.
//   - In the end, one confirmation and one edit make the secondary right.
func TestAllHistories(t *testing.T) {
	t.Run("five acts", func(t *testing.T) {
		suite.Slow(t)
		playHistories(t, 5, true)
	})
	t.Run("six acts", func(t *testing.T) {
		suite.Extra.Only(t)        // the other case stays
		playHistories(t, 6, false) // dates would nearly triple the histories
	})
}

func playHistories(t *testing.T, depth int, hasDates bool) {
	for _, dynamic := range []bool{true, false} {
		for _, kind := range []secondaryKind{{}, {readable: true}, {readable: true, alters: true}} {
			if kind.alters && !dynamic {
				continue // such a zone refuses nothing
			}
			w := world{t: t, dynamic: dynamic, hasDates: hasDates, secondaryKind: kind, zones: map[version]*zone.Zone{}}
			w.start(nil)
			w.sync()
			w.restart()
			w.sync()
			w.backup = w.store
			t.Logf("dynamic %t, %+v: %d histories", dynamic, kind, w.explore(depth))
		}
	}
}

// records has the number of the file's last edit, and a bit for each dynamic record.
type records struct{ edit, hosts int }

type version struct {
	serial uint32
	records
	challenge, altered bool
}

// store is never changed in place, so that it can be copied.
type store struct {
	history  []version
	diverged uint32
	// hasOtherZones is true for a backup from before the zone was added.
	hasOtherZones bool
}

// secondaryKind says whether the secondary gives transfers, and whether it adds a record of its own to each copy.
type secondaryKind struct{ readable, alters bool }

type world struct {
	secondaryKind
	t       *testing.T
	dynamic bool
	// hasDates is true if a file may get a serial above all earlier ones.
	hasDates bool
	zones    map[version]*zone.Zone
	acts     string

	edits, hosts  int
	fileSerial    uint32
	store, backup store
	transferLog   TransferLog
	newStore      bool
	theirs        version
	away          bool

	// For the oracle. forgotten is true if the store has lost the secondary's version.
	forgotten, noticed bool
	storeReplaced      bool
	// mayReplace is true after a confirmation, or if the copy had lost nothing when it was heard.
	mayReplace bool
	atStart    records
	// lookedLate is true if the primary has started again since that loss, before it heard the secondary.
	lookedLate bool
}

func peer() netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, 1}), 53) }

func (w *world) explore(depth int) (histories int) {
	acts := map[string]func(*world){
		"edit": (*world).edit, "challenge": (*world).challenge, "restart": (*world).restart,
		"crash":   func(w *world) { w.start(nil) },
		"backup":  func(w *world) { w.backup = w.store },
		"restore": func(w *world) { w.replaceStore(w.backup) },
		"lose":    func(w *world) { w.replaceStore(store{}) },
		"predate": func(w *world) { w.replaceStore(store{hasOtherZones: true}) },
		"absence": func(w *world) { w.away = !w.away },
	}
	if w.alters {
		acts["refetch"] = (*world).refetch
	}
	if w.dynamic && w.hasDates {
		acts["lose+date"] = func(w *world) { w.replaceStoreAndDateFile(store{}) }
		acts["restore+date"] = func(w *world) { w.replaceStoreAndDateFile(w.backup) }
	}
	if w.dynamic {
		acts["add"] = func(w *world) {
			w.hosts++
			w.change(func(v *version) { v.hosts |= 1 << w.hosts })
		}
		acts["delete"] = func(w *world) { w.change(func(v *version) { v.hosts &= v.hosts - 1 }) }
	}
	for _, name := range slices.Sorted(maps.Keys(acts)) {
		next := w.fork(name)
		acts[name](next)
		next.sync()
		if histories++; depth > 1 {
			histories += next.explore(depth - 1)
		}
		next.finish()
	}
	return histories
}

func (w world) fork(act string) *world {
	w.acts += " " + act
	w.transferLog.seen = slices.Clone(w.transferLog.seen)
	w.transferLog.sent = slices.Clone(w.transferLog.sent)
	return &w
}

func (w *world) fail(text string) {
	w.t.Fatalf("dynamic %t, %+v, after%s: %s\nprimary %v, secondary %v", w.dynamic, w.secondaryKind, w.acts, text, w.store, w.theirs)
}

func (w *world) ours() version { return w.store.history[len(w.store.history)-1] }

func (w *world) build(v version) *zone.Zone {
	if w.zones[v] == nil {
		text := fmt.Sprintf("file TXT %d\n_acme-challenge TXT %t\n", v.edit, v.challenge)
		if v.altered {
			text += "provider TXT added\n"
		}
		for i := range 16 {
			if v.hosts&(1<<i) != 0 {
				text += fmt.Sprintf("h%d A 192.0.2.1\n", i)
			}
		}
		w.zones[v] = parseZone(w.t, v.serial, text)
	}
	return w.zones[v]
}

// The primary.

func (w *world) restart() { w.start(new(w.transferLog.Keep(peer()))) }

func (w *world) replaceStore(s store) {
	w.store = s
	w.storeReplaced = true
	w.forgotten = !slices.Contains(s.history, w.theirs) || w.forgotten
	w.start(nil)
}

// replaceStoreAndDateFile also edits the file, and gives it a serial above all earlier ones.
func (w *world) replaceStoreAndDateFile(s store) {
	w.edits++
	w.fileSerial = 100 * uint32(w.edits)
	w.replaceStore(s)
}

// start takes nil unless the store is untouched.
func (w *world) start(kept *Kept) {
	w.lookedLate = w.forgotten && w.store.history != nil && w.theirs.serial <= w.ours().serial
	w.transferLog = TransferLog{}
	if kept != nil {
		w.transferLog = Resume(*kept)
	}
	next := version{serial: 1}
	isNewZone := w.store.history == nil
	w.newStore = isNewZone && !w.store.hasOtherZones
	if isNewZone {
		w.transferLog.Start = NewZone
		w.atStart = records{edit: -1}
	} else {
		next = w.ours()
		w.transferLog.Beginning = Beginning{Start: Stored, Base: next.serial, HasBase: true}
		w.atStart = next.records
		next.serial++
	}
	if isNewZone || (next.edit != w.edits && !w.refuses()) {
		next.edit = w.edits
		next.serial = max(next.serial, w.fileSerial)
		w.publish(next)
	}
}

func (w *world) refuses() bool { return w.dynamic && w.store.diverged != 0 }

func (w *world) edit() {
	w.edits++
	w.change(func(v *version) { v.edit = w.edits })
}

func (w *world) challenge() { w.change(func(v *version) { v.challenge = !v.challenge }) }

func (w *world) change(edit func(*version)) {
	if next := w.ours(); !w.refuses() {
		edit(&next)
		next.serial = max(next.serial, w.transferLog.CopyAt(peer()).Serial) + 1
		w.publish(next)
	}
}

func (w *world) publish(v version) {
	w.store.history = append(slices.Clip(w.store.history), v)
	w.transferLog.Pass(v.serial)
}

func (w *world) look() {
	ours := w.ours()
	c := w.transferLog.See(Sighting{Peer: peer(), Serial: w.theirs.serial, Diverged: w.store.diverged == w.theirs.serial}, ours.serial, true)
	if !c.Pending {
		return
	}
	f := w.transferLog.Facts(c, ours.serial, Setting{Dynamic: w.dynamic, Granted: true, NewStore: w.newStore})
	if f.NeedsContents() {
		f.Contents = w.read(c)
	}
	v := Decide(f)
	if f.IsAtRisk() || v == Diverge {
		w.checkAlarm(f)
	}
	if v == Diverge {
		w.store.diverged = c.Serial
	} else if v == PassNow {
		ours.serial = c.Serial + 1
		w.publish(ours)
	}
	w.transferLog.Settle(peer(), f, Summary{})
}

func (w *world) read(c Copy) Contents {
	if !w.dynamic && !w.forgotten && w.theirs.serial <= w.transferLog.Base {
		w.fail("got a transfer from a secondary that has merely followed, want none")
	}
	if !w.readable {
		return Unreadable
	}
	var earlier []*zone.Zone
	for _, v := range w.store.history {
		if slices.Contains(w.transferLog.References(c), v.serial) {
			earlier = append(earlier, w.build(v))
		}
	}
	theirs := w.theirs
	theirs.altered = w.alters
	return Compare(w.build(theirs), w.build(w.ours()), slices.Values(earlier))
}

// The secondary.

func (w *world) sync() {
	if w.away {
		return
	}
	if w.theirs.serial != 0 {
		w.look()
		w.checkTrace()
	}
	withheld := w.refuses() && Withholds(w.ours().serial, w.store.diverged, &w.theirs.serial)
	if ours := w.ours(); ours.serial > w.theirs.serial && !withheld {
		if w.dynamic && w.hasLoss() && !w.lookedLate && !w.mayReplace {
			w.fail("the secondary's changes are replaced, want them kept until a confirmation")
		}
		w.transferLog.Relay(ours.serial)
		if increment := w.transferLog.RecordTransfer(w.build(ours), peer().Addr(), &w.theirs.serial, false, true); increment && w.forgotten {
			w.fail("got an increment on top of another history, want the whole zone")
		}
		w.theirs = ours
		w.forgotten = false
		w.noticed = false
		w.mayReplace = false
		w.look()
	}
}

// refetch transfers the whole zone under the serial that the secondary has.
func (w *world) refetch() {
	if !w.away && !w.forgotten && w.theirs == w.ours() {
		w.transferLog.Relay(w.theirs.serial)
		w.transferLog.RecordTransfer(w.build(w.theirs), peer().Addr(), nil, false, true)
	}
}

// The oracle.

// hasLoss reports whether the secondary has records, or deletions, that the primary cannot account for.
func (w *world) hasLoss() bool {
	accounts := func(v version) bool {
		return v.records == w.theirs.records && (v.serial == w.theirs.serial || v == w.ours())
	}
	return w.forgotten && w.theirs.records != w.atStart && !slices.ContainsFunc(w.store.history, accounts)
}

func (w *world) checkAlarm(f Facts) {
	switch {
	case f.Contents == Unread:
		w.fail("got an alarm, want the copy to be read first")
	case w.alters:
		if Decide(f) == Diverge && !w.storeReplaced {
			w.fail(fmt.Sprintf("got a refusal for %+v, want none, because no store was lost", f))
		}
	case !w.forgotten, w.readable && !w.hasLoss():
		w.fail(fmt.Sprintf("got an alarm for %+v, want none, because nothing is lost", f))
	}
	w.noticed = true
}

func (w *world) checkTrace() {
	w.noticed = w.noticed || (w.forgotten && !w.hasLoss())
	w.mayReplace = w.mayReplace || (w.forgotten && !w.hasLoss())
	// The manual states this limit: an old serial alone shows nothing.
	invisible := w.lookedLate && !(w.dynamic && w.readable)
	// Without updates, the files have all records, and only a copy that stays is harmful.
	harmless := !w.dynamic && w.theirs.serial < w.ours().serial
	if w.hasLoss() && !w.noticed && !invisible && !harmless {
		w.fail("got no alarm, want the secondary's changes to be saved or reported")
	}
}

func (w *world) finish() {
	w.away = false
	w.sync()
	w.transferLog.GiveUp()
	w.store.diverged = 0
	w.mayReplace = true
	w.edit()
	if w.sync(); w.theirs != w.ours() || w.theirs.edit != w.edits {
		w.fail("the secondary lacks the edit after a confirmation, want it served")
	}
}
