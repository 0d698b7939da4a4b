package review

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// Model answers questions from one version of the zones. It is not safe for concurrent use.
type Model struct {
	// Zones holds the zones as their files define them, by name.
	Zones map[string]*zone.Zone

	world *world.World
	table func() *place.Table

	resolver resolver.Resolver
	chooser  *steer.Chooser
	query    wire.Query
	reply    *wire.Reply
	members  map[memberKey][]steer.Member
	outages  outages
	// met lists the rankings that answers have depended on since it was last cleared. Nil stands
	// for a sticky pick, which depends on the client's network.
	met []*steer.Ranking
	// depth is how many of a client's best sites those answers have depended on.
	depth int
	// chosenFrom lists the records of the policy that chose the last RRset, if any.
	chosenFrom []steer.Member
}

type memberKey struct {
	rule   *steer.Rule
	family steer.Family
}

// NewModel returns a Model for w, in which all nodes are up. table returns the geolocation data.
func NewModel(w *world.World, table func() *place.Table) *Model {
	return &Model{Zones: map[string]*zone.Zone{}, world: w, table: table, chooser: steer.NewChooser(), reply: wire.NewReply(), members: map[memberKey][]steer.Member{}}
}

// question is a name, in lower-case wire form, and a type.
type question struct {
	name string
	typ  wire.Type
}

func (q question) String() string {
	return wire.NameString([]byte(q.name)) + " " + wire.TypeString(q.typ)
}

func compareQuestions(a, b question) int {
	return cmp.Or(wire.CompareNames([]byte(a.name), []byte(b.name)), cmp.Compare(a.typ, b.typ))
}

// zoneOf returns the zone that answers for a name, or nil.
func (m *Model) zoneOf(name string) *world.Served {
	var n wire.Name
	if !n.Set([]byte(name)) {
		return nil
	}
	s, _ := m.world.Zones.Find(&n, false)
	return s
}

// steered returns a question for each name and type that a zone steers.
func steered(s *world.Served) (list []question) {
	if s.Steering == nil {
		return nil
	}
	for _, r := range s.Steering.Rules() {
		owner := slices.Concat(r.Owner, s.Apex())
		node, found := s.Zone.Find(owner)
		for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME, wire.TypeMX, wire.TypeSRV} {
			if found && r.Steers(t) {
				if _, has := node.Set(t); has {
					list = append(list, question{string(owner), t})
				}
			}
		}
	}
	slices.SortFunc(list, compareQuestions)
	return slices.Compact(list)
}

// The responses without records that have no RCODE of their own, and the RCODEs that are tested for.
const (
	noData   = "NODATA"
	referral = "REFERRAL"
	nxDomain = "NXDOMAIN"
	refused  = "REFUSED"
)

// record is one thing that a client can get, after following aliases.
type record struct {
	// data is the record's data as text, or a word such as NXDOMAIN.
	data string
	// site and node are what the record or an alias before it belongs to. host is the last alias
	// target, or the target of MX or SRV.
	site, node, host string
	// words lists everything on the way that an expectation may call the record.
	words []string
	// share is the chance that a client uses this record.
	share float64
	// maybe is set if only some of the responses have the record.
	maybe bool
	// alias is the target of a CNAME, in wire form.
	alias string
}

// place returns the most general name for where a record sends clients.
func (r *record) place() string { return cmp.Or(r.site, r.node, r.host, r.data) }

// answer lists all records that a client can get.
type answer struct {
	records []record
	// steered is set if a policy chose the records, and sampled if a server sent them.
	steered, sampled bool
	// confined lists the sites that only=yes keeps the client at, if it applies.
	confined []string
}

func failed(word string) answer {
	return answer{records: []record{{data: word, words: []string{word}, share: 1}}}
}

// is reports whether the answer is one of the given responses without records.
func (a answer) is(words ...string) bool {
	return len(a.records) == 1 && slices.Contains(words, a.records[0].data)
}

// places returns the sorted places of the records.
func (a answer) places() (list []string) {
	for i := range a.records {
		list = append(list, a.records[i].place())
	}
	return distinct(list)
}

// distinct sorts a list, and removes repeated and empty strings.
func distinct(list []string) []string {
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(s string) bool { return s == "" })
}

// maxAliases limits the length of the alias chains that are followed.
const maxAliases = 8

