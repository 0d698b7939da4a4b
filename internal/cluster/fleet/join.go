package fleet

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/due"
)

// joinsEach is how many servers one round tries to join.
const joinsEach = 3

// joins is the state of joining. Fleet.mu guards it.
type joins struct {
	resolved  map[string][]netip.AddrPort // the addresses of each entry of fleet.join
	resolving map[string]bool             // the entries that are being looked up
	conflicts map[conflict]bool
	fetches   []netip.AddrPort // peers whose roster is needed
	tried     bool             // the first round has reached a server, or has ended
}

// joinLoop joins the servers that are configured or silent, because the engine alone stays split after
// a partition.
func (f *Fleet) joinLoop(ctx context.Context) {
	f.loops.Go(func() {
		for first := true; first || due.Sleep(ctx, joinEvery*9/10+rand.N(joinEvery/5)); first = false {
			f.resolve(ctx)
			f.rejoin(first)
		}
	})
	// The engine's callbacks must not call the engine, so they leave these two kinds of work to this loop.
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.joinNow:
		}
		f.locked(func() {
			for _, a := range f.fetches {
				f.loops.Go(func() {
					if err := f.join(a); err != nil && ctx.Err() == nil {
						f.problems.report(rosterUnavailable, a.String())
					}
				})
			}
			for c := range f.conflicts {
				f.loops.Go(func() { f.testConflict(c) })
			}
			f.fetches = nil
			clear(f.conflicts)
		})
	}
}

// join exchanges members and rosters with a server.
func (f *Fleet) join(a netip.AddrPort) error {
	_, err := f.engine.Join([]string{a.String()})
	if err != nil && strings.Contains(err.Error(), "no installed keys") {
		f.problems.reject(wrongKey, a.String())
		return nil
	}
	return err
}

// resolve looks up the entries of fleet.join, and waits briefly for the results. A lookup takes as long as
// resolv.conf allows, because the first resolver may be dead. A name keeps its addresses while lookups fail.
func (f *Fleet) resolve(ctx context.Context) {
	brief, done := context.WithTimeout(ctx, time.Second)
	defer done()
	f.locked(func() {
		for _, entry := range f.o.Config.Join {
			if f.resolving[entry] {
				continue
			}
			f.resolving[entry] = true
			f.loops.Go(func() {
				list := f.lookUp(ctx, entry)
				f.locked(func() {
					if len(list) > 0 && slices.Contains(f.o.Config.Join, entry) {
						f.resolved[entry] = list
					}
					delete(f.resolving, entry)
					if len(f.resolving) == 0 {
						done()
					}
				})
			})
		}
		if len(f.resolving) == 0 {
			done()
		}
	})
	<-brief.Done()
}

// lookUp returns the addresses of an entry of fleet.join, in this server's family or on loopback.
func (f *Fleet) lookUp(ctx context.Context, entry string) (list []netip.AddrPort) {
	if a, err := netip.ParseAddrPort(entry); err == nil {
		return []netip.AddrPort{a}
	}
	host, digits, _ := net.SplitHostPort(entry)
	port, _ := strconv.ParseUint(digits, 10, 16)
	network, other := "ip4", "ip6"
	if !f.transport.advertise.Addr().Is4() {
		network, other = other, network
	}
	found, _ := f.lookUpHost(ctx, network, host)
	if len(found) == 0 { // /etc/hosts may have this machine's name in the other family only
		found, _ = f.lookUpHost(ctx, other, host)
		found = slices.DeleteFunc(found, func(a netip.Addr) bool { return !a.IsLoopback() })
	}
	for _, a := range found {
		list = append(list, netip.AddrPortFrom(a.Unmap(), uint16(port)))
	}
	return list
}

// rejoin starts a round. The first one tries more servers, because startup waits for it.
func (f *Fleet) rejoin(first bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgetGone()
	list := f.missingAddresses()
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	pending := min(len(list), joinsEach)
	if first {
		pending = min(len(list), 3*joinsEach)
	}
	f.tried = f.tried || pending == 0
	for _, a := range list[:pending] {
		f.loops.Go(func() {
			err := f.join(a)
			f.locked(func() {
				pending--
				f.tried = f.tried || err == nil || pending == 0
			})
		})
	}
}

