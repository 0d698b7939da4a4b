package zonegen

import (
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// Delegations returns the text of a root zone with the shape and size of the real one: 1,438
// delegations in about 22,000 records, most with DS records, and with in-domain, sibling and shared
// glue. It has keys, an NSEC chain and a ZONEMD, as if its RRSIGs had been stripped, so the digest
// does not match.
func Delegations(seed uint64) string {
	d := delegations{random: rand.New(rand.NewPCG(seed, 0))}
	labels := map[string]bool{}
	for len(labels) < 1438 {
		labels[d.label()+"."] = true
	}
	names := slices.Sorted(maps.Keys(labels))
	d.line(". 86400 IN SOA a.root.%s hostmaster.root.%[1]s 2026010100 1800 900 604800 86400", names[0])
	d.nameServers(".", 518400, d.hosts("root."+names[0], 13))
	for _, flags := range []int{256, 257, 257} {
		d.line(". 172800 IN DNSKEY %d 3 8 %s", flags, base64.StdEncoding.EncodeToString(append([]byte{3, 1, 0, 1}, d.bytes(256)...)))
	}
	d.line(". 86400 IN ZONEMD 2026010100 1 1 %X %X", d.bytes(28), d.bytes(20))
	d.line(". 86400 IN NSEC %s NS SOA RRSIG NSEC DNSKEY ZONEMD", names[0])
	var shared [][]string
	for i := range 30 {
		shared = append(shared, d.hosts(fmt.Sprintf("dns%d.%s", i, names[d.random.IntN(len(names))]), 2+i%4))
	}
	for i, name := range names {
		own := []int{2, 3, 4, 4, 4, 4, 4, 4, 5, 6, 6, 6, 6, 6, 6, 8}[d.random.IntN(16)]
		if i%300 == 0 {
			own = 13
		}
		var hosts []string
		if d.random.IntN(3) == 0 {
			hosts = shared[d.random.IntN(1+d.random.IntN(len(shared)))]
			own = d.random.IntN(6)
		}
		d.nameServers(name, 172800, slices.Concat(hosts, d.hosts("nic."+name, own)))
		types := "NS RRSIG NSEC"
		for range []int{0, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2}[d.random.IntN(14)] {
			digest := [][2]int{{2, 32}, {2, 32}, {2, 32}, {1, 20}, {4, 48}}[d.random.IntN(5)]
			d.line("%s 86400 IN DS %d %d %d %X", name, d.random.IntN(65536), 8+5*d.random.IntN(2), digest[0], d.bytes(digest[1]))
			types = "NS DS RRSIG NSEC"
		}
		next := "."
		if i+1 < len(names) {
			next = names[i+1]
		}
		d.line("%s 86400 IN NSEC %s %s", name, next, types)
	}
	return d.text.String()
}

type delegations struct {
	random *rand.Rand
	text   strings.Builder
}

func (d *delegations) line(format string, args ...any) { fmt.Fprintf(&d.text, format+"\n", args...) }

func (d *delegations) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(d.random.Uint32())
	}
	return b
}

// label returns a random top-level label. One in ten looks internationalised.
func (d *delegations) label() string {
	b := d.bytes(2 + d.random.IntN(9))
	for i := range b {
		b[i] = 'a' + b[i]%26
	}
	if d.random.IntN(10) == 0 {
		return "xn--" + string(b)
	}
	return string(b)
}

// hosts adds n hosts below a domain, most with both address families, and returns their names.
func (d *delegations) hosts(domain string, n int) (names []string) {
	for i := range n {
		name, a := fmt.Sprintf("%c.%s", 'a'+i, domain), d.bytes(6)
		d.line("%s 172800 IN A 198.%d.%d.%d", name, 18+a[0]%2, a[1], a[2])
		if a[3] < 3 {
			d.line("%s 172800 IN A 192.0.2.%d", name, a[2])
		}
		if a[3] < 243 {
			d.line("%s 172800 IN AAAA 2001:db8:%x::%x", name, a[:2], a[4:])
		}
		names = append(names, name)
	}
	return names
}

func (d *delegations) nameServers(owner string, ttl int, hosts []string) {
	for _, host := range hosts {
		d.line("%s %d IN NS %s", owner, ttl, host)
	}
}
