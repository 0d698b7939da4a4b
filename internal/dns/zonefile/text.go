package zonefile

import (
	"encoding/hex"
	"net/netip"
	"strconv"
	"strings"

	"geodns/internal/dns/wire"

	"github.com/miekg/dns"
)

// AppendRR appends a record as one master file line without the newline: owner, TTL in seconds, IN,
// type and data, with absolute names. Parsing the line yields the same record. If the type-specific
// form would not round-trip, the data is written in generic form (RFC 3597 5).
func AppendRR(dst []byte, rr *wire.RR) []byte {
	dst = wire.AppendNameText(dst, rr.Owner)
	dst = append(dst, '\t')
	dst = strconv.AppendUint(dst, uint64(rr.TTL), 10)
	dst = append(append(dst, "\tIN\t"...), wire.TypeString(rr.Type)...)
	dst = append(dst, '\t')
	return appendData(dst, rr)
}

// appendData appends a record's data as text.
func appendData(dst []byte, rr *wire.RR) []byte {
	switch {
	case rr.Type == wire.TypeA && len(rr.Data) == 4:
		return netip.AddrFrom4([4]byte(rr.Data)).AppendTo(dst)
	case rr.Type == wire.TypeAAAA && len(rr.Data) == 16:
		return netip.AddrFrom16([16]byte(rr.Data)).AppendTo(dst)
	}
	if text, ok := presentationForm(rr); ok {
		return append(dst, text...)
	}
	dst = append(dst, `\# `...)
	dst = strconv.AppendInt(dst, int64(len(rr.Data)), 10)
	if len(rr.Data) > 0 {
		dst = append(dst, ' ')
	}
	return hex.AppendEncode(dst, rr.Data)
}

// presentationForm formats the data in its type-specific form using miekg/dns. ok is false if the text does
// not round-trip through Parse.
func presentationForm(rr *wire.RR) (text string, ok bool) {
	if _, known := dns.TypeToRR[rr.Type]; !known || len(rr.Data) == 0 {
		return "", false
	}
	defer func() { _ = recover() }() // after a panic in the library, ok is still false
	h := dns.RR_Header{Name: ".", Rrtype: rr.Type, Class: wire.ClassIN, Rdlength: uint16(len(rr.Data))}
	r, off, err := dns.UnpackRRWithHeader(h, rr.Data, 0)
	if err != nil || off != len(rr.Data) {
		return "", false
	}
	text = strings.TrimPrefix(r.String(), r.Header().String())
	return text, readsAs(rr, text)
}

// readsAs reports whether parsing text yields rr's RDATA.
func readsAs(rr *wire.RR, text string) bool {
	line := ". 0 IN " + wire.TypeString(rr.Type) + " " + text
	same := false
	p := &parser{
		rec:    func(got *wire.RR, _ Pos) error { same = string(got.Data) == string(rr.Data); return nil },
		report: func(Finding) {},
	}
	p.source = source{lx: newLexer(nil, []byte(line))}
	if !p.lx.next() || p.lx.bad.rule != "" || p.lx.pos != p.lx.end {
		return false
	}
	p.entry()
	return same && p.stats.Errors == 0
}
