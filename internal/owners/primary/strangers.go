package primary

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/owners/persist"
	"geodns/internal/transfer/fetch"
)

// If all members were rebuilt or restored, a secondary that is away may have the only copy of updates. On its return,
// it can fetch from any member, before the primary sees that copy. So the absence itself is reported.

// strangers holds the outside secondaries that were listed when this member started on a new or restored store.
type strangers struct {
	stored *persist.Marks

	mu    sync.Mutex
	peers map[netip.AddrPort]*stranger
}

type stranger struct {
	wasAway bool      // it left a query unanswered before its first answer
	met     time.Time // of that answer, or zero
	earlier bool      // it is from an earlier run
}

func (pr *Primary) listStrangers() *strangers {
	s := &strangers{stored: pr.store.Marks(persist.Strangers), peers: map[netip.AddrPort]*stranger{}}
	var unmet map[netip.AddrPort]bool
	mark, _ := s.stored.Get(persist.AllZones)
	_ = json.Unmarshal([]byte(mark.Value), &unmet) // there is usually no mark
	rebuilt := pr.store.New || pr.store.Copied()
	for _, p := range pr.atStart.Any.Notify {
		wasAway, earlier := unmet[p.Addr]
		if (rebuilt || earlier) && !pr.isAlone() && !pr.Settings.IsMemberKey(p.Key) {
			s.peers[p.Addr] = &stranger{wasAway: wasAway, earlier: earlier}
		}
	}
	s.saveUnmet()
	return s
}

// saveUnmet requires the lock.
func (s *strangers) saveUnmet() {
	const maxStored = 16 // more addresses might not fit into a state entry
	unmet := map[netip.AddrPort]bool{}
	for _, peer := range slices.SortedFunc(maps.Keys(s.peers), netip.AddrPort.Compare) {
		if p := s.peers[peer]; p.met.IsZero() && len(unmet) < maxStored {
			unmet[peer] = p.wasAway
		}
	}
	if len(unmet) == 0 {
		s.stored.Clear(persist.AllZones)
		return
	}
	text, _ := json.Marshal(unmet) // this type cannot fail
	s.stored.Set(persist.AllZones, persist.Mark{Value: string(text)})
}

// noteResult takes the error of an SOA query.
func (s *strangers) noteResult(peer netip.AddrPort, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.peers[peer]; {
	case p == nil, !p.met.IsZero():
		return
	case hasAnswered(err), errors.Is(err, tsig.Malformed): // some servers refuse an unknown zone without a signature
		p.met = time.Now()
	default:
		p.wasAway = true
	}
	s.saveUnmet()
}

func (s *strangers) forgetMet() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.peers, func(_ netip.AddrPort, p *stranger) bool { return !p.met.IsZero() })
}

// find returns the zero value for any other secondary.
func (s *strangers) find(peer netip.AddrPort) stranger {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *cmp.Or(s.peers[peer], &stranger{})
}

// hasMissedRebuild returns copyFacts.missedRebuild for a zone. Its absence does not concern zones that were added later.
func (p stranger) hasMissedRebuild(b beginning) bool {
	return p.wasAway && (p.met.IsZero() || p.met.After(b.added))
}

// mayHideCopy reports whether a refusal leaves open that it has returned with a copy, which has expired or is still loading.
func (p stranger) mayHideCopy(b beginning, err error) bool {
	e, ok := errors.AsType[*fetch.Error](err)
	return ok && e.Rcode == wire.RcodeServFail && p.hasMissedRebuild(b)
}

func (s *strangers) listUnmet() (list []netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for peer, p := range s.peers {
		if p.met.IsZero() {
			list = append(list, peer)
		}
	}
	slices.SortFunc(list, netip.AddrPort.Compare)
	return list
}

// findStranger returns the zero value unless a secondary's absence puts updates of a zone at risk.
func (pr *Primary) findStranger(apex []byte, peer netip.AddrPort) stranger {
	if p := pr.strangers.find(peer); p.wasAway && pr.store.StoresUpdates(apex) {
		return p
	}
	return stranger{}
}

// meetStrangers asks each stranger until it has answered. Only the primary polls, so without this, a new fleet's
// first takeover would look like a rebuild.
func (pr *Primary) meetStrangers(ctx context.Context) {
	const maxPause = 10 * time.Second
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

// askStranger makes a follower ask for any one of the secondary's zones.
func (pr *Primary) askStranger(ctx context.Context, peer netip.AddrPort) {
	if pr.Settings.Config().Fleet.Leads || !pr.Settings.Zones().Any.Notifies(peer) {
		return
	}
	if pr.strangers.find(peer).wasAway && (pr.Members == nil || !pr.Members.HearsPrimary()) {
		return // there is no primary to judge its copies
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	for z := range pr.World.Load().Zones.Each {
		if p, ok := pr.findOutsidePeer(z.Apex(), peer); ok {
			_, err := pr.askSecondary(ctx, p, z.Apex())
			pr.strangers.noteResult(peer, err)
			pr.leaveStrangersToPrimary()
			return
		}
	}
}

// leaveStrangersToPrimary makes a follower forget those that have answered. The primary judges their copies, and a later
// takeover must not do so again.
func (pr *Primary) leaveStrangersToPrimary() {
	if !pr.Settings.Config().Fleet.Leads {
		pr.strangers.forgetMet()
	}
}

// uncheckedWarnings gives the operator a chance to save such copies before their secondary returns.
func (pr *Primary) uncheckedWarnings() (list []problem.Problem) {
	for _, peer := range pr.strangers.listUnmet() {
		if !pr.strangers.find(peer).wasAway {
			continue
		}
		names := pr.listZonesWithUpdates(peer)
		if len(names) == 0 {
			continue
		}
		list = append(list, problem.Problem{
			Code: problem.SecondaryDiffers, Zone: names[0],
			Text: fmt.Sprintf("%s has not answered since this server's store was created or restored, and may have the only copy "+
				"of updates of %s", peer, plain.List(names, 10)),
			Remedy: "if all members were restored or rebuilt, start that secondary where it cannot reach them, and save each zone " +
				"that has updates with " + digCommand(peer, names[0]) + "; in any case, then let it reach the members, " +
				"or remove it from transfer.notify if it is retired",
		})
	}
	return list
}

// listZonesWithUpdates returns those that this primary announces to a secondary.
func (pr *Primary) listZonesWithUpdates(peer netip.AddrPort) (names []string) {
	for z := range pr.World.Load().Zones.Each {
		apex := z.Apex()
		if !pr.Settings.Secondary(apex) && pr.Settings.Zones().Zone(apex).Notifies(peer) && pr.store.StoresUpdates(apex) {
			names = append(names, wire.NameString(apex))
		}
	}
	slices.Sort(names)
	return names
}
