package zonefile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"geodns/internal/dns/wire"

	"github.com/miekg/dns"
)

// roadTypes returns the types that both this package and miekg/dns can parse. It omits rare types
// that miekg/dns parses too loosely for a comparison.
func roadTypes() (types []wire.Type) {
	for t := range 65536 {
		fields := wire.Layout(wire.Type(t))
		if _, known := dns.TypeToRR[uint16(t)]; !known || fields == "" || strings.ContainsAny(fields, "oeuUlMwqzDGAPvY") {
			continue
		}
		switch uint16(t) {
		case dns.TypeGPOS, dns.TypeEID, dns.TypeNIMLOC:
		default:
			types = append(types, wire.Type(t))
		}
	}
	return types
}

// throughLibrary parses a record's RDATA with miekg/dns, starting at token first.
func (p *parser) throughLibrary(t wire.Type, first int) (line, data []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	line = append(line, ". 0 IN "+wire.TypeString(t)...)
	for i, tok := range p.lx.toks[first:] {
		if i == 0 || !tok.glued {
			line = append(line, ' ')
		}
		if text := p.text(&tok); tok.quoted {
			line = append(append(append(line, '"'), text...), '"')
		} else {
			line = append(line, text...)
		}
	}
	zp := dns.NewZoneParser(bytes.NewReader(append(line, '\n')), wire.NameString(p.origin), "")
	rr, ok := zp.Next()
	if !ok {
		return line, nil, fmt.Errorf("nothing: %v", zp.Err())
	}
	if _, more := zp.Next(); more || zp.Err() != nil {
		return line, nil, errors.New("more than one")
	}
	buf := make([]byte, 100000)
	n, err := dns.PackRR(rr, buf, 0, nil, false)
	return line, buf[min(n, 11):n], err
}

// mayRefuse reports whether this parser is deliberately stricter than miekg/dns for the given type
// and rule.
func mayRefuse(t wire.Type, rule string) bool {
	switch rule {
	case "string-length": // miekg/dns silently splits strings over 255 octets
	case "escape": // miekg/dns reads \12 as "12", and \999 modulo 256
	case "name-length": // miekg/dns accepts names over 255 octets
	case "syntax": // miekg/dns accepts a quote in place of a space
	case "caa-tag": // miekg/dns accepts any tag
	case "digest-length": // miekg/dns accepts any digest length
	case "hex", "base64", "base32": // miekg/dns accepts empty TLSA or key data
	case "rdata-missing": // miekg/dns accepts a missing hex or base64 field
	case "generic": // miekg/dns does not check the length of known types
	case "rdata-extra": // miekg/dns joins a third HINFO string to the second
		return t == wire.TypeHINFO || t == dns.TypeUINFO || t == dns.TypeURI || t == dns.TypeCAA
	case "number": // miekg/dns accepts bare units and overflow in an SOA, and invalid dates
		if t == dns.TypeL32 {
			return true // miekg/dns turns an IPv6 address into 0.0.0.0
		}
		if t == dns.TypeNID || t == dns.TypeL64 {
			return true // miekg/dns checks only one of the three colons and ignores trailing text
		}
		return t == wire.TypeSOA || t == wire.TypeRRSIG || t == wire.TypeSIG
	case "type": // miekg/dns reads any word of five or more characters ending in digits as TYPEnnn
		return t == wire.TypeNSEC || t == wire.TypeNSEC3 || t == dns.TypeCSYNC
	default:
		return false
	}
	return true
}

// mayAccept reports whether this parser deliberately accepts data that miekg/dns rejects.
func mayAccept(t wire.Type, data []byte) bool {
	switch t {
	case dns.TypeCAA, dns.TypeURI:
		return len(data) > 255 // miekg/dns splits long values; RFC 8659 4.1 sets no limit
	case wire.TypeNSEC, wire.TypeNSEC3, dns.TypeCSYNC:
		return true // miekg/dns requires sorted, unique types and a 20-octet NSEC3 hash
	case dns.TypeNAPTR, dns.TypeX25, dns.TypeUINFO:
		return true // miekg/dns requires or forbids quotes; RFC 1035 5.1 makes them optional
	case wire.TypeDNSKEY, dns.TypeCDNSKEY, wire.TypeKEY, dns.TypeRKEY, wire.TypeRRSIG, wire.TypeSIG:
		return true // miekg/dns accepts algorithm mnemonics only in upper case, if at all
	case dns.TypeNID, dns.TypeL64:
		return true // miekg/dns requires leading zeros, which BIND omits
	case wire.TypeHINFO:
		return true // RFC 1035 3.3.2: strings may be empty
	}
	return false
}

