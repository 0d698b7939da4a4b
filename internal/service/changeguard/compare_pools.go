package changeguard

import (
	"bytes"
	"maps"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// This file finds the policies that would send clients to a host without an address.

const steerLabel = "\x06_steer"

// poolUsers maps each such host to the names whose policies have it.
type poolUsers map[string][]string

// listPoolUsers returns those of a program, which may be nil.
func listPoolUsers(p *steer.Program, lacksAddress func(host []byte) bool) poolUsers {
	users := poolUsers{}
	if p == nil {
		return users
	}
	lacks := func(host []byte) bool { return lacksAddress(wire.AppendLower(nil, host)) }
	for _, r := range p.Rules() {
		for _, host := range append(p.ListEmptyHosts(r, lacks), lists.Filter(lastResortOf(r), lacks)...) {
			key := string(wire.AppendLower(nil, host))
			users[key] = append(users[key], string(r.Owner)+string(p.Zone().Apex()))
		}
	}
	return users
}

func lastResortOf(r *steer.Rule) [][]byte {
	if r.Spec.EmptyHost == "" {
		return nil
	}
	return [][]byte{[]byte(r.Spec.EmptyHost)}
}

func (c *comparison) findPoolUsers(apex wire.Domain) poolUsers {
	if c.pools[apex] == nil {
		c.pools[apex] = listPoolUsers(c.After.Named(apex).Program(), c.after.lacksAddress)
	}
	return c.pools[apex]
}

// listPoolVictims returns the steered names that send clients to a link's target, also in the zones that borrow its node.
func (c *comparison) listPoolVictims(p *link) (names []string) {
	for _, apex := range append([]wire.Domain{p.apex}, c.listBorrowers(p.apex)...) {
		names = append(names, c.findPoolUsers(apex)[string(p.target)]...)
	}
	return names
}

// listBorrowers returns the local zones that name a zone in with=.
func (c *comparison) listBorrowers(apex wire.Domain) (list []wire.Domain) {
	for from := range c.inbound.to[declarationsOf([]byte(apex))] {
		if !c.after.rules.Secondary(from.apex) {
			list = append(list, from.apex)
		}
	}
	slices.Sort(list)
	return list
}

// listBorrowersOfNode is like listPoolVictims for a node that gets another target. An unchanged zone is not compiled
// again yet, so its policies still have the former target. old may be nil.
func (c *comparison) listBorrowersOfNode(p *link, old *zone.Zone) (names []string) {
	if old == nil || bytes.HasSuffix(old.Relative(p.owner), []byte(steerLabel)) {
		return nil
	}
	s := old.Set(p.owner, wire.TypeTXT)
	readTargets(old).each(p.owner, &s, func(former []byte) {
		isFormer := func(host []byte) bool { return bytes.Equal(host, former) }
		for _, apex := range c.listBorrowers(p.apex) {
			if !c.changed[apex] {
				names = append(names, listPoolUsers(c.After.Named(apex).Program(), isFormer)[string(former)]...)
			}
		}
	})
	return names
}

// compareNewPoolHosts judges the hosts that the policies of a changed zone gain.
func (c *comparison) compareNewPoolHosts(apex wire.Domain) {
	users := c.findPoolUsers(apex)
	for _, host := range slices.Sorted(maps.Keys(users)) {
		is := c.after.resolve([]byte(host))
		for _, name := range users[host] {
			owner := slices.Concat([]byte(name[:len(name)-len(apex)]+steerLabel), []byte(apex))
			p := link{kind: poolLink, apex: apex, owner: owner, target: []byte(host), rrType: wire.TypeTXT}
			isNewName := c.before.lacksAddress([]byte(name)) || !c.wasHere([]byte(name))
			mayWait := isNewName && c.findHeld(is.way) == "" // as the CNAME of a new name may
			if mayWait || hasHost(c.Before.Named(apex).Program(), name, host) || c.isBeyondAuthor(&p, is) {
				continue
			}
			c.add(loss{
				kind: lostTarget, victim: name, other: wire.Domain(host), record: p, refusedFrom: riskychange.Strict,
				involved: append([]wire.Domain{apex}, is.way...), blamed: []wire.Domain{apex},
				lastsIn: func(w *world) bool {
					return hasHost(w.zones.Named(apex).Program(), name, host) && w.lacksAddress([]byte(host))
				},
			})
		}
	}
}

// hasHost reports whether a name's policies have a host. p may be nil.
func hasHost(p *steer.Program, name, host string) bool {
	if p == nil {
		return false
	}
	isHost := func(h []byte) bool { return wire.EqualFold(h, []byte(host)) }
	for r := range p.RulesAt(p.Zone().Relative([]byte(name))) {
		if slices.ContainsFunc(append(r.PoolHosts(), lastResortOf(r)...), isHost) {
			return true
		}
	}
	return false
}
