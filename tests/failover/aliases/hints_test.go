package aliases

import (
	"fmt"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// Regression: a dead node left the A records at other software, but stayed in the address hints.
func TestSecondariesGetNoHints(t *testing.T) {
	www := steered{roundRobin, subzone}
	e := newEstate(t, layout{members: 2, outside: []harness.Kind{harness.Knot}, bare: [2]steered{www, www}})
	for _, domain := range domains {
		e.Clone.Append(fileOf(domain), fmt.Sprintf("@ HTTPS 1 . alpn=h2 ipv4hint=%s,%s\n", e.lon, e.nyc))
	}
	e.launch()
	e.stopNodes(e.lon)
	knot := e.outside[0]
	for _, domain := range domains {
		err := harness.Retry(patience, 10*time.Millisecond, func() error { return knot.Expect(domain, e.nyc+" "+e.spare) })
		if err != nil {
			t.Fatal(err)
		}
		service, signatures := askSigned(t, knot, domain, dns.TypeHTTPS)
		if len(service) != 1 || len(service[0].(*dns.HTTPS).Value) != 1 {
			t.Fatalf("Knot has %v, want one HTTPS record with only alpn", service)
		}
		if domain == signed && !isValid(t, knot, service, signatures) {
			t.Errorf("Knot has %v with %v, want a valid signature", service, signatures)
		}
	}
}

func askSigned(t *testing.T, m *harness.Machine, name string, typ uint16) (records []dns.RR, signatures []*dns.RRSIG) {
	t.Helper()
	client := dns.Client{Net: "tcp", Timeout: harness.Patience}
	reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(name+".", typ).SetEdns0(1232, true), fmt.Sprint(m.Addr, ":53"))
	if err != nil {
		t.Fatal(err)
	}
	for _, rr := range reply.Answer {
		if sig, ok := rr.(*dns.RRSIG); ok {
			signatures = append(signatures, sig)
		} else {
			records = append(records, rr)
		}
	}
	return records, signatures
}

func isValid(t *testing.T, m *harness.Machine, records []dns.RR, signatures []*dns.RRSIG) bool {
	keys, _ := askSigned(t, m, signed, dns.TypeDNSKEY)
	for _, key := range keys {
		if len(signatures) == 1 && signatures[0].Verify(key.(*dns.DNSKEY), records) == nil {
			return true
		}
	}
	return false
}