// FuzzRoads checks that this parser and miekg/dns produce the same RDATA and reject the same
// entries, apart from the exceptions in mayRefuse and mayAccept.
func FuzzRoads(f *testing.F) {
	types := roadTypes()
	index := map[wire.Type]uint16{}
	for i, t := range types {
		index[t] = uint16(i)
	}
	for _, s := range roadSeeds() {
		f.Add(index[s.t], s.data)
	}
	f.Fuzz(func(t *testing.T, which uint16, data string) {
		typ := types[int(which)%len(types)]
		compareRoads(t, typ, data)
	})
}

func compareRoads(t *testing.T, typ wire.Type, data string) {
	t.Helper()
	var own []byte
	var found []Finding
	p := &parser{
		rec:    func(rr *wire.RR, _ Pos) error { own = append([]byte{}, rr.Data...); return nil },
		report: func(f Finding) { found = append(found, f) },
	}
	p.source = source{lx: newLexer(nil, []byte(". 0 IN "+wire.TypeString(typ)+" "+data)), origin: mustName("Example."), originLower: mustName("example.")}
	if !p.lx.next() || p.lx.bad.rule != "" || p.lx.pos != p.lx.end || len(p.lx.toks) < 5 || p.isGeneric(&p.lx.toks[4]) {
		return
	}
	if fields := wire.Layout(typ); fields != "S" && hasGlued(p.lx.toks) {
		return // miekg/dns discards any token where it expects a space
	}
	line, library, err := p.throughLibrary(typ, 4)
	p.entry()
	switch {
	case own != nil && p.stats.Respelled > 0: // miekg/dns reads every name literally
	case own == nil && len(found) != 1:
		t.Fatalf("%s: no record and %d findings", line, len(found))
	case own == nil && err == nil && !mayRefuse(typ, found[0].Rule):
		t.Fatalf("%s: we refuse (%v: %v), the library gives %x", line, found[0].Rule, found[0], library)
	case own != nil && err != nil && !mayAccept(typ, own):
		t.Fatalf("%s: we give %x, the library refuses: %v", line, own, err)
	case own != nil && err == nil && !bytes.Equal(own, library) && !sameButFor(typ, own, library):
		t.Fatalf("%s: we give %x, the library %x", line, own, library)
	}
}

func hasGlued(toks []token) bool {
	for _, t := range toks {
		if t.glued {
			return true
		}
	}
	return false
}

// sameButFor reports whether a known miekg/dns bug explains the difference between two results.
func sameButFor(t wire.Type, own, library []byte) bool {
	switch t {
	case wire.TypeNSEC3: // miekg/dns always writes a hash length of 20
		return len(own) == len(library)
	case wire.TypeHINFO: // miekg/dns splits a single string at its spaces
		return true
	}
	return false
}

type roadSeed struct {
	t    wire.Type
	data string
}