// follow asks a question, and then asks for the targets of its aliases as a resolver would.
func follow(q question, ask func(question) answer, path ...string) answer {
	a := ask(q)
	if q.typ == wire.TypeCNAME || a.records[0].alias == "" || len(path) == maxAliases {
		return a
	}
	path = append(slices.Clip(path), q.name)
	out := answer{steered: a.steered, sampled: a.sampled, confined: a.confined}
	for _, alias := range a.records {
		next := failed(refused)
		if !slices.Contains(path, alias.alias) {
			next = follow(question{alias.alias, q.typ}, ask, path...)
		}
		if next.is(refused, referral) { // another server answers for the target
			out.records = append(out.records, alias)
			continue
		}
		out.steered, out.confined = out.steered || next.steered, slices.Concat(out.confined, next.confined)
		for _, r := range next.records {
			r.site, r.node = cmp.Or(r.site, alias.site), cmp.Or(alias.node, r.node)
			if a.steered && !next.steered {
				r.host = cmp.Or(r.host, alias.data)
			}
			r.words, r.share, r.maybe = slices.Concat(alias.words, r.words), r.share*alias.share, r.maybe || alias.maybe
			out.records = append(out.records, r)
		}
	}
	return out
}

// ask returns what a client can get during an outage.
func (m *Model) ask(q question, c *client, o outage) answer {
	return follow(q, func(q question) answer { return m.resolve(q, c, o) })
}

// resolve returns what the first RRset of the response can be.
func (m *Model) resolve(q question, c *client, o outage) answer {
	var trace resolver.Trace
	if !m.query.SetQuestion([]byte(q.name), q.typ, wire.ClassIN) {
		return failed(nxDomain)
	}
	request := resolver.Request{TCP: true, Source: steer.ClientOf(c.prefix.Addr()), Trace: &trace}
	outcome := m.resolver.Resolve(m.during(q, o), &m.query, request, m.reply)
	m.chosenFrom = nil
	var a answer
	var choice *resolver.Choice // the policy of the name, or of its last resort
	for i := range trace.Choices {
		x := &trace.Choices[i]
		if x.Use != resolver.ForLastResort && (i > 0 || x.Use != resolver.ForAnswer || string(x.Owner) != q.name) {
			break
		}
		if k := steer.RankingOf(x.Rule); k != nil && !slices.Contains(m.met, k) {
			m.met = append(m.met, k)
		}
		if x.Rule.Confines() && m.chooser.Confined(steer.RankingOf(x.Rule), &request.Source) {
			for _, id := range x.Ranked {
				a.confined = append(a.confined, x.Moment.SiteName(x.Rule, id))
			}
		}
		if c.exact && x.Rule.Sticks() && !slices.Contains(m.met, nil) {
			m.met = append(m.met, nil)
		}
		choice, m.chosenFrom = x, m.membersOf(x.Moment.Program, x.Rule, x.Family)
		for rank := len(x.Ranked); rank > m.depth; rank-- {
			site := x.Moment.SiteName(x.Rule, x.Ranked[rank-1])
			if slices.ContainsFunc(x.Candidates, func(i uint16) bool { return m.chosenFrom[i].Site == site }) {
				m.depth = rank
			}
		}
	}
	switch i := slices.IndexFunc(m.reply.Answer, func(s wire.Set) bool { return s.Type == q.typ || s.Type == wire.TypeCNAME }); {
	case i >= 0:
		a.records = m.records(trace.Zone, &m.reply.Answer[i], choice, c.exact)
	case m.reply.Rcode != wire.RcodeNoError:
		a = failed(dns.RcodeToString[int(m.reply.Rcode)])
	case outcome == resolver.Referral:
		a = failed(referral)
	default:
		a = failed(noData)
	}
	a.steered = choice != nil
	return a
}

