package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// This file uses HAProxy as a client that reads an answer as its whole list of servers.

// haproxyLag covers one look-up and one health check of HAProxy, twice over.
const haproxyLag = 1500 * time.Millisecond

const haproxyClientConfig = `global
	nbthread 1
	maxconn 100
defaults
	mode http
	timeout connect 10s
	timeout client 30s
	timeout server 30s
	retries 4 # half of eight servers may die at once, and be next to each other in the list
	option redispatch 1
resolvers lab
	nameserver only %[1]s:53
	accepted_payload_size 4096
	timeout resolve 250ms
	hold valid 250ms
listen web
	bind %[1]s:80
	server-template node 8 %[2]s resolvers lab init-addr none check inter 500ms fall 1 rise 1
backend other
`

// startHAProxies gives each client an HAProxy that finds its servers at a name. Another backend
// looks up the hosts in others.
func (r *run) startHAProxies(name string, others ...string) {
	needs.Programs(r, "haproxy")
	for _, c := range r.clients {
		config := fmt.Sprintf(haproxyClientConfig, c.addr, name)
		for _, other := range others {
			config += fmt.Sprintf("\tserver %s %s:8080 resolvers lab init-addr none\n", other, r.absolute(other))
		}
		file := "haproxy-" + strings.ReplaceAll(c.name, "/", "-")
		r.daemon(file, nil, "haproxy", "-db", "-f", r.write(file+".cfg", config))
	}
	for _, c := range r.clients {
		var last string
		harness.Await(r, "HAProxy has a server behind "+c.name, func() bool {
			last = throughHAProxy(c, "", 1)[0]
			_, ok := servedBy(last)
			return ok
		}, func() string { return last })
	}
}

func throughHAProxy(c *client, _ string, n int) []string {
	return c.curl("http://"+c.addr.String()+"/", n)
}

// behindHAProxy makes a scenario's clients use HAProxy.
func behindHAProxy(s scenario, name func(r *run) string, others ...string) scenario {
	play := s.play
	s.resolvers = fourResolvers
	s.play = func(r *run) {
		r.startHAProxies(name(r), others...)
		play(r)
	}
	return s
}

func TestHAProxyAddresses(t *testing.T) {
	t.Parallel()
	// The manual rules out answers= for such a client. HAProxy keeps a server's health when it gives that server another
	// address, so with rotating answers a live node can count as down until its next check.
	activeInFull := activeSample.edited("; answers=2", "")
	for _, w := range []website{deadNodes, nearestSite, activeInFull} {
		w.agent = throughHAProxy
		w.lag = haproxyLag
		w.places = w.places[:min(1, len(w.places))]
		compare(t, behindHAProxy(w.named("HAProxy, ").faults(), func(r *run) string { return r.absolute(w.name) + ":80" }))
	}
}

func TestHAProxySRV(t *testing.T) {
	t.Parallel()
	nodes := []string{"n1", "n2", "n3", "n4"}
	zone := written("shop.example",
		`web._check TXT "v=check1; type=http"`,
		`_http._tcp._steer TXT "v=steer1; type=SRV; check=web"`)
	for i, node := range nodes {
		zone = zone.with(fmt.Sprintf("%s A 203.0.%d.%d", node, 113+i/2, 1+i), "_http._tcp SRV 0 1 80 "+node)
	}
	all := website{
		title: "HAProxy, SRV", zones: []source{zone}, hosts: nodes, name: "_http._tcp",
		agent: throughHAProxy, lag: haproxyLag, unexplained: true, better: slowPhases,
	}
	short := all.edited("check=web", "check=web; answers=1")
	oneRecord := short.scenario(" with answers=1", func(r *run) {
		for range 20 {
			short.visit(r, "healthy", 2)
			time.Sleep(cacheLife / 4) // the answers change
		}
	})
	oneRecord.variants = oneFamily
	oneRecord.exceptions = []exception{{phase: "healthy", warning: "steer-list", why: "HAProxy stops the servers that an answer omits"}}

	service := func(r *run) string { return r.absolute(all.name) }
	compare(t, behindHAProxy(all.faults(), service, nodes...), behindHAProxy(oneRecord, service, nodes...))
}
