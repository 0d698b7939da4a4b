package steer

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// A policy with cname= or pool= is an ordinary rule whose members are hosts. Its answer is one CNAME.

// alias is a host that a steered CNAME, MX or SRV record can point to.
type alias struct {
	name    string // in presentation form
	records []byte // the name, packed as a CNAME
	// id tells the member from the others, which may have the same host. It has the length of an IPv6
	// address, in whose place it is stored. For MX and SRV, it is the name in wire form.
	id string
	// addresses holds the host's addresses in this zone, which decide whether it is live. If there are
	// none, the member has targets of its own.
	addresses []member
}

// wireName returns the host's name in wire form.
func (a *alias) wireName() []byte { return a.records[2:] }

// addresses returns the addresses that decide whether a host is live, or nil.
func (x *member) addresses() []member {
	if x.alias == nil {
		return nil
	}
	return x.alias.addresses
}

// eachAddress calls f for each address that a host has in this zone.
func (x *member) eachAddress(f func(*member)) {
	for i := range x.addresses() {
		f(&x.alias.addresses[i])
	}
}

// name returns the member's address or host.
func (x *member) name() string {
	if x.alias != nil {
		return x.alias.name
	}
	return x.addr.String()
}

// id identifies a member across zone versions. The members of a family have IDs of one length.
func (x *member) id() string {
	if x.alias != nil {
		return x.alias.id
	}
	return string(x.addr.AsSlice())
}

// aliasBuilder builds the rule for a steered CNAME.
type aliasBuilder struct{ *ruleBuilder }

// build builds the rule for a CNAME that is chosen from cname= (one host for each site) or from pool=. The hosts are
// stored as the members of family V4.
func (b aliasBuilder) build() {
	perSite := len(b.spec.CNAMEs) > 0
	if !b.requireOrdinaryCNAME(perSite) {
		return
	}
	if perSite && b.spec.Policy.Sequence() == steertxt.Together {
		b.problem(steertxt.RuleTogether, "policy", "cname= requires a policy that selects a single site",
			"set policy=nearest, or policy=failover with order=", false)
		return
	}
	r := b.begin()
	r.aliases = true
	r.perSite = perSite
	r.answers = 1
	r.family[V4].present = true
	checks := b.checkIDs()
	for _, n := range b.spec.CNAMEs {
		if s := b.requireSite("cname", n.Site); s != nil {
			b.addHost(n.Target, n.Site, nil, s, checks)
		}
	}
	for _, label := range b.spec.Pool {
		b.addPoolNode(label, checks)
	}
	if n := len(r.family[V4].members); n > MaxMembers && !perSite {
		b.problem(RuleTooMany, "pool", fmt.Sprintf("the pool has %d nodes (limit %d)", n, MaxMembers),
			"split the nodes across several names", false)
	} else if n > 0 {
		b.complete()
	}
}

// requireOrdinaryCNAME reports whether the name has a CNAME record, and otherwise records why it needs one.
func (b aliasBuilder) requireOrdinaryCNAME(perSite bool) bool {
	tag := "pool"
	if perSite {
		tag = "cname"
	}
	atApex := len(b.s.owner) == 0
	if !b.node.HasCNAME() && (atApex || b.alias != nil) {
		b.problem(RuleNoRecords, tag, tag+"= answers with a CNAME, which is not allowed at the apex or beside an ALIAS",
			"remove "+tag+"=, and write one ALIAS record for each host; a _node with that target= gives it a site and a weight",
			b.o.Lenient)
		return false
	}
	if _, ok := b.node.Set(wire.TypeCNAME); ok {
		return true
	}
	if perSite {
		b.vacant(tag, "the name has no CNAME to fall back on when no site is available", "add a default CNAME record")
	} else {
		b.vacant(tag, "the name has no CNAME for servers that do not steer", "add a CNAME record that points to one of the hosts")
	}
	return false
}

