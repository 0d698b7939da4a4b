package keymgr

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// This file moves a zone here from a signer that keeps its private keys (RFC 6781 4.3.5.1, RFC 8901 3).
// In move-ds, the parent and that signer add our key. In move-ns, we sign and publish its keys too.

// errMoving keeps a zone from being signed before validators can accept our key.
var errMoving = errors.New(`the zone cannot be signed here until the parent has had our DS for its TTL; see geodns dnssec status`)

// maxOthers limits the keys of another signer, and so the size of the DNSKEY set.
const maxOthers = 8

// parseOthers reads the DNSKEY records of one zone, as dig prints them, and ignores other records.
func parseOthers(files []control.KeyFile) (name string, list []public, ttl time.Duration, err error) {
	for _, f := range files {
		parser := dns.NewZoneParser(strings.NewReader(bulkinput.Decode(f.Text)), ".", "")
		parser.SetDefaultTTL(0)
		for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
			k, ok := rr.(*dns.DNSKEY)
			if !ok {
				continue
			}
			p, owner, err := publicIn(k)
			if err != nil {
				return "", nil, 0, fmt.Errorf("%s has an invalid DNSKEY record; save it again", humanize.Text(f.Name))
			} else if name != "" && owner != name {
				return "", nil, 0, errors.New("the keys belong to several zones; import one zone at a time")
			}
			name = owner
			ttl = max(ttl, seconds(min(k.Hdr.Ttl, maxFormerTTL)))
			list = lists.AppendNew(list, p)
		}
		if parser.Err() != nil { // the error would quote the file, which may be a private key
			return "", nil, 0,
				fmt.Errorf("%s is not a list of records; save the output of dig ZONE DNSKEY, without +short", humanize.Text(f.Name))
		}
	}
	if len(list) == 0 {
		return "", nil, 0, errors.New("no DNSKEY record found; save the output of dig ZONE DNSKEY, without +short")
	}
	return name, list, ttl, nil
}

// importOthers begins a move, or adds keys that the other signer has made since.
func (k *KeyKeeper) importOthers(o control.ImportRequest) (control.Signing, error) {
	name, list, ttl, err := parseOthers(o.Files)
	if err != nil {
		return control.Signing{}, err
	}
	ev := k.observer.gather(context.Background(), name, k.observer.zone(zonefile.Apex(name)))
	k.mu.Lock()
	if e := k.zones.entry(zonefile.Apex(name)); e.state.has(other) {
		err = k.addToMove(e, list, ttl, ev)
	} else {
		err = k.beginMove(e, list, ttl, ev, o.Force)
	}
	k.mu.Unlock()
	return k.imported(name, err)
}

// beginMove stores the other signer's keys, and makes our key.
func (k *KeyKeeper) beginMove(e *entry, list []public, ttl time.Duration, ev *evidence, force bool) error {
	s := e.state
	now := time.Now()
	if secureHere := s.active() && s.HasDS && !ev.wrongDS(&s); secureHere {
		return fmt.Errorf("it is already signed here, and its parent has the DS; see %s", s.command("status"))
	}
	if !force {
		if err := ev.checkAllListed(s.Zone, list); err != nil {
			return err
		}
	}
	s = s.end(now) // no DS depends on the zone's own keys, so the move starts without them
	s, err := s.withOthers(list, ttl, ev.copies)
	if err != nil {
		return err
	}
	if ev.parent.known && s.matches(ev.ds, key.published) == 0 && !force {
		return errors.New(`the parent has no DS for these keys, so there is nothing to keep secure; set "dnssec: on" instead`)
	}
	p, err := s.makeKey(k.Signers, s.with(key.published)[0].Algorithm)
	if err != nil {
		return err
	}
	s.Keys = append(s.Keys, key{public: p.public, Role: csk, Offered: true})
	s.Withdrawn = false
	return k.commit(e, s.enter(control.KeysMoveDS, now, nil), p)
}

// addToMove stores the keys that the other signer has made since the move began.
func (k *KeyKeeper) addToMove(e *entry, list []public, ttl time.Duration, ev *evidence) error {
	s, err := e.state.withOthers(list, ttl, ev.copies)
	if err != nil {
		return err
	}
	return k.commit(e, s)
}

