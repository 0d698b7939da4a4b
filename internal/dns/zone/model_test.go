package zone

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"

	"geodns/internal/dns/wire"
)

// model is a naive reference implementation of a zone, based on linear scans. The compiled zone
// must match it.
type model struct {
	apex  string
	names map[string]map[setID]*modelSet
}

type setID struct{ typ, covered wire.Type }

type modelSet struct {
	ttl     uint32
	records map[string]string // keyed by canonical RDATA
}

func newModel(apex string) *model {
	return &model{apex: apex, names: map[string]map[setID]*modelSet{}}
}

func (m *model) clone() *model {
	c := newModel(m.apex)
	for name, sets := range m.names {
		c.names[name] = map[setID]*modelSet{}
		for id, s := range sets {
			c.names[name][id] = &modelSet{s.ttl, maps.Clone(s.records)}
		}
	}
	return c
}

func idOf(rr *wire.RR) setID {
	id := setID{typ: rr.Type}
	if (rr.Type == wire.TypeRRSIG || rr.Type == wire.TypeSIG) && len(rr.Data) >= 2 {
		id.covered = wire.Type(rr.Data[0])<<8 | wire.Type(rr.Data[1])
	}
	return id
}

// sameKey returns RDATA with its trailing name in lower case.
func sameKey(t wire.Type, data []byte) string {
	at, ok := map[wire.Type]int{wire.TypeNS: 0, wire.TypeCNAME: 0, wire.TypePTR: 0, wire.TypeDNAME: 0, wire.TypeMX: 2, wire.TypeSRV: 6}[t]
	if !ok || at > len(data) {
		return string(data)
	}
	return string(data[:at]) + strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, latin1(data[at:]))
}

// latin1 converts each octet to a rune, so that strings.Map does not mangle invalid UTF-8.
func latin1(b []byte) string {
	r := make([]rune, len(b))
	for i, c := range b {
		r[i] = rune(c)
	}
	return string(r)
}

func (m *model) inZone(name string) bool {
	for {
		if name == m.apex {
			return true
		}
		if name == "\x00" {
			return false
		}
		name = up(name)
	}
}

func up(name string) string { return name[1+int(name[0]):] }

var errModel = errors.New("refused by the model")

// misplaced reports whether rr is invalid regardless of the zone's other records.
func (m *model) misplaced(rr *wire.RR) bool {
	return wire.MetaType(rr.Type) || !m.inZone(string(rr.Owner)) ||
		rr.Type == wire.TypeSOA && string(rr.Owner) != m.apex || len(rr.Data) > 65533
}

// add adds a record. If again is set, duplicates are allowed and the lower TTL wins.
func (m *model) add(rr *wire.RR, again bool) error {
	if m.misplaced(rr) {
		return errModel
	}
	sets := m.names[string(rr.Owner)]
	if sets == nil {
		sets = map[setID]*modelSet{}
		m.names[string(rr.Owner)] = sets
	}
	id := idOf(rr)
	s := sets[id]
	if s == nil {
		sets[id] = &modelSet{rr.TTL, map[string]string{sameKey(rr.Type, rr.Data): string(rr.Data)}}
		return nil
	}
	key := sameKey(rr.Type, rr.Data)
	if _, there := s.records[key]; there {
		if again {
			return nil
		}
		return errModel
	}
	if rr.Type == wire.TypeSOA || rr.Type == wire.TypeCNAME || rr.Type == wire.TypeDNAME {
		return errModel
	}
	s.records[key] = string(rr.Data)
	if !again || rr.TTL < s.ttl {
		s.ttl = rr.TTL
	}
	return nil
}

func (m *model) del(rr *wire.RR) error {
	if m.misplaced(rr) {
		return errModel
	}
	sets := m.names[string(rr.Owner)]
	s := sets[idOf(rr)]
	if s == nil {
		return errModel
	}
	key := sameKey(rr.Type, rr.Data)
	if _, there := s.records[key]; !there {
		return errModel
	}
	delete(s.records, key)
	if len(s.records) == 0 {
		delete(sets, idOf(rr))
	}
	if len(sets) == 0 {
		delete(m.names, string(rr.Owner))
	}
	return nil
}

