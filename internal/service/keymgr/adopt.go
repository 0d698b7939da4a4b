package keymgr

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// keysOf returns the DNSKEY set of z, which may be nil.
func keysOf(z *zone.Zone) (list []public) {
	if z == nil {
		return nil
	}
	set, _ := z.ApexNode().Set(wire.TypeDNSKEY)
	for data := range wire.Records(set.Records) {
		list = append(list, publicOf(data))
	}
	return list
}

func greatestTTL(z *zone.Zone) (ttl time.Duration) {
	for _, s := range z.Each {
		ttl = max(ttl, seconds(s.TTL))
	}
	return ttl
}

// signedBy reports whether a key has signed an RRset at the apex.
func signedBy(z *zone.Zone, t wire.Type, p public) bool {
	set, _ := z.ApexNode().Signatures(t)
	for data := range wire.Records(set.Records) {
		if data[2] == p.Algorithm && dnssec.Head(data).Tag() == p.tag() {
			return true
		}
	}
	return false
}

// showsSigners reports whether the DNSKEY set of z has signatures. Zone.Signed is false for a witness, which has no NSEC chain.
func showsSigners(z *zone.Zone) bool {
	_, signed := z.ApexNode().Signatures(wire.TypeDNSKEY)
	return signed
}

// requested reports whether the zone's CDS or CDNSKEY records ask the parent for a key's DS.
func requested(z *zone.Zone, p public) bool {
	cds, _ := z.ApexNode().Set(wire.TypeCDS)
	for data := range wire.Records(cds.Records) {
		if data[2] == p.Algorithm && binary.BigEndian.Uint16(data) == p.tag() {
			return true
		}
	}
	keys, _ := z.ApexNode().Set(wire.TypeCDNSKEY)
	return slices.ContainsFunc(slices.Collect(wire.Records(keys.Records)), func(data []byte) bool { return publicOf(data) == p })
}

// usable returns the keys that may sign according to BIND's timing fields, oldest first. A KSK that is
// not active yet is kept, since its DS may be on its way.
func usable(pairs []*pair, now time.Time) []*pair {
	list := slices.DeleteFunc(slices.Clone(pairs), func(p *pair) bool { return p.ended(now) })
	slices.SortStableFunc(list, func(a, b *pair) int {
		return cmp.Or(a.times.created.Compare(b.times.created), cmp.Compare(a.tag(), b.tag()))
	})
	return list
}

// foreign returns last if another signer has made it, or nil. The signer may be a geodns that has
// continued with the same keys.
func (s *state) foreign(last *zone.Zone) *zone.Zone {
	var ours []key
	list := keysOf(last)
	for _, p := range list {
		if i := slices.IndexFunc(s.Keys, func(k key) bool { return k.public == p }); i >= 0 {
			ours = append(ours, s.Keys[i])
		}
	}
	switch {
	case s.has(other) && !s.behind(last):
		return nil // in a move, s accounts for the other signer's keys
	case len(ours) < len(list), s.behind(last):
		return last
	case !slices.ContainsFunc(ours, key.published):
		return nil // it has no keys, or only those that s has stopped publishing
	case s.active() && slices.ContainsFunc(ours, func(k key) bool { return k.signsData() || !k.signs() }):
		return nil // an older version has a key that has since stopped signing
	}
	return last
}

// behind reports whether z shows a later state than s: it is signed by a key that s does not know, or
// is further on in a roll-over.
func (s *state) behind(z *zone.Zone) bool {
	current := s.with(func(k key) bool { return k.Role == csk || k.Role == ksk })
	return slices.ContainsFunc(keysOf(z), func(p public) bool {
		i := slices.IndexFunc(s.Keys, func(k key) bool { return k.public == p })
		if i < 0 {
			return signedBy(z, wire.TypeSOA, p) || signedBy(z, wire.TypeDNSKEY, p)
		}
		switch s.Keys[i].Role {
		case incoming:
			return true // s does not publish this key yet
		case next:
			// The key that it replaces has stopped signing. Another signer may publish a KSK that never signed, so
			// a witness must also show that the new key signs the data.
			conclusive := z.Signed() || (showsSigners(z) && signedBy(z, wire.TypeSOA, p))
			return conclusive && !signedBy(z, wire.TypeDNSKEY, current[0].public)
		}
		return false
	})
}

