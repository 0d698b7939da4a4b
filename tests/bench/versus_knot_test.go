package bench

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

const (
	signingConfig = "store: geodns.db\nzone: {\"*\": {dnssec: on}}\n"
	// signingKnot uses one ECDSA P-256 key and NSEC, as geodns does, and keeps the signatures in its journal.
	signingKnot = "policy:\n - id: one\n   single-type-signing: on\n" +
		"template:\n - id: default\n   storage: ZONES\n   zonefile-sync: -1\n   dnssec-signing: on\n   dnssec-policy: one\nzone:\n"
)

// BenchmarkKnotSignLarge signs a new zone of GEODNS_TEST_SIZE names.
func BenchmarkKnotSignLarge(b *testing.B) {
	zones, text := b.TempDir(), []byte(changeHead)
	for i := range suite.Size(b, 200_000) {
		text = fmt.Appendf(text, "h%d A 10.%d.%d.%d\n", i, i>>16&255, i>>8&255, i&255)
	}
	write(b, filepath.Join(zones, replicaZone(0)+"zone"), string(text))
	signBesideKnot(b, signingConfig, zones, 1)
}

// BenchmarkKnotSignMany creates keys for GEODNS_TEST_SIZE new zones, and signs them. geodns signs each zone when
// its name servers have been asked about it. If there are none to ask, it signs all at once, which takes more memory.
func BenchmarkKnotSignMany(b *testing.B) {
	hosts := "$TTL 300\n@ SOA ns1 hostmaster 1 3600 600 604800 300\n@ NS ns1\nns1 A 127.0.0.1\n"
	for i := range 10 {
		hosts += fmt.Sprintf("h%d A 192.0.2.%[1]d\n", i)
	}
	for _, c := range []struct{ name, text, config string }{
		{"asking", smallZone, signingConfig},
		{"at-once", hosts, signingConfig + "dnssec: {resolver: off}\n"},
	} {
		b.Run(c.name, func(b *testing.B) {
			replicaSizes(b, c.text, []int{suite.Size(b, 3000)}, func(b *testing.B, zones string, n int) {
				signBesideKnot(b, c.config, zones, n)
			})
		})
	}
}

func signBesideKnot(b *testing.B, config, zones string, n int) {
	besideKnot(b, config, replicaKnot(signingKnot, n), func(s server) usage {
		r := startReplica(b, s, zones, freePort(b))
		for i := range n {
			for !r.signed(i) {
				if time.Sleep(10 * time.Millisecond); time.Since(r.begin) > 4*replicaLimit {
					b.Fatalf("%s has signed only %d of %d zones", s.name, i, n)
				}
			}
		}
		return r.finish()
	})
}

// BenchmarkKnotSecondary starts a new secondary for a catalog of GEODNS_TEST_SIZE members. Both
// servers store their copies, and transfer them from the same geodns.
func BenchmarkKnotSecondary(b *testing.B) {
	replicaSizes(b, smallZone, []int{suite.Size(b, 10_000)}, func(b *testing.B, zones string, n int) {
		primary := startReplica(b, allowing(replicaProducer), zones, freePort(b))
		primary.await(n)
		conf := replicaKnotKey + fmt.Sprintf("remote:\n - id: p\n   address: 127.0.0.1@%d\n   key: k\n", primary.port) +
			"template:\n - id: default\n   storage: ZONES\n - id: member\n   storage: ZONES\n   master: p\n" +
			"zone:\n - domain: catalog.test\n   master: p\n   catalog-role: interpret\n   catalog-template: member\n"
		besideKnot(b, fmt.Sprintf(replicaConsumer, primary.port), replicaKnot(conf, 0), func(s server) usage {
			r := startReplica(b, s, b.TempDir(), freePort(b))
			if r.awaitWithin(n, 4*replicaLimit) < n {
				b.Fatalf("%s does not serve all %d zones after %v", s.name, n, 4*replicaLimit)
			}
			return r.finish()
		})
	})
}

// usage is what a job cost a server, by unit.
type usage map[string]float64

// besideKnot runs a job on Knot, on geodns with config, and on the baseline if there is one. It reports
// their usage, and its ratio to Knot's.
func besideKnot(b *testing.B, config string, knot server, job func(server) usage) {
	sums := map[string]usage{}
	for b.Loop() {
		for _, s := range append(withBaseline(config), knot) {
			if sums[s.name] == nil {
				sums[s.name] = usage{}
			}
			for unit, value := range job(s) {
				sums[s.name][unit] += value
			}
		}
	}
	for name, sum := range sums {
		for unit, value := range sum {
			b.ReportMetric(value/float64(b.N), name+"-"+unit)
			if name != knot.name {
				b.ReportMetric(value/sums[knot.name][unit], name+"/knot-"+unit)
			}
		}
	}
	b.ReportMetric(0, "ns/op")
}

// signed reports whether a zone's SOA is served with a signature.
func (r *replica) signed(zone int) bool {
	question := new(dns.Msg).SetQuestion(replicaZone(zone), dns.TypeSOA).SetEdns0(1232, true)
	reply, _, err := (&dns.Client{Timeout: 100 * time.Millisecond}).ExchangeWithConn(question, r.conn)
	return err == nil && len(reply.Answer) > 1
}

// finish stops a server that has begun to serve the result of its job. The CPU time and the peak
// include what it does afterwards, such as storing, until it is idle.
func (r *replica) finish() usage {
	defer r.stop()
	wall, pid := time.Since(r.begin), r.cmd.Process.Pid
	cpu := -time.Hour
	for end := time.Now().Add(startLimit); cpuTime(r.b, pid)-cpu > 20*time.Millisecond && time.Now().Before(end); {
		cpu = cpuTime(r.b, pid)
		time.Sleep(3 * time.Second)
	}
	return usage{"wall-s": wall.Seconds(), "cpu-s": cpuTime(r.b, pid).Seconds(), "peak-MiB": float64(statusKiB(r.b, pid, "VmHWM:")) / 1024}
}
