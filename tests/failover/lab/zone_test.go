package lab

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/steertxt"

	"github.com/miekg/dns"
)

// zone is a parsed zone, which a run adapts before it is served.
type zone struct {
	apex    string // with a final dot
	records []dns.RR
}

// The parser does not know ALIAS, so MB stands in for it: that type's data is one name too.
var aliasType = regexp.MustCompile(`(?m)^([^;"\n]*\s)ALIAS(\s)`)

func parseZone(t testing.TB, origin, text string) *zone {
	t.Helper()
	z := &zone{apex: dns.Fqdn(origin)}
	parser := dns.NewZoneParser(strings.NewReader(aliasType.ReplaceAllString(text, "${1}MB$2")), z.apex, origin)
	parser.SetDefaultTTL(300)
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		z.records = append(z.records, rr)
	}
	if err := parser.Err(); err != nil {
		t.Fatalf("cannot parse the zone: %v\n%s", err, text)
	}
	return z
}

func (z *zone) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "$ORIGIN %s\n", z.apex)
	for _, rr := range z.records {
		fmt.Fprintln(&b, strings.Replace(rr.String(), "\tMB\t", "\tALIAS\t", 1))
	}
	return b.String()
}

func (z *zone) find(name string, qtype uint16) (found []dns.RR) {
	for _, rr := range z.records {
		if rr.Header().Name == name && rr.Header().Rrtype == qtype {
			found = append(found, rr)
		}
	}
	return found
}

func (z *zone) isNameServer(name string) bool {
	return slices.ContainsFunc(z.find(z.apex, dns.TypeNS), func(rr dns.RR) bool { return rr.(*dns.NS).Ns == name })
}

// addressOf returns the address in an A or AAAA record.
func addressOf(rr dns.RR) (addr netip.Addr, ok bool) {
	switch rr := rr.(type) {
	case *dns.A:
		return netip.AddrFromSlice(rr.A.To4())
	case *dns.AAAA:
		return netip.AddrFromSlice(rr.AAAA)
	}
	return addr, false
}

func addressesOf(records []dns.RR) (addrs []netip.Addr) {
	for _, rr := range records {
		if addr, ok := addressOf(rr); ok {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

var steeringName = regexp.MustCompile(`(^|\.)_(steer|site|node|check|map)\.`)

// removeSteering leaves what a name server without steering answers from.
func (z *zone) removeSteering() {
	z.records = slices.DeleteFunc(z.records, func(rr dns.RR) bool { return steeringName.MatchString(rr.Header().Name) })
}

// tags are the pairs of a steering record, such as "check=web".
type tags []string

func (t tags) all(name string) (values []string) {
	for _, tag := range t {
		if value, ok := strings.CutPrefix(tag, name+"="); ok {
			values = append(values, value)
		}
	}
	return values
}

func (t tags) get(name string) string { return strings.Join(t.all(name), ",") }

func (t *tags) add(name, value string) { *t = append(*t, name+"="+value) }

func (t *tags) remove(name string) {
	*t = slices.DeleteFunc(*t, func(tag string) bool { return strings.HasPrefix(tag, name+"=") })
}

func (t *tags) set(name, value string) {
	t.remove(name)
	t.add(name, value)
}

// editTags calls edit for each steering record of a kind, such as "site", with its first label.
func (z *zone) editTags(kind string, edit func(label string, t *tags)) {
	for _, rr := range z.records {
		txt, ok := rr.(*dns.TXT)
		if !ok || !strings.HasPrefix(txt.Txt[0], "v="+kind) {
			continue
		}
		var t tags
		for tag := range strings.SplitSeq(strings.Join(txt.Txt, ""), ";") {
			t = append(t, strings.TrimSpace(tag))
		}
		label, _, _ := strings.Cut(txt.Hdr.Name, ".")
		edit(label, &t)
		txt.Txt = nil
		for part := range slices.Chunk([]byte(strings.Join(t, "; ")), 255) {
			txt.Txt = append(txt.Txt, string(part))
		}
	}
}

// twins holds the IPv6 addresses that the laboratory gives to IPv4 hosts.
var twins = netip.MustParsePrefix("fd64::/96")

func twinOf(addr netip.Addr) netip.Addr {
	octets := twins.Addr().As16()
	copy(octets[12:], addr.AsSlice())
	return netip.AddrFrom16(octets)
}

// firstAddress undoes twinOf, and returns any other address unchanged.
func firstAddress(addr netip.Addr) netip.Addr {
	if !twins.Contains(addr) {
		return addr
	}
	return netip.AddrFrom4([4]byte(addr.AsSlice()[12:]))
}

// addIPv6 gives each host a second address, as the manual advises: in its site's networks, and in
// one node with its first address. Names that have AAAA records already stay as they are.
func (z *zone) addIPv6() {
	var added []dns.RR
	untied := map[netip.Addr]bool{}
	for _, rr := range z.records {
		header := *rr.Header()
		hasOwn := len(z.find(header.Name, dns.TypeAAAA)) > 0
		if header.Rrtype != dns.TypeA || hasOwn || z.isNameServer(header.Name) {
			continue
		}
		addr, _ := addressOf(rr)
		untied[addr] = true
		header.Rrtype = dns.TypeAAAA
		added = append(added, &dns.AAAA{Hdr: header, AAAA: twinOf(addr).AsSlice()})
	}
	z.records = append(z.records, added...)
	z.editTags("site", func(_ string, t *tags) {
		for _, text := range t.all("net") {
			if net := netip.MustParsePrefix(text); net.Addr().Is4() {
				t.add("net", netip.PrefixFrom(twinOf(net.Addr()), twins.Bits()+net.Bits()).String())
			}
		}
	})
	z.editTags("node", func(_ string, t *tags) {
		for _, text := range t.all("addr") {
			if addr := netip.MustParseAddr(text); addr.Is4() {
				t.add("addr", twinOf(addr).String())
				delete(untied, addr)
			}
		}
	})
	// The root stands for other people's zones, which have no steering.
	if z.apex == "." {
		return
	}
	for addr := range untied {
		name := "host-" + strings.ReplaceAll(addr.String(), ".", "-") + "._node." + z.apex
		z.addText(name, fmt.Sprintf("v=node1; addr=%s; addr=%s", addr, twinOf(addr)))
	}
}

func (z *zone) addText(name, text string) {
	z.records = append(z.records, &dns.TXT{
		Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeTXT, Class: dns.ClassINET},
		Txt: []string{text},
	})
}

// declareBuiltinChecks adds a record for each built-in check that a policy uses, so that its tags can be edited.
func (z *zone) declareBuiltinChecks() {
	var labels []string
	z.editTags("steer2", func(_ string, t *tags) { labels = append(labels, strings.Split(t.get("check"), ",")...) })
	for _, label := range labels {
		name := label + "._check." + z.apex
		_, needs, isType := steertxt.BuiltinCheck(label, []byte{0})
		if isType && needs == "" && z.find(name, dns.TypeTXT) == nil {
			z.addText(name, "v=check2; type="+label)
		}
	}
}
