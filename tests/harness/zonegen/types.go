package zonegen

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

const digest = "0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f"

// rareData has sample RDATA for the types that do not influence the look-up. It is read-only.
var rareData = map[uint16]string{
	dns.TypeMB: "m.test.", dns.TypeMG: "m.test.", dns.TypeMR: "m.test.", dns.TypeMINFO: "m.test. e.test.",
	dns.TypeNULL: `\# 2 c00c`, 11: `\# 6 c00002010640`, 22: `\# 2 4700`, dns.TypeNSAPPTR: "n.test.",
	dns.TypeHINFO: `"Cpu" "O\"s"`, dns.TypeRP: "m.test. t.test.", dns.TypeAFSDB: "1 h.test.",
	dns.TypeX25: "311061700956", dns.TypeISDN: `"150862028003217" "004"`, dns.TypeRT: "1 h.test.",
	dns.TypeKEY: "256 3 13 AQID", dns.TypePX: "1 a.test. b.test.", dns.TypeGPOS: "1.5 2.5 3.5",
	dns.TypeLOC: "52 22 23.000 N 4 53 32.000 E -2.00m 1m 10000m 10m", dns.TypeEID: "0102", dns.TypeNIMLOC: "0102",
	dns.TypeNAPTR: `1 2 "S" "SIP+D2U" "" s.test.`, dns.TypeKX: "1 h.test.", dns.TypeCERT: "1 2 8 AQID",
	dns.TypeAPL: "1:192.0.2.0/24 !2:2001:db8::/32", dns.TypeSSHFP: "4 2 " + digest,
	dns.TypeIPSECKEY: "1 1 2 192.0.2.1 AQID", dns.TypeDHCID: "AAIBAQID", dns.TypeTLSA: "3 1 1 " + digest,
	dns.TypeSMIMEA: "3 1 1 " + digest, dns.TypeHIP: "2 0102 AQID r.test.", dns.TypeNINFO: `"Info"`,
	dns.TypeRKEY: "0 3 13 AQID", dns.TypeTALINK: "a.test. b.test.", dns.TypeCDS: "0 0 0 00",
	dns.TypeCDNSKEY: "0 3 0 AA==", dns.TypeOPENPGPKEY: "AQID", dns.TypeCSYNC: "1 3 A NS AAAA",
	dns.TypeZONEMD: "1 240 240 " + digest, dns.TypeSPF: `"v=spf1" "" "\000\255;"`, dns.TypeNID: "1 0014:4fff:ff20:ee64",
	dns.TypeL32: "1 192.0.2.1", dns.TypeL64: "1 2001:0db8:1140:1000", dns.TypeLP: "1 l.test.",
	dns.TypeEUI48: "00-00-5e-00-53-2a", dns.TypeEUI64: "00-00-5e-ef-10-00-00-2a", dns.TypeURI: `1 2 "https://a.test/B"`,
	dns.TypeCAA: `0 issue "Ca.test"`, dns.TypeAVC: `"App"`, dns.TypeAMTRELAY: "1 0 1 192.0.2.1",
	66: `\# 6 003b01003500`, 262: `\# 4 01420178`, dns.TypeUINFO: `"Info"`, dns.TypeUID: "1", dns.TypeGID: "1",
	dns.TypeRESINFO: `"qnamemin"`, dns.TypeTA: "1 13 2 " + digest, dns.TypeDLV: "1 13 2 " + digest,
}

var rareTypes = slices.Sorted(maps.Keys(rareData))

func (src Source) rrtype() uint16 {
	if src(6) == 5 {
		return Pick(src, rareTypes...)
	}
	return Pick(src,
		dns.TypeA, dns.TypeA, dns.TypeA, dns.TypeAAAA, dns.TypeAAAA, dns.TypeNS, dns.TypeNS, dns.TypeNS,
		dns.TypeCNAME, dns.TypeCNAME, dns.TypeCNAME, dns.TypeMX, dns.TypeMX, dns.TypeSRV, dns.TypeSVCB,
		dns.TypeHTTPS, dns.TypeHTTPS, dns.TypeTXT, dns.TypeDS, dns.TypeDS, dns.TypeDNAME, dns.TypePTR, 65400)
}

// Qtype draws a query type.
func (src Source) Qtype() uint16 {
	if src(4) == 3 {
		return Pick(src, dns.TypeANY, dns.TypeANY, dns.TypeANY, dns.TypeSOA, dns.TypeRRSIG, dns.TypeNSEC,
			dns.TypeDNSKEY, dns.TypeNSEC3PARAM, 65534)
	}
	return src.rrtype()
}

// obscure reports whether NSD, Knot or BIND lacks the mnemonic of a type.
func obscure(t uint16) bool {
	const known = " A NS CNAME SOA PTR HINFO MINFO MX TXT RP AFSDB RT KEY AAAA LOC SRV NAPTR KX CERT DNAME APL DS" +
		" SSHFP IPSECKEY RRSIG NSEC DNSKEY DHCID NSEC3 NSEC3PARAM TLSA SMIMEA CDS CDNSKEY OPENPGPKEY CSYNC" +
		" ZONEMD SVCB HTTPS SPF NID L32 L64 LP EUI48 EUI64 URI CAA "
	return !strings.Contains(known, " "+dns.Type(t).String()+" ")
}

func typeText(t uint16) string {
	if obscure(t) {
		return fmt.Sprint("TYPE", t)
	}
	return dns.Type(t).String()
}

// wellKnown reports whether a record's text names no obscure type.
func wellKnown(rr dns.RR) bool {
	switch rr := rr.(type) {
	case *dns.RRSIG:
		return !obscure(rr.TypeCovered)
	case *dns.NSEC:
		return !slices.ContainsFunc(rr.TypeBitMap, obscure)
	case *dns.NSEC3:
		return !slices.ContainsFunc(rr.TypeBitMap, obscure)
	}
	return !obscure(rr.Header().Rrtype)
}
