package zonegen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// This file generates random zones and queries. The label set is small so that names collide, and
// includes unusual labels because any octet is allowed (RFC 2181 11).

// Source makes the random choices. It returns a number from 0 to n-1.
type Source func(n int) int

// Pick draws one of the values.
func Pick[T any](src Source, values ...T) T { return values[src(len(values))] }

func (src Source) between(low, high int) int { return low + src(high-low+1) }

func (src Source) ttl() uint32 { return Pick[uint32](src, 0, 60, 300, 86400, 1<<31-1) }

func (src Source) label() string {
	if src(5) == 4 {
		return Pick(src, `\000`, `\.`, `\255`, `\ z`, `x\\y`, `\;`, `\"`, `\(`, "a*", `\200`, `\232`, strings.Repeat("l", 63))
	}
	return Pick(src, "a", "a", "a", "b", "b", "b", "c", "d", "*", "*", "*", "ns", "_x")
}

// longest extends a name to 255 octets, if there is room for a label.
func longest(name string) string {
	for n := 63; n > 0; n-- {
		for label := strings.Repeat("l", n); Fits(below(label, name)); {
			name = below(label, name)
		}
	}
	return name
}

// sketch is a zone under construction.
type sketch struct {
	src  Source
	zone *Zone
	pool []string // names to reuse
}

func below(label, name string) string {
	if name == "." {
		return label + "."
	}
	return label + "." + name
}

// Fits reports whether a name is short enough (RFC 1035 2.3.4).
func Fits(name string) bool {
	n, err := dns.PackDomainName(name, make([]byte, 1000), 0, nil, false)
	return err == nil && n <= 255
}

// name draws a name from the pool, or a subdomain of one.
func (s *sketch) name() string {
	n := Pick(s.src, s.pool...)
	if s.src(60) == 59 {
		return longest(n)
	}
	for range Pick(s.src, 0, 0, 0, 1, 1, 2) {
		if l := below(s.src.label(), n); Fits(l) {
			n = l
		}
	}
	return n
}

// target draws a name for a record to point to.
func (s *sketch) target() string {
	switch s.src.between(0, 12) {
	case 0:
		return "outside.test."
	case 1:
		return "."
	case 2:
		return strings.ToUpper(Pick(s.src, s.pool...))
	case 3:
		return s.zone.Apex
	}
	return s.name()
}

// allowed reports whether rr can coexist with the zone's existing records.
func (s *sketch) allowed(rr dns.RR) bool {
	name, t := rr.Header().Name, rr.Header().Rrtype
	if name == s.zone.Apex && (t == dns.TypeCNAME || t == dns.TypeDS) {
		return false
	}
	for _, h := range s.zone.All(name) {
		ht := h.Header().Rrtype
		single := t == ht && (t == dns.TypeCNAME || t == dns.TypeDNAME)
		alone := t == dns.TypeCNAME || ht == dns.TypeCNAME
		both := name != s.zone.Apex && (t == dns.TypeDNAME && ht == dns.TypeNS || t == dns.TypeNS && ht == dns.TypeDNAME)
		if single || alone || both || dns.IsDuplicate(h, rr) {
			return false
		}
	}
	return true
}

// put adds a record if it is allowed, using the TTL of its RRset.
func (s *sketch) put(name string, t uint16, rdata string, ttl uint32) {
	if have := s.zone.At(name, t); len(have) > 0 {
		ttl = have[0].Header().Ttl
	}
	rr, err := dns.NewRR(fmt.Sprintf("%s %d IN %s %s", name, ttl, dns.Type(t), rdata))
	if err != nil {
		panic(fmt.Sprintf("%s %d %s: %v", name, t, rdata, err))
	}
	if rr = Normal(rr); s.allowed(rr) {
		s.zone.RRs = append(s.zone.RRs, rr)
	}
}

func (s *sketch) rdata(t uint16) string {
	n := s.src.between(1, 4)
	switch t {
	case dns.TypeA:
		return fmt.Sprintf("192.0.2.%d", n)
	case dns.TypeAAAA:
		return fmt.Sprintf("2001:db8::%d", n)
	case dns.TypeNS, dns.TypeCNAME, dns.TypePTR, dns.TypeDNAME:
		return s.target()
	case dns.TypeMX:
		return fmt.Sprintf("%d %s", n, s.target())
	case dns.TypeSRV:
		return fmt.Sprintf("%d 0 443 %s", n, s.target())
	case dns.TypeSVCB, dns.TypeHTTPS:
		return fmt.Sprintf("%d %s", n/2, s.target())
	case dns.TypeTXT:
		return `"` + strings.Repeat("text", 15*n) + `"`
	case dns.TypeDS:
		return fmt.Sprintf("%d 13 2 %s", n, strings.Repeat("0f", 32))
	}
	if data, ok := rareData[t]; ok {
		return data
	}
	return fmt.Sprintf(`\# %d %s`, n, strings.Repeat("0f", n))
}