// forgetGone drops the abandoned peers, and the silent ones whose address is heard under another name. f.mu is held.
func (f *Fleet) forgetGone() {
	heard := map[netip.AddrPort]bool{}
	for _, p := range f.peers {
		heard[p.Address] = heard[p.Address] || p.Heard
	}
	f.forget(func(p *peer) bool {
		renamed := !p.Heard && heard[p.Address]
		return renamed || f.abandoned(p)
	})
}

// hasMemberAt reports whether an address is that of a peer, or of a server to join. That includes all of fleet.servers.
func (f *Fleet) hasMemberAt(address netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, list := range f.resolved {
		if slices.ContainsFunc(list, func(a netip.AddrPort) bool { return a.Addr() == address }) {
			return true
		}
	}
	return slices.ContainsFunc(f.peers, func(p *peer) bool { return p.Address.Addr() == address })
}

// missingAddresses returns the addresses of fleet.join and of the peers, except those of peers that are both heard
// and listed by the engine. f.mu is held.
func (f *Fleet) missingAddresses() []netip.AddrPort {
	missing := map[netip.AddrPort]bool{}
	for _, list := range f.resolved {
		for _, a := range list {
			missing[a] = true
		}
	}
	for _, p := range f.peers {
		missing[p.Address] = !p.Heard || !p.listed
	}
	maps.DeleteFunc(missing, func(a netip.AddrPort, isMissing bool) bool { return !isMissing || f.isSelf(a) })
	return slices.Collect(maps.Keys(missing))
}

// isSelf reports whether an address of fleet.join means this server. Many systems resolve their own name to
// a loopback address, at which no peer can be unless the fleet is on loopback.
func (f *Fleet) isSelf(a netip.AddrPort) bool {
	own := f.transport.advertise
	ownNameOnLoopback := a.Addr().IsLoopback() && !own.Addr().IsLoopback() && a.Port() == own.Port()
	return a == own || a == f.transport.listen || ownNameOnLoopback
}

func (f *Fleet) configured(a netip.AddrPort) bool {
	for _, list := range f.resolved {
		if slices.Contains(list, a) {
			return true
		}
	}
	return false
}

// setJoin replaces fleet.join. Removing a server from it retires that server; but see noteHeard.
func (f *Fleet) setJoin(entries []string) {
	f.o.Config.Join = entries
	for entry, list := range f.resolved {
		if !slices.Contains(entries, entry) {
			delete(f.resolved, entry)
			for _, p := range f.peers {
				if slices.Contains(list, p.Address) {
					p.retired = true
				}
			}
		}
	}
	f.forget(f.abandoned)
}

// abandoned reports whether to forget a peer. The engine announces a member only once, so a peer that it
// still lists would never be heard again.
func (f *Fleet) abandoned(p *peer) bool {
	longSilent := min(time.Since(p.found), time.Since(p.LastHeard)) > forgetAfter
	return !p.listed && (p.retired || longSilent) && !f.configured(p.Address)
}

// unreached returns the entries of fleet.join at which no server is known.
func (f *Fleet) unreached() []string {
	return slices.DeleteFunc(slices.Clone(f.o.Config.Join), func(entry string) bool {
		addresses := f.resolved[entry]
		if a, err := netip.ParseAddrPort(entry); err == nil && addresses == nil { // a peer can be heard before the first lookup
			addresses = []netip.AddrPort{a}
		}
		return slices.ContainsFunc(addresses, func(a netip.AddrPort) bool {
			return f.isSelf(a) || slices.ContainsFunc(f.peers, func(p *peer) bool { return p.Address == a })
		})
	})
}

// settled reports whether startup has nothing more to wait for.
func (f *Fleet) settled() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.tried && !slices.ContainsFunc(f.peers, func(p *peer) bool {
		votesMissing := !p.Heard || p.wanted != 0
		return p.listed && !p.Unreadable && votesMissing
	})
}
