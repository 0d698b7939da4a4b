package dnssec

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Request is a version to sign.
type Request struct {
	// Zone has its final serial. Unless Afresh is set, it is a version that Sign returned, with the
	// records in Changed removed or added. None of those may be Generated.
	Zone    *zone.Zone
	Changed []wire.RR
	// Afresh replaces all signatures in Zone.
	Afresh bool
	// Renew lists names whose signatures or tables are replaced although they are unchanged. See Due.
	Renew [][]byte

	Keys *Keys
	Now  time.Time
	// Tables returns the tables that steering needs, and the names of those that it does not need any
	// more. It may leave out those that do not depend on the changed records, unless changed is nil.
	// If Tables is nil, the zone's tables are left as they are.
	Tables func(changed []wire.RR) (want []TableSpec, gone [][]byte)
	// MaxChanges, unless it is 0, is the number of changed records above which Sign returns nil for the
	// changes. Their list takes more memory than the zone.
	MaxChanges int
}

// MaxTableSignatures limits the signatures that one version may add to tables.
const MaxTableSignatures = 1_000_000

// CheckLimits returns an error if a zone with these tables cannot be signed afresh.
func CheckLimits(apex []byte, tables []TableSpec) error {
	if longest := wire.MaxName - len(childrenName); len(apex) > longest {
		return fmt.Errorf("the zone's name is longer than %d bytes; shorten it, or serve the zone unsigned", longest)
	}
	cost := 0
	for i := range tables {
		cost += tables[i].signatures()
	}
	return checkCost(cost)
}

func checkCost(signatures int) error {
	if signatures <= MaxTableSignatures {
		return nil
	}
	return fmt.Errorf("the steered answers need %d new signatures (limit %d); "+
		"steer fewer names, give them fewer addresses, or make them aliases of one steered name", signatures, MaxTableSignatures)
}

func (spec *TableSpec) signatures() int {
	if spec.Joint {
		return 1
	}
	return max(1, 1<<len(spec.Records)-1)
}

// verifyEvery is the share of new signatures that is verified, besides the first by each key and those of the key sets.
const verifyEvery = 64

// Sign returns the signed version of r.Zone and the changes that lead to it.
func Sign(ctx context.Context, r Request) (*zone.Zone, *zone.Changeset, error) {
	if err := r.Keys.Check(); err != nil {
		return nil, nil, err
	}
	if err := CheckLimits(r.Zone.Apex(), nil); err != nil {
		return nil, nil, err
	}
	s := newSigning(ctx, r)
	s.commit()
	for _, phase := range []func(){s.signNames, s.signTables} {
		if s.err == nil {
			phase()
			s.commit()
		}
	}
	if s.err != nil {
		return nil, nil, s.err
	}
	return s.Zone, s.all, nil
}

// HasTables reports whether Sign would keep all signatures and tables of r.Zone, a version that Sign returned. It signs nothing.
func HasTables(r Request) bool {
	s := newSigning(context.Background(), r)
	if s.whole || !s.step.Empty() {
		return false
	}
	s.looksOnly = true
	s.signTables()
	return s.err == nil && s.step.Empty() && s.next == r.Zone
}

var errTableMissing = errors.New("a table must be signed")

// newSigning begins with the changes to the zone's keys.
func newSigning(ctx context.Context, r Request) *signing {
	s := &signing{
		Request: r, ctx: ctx, data: r.Keys.dataKeys(), times: timesOf(r.Zone), withdrawn: map[uint16]bool{},
		renew: map[string]bool{}, verified: map[uint16]bool{}, next: r.Zone, all: &zone.Changeset{},
	}
	for _, name := range r.Renew {
		s.renew[string(name)] = true
	}
	if r.Afresh && r.Keys.combined() {
		// The key will sign the DNSKEY set, which is always verified. One verification costs as much as two signatures.
		s.verified[Tag(r.Keys.Data.DNSKEY)] = true
	}
	keys := r.Keys.changes(r.Zone)
	for _, rr := range keys.Del {
		if rr.Type == wire.TypeDNSKEY && !contains(r.Keys.DNSKEY, rr.Data) && !r.Keys.SignsData(Tag(rr.Data)) {
			s.withdrawn[Tag(rr.Data)] = true
		}
	}
	s.Changed = slices.Concat(r.Changed, keys.Del, keys.Add)
	s.whole = r.Afresh || len(s.withdrawn) > 0 || !r.Keys.hasAlgorithms(r.Zone) ||
		r.Zone.Set(r.Zone.Apex(), wire.TypeNSEC).TTL != s.times.negative
	s.step = *keys
	return s
}