// check enforces the rules that involve more than one record.
func (m *model) check() error {
	has := func(name string, t wire.Type) bool { return m.names[name][setID{typ: t}] != nil }
	if !has(m.apex, wire.TypeSOA) || !has(m.apex, wire.TypeNS) {
		return errModel
	}
	for name, sets := range m.names {
		if has(name, wire.TypeCNAME) {
			for id := range sets {
				if !slices.Contains([]wire.Type{wire.TypeCNAME, wire.TypeRRSIG, wire.TypeNSEC, wire.TypeSIG, wire.TypeKEY, wire.TypeNXT}, id.typ) {
					return errModel
				}
			}
		}
		if name != m.apex && has(name, wire.TypeDNAME) && has(name, wire.TypeNS) {
			return errModel
		}
	}
	return nil
}

// apply is the reference for Apply: it applies all changes or returns an error.
func (m *model) apply(c *Changeset) (*model, error) {
	n := m.clone()
	for i := range c.Del {
		if err := n.del(&c.Del[i]); err != nil {
			return nil, err
		}
	}
	for i := range c.Add {
		if err := n.add(&c.Add[i], false); err != nil {
			return nil, err
		}
	}
	return n, n.check()
}

// records returns all records in no particular order.
func (m *model) records() (list []wire.RR) {
	for name, sets := range m.names {
		for id, s := range sets {
			for _, data := range s.records {
				list = append(list, wire.RR{Owner: []byte(name), Type: id.typ, TTL: s.ttl, Data: []byte(data)})
			}
		}
	}
	return list
}

// exists returns the names that have records other than NSEC3, and their ancestors (RFC 4592 2.2,
// RFC 5155 7.2.8).
func (m *model) exists() map[string]bool {
	e := map[string]bool{m.apex: true}
	for name, sets := range m.names {
		for id := range sets {
			if id.typ == wire.TypeNSEC3 || id.covered == wire.TypeNSEC3 {
				continue
			}
			for n := name; !e[n]; n = up(n) {
				e[n] = true
			}
		}
	}
	return e
}

// lookup is a literal implementation of RFC 1034 4.3.2 step 3.
func (m *model) lookup(exists map[string]bool, name string) (kind Kind, node string) {
	path := []string{name}
	for path[0] != m.apex {
		path = append([]string{up(path[0])}, path...)
	}
	for i, at := range path {
		if !exists[at] {
			return Missing, path[i-1]
		}
		if at != m.apex && m.names[at][setID{typ: wire.TypeNS}] != nil {
			return Cut, at
		}
		if at != name && m.names[at][setID{typ: wire.TypeDNAME}] != nil {
			return Redirected, at
		}
	}
	return Exact, name
}

