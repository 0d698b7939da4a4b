package primary

import (
	"cmp"
	"encoding/json"
	"net/netip"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// keptZone is the part of a zone's ledger that outlasts a clean stop.
type keptZone struct {
	Sent []delivery `json:"sent,omitempty"`
	// Awaited lists the secondaries that have not answered since the zone was added.
	Awaited []netip.AddrPort `json:"awaited,omitempty"`
	// Missed has the other secondaries whose copies need judging. Relayed is set with it.
	Missed  map[netip.AddrPort]*missedRun `json:"missed,omitempty"`
	Relayed serialRange                   `json:"relayed,omitzero"`
}

// encodeLedger returns what the next start needs in order to go on with increments, or nil.
func (pr *Primary) encodeLedger() json.RawMessage {
	pr.ledger.mu.Lock()
	defer pr.ledger.mu.Unlock()
	all := map[string]keptZone{}
	for key, x := range pr.ledger.zones {
		apex := []byte(key)
		kept := keptZone{Sent: x.sent, Missed: map[netip.AddrPort]*missedRun{}}
		for _, p := range pr.outsidePeers(apex) {
			switch c := x.copyAt(p.Addr); {
			case !c.needsJudging(), pr.Settings.Secondary(apex):
			case x.newZone, c.awaited:
				kept.Awaited = append(kept.Awaited, p.Addr)
			case x.base.ok && !x.inherited:
				kept.Missed[p.Addr] = cmp.Or(c.missed, &missedRun{x.base.n, pr.store.Copied()})
				kept.Relayed = x.relayed
			}
		}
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

// restore reads the result of encodeLedger. Without it, each zone's next transfer is whole.
func (l *ledger) restore(text json.RawMessage) {
	var all map[string]keptZone
	if json.Unmarshal(text, &all) != nil {
		return
	}
	for name, kept := range all {
		l.edit([]byte(zonefile.Apex(name)), func(x *zoneLedger) {
			x.sent = kept.Sent
			x.relayed = kept.Relayed
			for peer, run := range kept.Missed {
				x.copyAt(peer).missed = run
			}
			for _, peer := range kept.Awaited {
				x.copyAt(peer).awaited = true
			}
		})
	}
}
