package bench

import (
	"encoding/base64"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

const (
	idleConfig = "store: geodns.db\ncontrol: control\nhttp: \"\"\ndnssec: {resolver: off}\nzone: {\"*\": {dnssec: on}}\n"
	// idleTail is how long after its last zone a start is still counted.
	idleTail  = 10 * time.Second
	idleLimit = 20 * time.Minute
)

var (
	withEtcd     = flag.Bool("etcd", false, "add fleet.etcd to BenchmarkIdleFleet")
	withBuiltIn  = flag.Bool("built-in", false, "add the built-in etcd to BenchmarkIdleFleet")
	withReceiver = flag.Bool("receiver", false, "add a notification receiver to BenchmarkIdleFleet")
)

// BenchmarkIdleFleet signs GEODNS_TEST_SIZE new zones on a lone server, and then on the primary of three signers.
// It reports the CPU time of both starts, and that of the fleet in a minute without queries or changes.
// That minute begins after GEODNS_TEST_FOR, because new keys are checked more often at first.
// The baseline's fleet idles in the same minute.
func BenchmarkIdleFleet(b *testing.B) {
	text := strings.NewReplacer("192.0.2.53", "127.0.0.1", "198.51.100.53", "127.0.0.1").Replace(smallZone) // name servers are queried
	replicaSizes(b, text, []int{suite.Size(b, 2000)}, func(b *testing.B, zones string, n int) {
		config := idleConfig + "zones: " + zones + "\n"
		binaries := map[string]string{}
		for _, s := range withBaseline("") {
			binaries[s.name] = s.start(b, b.TempDir(), zones, 0).Path
		}
		b.Run("lone", func(b *testing.B) {
			for b.Loop() {
				for name, binary := range binaries {
					b.ReportMetric(startLone(b, binary, config, n), name+"-start-cpu-s")
				}
			}
			b.ReportMetric(0, "ns/op")
		})
		b.Run("fleet", func(b *testing.B) {
			for b.Loop() {
				measureFleets(b, binaries, config, n)
			}
			b.ReportMetric(0, "ns/op")
		})
	})
}

func startLone(b *testing.B, binary, config string, n int) (cpu float64) {
	at := harness.FreePort(b).String()
	s := startSigner(b, binary, fmt.Sprintf("%slisten: [%q]\n", config, at), at)
	defer s.Kill()
	s.awaitZones(n)
	time.Sleep(idleTail) // part of the measurement
	return s.cpu()
}

// measureFleets runs one fleet for each binary, all at the same time.
func measureFleets(b *testing.B, binaries map[string]string, config string, n int) {
	fleets := map[string][3]*signer{}
	for name, binary := range binaries {
		fleets[name] = startFleet(b, binary, config)
	}
	for _, members := range fleets {
		for _, s := range members {
			defer s.Kill()
			s.awaitZones(n)
		}
	}
	used := func() usage {
		all := usage{}
		for name, members := range fleets {
			all[name+"-primary"] = members[0].cpu()
			all[name+"-member"] = (members[1].cpu() + members[2].cpu()) / 2
		}
		return all
	}
	time.Sleep(idleTail) // part of the measurement
	for who, cpu := range used() {
		b.ReportMetric(cpu, who+"-start-cpu-s")
	}
	time.Sleep(suite.Duration(b, 2*time.Minute)) // see BenchmarkIdleFleet
	before := used()
	time.Sleep(time.Minute) // the measurement
	idle := used()
	for who := range idle {
		idle[who] -= before[who]
		b.ReportMetric(idle[who], who+"-idle-cpu-s/min")
	}
	for _, part := range []string{"primary", "member"} {
		if baseline, ok := idle["baseline-"+part]; ok {
			b.ReportMetric(idle["geodns-"+part]/baseline, "geodns/baseline-"+part+"-idle")
		}
	}
}

// startFleet starts three signers, and promotes the first.
func startFleet(b *testing.B, binary, config string) (members [3]*signer) {
	if *withReceiver {
		config += "notifications: {receivers: [{name: none, command: [/bin/true]}]}\n"
	}
	config += "fleet:\n  key-file: fleet.key\n  servers:\n"
	var addresses [3]string
	for i := range addresses {
		addresses[i] = fmt.Sprintf("127.0.0.%d:%d", i+1, freePort(b))
		config += fmt.Sprintf("    - {name: ns%d, site: s%[1]d, fleet: \"127.0.0.%[1]d:%d\", address: %q, signer: true}\n", i+1, freePort(b), addresses[i])
	}
	if *withEtcd {
		config += fmt.Sprintf("  etcd: {servers: [%q]}\n", startLoneEtcd(b))
	} else if *withBuiltIn {
		config += "  etcd: {built-in: true}\n"
	}
	for i, at := range addresses {
		members[i] = startSigner(b, binary, config, at, "--name", fmt.Sprint("ns", i+1))
	}
	if err := harness.Retry(startLimit, time.Second, func() (err error) {
		_, err = members[0].RunWithConfig("promote")
		return err
	}); err != nil {
		b.Fatalf("cannot promote ns1: %v", err)
	}
	return members
}

// signer is a running server that must get all zones and their keys.
type signer struct {
	b *testing.B
	*harness.Machine
	address string
}

func startSigner(b *testing.B, binary, config, address string, flags ...string) *signer {
	s := &signer{Machine: harness.NewMachine(b, "signer", binary), b: b, address: address}
	s.Write("geodns.yaml", config)
	s.Write("fleet.key", base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%032d", 0)))
	s.Launch(flags...)
	return s
}

func (s *signer) cpu() float64 { return cpuTime(s.b, s.Pid()).Seconds() }

// awaitZones waits until the server answers for n zones with signatures, and has their keys.
func (s *signer) awaitZones(n int) {
	var signed int
	var keys []string
	if !harness.Within(idleLimit, time.Second, func() bool {
		for ; signed < n; signed++ {
			reply, err := dns.Exchange(new(dns.Msg).SetQuestion(replicaZone(signed), dns.TypeSOA).SetEdns0(1232, true), s.address)
			if err != nil || len(reply.Answer) < 2 {
				return false
			}
		}
		keys, _ = filepath.Glob(filepath.Join(s.Dir, "*", "*.private"))
		return len(keys) >= n
	}) {
		s.b.Fatalf("%s has %d signed zones and %d keys after %v, want %d", s.address, signed, len(keys), idleLimit, n)
	}
}

// startLoneEtcd starts a cluster of one member, and returns its client URL.
func startLoneEtcd(b *testing.B) string {
	needs.Programs(b, "etcd")
	url, peer := fmt.Sprint("http://", harness.FreePort(b)), fmt.Sprint("http://", harness.FreePort(b))
	harness.NewMachine(b, "etcd", "").LaunchProgram("env", "ETCD_UNSUPPORTED_ARCH=arm64", "etcd", "--data-dir", "state",
		"--listen-client-urls", url, "--advertise-client-urls", url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	return url
}