// signing is one call of Sign. Zone advances with each commit.
type signing struct {
	Request
	ctx   context.Context
	data  []Key
	times times
	// whole is true if all names are examined. withdrawn holds the tags of the keys that this version
	// removes.
	whole     bool
	withdrawn map[uint16]bool
	renew     map[string]bool
	// tables lists the existing tables that were examined. They are removed unless steering needs them.
	tables [][]byte
	// looksOnly is true for HasTables.
	looksOnly bool

	// next is Zone with the changes that the current phase has flushed. step holds the changes since then,
	// and all those before, or is nil if they exceed MaxChanges.
	next *zone.Zone
	step zone.Changeset
	all  *zone.Changeset
	err  error

	message  []byte
	made     int
	verified map[uint16]bool // by tag: one of the key's signatures has been verified, or will be
}

// commit ends a phase, so that the next one reads its changes.
func (s *signing) commit() {
	s.flush()
	s.Zone = s.next
}

// minStep is the smallest number of changes that flushIfFull applies.
const minStep = 4096

// flushIfFull bounds the pending changes. The bound grows with the zone, because each flush copies
// most of the zone's index.
func (s *signing) flushIfFull() {
	if len(s.step.Del)+len(s.step.Add) >= max(minStep, s.Zone.Names()/16) {
		s.flush()
	}
}

// flush applies the pending changes. No record is changed twice, so the changes add up.
func (s *signing) flush() {
	if s.err != nil || s.step.Empty() {
		return
	}
	s.next, s.err = s.next.Apply(&s.step)
	if all := s.all; all != nil {
		all.Del, all.Add = append(all.Del, s.step.Del...), append(all.Add, s.step.Add...)
		if s.MaxChanges > 0 && len(all.Del)+len(all.Add) > s.MaxChanges {
			s.all = nil
		}
	}
	s.step.Del, s.step.Add = s.step.Del[:0], s.step.Add[:0]
}

// keeps reports whether an existing signature may stay, if its records are unchanged.
func (s *signing) keeps(name []byte, h Head) bool {
	return !s.Afresh && !s.renew[string(name)] && !s.withdrawn[h.Tag()]
}

// head returns the start of an RRSIG. Its expiration is spread by name.
func (s *signing) head(k *Key, name, owner []byte, t wire.Type, ttl uint32) Head {
	labels := wire.Labels(owner)
	if bytes.HasPrefix(owner, []byte("\x01*")) {
		labels-- // RFC 4034 3.1.3
	}
	h := binary.BigEndian.AppendUint16(make([]byte, 0, fixedHead+len(s.Zone.Apex())+64), t)
	h = binary.BigEndian.AppendUint32(append(h, k.algorithm(), byte(labels)), ttl)
	h = binary.BigEndian.AppendUint32(h, uint32(s.times.expiration(name, ttl, s.Now).Unix()))
	h = binary.BigEndian.AppendUint32(h, uint32(s.Now.Add(-backdating).Unix()))
	return append(binary.BigEndian.AppendUint16(h, Tag(k.DNSKEY)), s.Zone.Apex()...)
}

// appendSignature signs records, which are in canonical form and order (RFC 4034 3.1.8.1).
func (s *signing) appendSignature(dst []byte, k *Key, h Head, owner []byte, records [][]byte) []byte {
	if s.err != nil {
		return dst
	}
	m, t := append(s.message[:0], h...), h.Covered()
	for _, data := range records {
		m = binary.BigEndian.AppendUint16(append(m, owner...), t)
		m = binary.BigEndian.AppendUint16(m, wire.ClassIN)
		m = wire.AppendRecord(binary.BigEndian.AppendUint32(m, h.TTL()), data)
	}
	s.message = m
	start := len(dst)
	if dst, s.err = k.appendSignature(dst, m); s.err != nil {
		return nil
	}
	if s.made++; s.made%verifyEvery == 0 || !s.verified[h.Tag()] || isKeySet(t) {
		s.verified[h.Tag()] = true
		s.err = s.ctx.Err()
		if !k.verifies(m, dst[start:]) {
			s.err = k.mismatch()
		}
	}
	return dst
}

// keptSignature returns the RRSIG of an unchanged RRset that may stand for a key, or nil. With exact,
// it must be that key's, and otherwise any of its algorithm will do.
func (s *signing) keptSignature(owner []byte, sigs *zone.RRset, key *Key, exact bool) []byte {
	for data := range wire.Records(sigs.Records) {
		h := Head(data)
		if len(h) <= fixedHead || h.Algorithm() != key.algorithm() {
			continue
		}
		rightKey := !exact || h.Tag() == Tag(key.DNSKEY)
		if rightKey && s.keeps(owner, h) {
			return data
		}
	}
	return nil
}

