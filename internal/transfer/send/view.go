package send

import (
	"encoding/binary"
	"errors"
	"slices"

	"geodns/internal/dns/dnssec"
	dnsmessage "geodns/internal/dns/message"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// A zone has two views. The full view has the hidden records. Other software would publish those, so it goes only to
// clients that send dnssec.ViewOption, and to those of Request.Unasked. All others get the public view.

var errOtherView = errors.New("signing began or ended, or the client changed whether it asks for steering records")

// view is the part of a zone that one client gets.
type view struct {
	public bool // the hidden records are left out
	// editable and omit are those of the Request, where they apply.
	editable, omit func(rel []byte) bool
	// otherView is true if the client holds the other view of a zone that geodns signed.
	otherView bool
	// withDigest is true for an IXFR to a geodns server that gets all records; see wire.OptionDigest.
	withDigest bool
}

func chooseView(req *Request) view {
	v := view{omit: req.Omit}
	wants, holds := clientView(req)
	switch {
	case req.Strip:
		v.public = true
	case wants, req.Unasked:
	case dnssec.Presigned(req.Zone): // its signer has made all names a part of the NSEC chain
	default:
		v.public = true
		v.editable = req.Editable
	}
	v.otherView = wants && holds != (dnssec.Managed(req.Zone) && !v.public)
	v.withDigest = wants && v.isComplete() && req.Query.Type == wire.TypeIXFR && !req.UDP
	return v
}

func (v *view) isComplete() bool { return !v.public && v.omit == nil }

func (v *view) omits(rel []byte) bool { return v.omit != nil && v.omit(rel) }

// edits reports whether the client may change the steering records at a relative name.
func (v *view) edits(rel []byte) bool { return v.editable != nil && v.editable(rel) }

// part returns the records of an RRset in z that the client gets.
func (v *view) part(z *zone.Zone, rel []byte, s zone.RRset) zone.RRset {
	if v.omits(rel) {
		return zone.RRset{Type: s.Type}
	}
	if !v.public {
		return s
	}
	if v.dropsHints() {
		s = withoutNarrowedHints(z, rel, s)
	}
	if public := dnssec.Public(rel, s); len(public.Records) < len(s.Records) && !v.edits(rel) {
		return public
	}
	return s
}

// visible returns the records in list that the client gets. It ignores omit, which rules out IXFR.
func (t *stream) visible(list []wire.RR) []wire.RR {
	if !t.public {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool {
		rel := t.req.Zone.Relative(rr.Owner)
		return steer.HiddenRecord(rel, rr.Type, rr.Data) && !t.edits(rel)
	})
}

// clientView reports whether the client asks for the full view, and whether it holds that view.
func clientView(req *Request) (wants, holds bool) {
	var r dnsmessage.Reader
	if !req.Query.EDNS.Present || r.Open(req.Message) != nil || r.Questions() != 1 {
		return false, false
	}
	if _, err := r.Question(); err != nil {
		return false, false
	}
	options, _ := r.End()
	value, wants := dnsmessage.Option(options, dnssec.ViewOption)
	return wants, len(value) > 0 && value[0] == 1
}

// changesView reports whether signing begins or ends with c, by geodns or by another signer.
func changesView(apex []byte, c *Change) bool {
	return dnssec.HasMarker(apex, c.Del) != dnssec.HasMarker(apex, c.Add) || findSigning(apex, c.Del) != findSigning(apex, c.Add)
}

// signing lists the records at the apex that a zone has for as long as it is signed.
type signing struct{ soaSignature, nsec, nsec3Param bool }

func findSigning(apex []byte, list []wire.RR) (s signing) {
	for _, rr := range list {
		if len(rr.Owner) != len(apex) {
			continue
		}
		s.nsec = s.nsec || rr.Type == wire.TypeNSEC
		s.nsec3Param = s.nsec3Param || rr.Type == wire.TypeNSEC3PARAM
		coversSOA := rr.Type == wire.TypeRRSIG && len(rr.Data) >= 2 && binary.BigEndian.Uint16(rr.Data) == wire.TypeSOA
		s.soaSignature = s.soaSignature || coversSOA
	}
	return s
}
