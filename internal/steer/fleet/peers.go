package fleet

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/health"

	"github.com/hashicorp/memberlist"
)

// peer is another server of the fleet. Fleet.mu guards it.
type peer struct {
	Server
	boot, sequence uint64
	listed         bool      // the engine counts it as a member
	retired        bool      // it was removed from fleet.join while silent
	found          time.Time // when the engine last announced it
	heardUntil     time.Time
	duplicate      duplicate

	roster     *roster        // nil unless its verdicts count
	verdicts   []health.State // by position in roster
	votesUntil time.Time
	offered    *roster   // from the last state exchange
	wanted     uint64    // the hash of its roster, while that is unknown
	fetched    time.Time // when its roster was last requested

	shared map[sharedKey]sharedValue
}

// duplicate is a second server with the same name.
type duplicate struct {
	address netip.AddrPort
	seen    time.Time
}

// current returns the address, unless the conflict has ended. Every attempt to join repeats it.
func (d duplicate) current() netip.AddrPort {
	if time.Since(d.seen) > 4*joinEvery {
		return netip.AddrPort{}
	}
	return d.address
}

// delegate receives the engine's callbacks.
type delegate struct{ *Fleet }

func addressOf(n *memberlist.Node) netip.AddrPort {
	a, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(a.Unmap(), n.Port)
}

func (d delegate) NodeMeta(int) (meta []byte) {
	d.locked(func() {
		meta = (&message{boot: d.boot, site: d.o.Site, release: clip(d.o.Release, 64), formats: format}).encode()
	})
	return meta
}

// NotifyAlive limits the size of the fleet.
func (d delegate) NotifyAlive(n *memberlist.Node) (err error) {
	d.locked(func() {
		if n.Name != d.o.Name && d.named[n.Name] == nil && len(d.peers)+1 >= maxServers {
			d.problems.report(tooManyServers, n.Name)
			err = errors.New("too many servers")
		}
	})
	return err
}

func (d delegate) NotifyUpdate(n *memberlist.Node) { d.NotifyJoin(n) }

func (d delegate) NotifyJoin(n *memberlist.Node) {
	if n.Name == d.o.Name || addressOf(n) == d.transport.advertise {
		return
	}
	meta, err := decode(n.Meta)
	if err != nil {
		d.problems.report(otherFormat, n.Name)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peer(n.Name)
	if p.boot != meta.boot {
		p.boot, p.sequence = meta.boot, 0
		d.setRoster(p, nil)
	}
	if p.Site != meta.site {
		d.touch(p.roster)
	}
	p.Site, p.Release, p.Address, p.Unreadable = meta.site, meta.release, addressOf(n), err != nil
	p.listed, p.found = true, time.Now()
	d.sortPeers()
	d.reportNow.Wake()
}

func (d delegate) NotifyLeave(n *memberlist.Node) {
	d.locked(func() {
		if p := d.named[n.Name]; p != nil {
			p.listed = false
		}
	})
}

func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.problems.report(duplicateName, other.Name+" at "+existing.Address()+" and "+other.Address())
	d.locked(func() {
		if second := (duplicate{addressOf(other), time.Now()}); other.Name == d.o.Name {
			d.duplicate = second
		} else if p := d.named[other.Name]; p != nil {
			p.duplicate = second
		}
	})
}

func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns the roster, except in the engine's routine exchanges.
func (d delegate) LocalState(join bool) (state []byte) {
	d.locked(func() {
		if join && d.roster != nil {
			state = (&message{name: d.o.Name, targets: d.roster.encoded}).encode()
		}
	})
	return state
}

func (d delegate) MergeRemoteState(state []byte, _ bool) {
	m, err := decode(state)
	if err != nil || len(m.targets) > 8*maxTargets {
		return
	}
	d.locked(func() {
		if p := d.named[m.name]; p != nil {
			p.offered = d.intern(m.targets)
		}
	})
}

// NotifyMsg receives a report or shared values.
func (d delegate) NotifyMsg(packet []byte) {
	m, err := decode(packet)
	if err != nil {
		d.problems.rejected.Add(1)
		return // NotifyJoin has reported the sender
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch p := d.named[m.name]; {
	case p == nil || p.Unreadable || p.boot != m.boot:
	case m.topic != "":
		p.receiveShared(&m)
	case m.sequence >= p.sequence:
		d.receiveReport(p, &m)
	}
}

// peer returns the named peer, which it adds if necessary.
func (f *Fleet) peer(name string) *peer {
	if f.named[name] == nil {
		f.named[name] = &peer{Server: Server{Name: name}, found: time.Now(), shared: map[sharedKey]sharedValue{}}
		f.peers = append(f.peers, f.named[name])
	}
	return f.named[name]
}

func bySite(a, b *Server) int {
	return cmp.Or(cmp.Compare(a.Site, b.Site), cmp.Compare(a.Name, b.Name))
}

func (f *Fleet) sortPeers() {
	slices.SortFunc(f.peers, func(a, b *peer) int { return bySite(&a.Server, &b.Server) })
}

func (f *Fleet) forget(gone func(*peer) bool) {
	f.peers = slices.DeleteFunc(f.peers, func(p *peer) bool {
		if !gone(p) {
			return false
		}
		f.setRoster(p, nil)
		delete(f.named, p.Name)
		return true
	})
}