// Zone draws a zone with the given apex.
func (src Source) Zone(apex string, most int) *Zone {
	s := &sketch{src: src, zone: &Zone{Apex: apex}, pool: []string{apex}}
	for range src.between(3, 10) {
		s.pool = append(s.pool, s.name())
	}
	minimum := Pick(src, 0, 60, 3600)
	s.put(apex, dns.TypeSOA, fmt.Sprintf("ns.test. h.test. 1 2 3 4 %d", minimum), src.ttl())
	s.put(apex, dns.TypeNS, s.target(), 300)
	for range src.between(most/4, most) {
		typ := src.rrtype()
		name := s.name()
		s.put(name, typ, s.rdata(typ), src.ttl())
		if typ == dns.TypeNS && src(2) == 1 {
			s.put(name, dns.TypeDS, s.rdata(dns.TypeDS), 60)
		}
	}
	if src.between(0, 3) == 0 {
		s.enlarge()
	}
	if src(10) == 9 {
		s.chain()
	}
	return s.zone
}

// chain adds a chain of aliases, which may exceed a server's limit.
func (s *sketch) chain() {
	target := s.target()
	for i := range s.src.between(3, 20) {
		name := below(fmt.Sprint("c", i), s.zone.Apex)
		if Fits(name) {
			s.put(name, dns.TypeCNAME, target, 60)
			target = name
		}
	}
}

// enlarge grows one RRset beyond the smaller message size limits.
func (s *sketch) enlarge() {
	name := s.name()
	typ := Pick(s.src, dns.TypeA, dns.TypeAAAA, dns.TypeNS, dns.TypeMX)
	for i := range Pick(s.src, 12, 25, 40, 80) {
		data := map[uint16]string{
			dns.TypeA: fmt.Sprintf("192.0.2.%d", i+1), dns.TypeAAAA: fmt.Sprintf("2001:db8::%d", i+1),
		}[typ]
		if data == "" {
			host := below(fmt.Sprintf("h%d", i/2), name)
			if i%2 == 0 && Fits(host) {
				s.put(host, dns.TypeA, fmt.Sprintf("192.0.2.%d", i+1), 60)
				continue
			} else if !Fits(host) {
				host = "outside.test."
			}
			data = map[uint16]string{dns.TypeNS: host, dns.TypeMX: "10 " + host}[typ]
		}
		s.put(name, typ, data, 300)
	}
}

// Names returns the owners and alias targets in the zone, and one name outside it.
func (z *Zone) Names() []string {
	names := []string{"elsewhere.invalid."}
	for _, rr := range z.RRs {
		names = append(names, rr.Header().Name)
		switch rr := rr.(type) {
		case *dns.CNAME:
			names = append(names, rr.Target)
		case *dns.DNAME:
			names = append(names, rr.Target, rr.Hdr.Name, rr.Hdr.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Qname draws a query name at or near one of the names.
func (src Source) Qname(names []string) string {
	n := Pick(src, names...)
	if src(50) == 49 {
		return longest(n)
	}
	switch src.between(0, 5) {
	case 0, 1:
		for range src.between(1, 3) {
			if l := below(src.label(), n); Fits(l) {
				n = l
			}
		}
	case 2:
		n = Up(n, src.between(0, 2))
	case 3:
		if l := below(src.label(), Up(n, 1)); Fits(l) {
			n = l
		}
	}
	if n = strings.ToLower(n); src.between(0, 3) == 0 {
		n = strings.ToUpper(n)
	}
	return n
}

// Zones draws a zone and, optionally, some subzones.
func (src Source) Zones() []*Zone {
	zones := []*Zone{src.Zone(Pick(src, "example.", "example.", "a.example.", ".", "b."), 35)}
	for range Pick(src, 0, 0, 1, 2) {
		names := []string{}
		for _, rr := range zones[0].RRs {
			if t := rr.Header().Rrtype; t == dns.TypeNS || t == dns.TypeDS || len(names) == 0 {
				names = append(names, rr.Header().Name)
			}
		}
		apex := Pick(src, names...)
		if !slices.ContainsFunc(zones, func(z *Zone) bool { return z.Apex == apex }) {
			zones = append(zones, src.Zone(apex, 12))
		}
	}
	return zones
}
