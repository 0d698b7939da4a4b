package server_test

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
)

// TestAmplification checks the factors in tests/bench/README.md.
func TestAmplification(t *testing.T) {
	free, limited := serveSamples(t, config.RRL{}), serveSamples(t, config.RRL{Mode: config.RRLOn, Rate: 1, SmallRate: 1})
	from, now := netip.MustParseAddr("192.0.2.1"), time.Now()
	var worst, worstLimited float64
	for _, zone := range free.zones {
		for _, q := range questionsAbout(zone) {
			req := must(q.Pack())
			worst = max(worst, float64(len(free.respond(req, from, true, now)[0]))/float64(len(req)))
			limited.respond(req, from, true, now) // uses up the limit
			worstLimited = max(worstLimited, float64(len(limited.respond(req, from, true, now)[0]))/float64(len(req)))
		}
	}
	want := fmt.Sprintf("at most %.1f times the size of its query. If the client has exceeded the rate limit, the factor is %.1f.", worst, worstLimited)
	if !strings.Contains(string(must(os.ReadFile("../../tests/bench/README.md"))), want) {
		t.Errorf("tests/bench/README.md should say %q", want)
	}
}

// questionsAbout returns queries for each owner and a name below it, with ANY and each of the
// zone's types: plain, with EDNS, and with a cookie.
func questionsAbout(zone []dns.RR) (list []*dns.Msg) {
	seen := map[dns.Question]bool{}
	add := func(name string, qtype uint16) {
		if q := new(dns.Msg).SetQuestion(name, qtype); !seen[q.Question[0]] {
			seen[q.Question[0]] = true
			cookie := q.Copy().SetEdns0(4096, true)
			cookie.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Cookie: "0102030405060708"}}
			list = append(list, q, q.Copy().SetEdns0(4096, true), cookie)
		}
	}
	for _, owner := range zone {
		for _, name := range []string{owner.Header().Name, "x." + owner.Header().Name} {
			for _, rr := range zone {
				add(name, rr.Header().Rrtype)
			}
			add(name, dns.TypeANY)
		}
	}
	return list
}