// contradictedBy reports whether another server's copy has keys that s does not account for.
func (s *state) contradictedBy(z *zone.Zone) bool {
	if s.active() {
		return s.behind(z)
	}
	return s.foreign(z) != nil
}

// adopt returns s with the given keys in place of its own. before is the version that another signer
// made, or nil. Its other keys stay published for a while, since caches hold their signatures.
// unneeded lists keys that no DS names.
func (s state) adopt(pairs []*pair, before *zone.Zone, unneeded []public, now time.Time) (state, error) {
	published := keysOf(before)
	all := usable(pairs, now)
	entry, data, unpublished := classify(all, before, now) // entry holds the key-signing keys, and data the ZSK
	if err := checkEntryKeys(s.Zone, entry, before, unneeded); err != nil {
		return s, err
	}
	if before == nil {
		// No version shows which keys were published, so their timing fields decide.
		published = publishedByTiming(pairs, entry[0].Algorithm, now)
	} else if len(entry) == 2 {
		oldest := all[0].public
		entry = rollOrder(entry[0], entry[1], oldest, before)
	}
	roles := assignRoles(entry, data, published)
	current, newest := entry[0], entry[len(entry)-1] // they differ in a roll-over
	if err := checkRoles(roles, current.Algorithm, newest.Algorithm); err != nil {
		return s, err
	}
	for i, k := range roles {
		roles[i].Offered = before != nil && k.signsKeys() && requested(before, k.public)
	}
	if len(entry) == 1 {
		// Only the first and last steps of an algorithm roll-over have an unpublished key, and they publish one key-signing key.
		roles = append(roles, unpublished...)
	}
	adopted := s.replaceKeys(roles)
	// The waits must outlast what caches hold from the previous signer.
	if before != nil {
		adopted.TTL = max(adopted.TTL, greatestTTL(before))
	}
	for _, p := range all {
		adopted.TTL = max(adopted.TTL, p.ttl)
	}
	return adopted.enter(control.KeysStandby, now, nil), nil
}

// classify returns the key-signing keys, at most one ZSK, and at most one key that signs unpublished.
func classify(all []*pair, before *zone.Zone, now time.Time) (entry, data []public, unpublished []key) {
	published := keysOf(before)
	for _, p := range all {
		switch {
		case before != nil && !slices.Contains(published, p.public):
			// Caches would not find this key in the DNSKEY set that they hold. It is only of use if it
			// already signs, in an algorithm roll-over.
			otherAlgorithm := len(published) > 0 && p.Algorithm != published[0].Algorithm
			if otherAlgorithm && signedBy(before, wire.TypeSOA, p.public) {
				r := outgoing
				if len(entry) > 0 && p.entry() {
					r = incoming // all is sorted by age, so this key is newer than the published one
				}
				unpublished = []key{{public: p.public, Role: r}}
			}
		case p.entry():
			entry = append(entry, p.public)
		case before == nil && p.times.activate.After(now):
			// This ZSK is not active yet.
		case len(data) == 0, before != nil && signedBy(before, wire.TypeSOA, p.public):
			data = []public{p.public} // the oldest ZSK, unless another one is seen to sign
		}
	}
	return entry, data, unpublished
}

// checkEntryKeys returns an error if a key-signing key is missing, or there are too many.
func checkEntryKeys(name string, entry []public, before *zone.Zone, unneeded []public) error {
	missing := slices.DeleteFunc(keysOf(before), func(p public) bool {
		return !mayHaveDS(before, p) || slices.Contains(entry, p) || slices.Contains(unneeded, p)
	})
	switch {
	case len(missing) > 0:
		return missingKeys{zone: name, keys: missing}
	case len(entry) == 0 && before != nil:
		return missingKeys{zone: name, keys: keysOf(before)}
	case len(entry) == 0:
		return errors.New("none of the files holds an active key-signing key (flags 257); include the key that the parent's DS names")
	case len(entry) > 2:
		return fmt.Errorf("there are more than two key-signing keys (%s); leave out those that are not in use", tagsText(entry))
	}
	return nil
}