// addPoolNode adds the host of a node in pool=.
func (b aliasBuilder) addPoolNode(label string, checks []int) {
	switch n := b.names.node(label); {
	case n == nil:
		b.problemAtValue(RuleNodeUnknown, "pool", label, fmt.Sprintf("node %q not found", label),
			orMeant(label, b.names, func(d *declared) map[string]*item[steertxt.Node] { return d.nodes },
				"declare "+label+"._node with target=, or correct the name"), false)
	case n.spec.Target == "":
		b.problemAtValue(steertxt.RuleTogether, "pool", label, fmt.Sprintf("node %q has addresses, but pool= needs a host", label),
			"use a node with target=, or steer A and AAAA records instead", false)
	default:
		b.addHost(n.spec.Target, label, n, b.names.site(n.spec.Site), checks)
	}
}

// addHost adds the member for a site's or node's host.
func (b aliasBuilder) addHost(host wire.Domain, label string, node *item[steertxt.Node], site *item[steertxt.Site], checks []int) {
	sum := fnv.New128a()
	sum.Write([]byte(label + "\x00" + string(host)))
	x := b.placed(node, site, true)
	x.alias = &alias{name: host.String(), records: wire.AppendRecord(nil, []byte(host)), id: string(sum.Sum(nil))}
	x.key = placeKey("host", label, string(host))
	last, addrs := b.followHost([]byte(host))
	changes := overridesOf(node, site, overrides{})
	hasRealServers := node != nil && len(node.spec.Probes) > 0
	sent := sentName{asked: b.steeredName()}
	if addrs == nil || hasRealServers {
		sent.otherwise = b.steeredHost()
		b.probe(&x, Target{Host: wire.NameString(last)}, node, b.checksAt(checks, sent, changes))
	} else {
		for _, a := range addrs {
			x.alias.addresses = append(x.alias.addresses, b.member(a, checks, sent, &changes))
		}
	}
	b.rule.family[V4].add(x)
}

// steeredHost returns the name that clients send to a host of the pool, or "" if it is no host name. For a
// wildcard, it is one of the names that match.
func (b aliasBuilder) steeredHost() string {
	name := strings.TrimSuffix(wire.NameString(slices.Concat(b.s.owner, b.z.Apex())), ".")
	if parent, ok := strings.CutPrefix(name, "*."); ok {
		name = "geodns-probe." + parent
	}
	if strings.ContainsAny(name, `*\`) {
		return ""
	}
	return name
}

// Alias chooses the CNAME for a policy with cname= or pool=, and returns it packed. If the result is
// nil and the stage is before LastResort, the zone's ordinary CNAME applies.
func (c *Chooser) Alias(in *Inputs, r *Rule, t *Trace) (records []byte, res Result) {
	used := len(c.picks)
	res = c.Address(in, r, V4, t)
	c.picks = c.picks[:used] // a chain of aliases must not use up the room
	switch {
	case res.Stage == LastResort:
		return r.lastResort[V4], res
	case r.perSite:
		// The ordinary CNAME stands in when no site is available, unless only=yes or empty=none forbids that.
		allDrained := res.Stage == AsIfUndrained && !c.reach.Only
		noStepLeft := res.Stage == Nothing && r.Spec.Empty != steertxt.EmptyNone
		if allDrained || noStepLeft {
			res.Stage = Normal
			res.Pick = nil
			res.Site = NoSite
		}
	}
	if res.Pick == nil {
		return nil, res
	}
	x := &r.family[V4].members[res.Pick[0]]
	if r.perSite {
		res.Site = x.site
	}
	return x.alias.records, res
}

// ordinary reports whether a client of unknown location gets the ordinary CNAME unless there is an
// eligible default site. With check=, another site stands in for that one, as for addresses.
func (in *Inputs) ordinary(r *Rule) bool {
	return r.perSite && r.steps == nil && !in.NoClient && (r.def == NoSite || len(r.Spec.Check) == 0)
}

// hostUp reports whether a site's host has enough live addresses in each family. A site has only one
// cname=, so its floor applies to these. A host outside the zone has no floor.
func (x *member) hostUp(in *Inputs, r *Rule, stage Stage) bool {
	var all, live [families]int
	for i := range x.addresses() {
		a := &x.alias.addresses[i]
		f := FamilyOfAddr(a.addr)
		all[f]++
		if r.eligible(in, a, stage).counts() {
			live[f]++
		}
	}
	for f, n := range all {
		if n > 0 && live[f] < floorOf(r.Spec.Floor, n) {
			return false
		}
	}
	return true
}