func roadSeeds() []roadSeed {
	const soa = "ns Host.Master 1 1h 600 604800 60"
	return []roadSeed{
		{wire.TypeA, "192.0.2.1"},
		{wire.TypeA, "192.0.2.01"},
		{wire.TypeA, "192.0.2"},
		{wire.TypeA, "192.0.2.1 x"},
		{wire.TypeA, "\"192.0.2.1\""},
		{wire.TypeAAAA, "2001:DB8::1"},
		{wire.TypeAAAA, "::"},
		{wire.TypeAAAA, "::ffff:192.0.2.1"},
		{wire.TypeAAAA, "1:2:3:4:5:6:7::"},
		{wire.TypeAAAA, "1:2:3:4:5:6:7:8::"},
		{wire.TypeAAAA, "1:2:3:4:5:6:192.0.2.1"},
		{wire.TypeAAAA, ":::"},
		{wire.TypeAAAA, "fe80::1%eth0"},
		{wire.TypeNS, "ns1"},
		{wire.TypeNS, "Ns1.Example.COM."},
		{wire.TypeNS, "a..b"},
		{wire.TypeNS, "@"},
		{wire.TypeNS, "\\@"},
		{wire.TypeNS, "a\\.b\\046c\\\\.d"},
		{wire.TypeNS, "."},
		{wire.TypeNS, strings.Repeat("a", 64)},
		{wire.TypeNS, strings.Repeat("abcdefg.", 31) + "ab."},
		{wire.TypeNS, strings.Repeat("abcdefg.", 31) + "abcdefg."},
		{wire.TypeCNAME, "*.x"},
		{wire.TypePTR, "host.example."},
		{wire.TypeDNAME, "b.example."},
		{wire.TypeSOA, soa},
		{wire.TypeSOA, "( " + soa + " ) ; done"},
		{wire.TypeMX, "10 mail"},
		{wire.TypeMX, "65536 mail"},
		{wire.TypeSRV, "1 2 3 ."},
		{wire.TypeTXT, `"v=spf1 -all" plain "" "a\"b\\c\010;"`},
		{wire.TypeTXT, `"a""b"c"d"`},
		{wire.TypeTXT, strings.Repeat("x", 255)},
		{wire.TypeTXT, strings.Repeat("x", 256)},
		{dns.TypeCAA, `0 issue "ca.example; account=1"`},
		{dns.TypeCAA, `128 tbs unknown`},
		{wire.TypeDS, "60485 5 1 2BB183AF5F22588179A53B0A 98631FAD1A292118"},
		{wire.TypeDS, "60485 ECDSAP256SHA256 2 00"},
		{wire.TypeHINFO, `"PC" "Linux 6"`},
		{dns.TypeNAPTR, `100 10 "S" "SIP+D2U" "!^.*$!sip:x@example!" _sip._udp`},
		{dns.TypeURI, `10 1 "https://example/a b"`},
		{dns.TypeSSHFP, "4 2 123456789abcdef67890123456789abcdef67890"},
		{dns.TypeTLSA, "3 1 1 d2abde240d7cd3ee6b4b28c54df034b9 7983a1d16e8a410e4561cb106618e971"},
		{wire.TypeDNSKEY, "257 3 8 AwEAAaz/tAm8yTn4Mfeh5eyI96WSVexT BAvkMgJzkKTOiW1vkIbzxeF3"},
		{wire.TypeRRSIG, "SOA 8 0 86400 20260904170000 20260822160000 20326 . AwEAAQ=="},
		{wire.TypeNSEC, "aaa. NS SOA RRSIG NSEC DNSKEY ZONEMD TYPE1234"},
		{wire.TypeNSEC3, "1 0 0 - 2t7b4g4vsa5smi47k61mv5bv1a22bojr A RRSIG"},
		{wire.TypeNSEC3, "1 1 12 aabbccdd 2t7b4g4vsa5smi47k61mv5bv1a22bojr"},
		{wire.TypeNSEC3PARAM, "1 0 0 -"},
		{dns.TypeZONEMD, "2018031500 1 1 FEBE3D4CE2EC2FFA4BA99D46CD69D6D29711E55217057BEE7EB1A7B641A47BA7FED2DD5B97AE499FAFA4F22C6BD647DE"},
		{dns.TypeCSYNC, "66 3 A NS AAAA"},
		{dns.TypeRP, "louie.trantor.umd.edu. LAM1.people"},
		{dns.TypePX, "10 net2.it. PRMD-net2.ADMD-p400.C-it."},
		{dns.TypeUID, "4294967295"},
		{dns.TypeNID, "10 0014:4fff:ff20:ee64"},
		{dns.TypeL32, "10 10.1.2.0"},
		{dns.TypeL64, "10 2001:0DB8:1140:1000"},
		{dns.TypeOPENPGPKEY, "AQID"},
	}
}
