package lab

import (
	"strconv"
	"time"

	"geodns/tests/suite"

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
	for _, rr := range z.records {
		if !z.isInfrastructure(rr) {
			rr.Header().Ttl = ttl
		}
	}
	z.editTags("check1", func(_ string, t *tags) {
		t.set("every", probeEvery.String())
		t.set("timeout", probeTimeout.String())
		t.set("fall", strconv.Itoa(probeFall()))
		t.set("rise", "1")
		// Faults follow each other within a few probes, which must not add up to a flaky node.
		if t.get("flaky") != "" {
			t.set("flaky", "8/1/1")
		}
	})
	z.editTags("steer1", func(_ string, t *tags) {
		t.remove("ttl")
		for _, name := range []string{"failback", "ramp"} {
			value := t.get(name)
			if value != "" && value != "manual" && value != "auto" {
				t.set(name, shortDelay)
			}
		}
	})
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
