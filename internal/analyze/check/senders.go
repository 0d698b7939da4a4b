package check

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Mail servers judge a sender by the answers that they get, and these can differ from the zone's records.
// This file finds all that a name can answer with, for the rules about PTR, SPF and TLSA records.

// sender is an address that a name can answer with, or else a host outside the checked zones.
type sender struct {
	addr netip.Addr
	// host is an SPF mechanism, such as a:mail.example.
	host    string
	steered bool // steering can leave it out of an answer
}

// sendersOf returns the addresses that a name can answer with, apart from last resorts.
func (zs *zoneSet) sendersOf(name []byte) []sender {
	return zs.senders(name, false, false, map[string]bool{})
}

// senders returns the addresses of a name or, if mx is set, of its mail exchangers.
func (zs *zoneSet) senders(name []byte, mx, steered bool, seen map[string]bool) (list []sender) {
	c, k, n := zs.resolve(name)
	mechanism := mechanismOf(name, mx)
	if seen[mechanism] || len(seen) == maxChainWalk || k == missing || isRoot(name) {
		return nil
	}
	seen[mechanism] = true
	switch {
	case !k.found():
		return []sender{{host: mechanism, steered: steered}}
	case n.HasCNAME():
		targets := c.aliasTargets(n)
		steered = steered || differ(targets) || c.mayAnswerNothing(n, wire.TypeCNAME)
		for _, to := range targets {
			list = append(list, zs.senders(to, mx, steered, seen)...)
		}
	case mx:
		set, _ := n.Set(wire.TypeMX)
		for i, data := range slices.Collect(wire.Records(set.Records)) {
			varies := steered || c.mayLeaveOut(n, wire.TypeMX, i)
			list = append(list, zs.senders(wire.Target(wire.TypeMX, data), false, varies, seen)...)
		}
	default:
		list = c.addressSenders(n, steered)
	}
	return list
}

func mechanismOf(name []byte, mx bool) string {
	host := strings.TrimSuffix(text(name), ".")
	if mx {
		return "mx:" + host
	}
	return "a:" + host
}

func differ(names [][]byte) bool {
	return slices.ContainsFunc(names, func(name []byte) bool { return !bytes.Equal(name, names[0]) })
}

// addressSenders returns the addresses of a node, including those that its ALIAS records give.
func (c *checker) addressSenders(n zone.Node, steered bool) (list []sender) {
	var notes []steertxt.Found
	if c.zone != nil {
		n, _ = c.zone.Find(c.z.nameOf(n)) // only this version has the addresses of hosts in other zones
		notes, _ = aliases.Notes(c.zone, n.Rel())
	}
	for _, t := range [...]wire.Type{wire.TypeA, wire.TypeAAAA} {
		set, _ := n.Set(t)
		for i, data := range slices.Collect(wire.Records(set.Records)) {
			if a, _ := netip.AddrFromSlice(data); notes == nil || !aliases.IsStandIn(a) {
				list = append(list, sender{addr: a, steered: steered || c.mayLeaveOut(n, t, i)})
			}
		}
	}
	// An outside host may have any number of addresses, so every policy can leave some out.
	hasPolicy := c.ruleAt(n, wire.TypeA) != nil || c.ruleAt(n, wire.TypeAAAA) != nil
	for _, f := range notes {
		if f.Outside {
			list = append(list, sender{host: mechanismOf([]byte(f.Host()), false), steered: steered || hasPolicy})
		}
	}
	return list
}

// mayLeaveOut reports whether an answer can lack record i of a node's RRset.
func (c *checker) mayLeaveOut(n zone.Node, t wire.Type, i int) bool {
	r := c.ruleAt(n, t)
	return r != nil && r.MayLeaveOut(t, i)
}

// mayAnswerNothing reports whether a policy can answer without any of a node's records of a type.
func (c *checker) mayAnswerNothing(n zone.Node, t wire.Type) bool {
	r := c.ruleAt(n, t)
	return r != nil && !r.Spec.Empty.KeepsRecords()
}