// chain returns the names in the NSEC or NSEC3 chain in canonical order, or nil if there is no
// chain. For NSEC3 it uses and returns the lowest usable NSEC3PARAM.
func (m *model) chain() (names []string, nsec3 string) {
	apex := m.names[m.apex]
	if params := apex[setID{typ: wire.TypeNSEC3PARAM}]; params != nil {
		for _, p := range params.records {
			if strings.HasPrefix(p, "\x01\x00") && (nsec3 == "" || p < nsec3) {
				nsec3 = p
			}
		}
	} else if apex[setID{typ: wire.TypeNSEC}] == nil {
		return nil, ""
	}
	for name, sets := range m.names {
		in := nsec3 == "" && sets[setID{typ: wire.TypeNSEC}] != nil
		if s := sets[setID{typ: wire.TypeNSEC3}]; s != nil && nsec3 != "" {
			for _, data := range s.records {
				in = in || strings.HasSuffix(data, nsec3[2:])
			}
		}
		if in {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, canonical)
	return names, nsec3
}

// canonical compares lists of labels from the right (RFC 4034 6.1).
func canonical(a, b string) int {
	return slices.Compare(labelsFromRight(a), labelsFromRight(b))
}

func labelsFromRight(name string) (l []string) {
	for ; name != "\x00"; name = up(name) {
		l = append([]string{name[1 : 1+name[0]]}, l...)
	}
	return l
}

// dump returns the expected state of the zone as text.
func (m *model) dump() string {
	var lines []string
	exists := m.exists()
	all := maps.Clone(exists)
	for name := range m.names {
		all[name] = true
	}
	for name := range all {
		children, wildcard := 0, false
		for other := range exists {
			if other != m.apex && up(other) == name {
				children++
				wildcard = wildcard || other[:2] == "\x01*"
			}
		}
		lines = append(lines, fmt.Sprintf("%q exists=%t children=%d wildcard=%t", name, exists[name], children, wildcard))
		for id, s := range m.names[name] {
			for _, data := range s.records {
				lines = append(lines, fmt.Sprintf("%q %v %d %x", name, id, s.ttl, data))
			}
		}
	}
	chain, nsec3 := m.chain()
	return finishDump(lines, chain, nsec3)
}

func finishDump(lines, chain []string, nsec3 string) string {
	slices.Sort(lines)
	return fmt.Sprintf("%s\nnsec3=%q %q", strings.Join(lines, "\n"), nsec3, chain)
}

// dump formats a compiled zone like model.dump.
func dump(z *Zone) string {
	var lines, chain []string
	z.index.each(func(pos uint32) bool {
		n := Node{z.at(pos)}
		name := string(n.Rel()) + string(z.Apex())
		lines = append(lines, fmt.Sprintf("%q exists=%t children=%d wildcard=%t", name, n.flags()&flagHidden == 0, n.children(), n.flags()&flagWildcard != 0))
		return true
	})
	z.Each(func(owner []byte, s *RRset) bool {
		for data := range wire.Records(s.Records) {
			lines = append(lines, fmt.Sprintf("%q %v %d %x", owner, setID{s.Type, s.Covered()}, s.TTL, data))
		}
		return true
	})
	if z.order != nil {
		for _, c := range z.order.chunks {
			for _, pos := range c {
				chain = append(chain, string(z.rel(pos))+string(z.Apex()))
			}
		}
	}
	return finishDump(lines, chain, string(z.NSEC3()))
}

// compare checks a compiled zone against a model: its contents, order, look-ups of the given names
// and internal invariants.
func compare(t rapid.TB, z *Zone, m *model, names []string) {
	t.Helper()
	if got, want := dump(z), m.dump(); got != want {
		t.Fatalf("the zone is\n%s\nbut should be\n%s", got, want)
	}
	audit(t, z)
	if got, want := z.Digest(), m.digest(); got != want {
		t.Fatalf("the digest is %v, but should be %v", got, want)
	}
	exists := m.exists()
	chain, _ := m.chain()
	for _, name := range names {
		if m.inZone(name) {
			compareLookup(t, z, m, exists, name)
			compareDenial(t, z, chain, name)
		}
	}
}

func compareLookup(t rapid.TB, z *Zone, m *model, exists map[string]bool, name string) {
	t.Helper()
	var n wire.Name
	if !n.Set([]byte(name)) {
		t.Fatalf("%q is not a valid name", name)
	}
	kind, node := m.lookup(exists, name)
	got := z.Lookup(&n)
	if got.Kind != kind || string(got.Node.Rel())+m.apex != node || string(n.Suffix(got.Label)) != node {
		t.Fatalf("Lookup(%q) = kind %d, node %q, label %d; the model says kind %d, node %q",
			name, got.Kind, string(got.Node.Rel())+m.apex, got.Label, kind, node)
	}
	wild, ok := z.Wildcard(&got)
	if ok != exists["\x01*"+node] || ok && string(wild.Rel())+m.apex != "\x01*"+node {
		t.Fatalf("Wildcard below %q: %t", node, ok)
	}
	found, ok := z.Find([]byte(name))
	if want := exists[name] || m.names[name] != nil; ok != want || ok && string(found.Rel())+m.apex != name {
		t.Fatalf("Find(%q) = %t, want %t", name, ok, want)
	}
	if !ok {
		return
	}
	for id := range m.names[name] {
		if s, ok := found.Set(id.typ); !ok || s.Type != id.typ {
			t.Fatalf("%q has no set of type %d", name, id.typ)
		}
		if s, ok := found.Signatures(id.covered); id.typ == wire.TypeRRSIG && (!ok || s.Covered() != id.covered) {
			t.Fatalf("%q has no signatures of type %d", name, id.covered)
		}
	}
	if _, ok := found.Set(61000); ok {
		t.Fatalf("%q has a type that was never put there", name)
	}
}

// compareDenial checks that Denial finds the last name in the chain at or before name.
func compareDenial(t rapid.TB, z *Zone, chain []string, name string) {
	t.Helper()
	n, exact, ok := z.Denial([]byte(strings.TrimSuffix(name, string(z.Apex()))))
	if ok != (len(chain) > 0) {
		t.Fatalf("Denial(%q) = %t with %d names in the chain", name, ok, len(chain))
	}
	if !ok {
		return
	}
	want := chain[len(chain)-1]
	for _, c := range chain {
		if canonical(c, name) <= 0 {
			want = c
		}
	}
	if canonical(chain[0], name) > 0 {
		want = chain[len(chain)-1]
	}
	if got := string(n.Rel()) + string(z.Apex()); got != want || exact != (want == name) {
		t.Fatalf("Denial(%q) = %q, exact %t; want %q", name, got, exact, want)
	}
}

// audit checks the invariants of a zone's memory layout.
func audit(t rapid.TB, z *Zone) {
	t.Helper()
	counted := 0
	for _, s := range z.Each {
		counted += s.Count()
	}
	if z.Records() != counted {
		t.Fatalf("Records returns %d, want %d", z.Records(), counted)
	}
	names, live := 0, 0
	z.index.each(func(pos uint32) bool {
		n := Node{z.at(pos)}
		names++
		live += n.size()
		if _, _, at, ok := z.index.find(&z.arena, z.index.hashRel(n.Rel()), nil, n.Rel()); !ok || at != pos {
			t.Fatalf("%q is in the index, and not found", n.Rel())
		}
		return true
	})
	if n := (Node{z.at(tombstone)}).b[0]; n != 0xff {
		t.Fatalf("a tombstone points to a name of %d octets, want 255, which matches no name", n)
	}
	if names != z.Names() || z.index.used < z.index.names || z.index.used >= z.index.slots {
		t.Fatalf("%d names, but the index says %d (%d of %d slots used)", names, z.Names(), z.index.used, z.index.slots)
	}
	if live != z.live {
		t.Fatalf("%d octets are live, but the arena says %d", live, z.live)
	}
	size := 0
	z.Each(func(_ []byte, s *RRset) bool {
		for data := range wire.Records(s.Records) {
			size += recordSize + len(data)
		}
		return true
	})
	if max(size, live) != z.Size() {
		t.Fatalf("the records count %d octets, but the zone says %d", size, z.Size())
	}
	room := 0
	for _, c := range z.chunks {
		room += len(c)
	}
	if z.live > z.total || z.total > room {
		t.Fatalf("%d octets live, %d in all, room for %d", z.live, z.total, room)
	}
	soa, ok := z.ApexNode().Set(wire.TypeSOA)
	if serial, _ := wire.SOASerial(soa.Records); !ok || soa.Count() != 1 || z.Serial() != serial {
		t.Fatalf("serial %d, SOA %x", z.Serial(), soa.Records)
	}
}

// compile builds a zone and fails the test if the records are invalid.
func compile(t rapid.TB, b *Builder, records []wire.RR) *Zone {
	t.Helper()
	b.Reset(0)
	for i := range records {
		if p := b.Add(&records[i]); p != nil && !p.Warning {
			t.Fatalf("record %d, %s type %d: %v", i, wire.NameString(records[i].Owner), records[i].Type, p)
		}
	}
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("no zone: %v", problems)
	}
	return z
}

