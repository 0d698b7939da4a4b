package send

import (
	"errors"
	"maps"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// A dead node leaves the plain records of an ALIAS, but not the address hints that were written for it. So the public view
// lacks those hints.

var errOtherHints = errors.New("records have changed that the peer gets without their address hints")

// dropsHints reports whether the client gets that view. A tool that edits the zone must see the records as they are.
func (v *view) dropsHints() bool { return v.public && v.editable == nil }

// withoutNarrowedHints returns an RRset of z, or what replaces it if it has such hints, or signs a set that has.
func withoutNarrowedHints(z *zone.Zone, rel []byte, s zone.RRset) zone.RRset {
	t := s.Type
	if t == wire.TypeRRSIG {
		t = s.Covered()
	}
	if !alias.HasNarrowedHints(z, rel, t) {
		return s
	}
	sets := steer.HintlessSets(z, rel)
	hintless := sets[slices.IndexFunc(sets, func(a steer.AnswerSet) bool { return a.Type == t })]
	signatures := findSignatures(z, rel, hintless.Label)
	hasSignedDigest := z.Set(z.Apex(), wire.TypeZONEMD).Records != nil
	switch {
	case z.Signed() && (signatures == nil || hasSignedDigest): // the zone would not validate
	case s.Type == wire.TypeRRSIG:
		s.Records = signatures
	default:
		s.Records = hintless.Packed
	}
	return s
}

// findSignatures returns the packed RRSIGs that geodns itself answers with for a whole set, or nil.
func findSignatures(z *zone.Zone, rel []byte, label string) (packed []byte) {
	name := steer.TableName(z, rel, label, 0)
	if name == nil {
		return nil
	}
	for _, name := range [][]byte{name, dnssec.Twin(name)} {
		if table, _ := dnssec.ParseTable(z.Set(name, dnssec.TypeTable).First()); table.Head != nil {
			all := 1<<len(table.Hashes) - 1
			packed = wire.AppendRecord(packed, slices.Concat([]byte(table.Head), table.Signature(all)))
		}
	}
	return packed
}

// mayChangeHints reports whether c can touch an RRset that withoutNarrowedHints replaces, or change which those are.
func (t *stream) mayChangeHints(c *zone.Changeset) bool {
	z := t.req.Zone
	hasAliases := alias.Present(z)
	matters := func(rr wire.RR) bool {
		switch rr.Type {
		case wire.TypeHTTPS, wire.TypeSVCB, wire.TypeCNAME, wire.TypeRRSIG, wire.TypeZONEMD, dnssec.TypeTable:
			return hasAliases
		}
		_, isNote := alias.OwnerOf(z.Relative(rr.Owner), steertxt.NoteLabels)
		return isNote
	}
	return t.dropsHints() && (slices.ContainsFunc(c.Del, matters) || slices.ContainsFunc(c.Add, matters))
}

// checkHints returns an error unless the client's version and ours have the same replaced RRsets. The journal's changes to
// those would not fit the client's copy.
func (t *stream) checkHints(all *zone.Changeset) error {
	if !t.mayChangeHints(all) {
		return nil
	}
	theirs, err := t.req.Zone.Apply(&zone.Changeset{Del: all.Add, Add: all.Del})
	if err == nil && !maps.Equal(listReplaced(theirs), listReplaced(t.req.Zone)) {
		return errOtherHints
	}
	return err
}

// replacement is an RRset that the public view has in another form.
type replacement struct {
	owner, stored, sent string
	typ                 wire.Type
	ttl                 uint32
}

func listReplaced(z *zone.Zone) map[replacement]bool {
	all := map[replacement]bool{}
	for owner, s := range z.Each {
		if sent := withoutNarrowedHints(z, z.Relative(owner), *s); !slices.Equal(sent.Records, s.Records) {
			all[replacement{string(owner), string(s.Records), string(sent.Records), s.Type, s.TTL}] = true
		}
	}
	return all
}