// mayHaveDS reports whether the parent's DS may name one of the keys of z: a key that z asks for, or any
// key-signing key that signs. If z comes without signatures, they all count.
func mayHaveDS(z *zone.Zone, p public) bool {
	if requested(z, p) {
		return true
	}
	return p.entry() && !p.revoked() && (signedBy(z, wire.TypeDNSKEY, p) || !showsSigners(z))
}

// rollOrder returns the current one of two key-signing keys, and then the other unless it has been rolled out.
func rollOrder(a, b, oldest public, z *zone.Zone) []public {
	if signedBy(z, wire.TypeSOA, b) && !signedBy(z, wire.TypeSOA, a) {
		a, b = b, a
	}
	rolledOut := b == oldest && !signedBy(z, wire.TypeDNSKEY, b) && !requested(z, b)
	if rolledOut && signedBy(z, wire.TypeSOA, a) {
		return []public{a}
	}
	return []public{a, b}
}

// publishedByTiming includes an inactive key until it is deleted, since caches hold its signatures.
func publishedByTiming(pairs []*pair, algorithm uint8, now time.Time) (list []public) {
	for _, p := range pairs {
		stillPublished := !past(p.times.delete, now) && !p.revoked() && p.Algorithm == algorithm
		if !p.ended(now) || stillPublished {
			list = append(list, p.public)
		}
	}
	return list
}

func assignRoles(entry, data, published []public) []key {
	roles := []key{{public: entry[0], Role: csk}}
	if len(data) > 0 {
		roles = []key{{public: entry[0], Role: ksk}, {public: data[0], Role: zsk}}
	}
	if len(entry) == 2 {
		roles = append(roles, key{public: entry[1], Role: next})
	}
	for _, p := range published {
		if !slices.ContainsFunc(roles, func(k key) bool { return k.public == p }) {
			roles = append(roles, key{public: p, Role: old})
		}
	}
	return roles
}

// checkRoles returns an error if keys cannot be published together. from and to differ in an algorithm roll-over.
func checkRoles(roles []key, from, to uint8) error {
	for i, k := range roles {
		// RFC 4035 2.2: every algorithm in the DNSKEY set must sign everything.
		if k.Algorithm != from && (k.Role == zsk || k.Algorithm != to) {
			return twoAlgorithms(from, k.Algorithm)
		}
		if slices.ContainsFunc(roles[:i], func(other key) bool { return other.tag() == k.tag() }) {
			return sameTag(k.tag())
		}
	}
	return nil
}

// replaceKeys returns a new state with the given keys, and with what must be remembered of s.
func (s *state) replaceKeys(roles []key) state {
	adopted := state{Zone: s.Zone, Exposed: true, TTL: s.TTL}
	for _, k := range s.Keys {
		// Keys that were in doubt may be in the stored version, which must not be taken for another signer's.
		if (!k.inUse() || s.Doubt != "") && !slices.ContainsFunc(roles, func(r key) bool { return r.public == k.public }) {
			adopted.Keys = append(adopted.Keys, key{public: k.public, Role: retired})
		}
	}
	adopted.Keys = append(adopted.Keys, roles...)
	if s.Doubt == contradicted {
		adopted.Doubt = contradicted
	}
	return adopted
}

func twoAlgorithms(a, b uint8) error {
	return fmt.Errorf("the keys use two algorithms, %s and %s; finish the algorithm roll-over on the current signer first",
		algorithmName(a), algorithmName(b))
}

func sameTag(tag uint16) error {
	return fmt.Errorf("two keys have the tag %d, which validating resolvers may reject; "+
		"replace one of them on the current signer first", tag)
}

// missingKeys is the error for published keys whose private halves are not here.
type missingKeys struct {
	zone    string
	keys    []public
	senders []string // the signers that will send them
}

func (m missingKeys) Error() string {
	wait := ""
	if len(m.senders) > 0 {
		wait = "another signer (" + strings.Join(m.senders, ", ") + ") will send it within seconds if it is running and has it; otherwise "
	}
	return fmt.Sprintf("the private key for DNSKEY %s is not here; "+
		`%srun geodns dnssec import with the zone's key files (%s+*), or see "A lost key" in dnssec.md`,
		tagsText(m.keys), wait, filePrefix(zonefile.Apex(m.zone)))
}
