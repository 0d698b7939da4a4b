package primary

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// keptZone is the part of a zone's ledger that outlasts a clean stop. A crash loses only Sent and Relayed.
type keptZone struct {
	Sent []delivery `json:"sent,omitempty"`
	// Awaited lists the secondaries that have not answered since the zone was added.
	Awaited []netip.AddrPort `json:"awaited,omitempty"`
	// Lost is seenCopy.predatesStore for those secondaries.
	Lost bool `json:"lost,omitempty"`
	// Missed has the other secondaries whose copies need judging. Relayed is set with either list.
	Missed  map[netip.AddrPort]*missedRun `json:"missed,omitempty"`
	Relayed serialRange                   `json:"relayed,omitzero"`
}

// encodeLedger returns what the next start needs in order to go on with increments, or nil.
func (pr *Primary) encodeLedger() json.RawMessage {
	pr.ledger.mu.Lock()
	defer pr.ledger.mu.Unlock()
	return pr.encodeZones(func(kept keptZone) keptZone { return kept })
}

// encodeMissed returns what a start after a crash needs in order to judge the late secondaries' copies, or nil. It
// omits the other secondaries, which are about to answer.
func (pr *Primary) encodeMissed() json.RawMessage {
	pr.ledger.mu.Lock()
	defer pr.ledger.mu.Unlock()
	if len(pr.ledger.late) == 0 {
		return nil
	}
	return pr.encodeZones(func(kept keptZone) keptZone {
		maps.DeleteFunc(kept.Missed, func(peer netip.AddrPort, _ *missedRun) bool { return pr.ledger.late[peer].IsZero() })
		awaited := slices.DeleteFunc(kept.Awaited, func(peer netip.AddrPort) bool { return pr.ledger.late[peer].IsZero() })
		return keptZone{Awaited: awaited, Lost: kept.Lost, Missed: kept.Missed}
	})
}

// encodeZones encodes a part of each zone's entry. The caller holds the ledger's lock.
func (pr *Primary) encodeZones(part func(keptZone) keptZone) json.RawMessage {
	all := map[string]keptZone{}
	for key, x := range pr.ledger.zones {
		apex := []byte(key)
		kept := part(pr.keepZone(apex, x))
		if len(kept.Sent)+len(kept.Awaited)+len(kept.Missed) > 0 && pr.World.Load().Zones.Get(apex) != nil {
			all[wire.NameString(apex)] = kept
		}
	}
	if len(all) == 0 {
		return nil
	}
	text, _ := json.Marshal(all) // these types cannot fail
	return text
}

func (pr *Primary) keepZone(apex []byte, x *zoneLedger) keptZone {
	kept := keptZone{Sent: x.sent, Missed: map[netip.AddrPort]*missedRun{}}
	if pr.Settings.Secondary(apex) {
		return kept
	}
	for _, p := range pr.outsidePeers(apex) {
		switch c := x.copyAt(p.Addr); {
		case !c.needsJudging():
		case x.newZone, c.awaited:
			missingFromBackup := x.newZone && !x.moved
			kept.Lost = kept.Lost || c.predatesStore || pr.store.New || missingFromBackup
			kept.Awaited = append(kept.Awaited, p.Addr)
			kept.Relayed = x.relayed
		case x.base.ok && !x.inherited:
			kept.Missed[p.Addr] = missedRun{x.base.n, pr.store.Copied()}.joinedWith(c.missed)
			kept.Relayed = x.relayed
		}
	}
	return kept
}

// joinedWith returns a run that also stands for an earlier one, which may be nil. After a restore, either base can be older.
func (r missedRun) joinedWith(earlier *missedRun) *missedRun {
	if earlier != nil {
		r.Restored = r.Restored || earlier.Restored
		if wire.NewerSerial(r.Base, earlier.Base) {
			r.Base = earlier.Base
		}
	}
	return &r
}

// saveMissed keeps the result of encodeMissed on disk until ctx is done.
func (pr *Primary) saveMissed(ctx context.Context) {
	const pauseFactor = 10 // with many zones, a pass is slow
	for {
		begin := time.Now()
		_ = pr.store.SaveSentEarly(pr.encodeMissed()) // the store's own writes report a failing disk
		due.Sleep(ctx, pauseFactor*time.Since(begin))
		select {
		case <-ctx.Done():
			return
		case <-pr.ledger.missedChanged:
		}
	}
}

// restoreLedger reads the result of encodeLedger or encodeMissed. Unless that is complete, each zone's next transfer is whole.
func (pr *Primary) restoreLedger(text json.RawMessage, complete bool) {
	var all map[string]keptZone
	if json.Unmarshal(text, &all) != nil {
		return
	}
	for name, kept := range all {
		apex := []byte(zonefile.Apex(name))
		if !complete {
			kept.Sent = nil
			kept.Relayed = kept.guessRelayed(pr.storedBeginning(apex).base)
		}
		for _, peer := range slices.AppendSeq(slices.Clone(kept.Awaited), maps.Keys(kept.Missed)) {
			pr.ledger.noteLate(peer)
		}
		pr.ledger.edit(apex, func(x *zoneLedger) {
			x.sent = kept.Sent
			x.relayed = kept.Relayed
			for peer, run := range kept.Missed {
				x.copyAt(peer).missed = run
			}
			for _, peer := range kept.Awaited {
				c := x.copyAt(peer)
				c.awaited = true
				c.predatesStore = kept.Lost
			}
		})
	}
}

// guessRelayed returns the serials, up to the last stored one, that were given out while a secondary was away. A crash
// hides which of them were relayed.
func (kept keptZone) guessRelayed(last optionalSerial) (r serialRange) {
	if !last.ok {
		return r
	}
	if len(kept.Awaited) > 0 {
		r = r.extendedTo(last.n) // the zone's first serial is unknown
	}
	for _, run := range kept.Missed {
		if run != nil && wire.NewerSerial(last.n, run.Base) {
			r = r.extendedTo(run.Base + 1).extendedTo(last.n)
		}
	}
	return r
}
