package steer

import (
	"slices"
	"strings"

	"geodns/internal/base/paged"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/ranking"
)

// Problem is an error or warning about a zone's steering.
type Problem struct {
	// Owner is the record's owner in wire form. Data is its RDATA, or nil if the problem concerns
	// the whole name. At is an offset into the record's text.
	Owner []byte
	Data  []byte
	At    int
	// Rule is the kind of problem: one of the Rule constants here or in package steertxt.
	Rule string
	// Text describes the problem, and Remedy how to fix it.
	Text, Remedy string
	// Warning is set if the zone can still be served.
	Warning bool

	downgraded bool // an error that lenient compilation turned into a warning
}

func (p *Problem) Error() string {
	msg := ShownName(p.Owner) + ": " + p.Text
	if p.Remedy != "" {
		msg += "; " + p.Remedy
	}
	return msg
}

// Options configures Compile.
type Options struct {
	// With resolves with=. It returns the served zone with the given apex (wire form, lower case),
	// or nil.
	With func(apex []byte) *zone.Zone
	// WithCache, if not nil, caches what is read from those zones.
	WithCache *WithCache
	// Rankings provides the location data.
	Rankings *Rankings
	// Lenient tolerates steering errors in zones received by transfer or dynamic update: see
	// steertxt.Origin.
	Lenient bool
	// Dynamic accepts policies whose records are missing, because updates may add them.
	Dynamic bool
	// Last returns the previous policies of an owner (relative to the apex). It is only used with
	// Lenient.
	Last func(owner []byte) []FallbackPolicy
	// Charged is how much of SharedBudget the other zones from the same primary already use.
	Charged int64
	// Advise adds warnings about valid but suspicious steering: see package advice. The Program then
	// ranks no sites, so it must not serve queries.
	Advise func(*Draft)
	// Revisable keeps the data for Program.Revise even if the zone has few policies.
	Revisable bool
}

// subtrees lists the labels below the apex that hold steering records.
var subtrees = [...]string{"\x05_site", "\x05_node", "\x06_check", "\x06_steer", "\x06_state"}

// Hidden reports whether a relative name (see zone.Node.Rel) is in a steering subtree. These are
// visible only to clients that may transfer the zone or change its steering.
func Hidden(rel []byte) bool { return dnssec.Hidden(rel) }

// Declared reports whether a zone has any steering records.
func Declared(z *zone.Zone) bool {
	return slices.ContainsFunc(subtrees[:], func(s string) bool { return hasSubtree(z, s) }) || hasMaps(z)
}

// Compile compiles the steering of a zone. The Program is nil if the zone has no steering or any
// problem is an error.
func Compile(z *zone.Zone, o Options) (*Program, []Problem) {
	if !Declared(z) {
		return nil, nil
	}
	c := &compiler{
		ledger: ledger{sign: 1, readers: map[input]map[string]int{}}, z: z, o: o,
		p: &Program{zone: z, origin: strings.ToLower(wire.NameString(z.Apex())), rankings: o.Rankings}, with: map[*zone.Zone]*declared{},
		owned: map[string][]*Rule{}, targets: map[Target]uint32{}, variants: map[variant]*item[struct{}]{},
		advised: map[string]bool{}, specs: map[string]*parsedPolicy{}, layouts: map[string]layout{},
		withIndex: map[string]int{}, ranked: map[string]*usedRanking{},
	}
	if dnssec.Presigned(z) {
		return nil, c.signedElsewhere()
	}
	c.own = c.declarations(z, true)
	c.sortUnresolved()
	c.p.ignored = slices.DeleteFunc(slices.Clone(c.problems), func(p Problem) bool { return !p.ignoredTag() })
	if o.Lenient {
		c.downgradeErrors(0)
	}
	for i := range c.steers {
		if o.Lenient {
			c.lenient(&c.steers[i])
		} else {
			c.steer(&c.steers[i])
		}
	}
	c.account()
	if c.failed {
		c.advise()
		return nil, c.problems
	}
	c.finish()
	c.p.Signatures, c.p.fresh = readSignatures(c.p, nil), true
	c.advise()
	p, problems := c.p, c.problems
	c.retain()
	return p, problems
}

