package keymgr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/service/outboundquery"
)

// MayTransfer returns an error if the served version could replace a copy that has other keys. Until
// the gate is settled, it asks each server for its keys before the first transfer. hasCopy is true if
// the request shows that the server has a copy. key is the TSIG key of the request.
func (k *KeyKeeper) MayTransfer(apex wire.Domain, peer netip.Addr, key string, hasCopy bool) error {
	if err := k.containRehearsal(apex, peer, key); err != nil {
		return err
	}
	name := apex.String()
	e, withheld := k.guarded(apex, peer)
	to, listed := k.observer.portOf(apex, peer)
	if e == nil || k.Settings.Secondary(apex) {
		return nil
	}
	if !listed && k.Settings.OwnAddresses()(peer) {
		return nil // a program on this machine: a query to its address would reach this server
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxAwait)
	defer cancel()
	k.awaitAnswers(ctx, e)
	silent := false
	theirs, v := copyAt(name, func(t uint16) (*dns.Msg, checkResult) {
		// The address is in transfer.allow, and not from a zone's data, so probe-allow does not apply.
		r, err := k.observer.Ask(context.Background(), to, name, t, outboundquery.Trusted)
		silent = errors.Is(err, dnsclient.ErrTimeout)
		return r, served(r, err)
	})
	// A member behind NAT cannot be asked at the address of its request, so all members are asked instead.
	if v.is != yes && !listed && k.Settings.IsMemberKey(key) {
		k.mu.Lock()
		s := e.state
		mayHaveCopy := hasCopy || silent || e.gate.holders[peer]
		needed := e.inDoubt() && mayHaveCopy
		k.mu.Unlock()
		if needed {
			v = k.observer.members(&s)
		}
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	g, s := &e.gate, &e.state
	ev := cmp.Or(g.seen, &evidence{})
	if g.peers == nil {
		g.peers, g.holders = map[netip.Addr]string{}, map[netip.Addr]bool{}
	}
	// This is remembered, because a server may ask for the whole zone after its request for changes was refused.
	g.holders[peer] = g.holders[peer] || hasCopy || theirs != nil
	why := "" // why the transfer is withheld
	switch {
	case g.settled: // the gate was settled while the server was being asked
	case theirs != nil && s.contradictedBy(theirs) && !ev.refutes(name, theirs):
		why = "it answers with other keys (" + tagsText(keysOf(theirs)) + ")"
		g.rival = &witness{Zone: theirs, from: fmt.Sprint("secondary ", to), notified: listed}
	case ev.disputes(s):
		why = "the parent's DS names another key"
	case v.is != yes && e.inDoubt() && (g.holders[peer] || silent):
		why = "it may have other keys, but " + v.why + ", and the parent's DS has not confirmed ours"
	}
	if why == "" {
		g.peers[peer] = ""
		return nil
	}
	g.peers[peer] = fmt.Sprintf("transfers to %s are withheld: %s; import the right keys or, to replace its copy, run %s", peer, why,
		s.command("confirm"))
	if g.peers[peer] != withheld {
		k.zones.checkSoon(e) // the next round of checks logs the new problem
	}
	return errors.New(g.peers[peer])
}

// guarded returns a zone's entry if peer must be asked for its keys before a transfer, and otherwise nil. withheld is
// why its last transfer was withheld, or "".
func (k *KeyKeeper) guarded(apex wire.Domain, peer netip.Addr) (e *entry, withheld string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e = k.zones.byName[apex]
	if e == nil || e.gate.settled {
		return nil, ""
	}
	if !e.gate.open && k.observer.held.Get(apex) == nil {
		return nil, "" // the zone is not signed here, and does not wait at the gate
	}
	withheld, asked := e.gate.peers[peer]
	disputed := e.gate.seen != nil && e.gate.seen.disputes(&e.state)
	if asked && withheld == "" && !disputed {
		return nil, "" // the server has passed before
	}
	return e, withheld
}

// inDoubt reports whether the zone may have other keys elsewhere.
func (e *entry) inDoubt() bool {
	ev := cmp.Or(e.gate.seen, &evidence{})
	if errors.Is(e.refusal, errRehearsal) && len(ev.rivals(&e.state)) > 0 {
		return false // the keys that the DS names have been found at the provider
	}
	mayBeSigned := !ev.answered() || len(ev.ds) > 0
	return e.state.Doubt != "" || (!e.gate.open && mayBeSigned)
}

// members asks the other servers in fleet.servers whether their keys agree with s. Behind NAT or in a pod,
// a member sends from an address that is not listed, so its request may come from any of them.
func (ob *observer) members(s *state) checkResult {
	for _, m := range ob.Settings.Config().Fleet.Others() {
		theirs, v := copyAt(s.Zone, func(t uint16) (*dns.Msg, checkResult) {
			r, err := ob.Ask(context.Background(), m.Address, s.Zone, t, outboundquery.Trusted)
			return r, served(r, err)
		})
		if theirs != nil && s.contradictedBy(theirs) {
			v = checkResult{is: no, why: "answers with other keys"}
		}
		if v.is != yes {
			v.why = fmt.Sprintf("sends from an unlisted address; it may be %s (%s), which %s", m.Name, m.Address, v.why)
			return v
		}
	}
	return checkResult{is: yes}
}

// withheld lists why transfers are withheld.
func (g *gate) withheld() []string {
	if g.settled {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Values(g.peers)), func(why string) bool { return why == "" })
}
