// Package zonegen owns the random zones and query names of tests. It also signs zones with
// dnssec-signzone and validates responses from them.
//
// Invariant: it shares no code with geodns, and equal random choices give equal zones.
package zonegen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// Zone is a zone as a list of records.
type Zone struct {
	Apex string
	RRs  []dns.RR
	// Signed means that referrals may include DS records.
	Signed bool
}

// At returns the records of a type at a name.
func (z *Zone) At(name string, t uint16) (found []dns.RR) {
	for _, rr := range z.All(name) {
		if rr.Header().Rrtype == t {
			found = append(found, rr)
		}
	}
	return found
}

// All returns all records at a name.
func (z *Zone) All(name string) (found []dns.RR) {
	for _, rr := range z.RRs {
		if strings.EqualFold(rr.Header().Name, name) {
			found = append(found, rr)
		}
	}
	return found
}

// Exists reports whether name or any of its descendants owns a record (RFC 4592 2.2.2).
func (z *Zone) Exists(name string) bool {
	for _, rr := range z.RRs {
		// The suffix test only saves time.
		owner := rr.Header().Name
		if strings.EqualFold(owner[max(0, len(owner)-len(name)):], name) && dns.IsSubDomain(name, owner) {
			return true
		}
	}
	return false
}

// Up returns name without its first n labels.
func Up(name string, n int) string {
	l := dns.SplitDomainName(name)
	if n >= len(l) {
		return "."
	}
	return strings.Join(l[n:], ".") + "."
}

// path lists the names from the apex down to name.
func (z *Zone) path(name string) (names []string) {
	for n := dns.CountLabel(name) - dns.CountLabel(z.Apex); n >= 0; n-- {
		names = append(names, Up(name, n))
	}
	return names
}

// Place is the outcome of a walk down to a name.
type Place int

// Possible values of Place.
const (
	Found Place = iota
	Missing
	Delegated
	Redirected
)

// Walk descends to name and returns where it stopped (RFC 1034 4.3.2 step 3). For a missing name,
// that is the closest encloser (RFC 4592 3.3.1).
func (z *Zone) Walk(name string) (Place, string) {
	encloser := z.Apex
	for _, n := range z.path(name) {
		if !strings.EqualFold(n, z.Apex) && len(z.At(n, dns.TypeNS)) > 0 {
			return Delegated, n
		}
		if !strings.EqualFold(n, name) && len(z.At(n, dns.TypeDNAME)) > 0 {
			return Redirected, n
		}
		if z.Exists(n) {
			encloser = n
		}
	}
	if z.Exists(name) {
		return Found, name
	}
	return Missing, encloser
}

// WildcardOf returns the wildcard name directly below encloser.
func WildcardOf(encloser string) string {
	if encloser == "." {
		return "*."
	}
	return "*." + encloser
}

// Only returns the records of a type.
func Only(rrs []dns.RR, t uint16) (some []dns.RR) {
	for _, rr := range rrs {
		if rr.Header().Rrtype == t {
			some = append(some, rr)
		}
	}
	return some
}

// Without returns a copy of the zone without the records that match.
func (z *Zone) Without(match func(dns.RR) bool) *Zone {
	return &Zone{Apex: z.Apex, RRs: slices.DeleteFunc(slices.Clone(z.RRs), match), Signed: z.Signed}
}

// BelowDNAME reports whether a DNAME occludes a record (RFC 6672 2.4).
func (z *Zone) BelowDNAME(rr dns.RR) bool {
	return slices.ContainsFunc(Only(z.RRs, dns.TypeDNAME), func(d dns.RR) bool {
		return rr.Header().Name != d.Header().Name && dns.IsSubDomain(d.Header().Name, rr.Header().Name)
	})
}

// WildcardNS reports whether a record delegates a wildcard (RFC 4592 4.2).
func WildcardNS(rr dns.RR) bool {
	return rr.Header().Rrtype == dns.TypeNS && strings.HasPrefix(rr.Header().Name, "*.")
}

// Normal normalises a valid record by packing and unpacking it.
func Normal(rr dns.RR) dns.RR {
	rr.Header().Name = strings.ToLower(rr.Header().Name)
	buf := make([]byte, 1000)
	n, err := dns.PackRR(rr, buf, 0, nil, false)
	must(err)
	rr, _, err = dns.UnpackRR(buf[:n], 0)
	must(err)
	return rr
}

// must panics on an error that only a mistake in a test can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Text returns a zone file that NSD, Knot and BIND can read. Types that one of them does not know
// are written as in RFC 3597 5.
func (z *Zone) Text() string {
	var b strings.Builder
	for _, rr := range z.RRs {
		h := rr.Header()
		data := strings.TrimPrefix(rr.String(), h.String())
		if !wellKnown(rr) {
			var raw dns.RFC3597
			must(raw.ToRFC3597(dns.Copy(rr)))
			data = fmt.Sprintf(`\# %d %s`, len(raw.Rdata)/2, raw.Rdata)
		}
		fmt.Fprintf(&b, "%s %d IN %s %s\n", h.Name, h.Ttl, typeText(h.Rrtype), data)
	}
	return b.String()
}
