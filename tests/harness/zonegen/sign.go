package zonegen

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness/needs"

	"github.com/miekg/dns"
)

// Signing is a set of dnssec-signzone options.
type Signing struct {
	Name string
	Args []string
}

// Signings returns one Signing for each kind of denial.
func Signings() []Signing {
	return []Signing{
		{"nsec", nil},
		{"nsec3", []string{"-3", "-"}},
		{"nsec3-salted", []string{"-3", "a1b2c3", "-H", "5"}},
		{"nsec3-opt-out", []string{"-3", "-", "-A"}},
	}
}

// SignedZone is a zone signed by dnssec-signzone.
type SignedZone struct {
	Plain  *Zone // without NSEC3 records, whose owners do not exist for queries
	Served *Zone
	key    *dns.DNSKEY
}

// Signable returns the zone without wildcard delegations, records below a DNAME, and DS records
// that are not at a cut. dnssec-signzone also needs room for a wildcard below every owner.
func (z *Zone) Signable() *Zone {
	z = z.Without(WildcardNS).Without(z.BelowDNAME)
	return z.Without(func(rr dns.RR) bool {
		h := rr.Header()
		return h.Rrtype == dns.TypeDS && len(z.At(h.Name, dns.TypeNS)) == 0 || !Fits(WildcardOf(h.Name))
	})
}

// Sign signs a zone with a new key. The validity period is irrelevant here.
func Sign(t testing.TB, z *Zone, how Signing) *SignedZone {
	t.Helper()
	needs.Programs(t, "dnssec-signzone")
	dir := t.TempDir()
	key := &dns.DNSKEY{
		Hdr:   dns.RR_Header{Name: z.Apex, Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET, Ttl: 3600},
		Flags: dns.ZONE | dns.SEP, Protocol: 3, Algorithm: dns.ECDSAP256SHA256,
	}
	private, err := key.Generate(256)
	must(err)
	name := fmt.Sprintf("K%s+%03d+%05d", z.Apex, key.Algorithm, key.KeyTag())
	public := key.String() + "\n"
	for file, text := range map[string]string{name + ".key": public, name + ".private": key.PrivateKeyString(private), "zone": z.Text() + public} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	args := strings.Fields("-z -P -q -n 1 -O full -s 20200101000000 -e 20370101000000 -f - -o " + z.Apex)
	cmd := exec.Command("dnssec-signzone", slices.Concat(args, how.Args, []string{"zone", name})...)
	var log strings.Builder
	cmd.Dir, cmd.Stderr = dir, &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("dnssec-signzone failed: %v\n%s\n%s", err, &log, z.Text())
	}
	served := &Zone{Apex: z.Apex, RRs: slices.Concat(z.RRs, dnssecRecords(string(out))), Signed: true}
	return &SignedZone{key: key, Served: served, Plain: served.Without(func(rr dns.RR) bool {
		sig, _ := rr.(*dns.RRSIG)
		return rr.Header().Rrtype == dns.TypeNSEC3 || sig != nil && sig.TypeCovered == dns.TypeNSEC3
	})}
}

// dnssecRecords returns the records that signing added to a zone file.
func dnssecRecords(text string) (rrs []dns.RR) {
	unknown := map[string]string{"WKS": "TYPE11", "NSAP": "TYPE22", "DSYNC": "TYPE66", "WALLET": "TYPE262"} // to miekg/dns
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 5 || !slices.Contains([]string{"DNSKEY", "RRSIG", "NSEC", "NSEC3", "NSEC3PARAM"}, words[3]) {
			continue
		}
		for i, w := range words {
			if number, ok := unknown[w]; ok {
				words[i] = number
			}
		}
		rr, err := dns.NewRR(strings.Join(words, " "))
		must(err)
		rrs = append(rrs, Normal(rr))
	}
	return rrs
}
