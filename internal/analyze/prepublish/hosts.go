package prepublish

import (
	"slices"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// breaksOtherName is the Summary of the flaws in this file.
const breaksOtherName = "breaks another name"

// checkHosts returns the aliases and pools whose hosts have no address, if an update has emptied a name.
func (v *view) checkHosts() []riskychange.Flaw {
	if !v.scope.Empties || v.hostFlaws(v.version) == nil {
		return nil
	}
	return v.hostFlaws(v.settledVersion)
}

// hostFlaws takes the candidate from version.
func (v *view) hostFlaws(version func(apex wire.Domain) *zone.Zone) []riskychange.Flaw {
	c := v.candidate
	snap := &snapshot.Snapshot{Zones: v.others.With(snapshot.Change{Put: []*snapshot.Served{snapshot.Serve(version(c.Zone.Domain()))}})}
	if c.Program == nil || c.Program.Zone() != c.Zone {
		c.Program = c.Compile(c.Zone)
	}
	list := slices.Concat(aliasFlaws(snap, c.Zone), poolFlaws(snap, c.Program))
	for _, n := range v.scope.Neighbours {
		if s := v.others.Named(n.Apex); n.Follows && s.Program() != nil {
			for _, f := range slices.Concat(aliasFlaws(snap, s.Zone), poolFlaws(snap, s.Program())) {
				list = append(list, inOtherZone(f))
			}
		}
	}
	return list
}

// aliasFlaws returns the aliases of which no target has an address. One target suffices, because an ALIAS merges them.
func aliasFlaws(snap *snapshot.Snapshot, z *zone.Zone) (list []riskychange.Flaw) {
	mayHaveAddress := func(target wire.Domain) bool { return !snap.LacksAddress([]byte(target)) }
	for _, owner := range alias.Owners(z) {
		if targets, _ := alias.Targets(z, []byte(owner)); targets != nil && !slices.ContainsFunc(targets, mayHaveAddress) {
			list = append(list, hostFlaw(z, []byte(owner), "the ALIAS target "+targets[0].String()))
		}
	}
	return list
}

// poolFlaws returns the hosts in pool= and cname= that have no address, and get clients all the same. p may be nil.
func poolFlaws(snap *snapshot.Snapshot, p *steer.Program) (list []riskychange.Flaw) {
	if p == nil {
		return nil
	}
	for _, r := range p.Rules() {
		for _, host := range p.ListEmptyHosts(r, snap.LacksAddress) {
			list = append(list, hostFlaw(p.Zone(), r.Owner, "the policy's host "+wire.NameString(host)))
		}
	}
	return list
}

func hostFlaw(z *zone.Zone, owner []byte, host string) riskychange.Flaw {
	name := wire.NameString(slices.Concat(owner, z.Apex()))
	text := name + ": " + host + " has no address"
	return riskychange.Flaw{Summary: breaksOtherName, ID: text, Text: text, Broken: name, RefusedFrom: riskychange.Strict}
}
