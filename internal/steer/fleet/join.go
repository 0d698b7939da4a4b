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
)

// joinsEach is how many servers one round tries to join.
const joinsEach = 3

// joins is the state of joining. Fleet.mu guards it.
type joins struct {
	resolved map[string][]netip.AddrPort // the addresses of each entry of fleet.join
	fetches  []netip.AddrPort            // peers whose roster is needed
	tried    bool                        // the first round has reached a server, or has ended
}

// joinLoop joins the servers that are configured or silent, because the engine alone stays split after
// a partition.
func (f *Fleet) joinLoop(ctx context.Context) {
	f.loops.Go(func() {
		for first := true; first || sleep(ctx, joinEvery*9/10+rand.N(joinEvery/5)); first = false {
			f.resolve(ctx)
			f.rejoin(first)
		}
	})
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
			f.fetches = nil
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

// resolve looks up the entries of fleet.join. A name keeps its addresses while lookups fail.
func (f *Fleet) resolve(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var entries []string
	f.locked(func() { entries = f.o.Config.Join })
	network := "ip6"
	if f.transport.advertise.Addr().Is4() {
		network = "ip4"
	}
	for _, i := range rand.Perm(len(entries)) { // a slow name must not always delay the same ones
		var list []netip.AddrPort
		if a, err := netip.ParseAddrPort(entries[i]); err == nil {
			list = append(list, a)
		} else {
			host, digits, _ := net.SplitHostPort(entries[i])
			port, _ := strconv.ParseUint(digits, 10, 16)
			found, _ := net.DefaultResolver.LookupNetIP(ctx, network, host)
			for _, a := range found {
				list = append(list, netip.AddrPortFrom(a.Unmap(), uint16(port)))
			}
		}
		f.locked(func() {
			if len(list) > 0 && slices.Contains(f.o.Config.Join, entries[i]) {
				f.resolved[entries[i]] = list
			}
		})
	}
}

// rejoin starts a round. The first one tries more servers, because startup waits for it.
func (f *Fleet) rejoin(first bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	heard := map[netip.AddrPort]bool{}
	for _, p := range f.peers {
		heard[p.Address] = heard[p.Address] || p.Heard
	}
	f.forget(func(p *peer) bool {
		renamed := !p.Heard && heard[p.Address]
		return renamed || f.abandoned(p)
	})
	missing := map[netip.AddrPort]bool{}
	for _, list := range f.resolved {
		for _, a := range list {
			missing[a] = true
		}
	}
	for _, p := range f.peers {
		missing[p.Address] = !p.Heard || !p.listed
	}
	maps.DeleteFunc(missing, func(a netip.AddrPort, is bool) bool { return !is || f.isSelf(a) })
	list := slices.Collect(maps.Keys(missing))
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	left := min(len(list), joinsEach)
	if first {
		left = min(len(list), 3*joinsEach)
	}
	f.tried = f.tried || left == 0
	for _, a := range list[:left] {
		f.loops.Go(func() {
			err := f.join(a)
			f.locked(func() {
				left--
				f.tried = f.tried || err == nil || left == 0
			})
		})
	}
}

func (f *Fleet) isSelf(a netip.AddrPort) bool {
	return a == f.transport.advertise || a == f.transport.listen
}

func (f *Fleet) configured(a netip.AddrPort) bool {
	for _, list := range f.resolved {
		if slices.Contains(list, a) {
			return true
		}
	}
	return false
}

// setJoin replaces fleet.join. Removing a silent server from it is how an operator retires that server.
func (f *Fleet) setJoin(entries []string) {
	f.o.Config.Join = entries
	for entry, list := range f.resolved {
		if !slices.Contains(entries, entry) {
			delete(f.resolved, entry)
			for _, p := range f.peers {
				p.retired = p.retired || !p.Heard && slices.Contains(list, p.Address)
			}
		}
	}
	f.forget(f.abandoned)
}

// abandoned reports whether to forget a peer. The engine announces a member only once, so a peer that it
// still lists would never be heard again.
func (f *Fleet) abandoned(p *peer) bool {
	return !p.listed && (p.retired || min(time.Since(p.found), time.Since(p.LastHeard)) > forgetAfter) && !f.configured(p.Address)
}

// unreached returns the entries of fleet.join at which no server is known.
func (f *Fleet) unreached() []string {
	return slices.DeleteFunc(slices.Clone(f.o.Config.Join), func(entry string) bool {
		return slices.ContainsFunc(f.resolved[entry], func(a netip.AddrPort) bool {
			return f.isSelf(a) || slices.ContainsFunc(f.peers, func(p *peer) bool { return p.Address == a })
		})
	})
}

// settled reports whether startup has nothing more to wait for.
func (f *Fleet) settled() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.tried && !slices.ContainsFunc(f.peers, func(p *peer) bool { return p.listed && !p.Unreadable && (!p.Heard || p.wanted != 0) })
}