// name builds a wire-form name from labels.
func name(labels ...string) string {
	var b []byte
	for _, l := range labels {
		b = append(append(b, byte(len(l))), l...)
	}
	return string(append(b, 0))
}

func rr(owner string, t wire.Type, ttl uint32, data string) wire.RR {
	return wire.RR{Owner: []byte(owner), Type: t, TTL: ttl, Data: []byte(data)}
}

// soa returns SOA RDATA with the given serial.
func soa(serial uint32) string {
	b := []byte(name("ns1") + name("root"))
	for _, v := range []uint32{serial, 3600, 600, 604800, 300} {
		b = append(b, byte(v>>24), byte(v>>16), byte(v>>8), byte(v))
	}
	return string(b)
}

func address(n int) string { return string([]byte{10, byte(n >> 16), byte(n >> 8), byte(n)}) }

// basics returns the records that every zone needs.
func basics(apex string) []wire.RR {
	return []wire.RR{rr(apex, wire.TypeSOA, 3600, soa(1)), rr(apex, wire.TypeNS, 3600, name("ns1"))}
}

// sorted returns the records in a fixed order, for comparison.
func sorted(list []wire.RR) []wire.RR {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b wire.RR) int {
		return cmp.Or(bytes.Compare(a.Owner, b.Owner), cmp.Compare(a.Type, b.Type), bytes.Compare(a.Data, b.Data))
	})
	return list
}
