package dnssec

import (
	"bytes"
	"context"
	"encoding/binary"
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
}

// MaxTableSignatures limits the signatures that one version may add to tables.
const MaxTableSignatures = 1_000_000

// verifyEvery is the share of new signatures that is verified, besides the first of each type.
const verifyEvery = 64

// Sign returns the signed version of r.Zone and the changes that lead to it.
func Sign(ctx context.Context, r Request) (*zone.Zone, *zone.Changeset, error) {
	if err := r.Keys.Check(); err != nil {
		return nil, nil, err
	}
	if longest := wire.MaxName - len(childrenName); len(r.Zone.Apex()) > longest {
		return nil, nil, fmt.Errorf("the zone's name is longer than %d bytes; shorten it, or serve the zone unsigned", longest)
	}
	s := &signing{Request: r, ctx: ctx, times: timesOf(r.Zone), withdrawn: map[uint16]bool{}, renew: map[string]bool{}, verified: map[wire.Type]bool{}}
	for _, name := range r.Renew {
		s.renew[string(name)] = true
	}
	keys := r.Keys.changes(r.Zone)
	for _, rr := range keys.Del {
		if rr.Type == wire.TypeDNSKEY && !contains(r.Keys.DNSKEY, rr.Data) {
			s.withdrawn[Tag(rr.Data)] = true
		}
	}
	s.Changed = slices.Concat(r.Changed, keys.Del, keys.Add)
	s.whole = r.Afresh || len(s.withdrawn) > 0 || setAt(r.Zone, r.Zone.Apex(), wire.TypeNSEC).TTL != s.times.negative
	s.step = *keys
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
	return s.Zone, &s.all, nil
}

// signing is one call of Sign. Zone advances with each commit.
type signing struct {
	Request
	ctx   context.Context
	times times
	// whole is true if all names are examined. withdrawn holds the tags of the keys that this version
	// removes.
	whole     bool
	withdrawn map[uint16]bool
	renew     map[string]bool
	// tables lists the existing tables that were examined. They are removed unless steering needs them.
	tables [][]byte

	step, all zone.Changeset // the changes since the last commit, and before it
	err       error

	message  []byte
	made     int
	verified map[wire.Type]bool
}

// commit applies the pending changes. The phases change different records, so their changes add up.
func (s *signing) commit() {
	if s.err != nil || s.step.Empty() {
		return
	}
	s.Zone, s.err = s.Zone.Apply(&s.step)
	if len(s.step.Add) > len(s.all.Add) {
		s.step, s.all = s.all, s.step // avoids copying the longer list
	}
	s.all.Del, s.all.Add = append(s.all.Del, s.step.Del...), append(s.all.Add, s.step.Add...)
	s.step = zone.Changeset{}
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
	if s.made++; s.made%verifyEvery == 0 || !s.verified[t] || isKeySet(t) {
		if s.verified[t], s.err = true, s.ctx.Err(); !k.verifies(m, dst[start:]) {
			s.err = k.mismatch()
		}
	}
	return dst
}

// signSet replaces the RRSIGs of an RRset.
func (s *signing) signSet(owner []byte, set, sigs *zone.RRset, keys []Key) {
	var records, made [][]byte
	for data := range wire.Records(set.Records) {
		records = append(records, wire.AppendDataKey(nil, set.Type, data))
	}
	slices.SortFunc(records, bytes.Compare)
	for i := range keys {
		h := s.head(&keys[i], owner, owner, set.Type, set.TTL)
		made = append(made, s.appendSignature(h, &keys[i], h, owner, records))
	}
	replace(&s.step, owner, wire.TypeRRSIG, sigs, set.TTL, made...)
}

// signTables signs the tables that are new, changed or due, and removes those that are not needed.
func (s *signing) signTables() {
	if s.Tables == nil {
		return
	}
	var changed []wire.RR
	if !s.whole && len(s.tables) == 0 {
		changed = slices.Concat([]wire.RR{s.Zone.SOA()}, s.Changed, s.all.Del, s.all.Add)
	}
	want, gone := s.Tables(changed)
	var todo []TableSpec
	done, cost := map[string]bool{}, 0
	for _, spec := range want {
		if spec.Deny {
			nsec := setAt(s.Zone, spec.Owner, wire.TypeNSEC)
			data, _, ok := wire.NextRecord(nsec.Records)
			if !ok {
				continue // the owner is not authoritative
			}
			spec.Type, spec.TTL, spec.Records = wire.TypeNSEC, nsec.TTL, [][]byte{WithoutType(data, spec.Type)}
		}
		if !done[string(spec.Name)] && !s.hasTable(&spec) {
			todo, cost = append(todo, spec), cost+1<<len(spec.Records)-1
		}
		done[string(spec.Name)] = true
	}
	if cost > MaxTableSignatures {
		s.err = fmt.Errorf("the steered answers need %d new signatures (limit %d); steer fewer names, give them fewer addresses, or make them aliases of one steered name", cost, MaxTableSignatures)
		return
	}
	for i := range todo {
		have := setAt(s.Zone, todo[i].Name, TypeTable)
		replace(&s.step, todo[i].Name, TypeTable, &have, 0, s.table(&todo[i]))
	}
	for _, name := range slices.Concat(gone, s.tables) {
		if have := setAt(s.Zone, name, TypeTable); !done[string(name)] && isTable(relative(s.Zone, name)) {
			s.step.Del, done[string(name)] = appendSet(s.step.Del, name, &have), true
		}
	}
}

// isTable reports whether a relative name is one that a table can have.
func isTable(rel []byte) bool {
	return string(top(rel)) == Label && string(rel) != Label && string(rel) != childrenName
}

func (spec *TableSpec) hashes() (list [][8]byte) {
	for _, data := range spec.Records {
		list = append(list, HashRecord(spec.Type, data))
	}
	return list
}

// hasTable reports whether the zone has a table for spec that may stay.
func (s *signing) hasTable(spec *TableSpec) bool {
	data, _, _ := wire.NextRecord(setAt(s.Zone, spec.Name, TypeTable).Records)
	t, ok := ParseTable(data)
	return ok && s.keeps(spec.Name, t.Head) && t.Head.Covered() == spec.Type && t.Head.TTL() == spec.TTL && slices.Equal(t.Hashes, spec.hashes())
}

// table signs every subset of a group, and returns the table's RDATA.
func (s *signing) table(spec *TableSpec) []byte {
	t := Table{Head: s.head(&s.Keys.Data, spec.Name, spec.Owner, spec.Type, spec.TTL), Hashes: spec.hashes()}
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
		t.signatures = s.appendSignature(t.signatures, &s.Keys.Data, t.Head, spec.Owner, subset)
	}
	t.size = len(t.signatures) / masks
	return t.encode()
}