// signSet gives an RRset one RRSIG for each of its keys.
func (s *signing) signSet(owner []byte, set, sigs *zone.RRset, changed bool) {
	keys := s.data
	entry := len(owner) == len(s.Zone.Apex()) && isKeySet(set.Type)
	if entry {
		keys = s.Keys.Entry
	}
	var records [][]byte
	want := make([][]byte, 0, 2)
	for i := range keys {
		if kept := s.keptSignature(owner, sigs, &keys[i], entry); kept != nil && !changed {
			want = append(want, kept)
			continue
		}
		records = records[:0]
		for data := range wire.Records(set.Records) {
			records = append(records, wire.AppendDataKey(nil, set.Type, data))
		}
		slices.SortFunc(records, bytes.Compare)
		h := s.head(&keys[i], owner, owner, set.Type, set.TTL)
		want = append(want, s.appendSignature(h, &keys[i], h, owner, records))
	}
	replace(&s.step, owner, wire.TypeRRSIG, sigs, set.TTL, want...)
}

// signTables signs the tables that are new, changed or due, and removes those that are not needed.
func (s *signing) signTables() {
	if s.Tables == nil {
		return
	}
	var changed []wire.RR
	if !s.whole && len(s.tables) == 0 && s.all != nil {
		changed = slices.Concat([]wire.RR{s.Zone.SOA()}, s.Changed, s.all.Del, s.all.Add)
	}
	want, gone := s.Tables(changed)
	var todo []func()
	done := map[string]bool{}
	cost := 0
	for _, spec := range want {
		if spec.Deny {
			nsec := s.Zone.Set(spec.Owner, wire.TypeNSEC)
			data, _, ok := wire.NextRecord(nsec.Records)
			if !ok {
				continue // the owner is not authoritative
			}
			spec.Records = [][]byte{WithoutType(data, spec.Type)}
			spec.Type = wire.TypeNSEC
			spec.TTL = nsec.TTL
		}
		for i := 0; i < len(s.data) && !done[string(spec.Name)]; i++ {
			name, key := spec.Name, &s.data[i]
			if i > 0 {
				name = Twin(name)
				done[string(name)] = true
			}
			table := s.keptTable(&spec, key)
			if table == nil {
				cost += spec.signatures()
			}
			todo = append(todo, func() {
				if table == nil {
					table = s.table(&spec, key)
				}
				have := s.Zone.Set(name, TypeTable)
				replace(&s.step, name, TypeTable, &have, 0, table)
			})
		}
		done[string(spec.Name)] = true
	}
	if s.err = checkCost(cost); s.looksOnly && cost > 0 {
		s.err = errTableMissing
	}
	if s.err != nil {
		return
	}
	for _, put := range todo {
		put()
		s.flushIfFull()
	}
	for _, name := range gone {
		s.tables = append(s.tables, name, Twin(name))
	}
	for _, name := range s.tables {
		if have := s.Zone.Set(name, TypeTable); !done[string(name)] && isTable(s.Zone.Relative(name)) {
			s.step.Del = have.AppendTo(s.step.Del, name)
			done[string(name)] = true
		}
	}
}

// isTable reports whether a relative name is one that a table can have.
func isTable(rel []byte) bool {
	return string(top(rel)) == Label && string(rel) != Label && string(rel) != childrenName
}

func (spec *TableSpec) hashes() (list [][8]byte) {
	if spec.Joint {
		return [][8]byte{HashSet(spec.Type, spec.Records)}
	}
	for _, data := range spec.Records {
		list = append(list, HashRecord(spec.Type, data))
	}
	return list
}

// keptTable returns the zone's table for spec in a key's algorithm, or nil unless it may stay. A table
// and its twin change places when the new algorithm takes over.
func (s *signing) keptTable(spec *TableSpec, key *Key) []byte {
	for _, name := range [][]byte{spec.Name, Twin(spec.Name)} {
		data := s.Zone.Set(name, TypeTable).First()
		t, ok := ParseTable(data)
		if !ok || t.Head.Algorithm() != key.algorithm() || !s.keeps(name, t.Head) {
			continue
		}
		unchanged := t.Head.Covered() == spec.Type && t.Head.TTL() == spec.TTL && slices.Equal(t.Hashes, spec.hashes())
		if unchanged {
			return data
		}
	}
	return nil
}

// table signs every subset of a group, and returns the table's RDATA.
func (s *signing) table(spec *TableSpec, key *Key) []byte {
	t := Table{Head: s.head(key, spec.Name, spec.Owner, spec.Type, spec.TTL), Hashes: spec.hashes()}
	if spec.Joint {
		t.signatures = s.appendSignature(nil, key, t.Head, spec.Owner, canonicalSet(spec.Type, spec.Records))
		t.size = len(t.signatures)
		return t.encode()
	}
	var canonical, subset [][]byte
	for _, data := range spec.Records {
		canonical = append(canonical, wire.AppendDataKey(nil, spec.Type, data))
	}
	masks := 1<<len(canonical) - 1
	for mask := 1; mask <= masks; mask++ {
		subset = subset[:0]
		for i, data := range canonical {
			if mask>>i&1 != 0 {
				subset = append(subset, data)
			}
		}
		slices.SortFunc(subset, bytes.Compare)
		t.signatures = s.appendSignature(t.signatures, key, t.Head, spec.Owner, subset)
	}
	t.size = len(t.signatures) / masks
	return t.encode()
}
