package primary

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

// If all members were rebuilt or restored, a secondary that is away may have the only copy of updates. On its return,
// it can fetch from any member, before the primary sees that copy. So the absence itself is reported.

// strangers holds the outside secondaries that were listed when this member started on a new or restored store.
type strangers struct {
	mu    sync.Mutex
	peers map[netip.AddrPort]*stranger
}

type stranger struct {
	wasAway bool      // it left a query unanswered before its first answer
	met     time.Time // of that answer, or zero
}

func (pr *Primary) listStrangers() *strangers {
	s := &strangers{peers: map[netip.AddrPort]*stranger{}}
	if pr.isAlone() || !(pr.store.New || pr.store.Copied()) {
		return s
	}
	for _, p := range pr.atStart.Any.Notify {
		if !pr.Settings.IsMemberKey(p.Key) {
			s.peers[p.Addr] = &stranger{}
		}
	}
	return s
}

// noteResult takes the error of an SOA query.
func (s *strangers) noteResult(peer netip.AddrPort, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.peers[peer]; {
	case p == nil, !p.met.IsZero():
	case hasAnswered(err), fetch.CauseOf(err) == fetch.Signature: // some servers refuse an unknown zone without a signature
		p.met = time.Now()
	default:
		p.wasAway = true
	}
}

func (s *strangers) wasAwayAt(peer netip.AddrPort, at time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[peer]
	return p != nil && p.wasAway && (p.met.IsZero() || p.met.After(at))
}

func (s *strangers) listUnmet() (list []netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for peer, p := range s.peers {
		if p.met.IsZero() {
			list = append(list, peer)
		}
	}
	return list
}

// meetStrangers asks each stranger until it has answered. Only the primary polls, so without this, a new fleet's
// first takeover would look like a rebuild.
func (pr *Primary) meetStrangers(ctx context.Context) {
	const maxPause = 30 * time.Second
	unmet := pr.strangers.listUnmet()
	if len(unmet) == 0 {
		return
	}
	for pause := time.Second; len(unmet) > 0; pause = min(2*pause, maxPause) {
		if due.Sleep(ctx, pause); ctx.Err() != nil {
			return
		}
		for _, peer := range pr.strangers.listUnmet() {
			pr.askStranger(ctx, peer)
		}
		unmet = pr.strangers.listUnmet()
	}
	pr.Log.Info("all outside secondaries have answered since the store was created or restored", "event", "secondaries-met")
}

// askStranger asks for any one of the secondary's zones.
func (pr *Primary) askStranger(ctx context.Context, peer netip.AddrPort) {
	if !pr.Settings.Zones().Any.Notifies(peer) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	for z := range pr.World.Load().Zones.Each {
		if p, ok := pr.findOutsidePeer(z.Apex(), peer); ok {
			_, err := pr.askSecondary(ctx, p, z.Apex())
			pr.strangers.noteResult(peer, err)
			return
		}
	}
}

// hasMissedRebuild returns copyFacts.missedRebuild.
func (pr *Primary) hasMissedRebuild(b beginning, c seenCopy) bool {
	inEarlierRun := c.predatesStore || (c.missed != nil && c.missed.Restored)
	return !pr.isAlone() && (inEarlierRun || pr.strangers.wasAwayAt(c.peer, b.acquired))
}

// uncheckedWarnings gives the operator a chance to save such copies before their secondary returns.
func (pr *Primary) uncheckedWarnings() (list []problem.Problem) {
	for _, peer := range pr.ledger.listLate() {
		names := pr.listUncheckedZones(peer)
		if len(names) == 0 {
			continue
		}
		list = append(list, problem.Problem{
			Code: problem.SecondaryDiffers, Zone: names[0],
			Text: fmt.Sprintf("%s has not answered since this server's store was created or restored, and may have the only copy "+
				"of updates of %s", peer, plain.List(names, 3)),
			Remedy: "if all members were restored or rebuilt, start that secondary where it cannot reach them, and save each zone " +
				"that has updates with " + digCommand(peer, names[0]) + "; then, or otherwise, let it reach the members",
		})
	}
	return list
}

// listUncheckedZones returns the zones with updates for which a secondary has missed a rebuild, and is still unheard.
func (pr *Primary) listUncheckedZones(peer netip.AddrPort) (names []string) {
	if pr.isAlone() || !pr.Settings.Zones().Any.Notifies(peer) {
		return nil
	}
	for _, apex := range pr.ledger.selectUnheard(peer, pr.hasMissedRebuild) {
		_, listed := pr.findOutsidePeer(apex, peer)
		if listed && pr.HasZone(apex) && !pr.Settings.Secondary(apex) && pr.store.StoresUpdates(apex) {
			names = append(names, wire.NameString(apex))
		}
	}
	slices.Sort(names)
	return names
}