// compiler compiles one zone.
type compiler struct {
	ledger
	z              *zone.Zone
	o              Options
	p              *Program
	own            *declared
	with           map[*zone.Zone]*declared
	withIndex      map[string]int // index in Program.with, by apex
	rules          []*Rule
	owned          map[string][]*Rule       // by owner
	specs          map[string]*parsedPolicy // by RDATA
	targets        map[Target]uint32
	variants       map[variant]*item[struct{}] // checks that a site, node or pool changes
	ranked         map[string]*usedRanking     // cached rankings, by site set
	layouts        map[string]layout           // see shareLayout
	steers         []steering
	advised        map[string]bool // warnings already reported for this zone
	sound          []Policy        // the rules without errors, for Options.Advise
	problems       []Problem
	failed         bool
	drains         int  // drains seen so far; see MaxDrains
	badDeclaration bool // a site, node or check failed to parse

	spent      int64 // budget used so far
	cutShort   bool  // a policy exceeded the budget
	checkSizes []int // RDATA length of each check in Program.Checks
}

// steering is one _steer record.
type steering struct {
	name   []byte // the record's owner, in wire form
	owner  []byte // the steered name, relative to the apex
	data   []byte
	all    [][]byte // RDATA of all _steer records for this name
	former bool     // set for a fallback policy (see FallbackPolicy)
	// with is the version of the with= zone to resolve names in, or nil for the current one.
	with *zone.Zone
	// copy is set if an alias took the policy from its target.
	copy *steertxt.Copy
}

// problem records a problem. It suppresses "not found" problems once a declaration has failed to
// parse, since that may be the missing one.
func (c *compiler) problem(rule string, owner, data []byte, at int, text, remedy string, warning bool) {
	c.irregular = c.irregular || !warning
	if c.badDeclaration && missing(rule) {
		c.failed = true
		return
	}
	c.spend(priceProblem)
	c.problems = append(c.problems, Problem{Owner: owner, Data: data, At: at, Rule: rule, Text: text, Remedy: remedy, Warning: warning})
	c.failed = c.failed || !warning
}

// firstTime records key and reports whether it is new, so that each warning appears once per zone.
func (c *compiler) firstTime(key string) bool {
	seen := c.advised[key]
	c.advised[key] = true
	return !seen
}

// found records parse problems and reports whether they are all warnings.
func (c *compiler) found(owner, data []byte, ps []steertxt.Problem) (ok bool) {
	for _, p := range ps {
		c.problem(p.Rule, owner, data, p.At, p.Text, p.Remedy, p.Warning)
	}
	return !steertxt.Failed(ps)
}

// finish builds the rule index and assigns each node, site and address its bit in LiveProgram.Drained.
func (c *compiler) finish() {
	c.p.index, c.p.rules = newIndex(len(c.rules)), paged.Of(c.rules)
	// Units are numbered nodes first, then sites, then the records of each rule. The number of
	// nodes is only known now.
	c.p.units = uint32(len(c.p.Nodes) + len(c.p.Sites))
	c.meterUses = make([]int, c.p.units)
	for i, r := range c.rules {
		c.install(r, i)
	}
}

// install finalises a rule and adds it to the program. All probe targets must already be compiled.
func (c *compiler) install(r *Rule, number int) {
	r.Number = number
	c.p.rules.Set(number, r)
	c.p.index.add(c.z.Hash(r.Owner), r)
	for f := range r.family {
		c.settle(r.family[f].members)
	}
	for i := range r.hosts {
		c.settle(r.hosts[i].members)
	}
	c.spread(r)
	c.countRule(r)
}

// ties reports whether the node has several addresses that are probed individually.
func (n *Node) ties() bool { return len(n.Probes) == 0 && len(n.Addrs) > 1 }

// tie makes a node's addresses go up, go down and drain together. Each address depends on the
// node's other addresses that appear in the zone and are probed by the same check.
func (c *compiler) tie(m *member) {
	if m.unit == noUnit || m.checks == 0 || !c.p.Nodes[m.unit].ties() {
		return
	}
	var all []uint32
	for _, own := range m.targets {
		all = append(all, own)
		for _, a := range c.p.Nodes[m.unit].Addrs {
			if a == m.addr {
				continue
			}
			slot, probed := c.targets[Target{Addr: a, Check: c.p.Targets[own].Check, Own: true}]
			if !probed {
				slot = own // pad, so that every check has the same number of targets
			}
			all = append(all, slot)
		}
	}
	m.targets, m.need, m.tied = all, uint8(min(len(all)/int(m.checks), 255)), true
}

