package daemon

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/limit"
	"geodns/tests/harness"
)

func TestLimitsAreDocumented(t *testing.T) {
	labels := func(text string) []string {
		return slices.Sorted(slices.Values(regexp.MustCompile(`limit="[a-z0-9-]*"`).FindAllString(text, -1)))
	}
	table, err := os.ReadFile("../../docs/limits.md")
	if got, want := labels(serveZone(t, "", "").get(t, "/metrics", "")), labels(string(table)); err != nil || !slices.Equal(got, want) {
		t.Errorf("/metrics has %s\ndocs/limits.md has %s (%v)", got, want, err)
	}
}

// send sends m on a new connection.
func (p *inProcess) send(t *testing.T, network string, m *dns.Msg) *dns.Conn {
	t.Helper()
	c, err := dns.Dial(network, p.d.server.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.TsigSecret = map[string]string{"k.": testSecret, "l.": testSecret}
	c.SetDeadline(time.Now().Add(harness.Patience))
	c.WriteMsg(m)
	return c
}

func readRcode(t *testing.T, c *dns.Conn) int {
	t.Helper()
	m, err := c.ReadMsg()
	if err != nil {
		t.Fatal(err)
	}
	return m.Rcode
}

func (p *inProcess) awaitLimits(t *testing.T, list ...limit.Limit) {
	t.Helper()
	for _, l := range list {
		counted := func() bool { return p.metric("limit_reached_total", l.String()) != 0 }
		harness.Await(t, "the limit "+l.String()+" is counted", counted, func() string { return fmt.Sprint(p.said()) })
	}
}

// texts returns n TXT records of about 1,000 octets.
func texts(n int) string {
	return fmt.Sprintf("$GENERATE 1-%d n$ TXT%s\n", n, strings.Repeat(" "+strings.Repeat("x", 250), 4))
}

func TestLimitsAreCounted(t *testing.T) {
	p := serveZone(t, "transfer: {allow: [127.0.0.1]}\nlimits: {tcp-queries: 1}", texts(2000))
	p.send(t, "udp", new(dns.Msg).SetQuestion("n1.a.example.", dns.TypeTXT))
	s := serveZone(t, fmt.Sprintf("secondary: [{zone: a.example, primaries: [%q]}]\ntransfer: {max: 1}\nlimits: {transfer-zone: 1MiB, zone-file: 1MiB}", p.d.server.Addrs()[0]), texts(2000))
	s.awaitLimits(t, limit.TransfersIn, limit.TransferZone, limit.ZoneFile)
	p.awaitLimits(t, limit.UDPPayload, limit.TCPQueries)
}

func TestResolverLimitsAreCounted(t *testing.T) {
	p := serveZone(t, "", `$GENERATE 1-600 mail MX 1 m$
@ NSEC3PARAM 1 0 501 -
@ RRSIG SOA 13 2 300 20370101000000 20200101000000 1 a.example. AAAA
00000000000000000000000000000000 NSEC3 1 0 501 - 00000000000000000000000000000000 A
`)
	p.send(t, "tcp", new(dns.Msg).SetQuestion("mail.a.example.", dns.TypeMX))
	p.send(t, "udp", new(dns.Msg).SetQuestion("missing.a.example.", dns.TypeA).SetEdns0(1232, true))
	p.awaitLimits(t, limit.AdditionalLookups, limit.NSEC3Iterations)
}

func TestUpdateRate(t *testing.T) {
	p := serveZone(t, testKeys+"zone: {a.example: {updates: [{key: k.}, {key: l.}]}}\nlimits: {updates-per-second: 1}", "")
	now := time.Now().Unix()
	update := func(key string, id uint16) int {
		m := new(dns.Msg).SetUpdate("a.example.")
		m.Id = id
		return readRcode(t, p.send(t, "udp", m.SetTsig(key, dns.HmacSHA256, 300, now)))
	}
	for id := uint16(0); update("k.", id) != dns.RcodeServerFailure; id++ {
		if id == 50 {
			t.Fatal("no update was limited")
		}
	}
	p.awaitLimits(t, limit.UpdateRate)
	if other, duplicate := update("l.", 0), update("k.", 0); other != 0 || duplicate != 0 {
		t.Errorf("another key got RCODE %d, and a duplicate %d", other, duplicate)
	}
}

func TestOutgoingTransfers(t *testing.T) {
	p := serveZone(t, "transfer: {allow: [127.0.0.1]}\nlimits: {transfers-out: 1, tcp-idle: 5m}", texts(12_000)) // more than the sockets buffer
	axfr := new(dns.Msg).SetAxfr("a.example.")
	stalled := p.send(t, "tcp", axfr)
	readRcode(t, stalled)
	if readRcode(t, p.send(t, "tcp", new(dns.Msg).SetIxfr("a.example.", 1, ".", "."))) != 0 || p.d.Reached[limit.TransfersOut].Load() != 0 {
		t.Error("a secondary that is up to date had to wait")
	}
	waiting := p.send(t, "tcp", axfr)
	p.awaitLimits(t, limit.TransfersOut)
	stalled.Close()
	if rcode := readRcode(t, waiting); rcode != 0 {
		t.Errorf("the waiting transfer got RCODE %d", rcode)
	}
}

func TestSlowSecondaryLeavesSlots(t *testing.T) {
	p := serveZone(t, "transfer: {allow: [127.0.0.0/8]}\nlimits: {transfers-out: 2, tcp-idle: 5m}", texts(12_000))
	axfr := new(dns.Msg).SetAxfr("a.example.")
	readRcode(t, p.send(t, "tcp", axfr))
	p.send(t, "tcp", axfr)
	p.awaitLimits(t, limit.TransfersOut)
	other := dns.Client{Net: "tcp", Timeout: harness.Patience, Dialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}}
	if m, _, err := other.Exchange(axfr, p.d.server.Addrs()[0].String()); err != nil || m.Rcode != 0 {
		t.Errorf("the AXFR of another secondary got %v, %v, want NOERROR", m, err)
	}
}
