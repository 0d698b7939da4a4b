package nodes

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// loneMailHost has one mail server in London, which all senders get, and one in New York.
const loneMailHost = `
@  MX 10 mx
mx 30 A ADDR.10
mx 30 A ADDR.130
lon._site TXT "v=site1; net=ADDR.0/25; at=51.51,-0.13"
nyc._site TXT "v=site1; net=ADDR.128/25; at=40.71,-74.01"
mx._check TXT "v=check2; type=smtp; port=PORT; every=200ms; timeout=5s"
mx._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=mx"
`

// mailSites starts the servers of loneMailHost, and returns London's with its address.
func mailSites(t *testing.T, settings ...string) (c *cluster, london *harness.Machine, address string) {
	needs.Root(t)
	needs.Programs(t, "postfix", "fail2ban-regex")
	c = newCluster(t)
	c.control = filepath.Join(c.dir, "control")
	address = net.JoinHostPort(c.addr(10).String(), fmt.Sprint(c.port))
	london = startDebianPostfix(t, address, settings...)
	startDebianPostfix(t, net.JoinHostPort(c.addr(130).String(), fmt.Sprint(c.port)))
	c.zone(loneMailHost)
	return c, london, address
}

func TestFullQueueGivesSendersASecondAddress(t *testing.T) {
	t.Parallel()
	c, london, address := mailSites(t)
	hasBoth := func(s *sighting) bool { return s.has(c.addr(10)) && s.has(c.addr(130)) }
	filler := fillQueue(t, london, address)
	c.serve()
	w := c.watch("mx", dns.TypeA, "")
	w.until("has both sites, although the queue was full at the start", time.Now(), hasBoth)
	if got := c.geodns("explain", "mx."+origin, "--client", "127.0.0.1"); !strings.Contains(got, "defers mail") {
		t.Errorf("geodns explain does not say that a server defers mail:\n%s", got)
	}

	if got := c.geodns("status", "-o", "json"); !strings.Contains(got, "452 4.3.1") {
		t.Errorf("geodns status does not have the server's reply:\n%s", got)
	}

	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	w.until("has only London", time.Now(), func(s *sighting) bool { return s.has(c.addr(10)) && !s.has(c.addr(130)) })
	fillQueue(t, london, address)
	w.until("has both sites again", time.Now(), hasBoth)
	if log := c.server.Log(); strings.Contains(log, `"to":"down"`) {
		t.Errorf("a node was marked down:\n%s", log)
	}
	expectNoBan(t, london)
}

// askSigned returns the records of an answer, and their signature.
func (c *cluster) askSigned(name string, qtype uint16) (records []dns.RR, sig *dns.RRSIG) {
	r, err := dns.Exchange(new(dns.Msg).SetQuestion(name, qtype).SetEdns0(4096, true), c.server.Addr())
	if err != nil {
		return nil, nil
	}
	for _, rr := range r.Answer {
		if s, ok := rr.(*dns.RRSIG); ok {
			sig = s
		} else {
			records = append(records, rr)
		}
	}
	return records, sig
}

// A signed answer has both sites if they are signed together. A failover between addresses signs each alone.
func TestFullQueueInASignedZone(t *testing.T) {
	t.Parallel()
	c, london, address := mailSites(t)
	c.store = filepath.Join(c.dir, "store.db")
	c.config = "dnssec: {resolver: off}\nzone: {" + origin + ": {dnssec: on}}\n"
	c.zone(loneMailHost + `
one 30 A ADDR.10
one 30 A ADDR.130
one._steer TXT "v=steer2; policy=failover; order=ADDR.10,ADDR.130; check=mx"
`)
	c.serve()
	fillQueue(t, london, address)
	for label, want := range map[string]int{"mx.": 2, "one.": 1} {
		c.eventually(label+" has a valid answer with New York", func() bool {
			keys, _ := c.askSigned(origin, dns.TypeDNSKEY)
			records, sig := c.askSigned(label+origin, dns.TypeA)
			verifies := func(key dns.RR) bool { return sig.Verify(key.(*dns.DNSKEY), records) == nil }
			hasNewYork := strings.Contains(fmt.Sprint(records), c.addr(130).String())
			return len(records) == want && hasNewYork && sig != nil && slices.ContainsFunc(keys, verifies)
		})
	}
}

// Healthy servers that refuse the probe's MAIL keep their senders, and are then left alone.
func TestMailServerThatRefusesProbesKeepsItsSenders(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string][]string{
		"rejection":   {"smtpd_delay_reject = no", "smtpd_sender_restrictions = reject"},
		"greylisting": {"smtpd_delay_reject = no", "smtpd_sender_restrictions = defer"},
		"rate limit":  {"smtpd_client_message_rate_limit = 1", "smtpd_client_event_limit_exceptions ="},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, london, _ := mailSites(t, settings...)
			c.serve()
			w := c.watch("mx", dns.TypeA, "")
			const refused = "mail=0/1"
			london.AwaitLog(refused)
			c.eventually("20 more probes have come", func() bool {
				_, after, _ := strings.Cut(london.Log(), refused)
				return strings.Count(after, "ehlo=1 quit=1") >= 20
			})
			if n := strings.Count(london.Log(), refused); n != 1 {
				t.Errorf("Postfix has refused MAIL %d times, want once", n)
			}
			w.named(c.addr(10))
			expectNoBan(t, london)
		})
	}
}

func TestFullQueueGivesSendersASecondHost(t *testing.T) {
	t.Parallel()
	c, london, address := mailSites(t)
	c.store = filepath.Join(c.dir, "store.db")
	c.config = "dnssec: {resolver: off}\nzone: {" + origin + ": {dnssec: on}}\n"
	c.zone(`
@ MX 10 lon
@ MX 10 nyc
lon A ADDR.10
nyc A ADDR.130
mx._check TXT "v=check2; type=smtp; port=PORT; every=200ms; timeout=5s"
_steer TXT "v=steer2; type=MX; answers=1; check=mx"
`)
	fillQueue(t, london, address)
	c.serve()
	c.eventually("an answer has both hosts", func() bool {
		records, _ := c.askSigned(origin, dns.TypeMX)
		return len(records) == 2
	})
	keys, _ := c.askSigned(origin, dns.TypeDNSKEY)
	for range 50 {
		records, sig := c.askSigned(origin, dns.TypeMX)
		verifies := func(key dns.RR) bool { return sig.Verify(key.(*dns.DNSKEY), records) == nil }
		if !strings.Contains(fmt.Sprint(records), "nyc.") || sig == nil || !slices.ContainsFunc(keys, verifies) {
			t.Fatalf("got %v with the signature %v, want a valid answer with New York", records, sig)
		}
	}
}