func (c *compiler) settle(members []member) {
	for i := range members {
		m := &members[i]
		if m.siteUnit != noUnit {
			m.siteUnit = c.p.SiteUnit(int(m.siteUnit))
		}
		c.tie(m)
		m.own = c.newUnit()
		if m.unit == noUnit {
			m.unit = m.own
		}
		c.settle(m.addresses())
	}
}

func (c *compiler) newUnit() (unit uint32) {
	if n := len(c.freeUnits); n > 0 {
		unit, c.freeUnits = c.freeUnits[n-1], c.freeUnits[:n-1]
		return unit
	}
	c.p.units++
	return c.p.units - 1
}

// steer compiles one _steer record into rules.
func (c *compiler) steer(s *steering) {
	c.spend(pricePolicy + priceText*len(s.data))
	if c.exhausted() {
		return
	}
	c.irregular = c.irregular || Hidden(s.owner)
	p, problems, rules := c.parse(s.data), len(c.problems), len(c.rules)
	if (s.copy == nil || steertxt.Failed(p.problems)) && !c.found(s.name, s.data, p.problems) {
		return
	}
	node, ok := c.steered(s)
	if !ok {
		return
	}
	b := &ruleBuilder{compiler: c, s: s, spec: &p.spec, node: node, local: map[int]SiteID{}, firstProblem: len(c.problems)}
	if !b.scope() {
		return
	}
	b.readNotes()
	b.build()
	if len(c.rules) > rules && b.errors == 0 {
		b.noteIgnored(c.rules[rules:], problems)
	}
}

// parsedPolicy is the result of parsing a _steer record, which may be partial.
type parsedPolicy struct {
	spec     steertxt.Steer
	problems []steertxt.Problem
}

// parse parses a policy's RDATA and caches the result, since many names may share it.
func (c *compiler) parse(data []byte) *parsedPolicy {
	p := c.specs[string(data)]
	if p != nil {
		return p
	}
	p = &parsedPolicy{}
	if text, ok := wire.JoinText(data); ok {
		p.spec, p.problems = steertxt.ParseSteer(text, steertxt.Origin{Apex: c.z.Apex(), Lenient: c.o.Lenient})
	} else {
		p.problems = []steertxt.Problem{{Rule: steertxt.RuleValue, Text: "the TXT record is malformed", Remedy: "recreate it"}}
	}
	c.specs[string(data)] = p
	return p
}

// steered looks up the name that a record steers.
func (c *compiler) steered(s *steering) (zone.Node, bool) {
	owner := append(slices.Clone(s.owner), c.z.Apex()...)
	var name wire.Name
	if !name.Set(owner) {
		c.problem(RuleName, s.name, s.data, 0, "the name is too long", "shorten it", false)
		return zone.Node{}, false
	}
	// A wildcard owner is looked up literally.
	switch m := c.z.Lookup(&name); m.Kind {
	case zone.Cut:
		c.problem(RuleDelegated, s.name, s.data, 0, wire.NameString(owner)+" is delegated to other name servers",
			"steer it in the delegated zone", false)
	case zone.Redirected:
		c.problem(RuleDelegated, s.name, s.data, 0, wire.NameString(owner)+" is redirected by a DNAME",
			"steer the target of the DNAME", false)
	case zone.Missing:
		c.absent(s, owner)
	default:
		return m.Node, true
	}
	return zone.Node{}, false
}

// ruleBuilder builds the rules for one _steer record.
type ruleBuilder struct {
	*compiler
	s     *steering
	spec  *steertxt.Steer
	node  zone.Node
	names *scopeOf
	alias *aliased // nil unless the name has ALIAS records
	// withVersion is the version of the with= zone that names are resolved in, or nil.
	withVersion  *zone.Zone
	local        map[int]SiteID // maps an index in Program.Sites to the rule's SiteID
	rule         *Rule
	firstProblem int // number of problems before this record
	// errors and warnings count this record's problems: see maxProblems.
	errors, warnings int
	// answered maps each site, node and address to its first record in each family, or -1.
	answered map[string][families]int
	weights  map[string]uint64 // weight= values by name, built on first use
}