// checkAllListed returns an error if a valid copy of the zone has a key that list lacks. Our DNSKEY set must hold them all.
func (ev *evidence) checkAllListed(name string, list []public) error {
	for _, w := range ev.copies {
		if ev.refutes(name, w.Zone) {
			continue
		}
		lacking := slices.DeleteFunc(keysOf(w.Zone), func(p public) bool { return slices.Contains(list, p) })
		if len(lacking) > 0 {
			return fmt.Errorf("%s also has key %s; include all of the zone's DNSKEY records", w.from, tagsText(lacking))
		}
	}
	return nil
}

// withOthers returns s with the listed keys as another signer's, unless they are in use already, and with the greatest
// TTL of those keys and of that signer's copies. It returns an error if the keys cannot be published together.
func (s state) withOthers(list []public, ttl time.Duration, copies []*witness) (state, error) {
	s.TTL = max(s.TTL, ttl)
	for _, w := range copies {
		s.TTL = max(s.TTL, greatestTTL(w.Zone))
	}
	s.Keys = s.with(func(k key) bool { return k.inUse() || !slices.Contains(list, k.public) })
	for _, p := range list {
		if !s.knows(p) {
			s.Keys = append(s.Keys, key{public: p, Role: other})
		}
	}
	all := s.with(key.published)
	if err := checkTogether(all); err != nil {
		return s, err
	}
	if len(all) > 1+maxOthers { // one is ours
		return s, fmt.Errorf("another signer may have %d keys at most; leave out those that are not in use", maxOthers)
	}
	return s, nil
}

// checkTogether returns an error unless the keys have one supported algorithm, and different tags.
func checkTogether(all []key) error {
	for i, one := range all {
		if err := checkAlgorithm(one.Algorithm); err != nil {
			return err
		}
		if one.Algorithm != all[0].Algorithm {
			return twoAlgorithms(all[0].Algorithm, one.Algorithm)
		}
		if slices.ContainsFunc(all[:i], func(k key) bool { return k.tag() == one.tag() }) {
			return sameTag(one.tag())
		}
	}
	return nil
}

// move asks whether the parent and the other signer have added our key. z is the served version, or nil.
func (ob *observer) move(ctx context.Context, s *state, z *zone.Zone, o *observation) {
	o.parent = ob.parent(ctx, s.Zone)
	fromOtherSigner := z != nil && (dnssec.Presigned(z) || ob.Settings.Secondary(z.Domain()))
	if !fromOtherSigner {
		z = ob.resolvedCopy(ctx, s.Zone)
	}
	if z == nil {
		o.servers = checkResult{is: unknown, why: "the resolver does not show the zone's keys"}
		return
	}
	o.ttl = greatestTTL(z)
	signed := slices.ContainsFunc(keysOf(z), func(p public) bool { return signedBy(z, wire.TypeDNSKEY, p) })
	if s.behind(z) {
		o.servers = checkResult{no, "the other signer has changed its keys", "import them again with --other-signer"}
	} else if !signed && slices.ContainsFunc(keysOf(z), func(p public) bool { return !s.knows(p) }) {
		o.servers = checkResult{
			no, "the other signer has new keys, and the resolver omits signatures, so they may be in use",
			"import them again with --other-signer",
		}
	} else if slices.Contains(keysOf(z), s.with(key.signs)[0].public) {
		o.servers = checkResult{is: yes}
	}
}

// describeMove is state.describe for the phases of a move.
func (s *state) describeMove(o *observation) (waits, todo string) {
	p, confirm := &o.parent, s.command("confirm")
	switch {
	case s.awaitsCaches(o):
		return "older answers to expire from caches", ""
	case s.Phase == control.KeysMoveNS:
		waits, todo = "the parent to publish only our DS",
			"change the NS records at the registrar; two days later, remove the other signer's DS"
	case s.matches(p.ds, key.signsKeys) == 0 && (p.known || o.servers.is == yes):
		waits, todo = "the parent to publish our DS too", "add the DS at the registrar, and keep the other signer's"
	default:
		waits, todo = "the other signer to publish our key too", "add the DNSKEY to the zone there; "+
			"if it cannot do that, run "+confirm+", but some resolvers may then fail for up to its DNSKEY TTL when the NS records change"
	}
	if !p.known && p.why != "" {
		todo += "; the parent cannot be checked (" + p.why + ")" + s.confirmHint()
	}
	if o.servers.is == no && o.servers.why != stillSigning {
		todo += "; " + o.servers.String()
	}
	return waits, todo
}
