package overview

import (
	"cmp"
	"maps"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/steer/snapshot"
)

// EmptyName is a steered name or an ALIAS that has lost its last address, or its last MX or SRV record.
type EmptyName struct {
	cacheexpiry.Gap
	// Pool is the name in wire form if its policy chooses among hosts, or else nil.
	Pool []byte
	// hosts lists the names that it had its addresses from, in wire form.
	hosts [][]byte
	// loss is zero if the cache tracker does not know it.
	loss cacheexpiry.Loss
}

// suspects holds the names of some zones that may be empty.
type suspects struct {
	gaps           []cacheexpiry.Gap
	aliases, pools []EmptyName
}

func (x *suspects) add(s *snapshot.Served) {
	p := s.Program()
	if p == nil {
		return
	}
	x.gaps = slices.AppendSeq(x.gaps, maps.Keys(cacheexpiry.GapsOf(s)))
	gapAt := func(owner []byte) cacheexpiry.Gap {
		return cacheexpiry.Gap{Zone: wire.NameString(s.Apex()), Name: wire.NameString(slices.Concat(owner, s.Apex())), Type: wire.TypeA}
	}
	for _, owner := range p.EmptiedAliases() {
		n := EmptyName{Gap: gapAt(owner)}
		found, _ := alias.Notes(s.Zone, owner)
		for _, f := range found {
			n.hosts = append(n.hosts, []byte(f.Host()))
		}
		x.aliases = append(x.aliases, n)
	}
	for _, r := range p.Rules() {
		if hosts := r.PoolHosts(); hosts != nil {
			x.pools = append(x.pools, EmptyName{Gap: gapAt(r.Owner), Pool: slices.Concat(r.Owner, s.Apex()), hosts: hosts})
		}
	}
}

// EmptyNames lists the empty names, sorted. A policy that is not known to have had a record is not among them.
func (a *Alarms) EmptyNames(snap *snapshot.Snapshot, cacheTracker *cacheexpiry.Tracker) (list []EmptyName) {
	a.mu.Lock()
	defer a.mu.Unlock()
	mayHaveAddress := func(host []byte) bool { return !snap.LacksAddress(host) }
	gaps := map[cacheexpiry.Gap]bool{}
	for x := range a.suspects.Each(snap.Zones, (*suspects).add) {
		list = append(list, x.aliases...)
		list = append(list, where(x.pools, func(n EmptyName) bool { return !slices.ContainsFunc(n.hosts, mayHaveAddress) })...)
		for _, g := range x.gaps {
			gaps[g] = true
		}
	}
	for _, n := range list {
		gaps[n.Gap] = true
	}
	losses := cacheTracker.Losses(gaps)
	for i, n := range list {
		list[i].loss = losses[n.Gap]
		delete(losses, n.Gap)
	}
	for g, loss := range losses {
		list = append(list, EmptyName{Gap: g, loss: loss})
	}
	slices.SortFunc(list, func(a, b EmptyName) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type)) })
	return list
}

// String returns the name for a sentence.
func (n EmptyName) String() string { return short(n.Name) }

// asFailed is like name.asFailed, so that a type that was dead before does not seem to recover.
func (n EmptyName) asFailed() []string {
	types := slices.Sorted(slices.Values(n.loss.Types))
	switch {
	case n.Pool != nil:
		types = []wire.Type{wire.TypeCNAME}
	case len(types) == 0:
		types = []wire.Type{n.Type}
	}
	return lists.Map(types, func(t wire.Type) string { return n.String() + " " + wire.TypeString(t) })
}
