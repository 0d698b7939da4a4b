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
	absence absence
}

// absence says when steering can leave a sender out of an answer.
type absence uint8

const (
	neverAbsent  absence = iota
	absentIfDown         // or drained
	absentIfLive
)

// sendersOf returns the addresses that a name can answer with, apart from last resorts.
func (zs *zoneSet) sendersOf(name []byte) []sender {
	return zs.senders(name, false, neverAbsent, map[string]bool{})
}

// senders returns the addresses of a name or, if mx is set, of its mail exchangers.
func (zs *zoneSet) senders(name []byte, mx bool, absent absence, seen map[string]bool) (list []sender) {
	c, k, n := zs.resolve(name)
	mechanism := mechanismOf(name, mx)
	if seen[mechanism] || len(seen) == maxChainWalk || k == missing || isRoot(name) {
		return nil
	}
	seen[mechanism] = true
	switch {
	case !k.found():
		return []sender{{host: mechanism, absence: absent}}
	case n.HasCNAME():
		targets := c.aliasTargets(n)
		if differ(targets) {
			absent = absentIfLive
		} else if c.mayAnswerNothing(n, wire.TypeCNAME) {
			absent = max(absent, absentIfDown)
		}
		for _, to := range targets {
			list = append(list, zs.senders(to, mx, absent, seen)...)
		}
	case mx:
		set, _ := n.Set(wire.TypeMX)
		for i, data := range slices.Collect(wire.Records(set.Records)) {
			ofHost := max(absent, c.absenceOf(n, wire.TypeMX, i))
			list = append(list, zs.senders(wire.Target(wire.TypeMX, data), false, ofHost, seen)...)
		}
	default:
		list = c.addressSenders(n, absent)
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
func (c *checker) addressSenders(n zone.Node, absent absence) (list []sender) {
	var notes []steertxt.Found
	if c.zone != nil {
		n, _ = c.zone.Find(c.z.nameOf(n)) // only this version has the addresses of hosts in other zones
		notes, _ = aliases.Notes(c.zone, n.Rel())
	}
	for _, t := range [...]wire.Type{wire.TypeA, wire.TypeAAAA} {
		set, _ := c.ruleAt(n, t).SetAt(n, t)
		for i, data := range slices.Collect(wire.Records(set.Records)) {
			if a, _ := netip.AddrFromSlice(data); notes == nil || !aliases.IsStandIn(a) {
				list = append(list, sender{addr: a, absence: max(absent, c.absenceOf(n, t, i))})
			}
		}
	}
	// An outside host may have any number of addresses, so every policy can leave some out.
	for _, r := range c.addressRules(n) {
		absent = max(absent, absentIfDown)
		if r.Spec.AddressAnswers() > 0 || r.Spec.Policy.Sequence() != steertxt.Together {
			absent = absentIfLive
		}
	}
	for _, f := range notes {
		if f.Outside {
			list = append(list, sender{host: mechanismOf([]byte(f.Host()), false), absence: absent})
		}
	}
	return list
}

// absenceOf returns when an answer can lack record i of a node's RRset.
func (c *checker) absenceOf(n zone.Node, t wire.Type, i int) absence {
	switch r := c.ruleAt(n, t); {
	case r == nil || !r.MayLeaveOut(t, i):
		return neverAbsent
	case r.HidesLive(t, i):
		return absentIfLive
	}
	return absentIfDown
}

// mayAnswerNothing reports whether a policy can answer without any of a node's records of a type.
func (c *checker) mayAnswerNothing(n zone.Node, t wire.Type) bool {
	r := c.ruleAt(n, t)
	return r != nil && !r.Spec.Empty.KeepsRecords()
}
