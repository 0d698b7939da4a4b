package primary

import (
	"encoding/json"
	"sync"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/copies"
)

// ledgers holds the copies.Ledger of each zone.
type ledgers struct {
	mu    sync.Mutex
	zones map[string]*zoneLedger // by apex
	// kept is what the last clean stop has saved, by the zone's name, or nil. See persist.Store.KeepSent.
	kept     map[string]copies.Kept
	complete bool
}

type zoneLedger struct {
	copies.Ledger
	// judging is held while a copy is read and judged, so that transfers and updates can wait for the outcome.
	judging sync.Mutex
}

func newLedgers(kept json.RawMessage, complete bool) *ledgers {
	l := &ledgers{zones: map[string]*zoneLedger{}, complete: complete}
	if json.Unmarshal(kept, &l.kept) != nil {
		l.kept = nil
	}
	return l
}

func (l *ledgers) find(apex []byte) *zoneLedger {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.zones[string(apex)]
	if x == nil {
		x = &zoneLedger{}
		if l.kept != nil {
			x.Ledger = copies.Resume(l.kept[wire.NameString(apex)], l.complete)
		}
		l.zones[string(apex)] = x
	}
	return x
}

// edit calls f with a zone's ledger. f must not block.
func (l *ledgers) edit(apex []byte, f func(*copies.Ledger)) {
	x := l.find(apex)
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&x.Ledger)
}

func (l *ledgers) selectCopies(apex []byte, wanted func(copies.Copy) bool) (list []copies.Copy) {
	l.edit(apex, func(x *copies.Ledger) { list = x.Select(wanted) })
	return list
}

// collect returns the lists that are not empty, by apex.
func collect[T any](l *ledgers, list func(*copies.Ledger) []T) map[string][]T {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string][]T{}
	for apex, x := range l.zones {
		if entries := list(&x.Ledger); entries != nil {
			all[apex] = entries
		}
	}
	return all
}

// encodeLedgers returns the argument of newLedgers for the next start.
func (pr *Primary) encodeLedgers() json.RawMessage {
	all := map[string]copies.Kept{}
	for apex := range pr.World.Load().Apexes {
		pr.ledger.edit(apex, func(x *copies.Ledger) {
			if kept := x.Keep(); len(kept.Sent)+len(kept.Followers) > 0 {
				all[wire.NameString(apex)] = kept
			}
		})
	}
	text, _ := json.Marshal(all) // these types cannot fail
	return text
}
