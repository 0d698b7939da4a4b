package lab

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// This file has the times that the laboratory changes, most of them so that a fault takes seconds.

const (
	// shortTTL replaces every TTL, except those of the SOA record and the name servers. Negative
	// answers keep their TTL too, because it decides whether an outage outlasts its repair.
	shortTTL = 1
	// cacheLife is how long an answer can stay in a cache: resolvers count in whole seconds.
	cacheLife = (shortTTL+1)*time.Second + 100*time.Millisecond

	probeEvery   = 400 * time.Millisecond
	probeTimeout = probeEvery
	// slowDelay is how long a slow host takes to respond.
	slowDelay = probeTimeout + 100*time.Millisecond
	// shortDelay replaces the times of failback= and ramp=.
	shortDelay = "1s"

	// quickTimeout is how long a quick scenario's resolvers wait for a name server. With their
	// defaults, a stall could become a cached SERVFAIL.
	quickTimeout = 5 * time.Second
)

// probeFall lets the quick scenarios survive a stall of two seconds.
func probeFall() int {
	if suite.Lab.Chosen() {
		return 3
	}
	return 6
}

// shorten gives a zone the laboratory's times, and its records the given TTL.
func (z *zone) shorten(ttl uint32) {
	z.declareBuiltinChecks()
	for _, rr := range z.records {
		if !z.isInfrastructure(rr) {
			rr.Header().Ttl = ttl
		}
	}
	z.editTags("check", func(_ string, t *tags) {
		t.set("every", probeEvery.String())
		t.set("timeout", probeTimeout.String())
		t.set("fall", strconv.Itoa(probeFall()))
		t.set("rise", "1")
		// Faults follow each other within a few probes, which must not add up to a flaky node.
		if t.get("flaky") != "" || removesFlakyByDefault(*t) {
			t.set("flaky", "8/1/1")
		}
	})
	z.editTags("steer", func(_ string, t *tags) {
		t.remove("ttl")
		for _, name := range []string{"failback", "ramp"} {
			value := t.get(name)
			if value != "" && value != "manual" && value != "auto" {
				t.set(name, shortDelay)
			}
		}
	})
}

// removesFlakyByDefault reports whether a check has flaky=out without saying so.
func removesFlakyByDefault(check tags) bool {
	canBeFlaky := steertxt.CheckType(check.get("type")).Knows("flaky") && check.get("role") != "writable"
	return canBeFlaky && check.get("v") != "check1"
}

// isInfrastructure reports whether resolvers need a record to find the zone's name servers.
func (z *zone) isInfrastructure(rr dns.RR) bool {
	switch rr.Header().Rrtype {
	case dns.TypeSOA, dns.TypeNS:
		return true
	case dns.TypeA, dns.TypeAAAA:
		return z.isNameServer(rr.Header().Name)
	}
	return false
}

func TestShortenEditsEveryCheck(t *testing.T) {
	t.Parallel()
	z := parseZone(t, "example.org", written("example.org",
		`old._check  TXT "v=check1; type=http"`,
		`smtp._check TXT "v=check2; type=smtp; port=26"`,
		`load._check TXT "v=check2; type=agent; port=27"`,
		`www._steer  TXT "v=steer2; check=http,load"`,
		`app._steer  TXT "v=steer2; check=http"`,
		`any._steer  TXT "v=steer2; check=none"`,
		`_steer      TXT "v=steer2; type=MX; check=smtp"`).text(t))
	z.shorten(shortTTL)
	var checks []string
	z.editTags("check", func(label string, check *tags) {
		checks = append(checks, label+":"+check.get("every")+":"+check.get("flaky"))
	})
	const want = "old:400ms: smtp:400ms:8/1/1 load:400ms: http:400ms:8/1/1"
	if got := strings.Join(checks, " "); got != want {
		t.Errorf("the checks, with every= and flaky=, are %q, want %q", got, want)
	}
}