// maxProblems limits the errors, and separately the warnings, of one policy. Parse problems do not
// count.
const maxProblems = 16

func (b *ruleBuilder) problem(rule, tag, text, remedy string, warning bool) {
	b.problemAtValue(rule, tag, "", text, remedy, warning)
}

// problemAtValue is like problem, but points at one value of a tag. It reports a problem once even if the
// policy steers several types.
func (b *ruleBuilder) problemAtValue(rule, tag, value, text, remedy string, warning bool) {
	n := &b.errors
	if warning {
		n = &b.warnings
	}
	if *n == maxProblems || warning && b.moot(rule) {
		return
	}
	if b.spec.With != "" && (rule == RuleSiteUnknown || rule == RuleStepUnknown || rule == RuleCheckUnknown ||
		rule == RuleNodeUnknown || rule == RuleMapUnknown) {
		text += " (also searched " + wire.NameString([]byte(b.spec.With)) + ")"
	}
	b.spend(priceText * len(b.s.data))
	at := b.spec.Tags.Find(tag, value)
	if !slices.ContainsFunc(b.problems[b.firstProblem:], func(p Problem) bool { return p.At == at && p.Text == text }) {
		*n++
		b.compiler.problem(rule, b.s.name, b.s.data, at, text, remedy, warning)
	}
}

// build compiles the policy into one rule for A and AAAA (or CNAME), plus one for each other record
// type.
func (b *ruleBuilder) build() {
	types := b.spec.Types
	if len(b.spec.CNAMEs)+len(b.spec.Pool) > 0 {
		aliasBuilder{b}.build()
		return
	}
	if types == nil {
		if b.node.HasCNAME() {
			remedy := "steer the target of the CNAME, or set policy=nearest; cname=SITE:TARGET"
			hosts := slices.DeleteFunc(ranking.SitesIn(b.spec.Order), func(label string) bool {
				n := b.names.node(label)
				return n == nil || n.spec.Target == ""
			})
			if len(hosts) > 0 {
				remedy = "add pool=" + strings.Join(hosts, ",")
			}
			b.problem(RuleCNAMEOwner, "", "the name is a CNAME and has no addresses to steer", remedy, false)
			return
		}
		types = []wire.Type{wire.TypeA, wire.TypeAAAA}
	}
	b.addresses(slices.Contains(types, wire.TypeA), slices.Contains(types, wire.TypeAAAA))
	for _, t := range types {
		switch t {
		case wire.TypeA, wire.TypeAAAA:
		case wire.TypeMX, wire.TypeSRV:
			b.buildHosts(t)
		default:
			b.problem(RuleType, "type", "type= lists a record type that cannot be steered directly",
				"steer A and AAAA instead: HTTPS and SVCB hints follow automatically", false)
		}
	}
}

func (b *ruleBuilder) begin() *Rule {
	b.rule = &Rule{
		Owner: b.s.owner, Spec: b.spec, SteerName: wire.NameString(b.s.name),
		pick: b.spec.Pick, answers: b.spec.Answers, def: NoSite,
		needsWriter: b.writerChecks(), former: b.s.former, with: b.withVersion,
	}
	clear(b.local)
	b.answered = nil
	return b.rule
}

// add adds a finished rule to the program, unless another rule steers the same types.
func (b *ruleBuilder) add() {
	if b.exhausted() {
		return
	}
	r := b.rule
	for _, o := range b.owned[string(r.Owner)] {
		if o.overlaps(r) {
			b.problem(RuleOverlap, "type", "these record types are already steered by "+o.SteerName,
				"use a different type= in each policy, or remove one of the policies", false)
			return
		}
	}
	b.rules = append(b.rules, r)
	b.owned[string(r.Owner)] = append(b.owned[string(r.Owner)], r)
	reported := b.problems[b.firstProblem:]
	if slices.ContainsFunc(reported, func(p Problem) bool { return !p.Warning }) {
		return
	}
	b.warnIgnored()
	if b.o.Advise != nil {
		b.sound = append(b.sound, Policy{r, b})
	}
}

func (r *Rule) overlaps(o *Rule) bool {
	return r.family[V4].present && o.family[V4].present || r.family[V6].present && o.family[V6].present ||
		r.aliases || o.aliases || r.hosts != nil && o.hosts != nil && r.filteredType == o.filteredType
}