// records lists the records of a set that the client can get, with any draw. With pick=sticky, an
// exact client gets its own pick.
func (m *Model) records(z *world.Served, set *wire.Set, c *resolver.Choice, exact bool) (list []record) {
	all, possible := slices.Collect(wire.Records(set.Records)), set.Pick
	var members []steer.Member
	var chances []float64
	sent := len(set.Pick)
	if c != nil && c.Type == set.Type && c.Result.Stage < steer.LastResort && len(c.Candidates) > 0 && (set.Type != wire.TypeCNAME || c.Result.Pick != nil) {
		members, possible, sent = m.chosenFrom, c.Candidates, len(c.Result.Pick)
		switch {
		case c.Rule.Kind() == steer.Targets:
		case c.Rule.Sticks() && exact && sent > 0:
			possible, chances = c.Result.Pick, make([]float64, sent)
			chances[0] = 1
		case c.Rule.PickName() == "weighted":
			chances = c.Rule.Chances(c.Family, possible)
		}
	}
	if possible == nil {
		for i := range all {
			possible = append(possible, uint16(i))
		}
	}
	first, total := []byte{0xff, 0xff}, 0.0 // first is the best priority of MX or SRV
	ranked := set.Type == wire.TypeMX || set.Type == wire.TypeSRV
	for _, i := range possible {
		if ranked && bytes.Compare(all[i][:2], first) < 0 {
			first = all[i][:2]
		}
	}
	for at, i := range possible {
		var r record
		if set.Type == wire.TypeCNAME && members != nil {
			host, _ := zonefile.ParseName(members[i].Name, []byte{0}) // the rule has parsed it
			r = describe(z, set.Type, host, &members[i])
		} else if members != nil {
			r = describe(z, set.Type, all[i], &members[i])
		} else {
			r = describe(z, set.Type, all[i], nil)
		}
		r.share, r.maybe = 1, sent > 0 && sent < len(possible)
		if chances != nil {
			if r.share = chances[at]; r.share == 0 && !c.Rule.Sticks() {
				continue
			}
		} else if ranked && !bytes.Equal(all[i][:2], first) {
			r.share = 0
		}
		list, total = append(list, r), total+r.share
	}
	for i := range list {
		list[i].share /= total
	}
	return list
}

func (m *Model) membersOf(p *steer.Program, r *steer.Rule, f steer.Family) []steer.Member {
	key := memberKey{r, f}
	if m.members[key] == nil {
		in := steer.Inputs{LiveProgram: &steer.LiveProgram{Program: p}}
		if r.Kind() == steer.Targets {
			m.members[key] = in.Hosts(r)
		} else {
			m.members[key] = in.Members(r, f)
		}
	}
	return m.members[key]
}

// describe returns the record with the given data. member is nil unless a policy chose it.
func describe(z *world.Served, t wire.Type, data []byte, member *steer.Member) (r record) {
	r.words = make([]string, 0, 4)
	switch addr, ok := netip.AddrFromSlice(data); {
	case ok && (t == wire.TypeA || t == wire.TypeAAAA):
		r.data = addr.String()
		if p := z.Program(); p != nil && member == nil {
			if site := p.SiteAt(addr); site >= 0 {
				r.site = p.Sites[site].Name
			}
		}
	case t == wire.TypeCNAME:
		r.alias = string(wire.AppendLower(nil, data))
		r.data = wire.NameString([]byte(r.alias))
	default:
		r.data = strings.SplitN(string(zonefile.AppendRR(nil, &wire.RR{Owner: []byte{0}, Type: t, Data: data})), "\t", 5)[4]
		if t == wire.TypeMX || t == wire.TypeSRV {
			r.host = strings.ToLower(wire.NameString(wire.Target(t, data)))
		}
	}
	if member != nil {
		r.site, r.node = member.Site, member.Node
		for i := range member.Addresses {
			r.words = append(r.words, member.Addresses[i].Site, member.Addresses[i].Node)
		}
	}
	r.words = append(r.words, r.data, r.site, r.node, r.host)
	return r
}

// shares sums the chances of the records by a key.
func (a answer) shares(key func(*record) string) map[string]float64 {
	sums := make(map[string]float64, len(a.records))
	for i := range a.records {
		sums[key(&a.records[i])] += a.records[i].share
	}
	return sums
}

// String lists the places, with their shares if these differ.
func (a answer) String() string {
	shares, list := a.shares((*record).place), a.places()
	if slices.ContainsFunc(list, func(p string) bool { return shares[p]-shares[list[0]] > tiny || shares[list[0]]-shares[p] > tiny }) {
		for i, p := range list {
			list[i] = fmt.Sprintf("%s %.3g%%", p, 100*shares[p])
		}
	}
	return strings.Join(list, ", ")
}

// tiny exceeds the rounding errors in a sum of shares.
const tiny = 1e-9
