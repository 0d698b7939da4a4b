// Package resolver owns query resolution. It runs the algorithm of RFC 1034 4.3.2, as updated by
// later RFCs, over the zones of a World and fills a Reply. It uses no clock, I/O or sockets.
//
// Invariant: the Reply depends only on the World, the question, the client's details and the random
// number in Request.Draw. Resolving does not allocate and takes a bounded number of steps for any
// zone data.
//
// Maps and the hidden subtrees (_site, _node, _check, _steer, _state, _sigs) exist only for queries signed with
// a key that may transfer the zone or change its steering. For all others the look-up falls back to
// the apex, so that wildcards answer as if the names weren't there.
//
// In a zone that geodns signed, steered answers get their signatures from tables (signer.go).
//
// Last resorts and address hints share one search (host.go), which finds what a query for another
// host would get. The longest scope and the lowest TTL on the way apply.
package resolver

import (
	"encoding/binary"
	"sync/atomic"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// Identity holds the server's CHAOS answers as packed TXT records. Queries for an empty field are
// refused.
type Identity struct {
	Version []byte // version.bind, version.server
	ID      []byte // id.server, hostname.bind (RFC 4892)
}

// Request describes how a query arrived and who sent it.
type Request struct {
	TCP bool
	// Limit is the maximum size of the response in octets, or 0 if unknown.
	Limit int
	// Signed means that the query is signed with a known key (RFC 8945).
	Signed bool
	// Key is the name of that key.
	Key string
	// Sees, if not nil, returns the client's privileges for a zone: whether it gets the stored
	// records instead of steered answers, and whether it may read the steering records.
	Sees func(apex []byte) (stored, steering bool)
	// Source is the query's source address.
	Source steer.Client
	// Draw is the random number used to rotate RRsets.
	Draw     uint64
	Identity *Identity
	// Now is the time in Unix seconds, at which signature tables must be valid, or 0 if unknown.
	Now uint32
	// Zone, if not nil, is the zone of the World that encloses the query name; see Prefetcher.Add.
	Zone *world.Served
	// Trace, if not nil, records how the answer was chosen.
	Trace *Trace
}

// maxSteps limits the length of a CNAME or DNAME chain.
const maxSteps = 16

// Resolver resolves one query at a time. Each worker needs its own, because it holds per-query
// state.
type Resolver struct {
	// Lane selects this worker's counters in steer.Meters, which counts answers for sites and nodes
	// that have a capacity. Lanes are numbered from 1; 0 disables counting.
	Lane int
	// Permissions is nil for an operator's tools, to which private zones are as visible as any other.
	Permissions Permissions
	// TableMissing is set if the last answer could not be steered for lack of a valid signature table.
	TableMissing bool
	// ZoneQueries is the query counter of the last query's zone, or nil. The caller increments it.
	ZoneQueries *atomic.Uint64
	// If GivesReason is set, Reason receives the choice that decided the site; see
	// steer.Chooser.AppendReason. The caller empties it before each query.
	GivesReason bool
	Reason      []byte

	w     *world.World
	q     *wire.Query
	in    Request
	r     *wire.Reply
	z     *zone.Zone
	name  wire.Name // current alias target
	other wire.Name // scratch name for additional look-ups
	extra int       // names looked up for additional data
	hash  hasher
	// effort is the cost so far of choosing hints and additional data. See maxEffort.
	effort int
	// matched is the label index in the query name where the matching owner name starts.
	matched int
	// added is a filter for duplicates in the additional section, indexed by RRset hash. A slot
	// equals stamp if it was used for this query. It is never cleared, because a false positive
	// only costs a scan.
	added [1 << 13]uint8
	stamp uint8

	steering     *steer.LiveProgram // steering rules for z, or nil
	tables       *steer.Signatures  // signatures of steered answers, or nil if none are needed
	emptied      emptied
	stored       bool   // the client gets unsteered answers
	showSteering bool   // the client may read steering records
	at           uint64 // hash of the current node, if z has steering
	chooser      *steer.Chooser
	now          steer.Inputs // reused for each steering decision; see moment
	rule         *steer.Rule  // the rule that chose the last RRset of the answer, if any
	byResolver   bool         // the last choice located the client by the source address, despite ECS
	search       search
	host         wire.Name // the name that search has reached
	hinted       []byte    // the RRsets of this reply that have rewritten hints
}

// Resolve fills r with the answer to a well-formed request.
func (v *Resolver) Resolve(w *world.World, q *wire.Query, in Request, r *wire.Reply) Outcome {
	v.w, v.q, v.in, v.r, v.extra, v.effort, v.hash.blocks = w, q, in, r, 0, 0, 0
	v.rule, v.TableMissing, v.ZoneQueries = nil, false, nil
	v.stamp++
	r.Reset()
	switch {
	case q.TSIG != 0 && !in.Signed:
		// RFC 8945 5.2.1: the caller found no key with that name.
		r.TSIGError = wire.TSIGBadKey
		return v.refuse(wire.RcodeNotAuth, BadKey)
	case q.Opcode == wire.OpcodeNotify:
		return v.refuse(wire.RcodeNotAuth, NotAllowed)
	case q.Opcode == wire.OpcodeUpdate:
		return v.refuse(wire.RcodeRefused, NotAllowed)
	case q.Class == wire.ClassCH:
		return v.chaos()
	case q.Class != wire.ClassIN && q.Class != wire.ClassANY:
		return v.refuse(wire.RcodeRefused, BadClass)
	case q.Type == wire.TypeAXFR:
		if !in.TCP {
			return v.refuse(wire.RcodeNotImp, NoTransfer) // RFC 5936 4.2
		}
		return v.refuse(wire.RcodeRefused, NoTransfer)
	case q.Type == wire.TypeIXFR:
		return v.refuse(wire.RcodeRefused, NoTransfer)
	}
	return v.query()
}

// Matched returns the part of the last query name that exists in the zone: the whole name, a
// delegation, the owner of a DNAME, or the closest encloser. A zone must have answered the query.
func (v *Resolver) Matched() []byte { return v.q.Name.Suffix(v.matched) }

// Apex returns the name of the zone that answered the last query.
func (v *Resolver) Apex() []byte { return v.z.Apex() }

func (v *Resolver) refuse(rcode wire.Rcode, o Outcome) Outcome {
	v.r.Rcode = rcode
	return o
}

func (v *Resolver) query() Outcome {
	s := v.zoneOf()
	if v.in.Trace != nil {
		v.in.Trace.Zone = s
	}
	if s == nil {
		v.r.SetEDE(wire.EDENotAuthoritative, "")
		return v.refuse(wire.RcodeRefused, NotOurs)
	}
	v.ZoneQueries = s.Queries
	if s.Zone == nil {
		v.r.SetEDE(wire.EDENotReady, "")
		return v.refuse(wire.RcodeServFail, NotReady)
	}
	v.z, v.steering = s.Zone, s.Steering
	v.stored, v.showSteering, v.tables, v.emptied.chosen = false, false, nil, false
	if v.steering != nil {
		if v.in.Sees != nil {
			v.stored, v.showSteering = v.in.Sees(v.z.Apex())
		}
		v.resetChooser()
		if !v.stored {
			v.tables = v.steering.Signatures
		}
	}
	if v.q.EDNS.Version {
		// RFC 9660 2.1: report the zone that encloses the query name. The whole answer comes from
		// it, because aliases are not followed out of the zone.
		v.r.HasVersion, v.r.ZoneLabels, v.r.ZoneSerial = true, uint8(v.z.Labels()), v.z.Serial()
		v.r.SameDigest = v.q.EDNS.Digest == uint64(v.z.Digest())
	}
	// RFC 1034 6.2: an answer of class ANY is never authoritative.
	v.r.AA = v.q.Class == wire.ClassIN
	if s.Access != nil && s.Access.Catalog && v.deniesMember() {
		return NXDomain
	}
	if s.Access != nil && v.seeksZone(s) {
		v.matched = v.q.Name.NLabels - v.z.Labels()
		v.negative() // the same for all names, so that it reveals none
		return NoData
	}
	o := v.follow()
	v.additional()
	return o
}

// zoneOf returns the zone that answers the query. DS belongs to the parent side of a cut (RFC 4035
// 3.1.4.1), so the parent answers it if both zones are served.
func (v *Resolver) zoneOf() *world.Served {
	if v.q.Type == wire.TypeDS {
		above, _ := v.w.Zones.Find(&v.q.Name, true)
		if s := v.visible(above); s != nil && s.Zone != nil {
			// The zone is the parent only if it delegates exactly this name.
			if m := s.Zone.Lookup(&v.q.Name); m.Kind == zone.Cut && m.Label == 0 {
				return s
			}
		}
	}
	if v.in.Zone != nil {
		return v.visible(v.in.Zone)
	}
	s, _ := v.w.Zones.Find(&v.q.Name, false)
	return v.visible(s)
}

// follow answers the question, following aliases within the zone (RFC 1034 4.3.2 step 3a).
func (v *Resolver) follow() Outcome {
	name := &v.q.Name
	var owner []byte // name as written in the reply; nil for the query name
	for steps := 0; ; steps++ {
		before := len(v.r.Answer)
		target, o := v.step(name, owner)
		if target == nil {
			if steps > 0 {
				v.dropRepeats(before)
			}
			return o
		}
		if steps == maxSteps {
			return Loop
		}
		if !v.name.Set(target) || !v.z.Contains(v.name.Bytes()) {
			return Outside
		}
		name, owner = &v.name, target
	}
}

// step answers one name in a chain. It returns a target if there is an alias to follow.
func (v *Resolver) step(name *wire.Name, owner []byte) (target []byte, o Outcome) {
	m, in := v.z.Lookup(name), v.z
	if v.steering != nil {
		if in = v.hide(name, &m); in == v.z {
			v.at = m.Hash()
		} else {
			v.at = v.z.Hash(m.Node.Rel())
		}
	}
	withheld := v.steering == nil && v.z.Signed() && v.withheld(name, &m)
	if owner == nil {
		v.matched = m.Label
	}
	if v.in.Trace != nil {
		v.traceStep(name, &m, in)
	}
	if withheld {
		if len(v.r.Answer) == 0 { // if an alias led here, return the alias instead of REFUSED
			v.r.AA, v.r.Rcode = false, wire.RcodeRefused
		}
		return nil, NotAllowed
	}
	if v.steering != nil && v.steering.HasVacant() {
		if rule := v.vacantRule(name, &m); rule != nil {
			return v.answerVacant(owner, rule)
		}
	}
	switch m.Kind {
	case zone.Cut:
		// The parent zone is authoritative for DS at the delegation point.
		if v.q.Type != wire.TypeDS || m.Label != 0 {
			return nil, v.referral(&m, suffix(name, owner, m.Label))
		}
	case zone.Redirected:
		return v.dname(&m, name, owner)
	case zone.Missing:
		wild, ok := in.Wildcard(&m)
		if !ok {
			v.r.Rcode = wire.RcodeNXDomain
			v.negative()
			v.denyName(name, &m)
			return nil, NXDomain
		}
		if in != v.z {
			v.at = v.z.Hash(wild.Rel())
		} else if v.steering != nil {
			v.at = m.WildcardHash()
		}
		if wild.Cut() && v.q.Type != wire.TypeDS {
			// RFC 4592 4.2 leaves NS at a wildcard undefined. Treat it as a delegation.
			return nil, v.referral(&zone.Match{Kind: zone.Cut, Node: wild}, suffix(name, owner, 0))
		}
		return v.node(name, owner, wild, &m)
	}
	return v.node(name, owner, m.Node, nil)
}

// suffix returns the name from the given label on, as written in the reply.
func suffix(name *wire.Name, owner []byte, label int) []byte {
	if owner == nil {
		if label == 0 {
			return nil
		}
		return name.Suffix(label)
	}
	return owner[name.Labels[label]:]
}

// node builds the answer from n, which is an exact match or a wildcard. For a wildcard, encloser is
// the closest encloser.
func (v *Resolver) node(name *wire.Name, owner []byte, n zone.Node, encloser *zone.Match) (target []byte, o Outcome) {
	t := v.q.Type
	if t == wire.TypeANY {
		o = v.any(owner, n)
	} else if (t == wire.TypeRRSIG || t == wire.TypeSIG) && v.signaturesOnly(owner, n) {
		o = Answered
	} else if s, ok := n.Set(t); ok {
		if v.steering == nil {
			v.answer(owner, n, &s)
			o = Answered
		} else {
			o = v.answerSteered(owner, n, &s)
		}
	} else if s, ok := n.Set(wire.TypeCNAME); ok && n.HasCNAME() {
		var sig steer.Signature
		o = Answered
		if v.steering != nil {
			sig, o = v.steerAlias(owner, n, &s)
		}
		if o == Answered && s.Records != nil {
			if v.looped(owner, &s) {
				return nil, Loop
			}
			if o = (signer{v}).answerWith(owner, n, &s, sig); o == Answered {
				target, _, _ = wire.NextRecord(s.Records)
			}
		}
	} else {
		o = NoData
	}
	if o == NoData {
		v.negative()
		v.denyType(name, n, encloser)
		if v.emptied.chosen {
			v.nothingLive(n)
		}
	} else if encloser != nil && o == Answered {
		v.denyExpansion(name, encloser)
	}
	return target, o
}

// put appends an RRset to a section. It fills the set in place, because copying a freshly built
// struct stalls the CPU.
func put(to []wire.Set, owner []byte, s *zone.RRset, ttl uint32) []wire.Set {
	if len(to) == cap(to) {
		to = append(to, wire.Set{})
	} else {
		to = to[:len(to)+1]
	}
	a := &to[len(to)-1]
	a.Owner, a.Type, a.TTL, a.Records, a.Pick, a.First = owner, s.Type, ttl, s.Records, nil, 0
	return to
}

// answer adds an RRset to the answer section, with its signatures if the DO bit is set.
func (v *Resolver) answer(owner []byte, n zone.Node, s *zone.RRset) {
	v.r.Answer = put(v.r.Answer, owner, s, s.TTL)
	v.r.Answer[len(v.r.Answer)-1].First = v.first(s)
	if v.q.EDNS.DO {
		v.r.Answer = signatures(v.r.Answer, owner, n, s.Type, s.TTL)
	}
}

// signatures adds the RRSIGs for a type (RFC 4035 3.1.1), with the TTL of the RRset that they cover
// (RFC 4034 3).
func signatures(to []wire.Set, owner []byte, n zone.Node, t wire.Type, ttl uint32) []wire.Set {
	if sig, ok := n.Signatures(t); ok {
		return put(to, owner, &sig, ttl)
	}
	return to
}

// servedTTL returns the TTL of a set or, for signatures, that of the RRset that they cover.
func servedTTL(n zone.Node, s *zone.RRset) uint32 {
	if data, _, _ := wire.NextRecord(s.Records); s.Type == wire.TypeRRSIG && len(data) >= 2 {
		if covered, ok := n.Set(binary.BigEndian.Uint16(data)); ok {
			return covered.TTL
		}
	}
	return s.TTL
}

// first returns the index of the address to send first. Rotating it spreads the load from clients
// that always use the first address.
func (v *Resolver) first(s *zone.RRset) int {
	n := 0
	switch s.Type {
	case wire.TypeA:
		n = len(s.Records) / 6
	case wire.TypeAAAA:
		n = len(s.Records) / 18
	}
	if n < 2 {
		return 0
	}
	return int(uint32(v.in.Draw)) % n
}

// any answers QTYPE ANY with one RRset over UDP, to limit reflection attacks (RFC 8482 4.1), and
// with all RRsets over TCP (4.4).
func (v *Resolver) any(owner []byte, n zone.Node) Outcome {
	if v.steering != nil && !v.stored && v.steering.Steers(v.at, n.Rel()) {
		return v.answerMinimalANY(owner, n)
	}
	o := NoData
	for it := n.All(); it.Next() && (o == NoData || v.in.TCP); {
		switch s := it.Set; {
		case v.steering != nil && (s.Type == wire.TypeCNAME || isService(s.Type)):
			o = v.answerSteered(owner, n, &s)
		case v.steering != nil && (s.Covered() == wire.TypeCNAME || isService(s.Covered())):
			// answerSteered adds the signatures that go with its records.
		case v.in.TCP:
			v.r.Answer, o = put(v.r.Answer, owner, &s, servedTTL(n, &s)), Answered
		case s.Type != wire.TypeRRSIG:
			v.answer(owner, n, &s)
			o = Answered
		}
	}
	return o
}

// signaturesOnly answers QTYPE RRSIG or SIG with all the node's signatures, one set per covered
// type. It reports whether there are any.
func (v *Resolver) signaturesOnly(owner []byte, n zone.Node) bool {
	before := len(v.r.Answer)
	for it := n.All(); it.Next(); {
		if s := it.Set; s.Type == v.q.Type {
			v.r.Answer = put(v.r.Answer, owner, &s, servedTTL(n, &s))
		}
	}
	return len(v.r.Answer) > before
}

// holds reports whether a section contains a zone's RRset under any owner.
func holds(section []wire.Set, s *zone.RRset) bool {
	for i := range section {
		if a := &section[i]; a.Type == s.Type && &a.Records[0] == &s.Records[0] {
			return true
		}
	}
	return false
}

// negative adds the SOA with the negative caching TTL, min(TTL, MINIMUM) (RFC 2308 3).
func (v *Resolver) negative() {
	n := v.z.ApexNode()
	s, ok := n.Set(wire.TypeSOA)
	if !ok {
		return
	}
	ttl := min(s.TTL, minimum(s.Records))
	v.r.Authority = put(v.r.Authority, v.z.Apex(), &s, ttl)
	if v.q.EDNS.DO {
		v.r.Authority = signatures(v.r.Authority, v.z.Apex(), n, s.Type, ttl)
	}
}

// minimum returns the MINIMUM field of a packed SOA set.
func minimum(records []byte) uint32 {
	if len(records) < 4 {
		return 0
	}
	return binary.BigEndian.Uint32(records[len(records)-4:])
}

// referral adds a delegation's NS records and glue. If the DO bit is set, it also adds the DS
// records or a proof of their absence. AA stays set if the answer contains an alias.
func (v *Resolver) referral(m *zone.Match, owner []byte) Outcome {
	s, _ := m.Node.Set(wire.TypeNS)
	if len(v.r.Answer) == 0 {
		v.r.AA = false
	}
	if owner == nil {
		owner = v.q.Name.Bytes()
	}
	v.r.Authority = put(v.r.Authority, owner, &s, s.TTL)
	if !v.truncates(&v.r.Authority[len(v.r.Authority)-1]) {
		v.glue(owner, &s)
	}
	if v.q.EDNS.DO {
		v.denyDS(m.Node, owner)
	}
	return Referral
}
