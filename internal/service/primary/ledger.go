package primary

import (
	"encoding/json"
	"net/netip"
	"sync"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/divergence"
)

// ledgers holds the divergence.Ledger of each zone.
type ledgers struct {
	mu    sync.Mutex
	zones map[wire.Domain]*zoneLedger // by apex
	// kept is what the last clean stop has saved, by the zone's name, or nil. See persist.Store.KeepSent.
	kept     map[string]divergence.Kept
	complete bool
}

type zoneLedger struct {
	divergence.Ledger
	// judging is held while a copy is read and judged, so that transfers and updates can wait for the outcome.
	judging sync.Mutex
	// passing is held while replaced copies are reported, so that no such warning follows its confirmation.
	passing sync.Mutex
}

func newLedgers(kept json.RawMessage, complete bool) *ledgers {
	l := &ledgers{zones: map[wire.Domain]*zoneLedger{}, complete: complete}
	if json.Unmarshal(kept, &l.kept) != nil {
		l.kept = nil
		l.complete = false
	}
	return l
}

func (l *ledgers) find(apex wire.Domain) *zoneLedger {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.zones[apex]
	if x == nil {
		x = &zoneLedger{}
		// An incomplete file may be older than the zone, and then says nothing about it.
		if kept, ok := l.kept[apex.String()]; ok || l.complete {
			x.Ledger = divergence.Resume(kept, l.complete)
		}
		l.zones[apex] = x
	}
	return x
}

// edit calls f with a zone's ledger. f must not block.
func (l *ledgers) edit(apex wire.Domain, f func(*divergence.Ledger)) {
	x := l.find(apex)
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&x.Ledger)
}

func (l *ledgers) selectCopies(apex wire.Domain, wanted func(divergence.Copy) bool) (list []divergence.Copy) {
	l.edit(apex, func(x *divergence.Ledger) { list = x.Select(wanted) })
	return list
}

// collect returns the lists that are not empty, by apex.
func collect[T any](l *ledgers, list func(*divergence.Ledger) []T) map[wire.Domain][]T {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[wire.Domain][]T{}
	for apex, x := range l.zones {
		if entries := list(&x.Ledger); entries != nil {
			all[apex] = entries
		}
	}
	return all
}

// encodeLedgers returns the argument of newLedgers for the next start.
func (pr *Primary) encodeLedgers() json.RawMessage {
	all := map[string]divergence.Kept{}
	for apex := range pr.Snapshot.Load().Apexes {
		var listed []netip.AddrPort
		for _, p := range pr.outsidePeers(apex) {
			if pr.atStart.Any.Notifies(p.Addr) {
				listed = append(listed, p.Addr)
			}
		}
		pr.ledger.edit(apex, func(x *divergence.Ledger) {
			if kept := x.Keep(listed...); len(kept.Sent)+len(kept.Followers)+len(kept.Known) > 0 {
				all[apex.String()] = kept
			}
		})
	}
	text, _ := json.Marshal(all) // these types cannot fail
	return text
}
