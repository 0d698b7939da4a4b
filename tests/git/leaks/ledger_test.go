package leaks

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// facts is what the history says of a zone. The test does not know which commits a server has applied, so it excuses
// an answer by what may have happened, and demands one only by what it has seen.
type facts struct {
	mayExist     bool // false before the zone is added, and after a confirmed removal
	mayBePublic  bool // once true, reopening the zone needs no confirmation
	mayBePrivate bool // once true, closing the zone needs no confirmation
	seenPublic   bool // at all servers, since a commit last removed the zone
	seenPrivate  bool // likewise
	mayBeOpen    bool // since all members last had it as a private zone
	updates      []string
}

// ledger is shared with the stranger's goroutines.
type ledger struct {
	mu       sync.Mutex
	used     map[*zone]bool    // some commit has had the zone
	opened   map[string]bool   // the records and zone names that the stranger may read
	guarded  map[*zone]bool    // closing or removing the zone needs a confirmation, and none has been given
	findings map[string]string // the time of each
}

func newLedger() *ledger {
	return &ledger{used: map[*zone]bool{}, opened: map[string]bool{}, guarded: map[*zone]bool{}, findings: map[string]string{}}
}

func store[K comparable](l *ledger, set map[K]bool, key K, value bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	set[key] = value
}

func load[K comparable](l *ledger, set map[K]bool, key K) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return set[key]
}

func (l *ledger) report(finding string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.findings[finding] == "" {
		l.findings[finding] = time.Now().Format(time.StampMilli)
	}
}

// formatFindings returns "" if there are none.
func (l *ledger) formatFindings() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var b strings.Builder
	for _, finding := range slices.Sorted(maps.Keys(l.findings)) {
		fmt.Fprintf(&b, "%s, at %s\n", finding, l.findings[finding])
	}
	return b.String()
}

// noteOpening lets the stranger read a zone as the last commit has it, with its dynamic records.
func (f *fleet) noteOpening(z *zone) {
	f.facts[z].mayBePublic, f.facts[z].mayBeOpen = true, true
	for _, text := range append([]string{z.name, f.head()[z].record}, f.facts[z].updates...) {
		store(f.ledger, f.opened, text, true)
	}
}

// noteCommit records what the last commit allows without a confirmation. Call it before the push.
func (f *fleet) noteCommit() {
	c := f.head()
	for _, z := range zones {
		known := f.facts[z]
		if !c.isPublic(z) && f.warnsOnly {
			store(f.ledger, f.guarded, z, false)
		}
		switch {
		case !c.has(z):
			known.seenPublic, known.seenPrivate = false, false
			continue
		case c.isPrivate(z):
			known.mayBePrivate = known.mayBePrivate || !load(f.ledger, f.guarded, z)
		case !known.mayExist:
			known.updates = nil // a reused name publishes only its file
			f.noteOpening(z)
		case known.mayBePublic:
			f.noteOpening(z)
		}
		known.mayExist = true
		store(f.ledger, f.used, z, true)
	}
}

// noteConfirmation records what --force allows for a zone, on a primary that has the last commit. Call it before the command.
func (f *fleet) noteConfirmation(z *zone) {
	if f.head().isPublic(z) {
		f.noteOpening(z)
		return
	}
	store(f.ledger, f.guarded, z, false)
	f.facts[z].mayBePrivate = f.facts[z].mayBePrivate || f.head().has(z)
}

// noteApplied records that all members have the last commit's version of a zone.
func (f *fleet) noteApplied(z *zone) {
	known := f.facts[z]
	known.mayExist = f.head().has(z)
	known.seenPrivate = known.seenPrivate || f.head().isPrivate(z)
	known.mayBeOpen = known.mayBeOpen && !f.head().isPrivate(z)
}

// noteSettled records that all servers follow the last commit.
func (f *fleet) noteSettled() {
	for _, z := range zones {
		f.noteApplied(z)
		if f.head().isPublic(z) {
			f.facts[z].seenPublic = true
			store(f.ledger, f.guarded, z, !f.facts[z].mayBePrivate)
		}
	}
}

// mayBeHeld reports whether the primary has a reason to hold what the last commit says of a zone.
func (f *fleet) mayBeHeld(z *zone) bool {
	switch known := f.facts[z]; {
	case f.head().isPublic(z):
		mayBeWider := f.shape == hiddenPrimary && f.head().listOf(z) == allAddresses // only the secondaries may have had it
		mayOpen := known.mayBePrivate && (mayBeWider || !known.seenPublic)
		return mayOpen || !known.seenPublic && f.head().hasMistypedEntry()
	case f.head().isPrivate(z):
		mayWithdraw := f.shape == hiddenPrimary && known.mayBeOpen // that waits even if the zone was private before
		return mayWithdraw || known.mayBePublic && !known.seenPrivate
	default:
		return known.mayExist
	}
}
