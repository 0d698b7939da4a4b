package server_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
	"geodns/internal/geo"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/server"
)

const (
	nearestNames = 200
	fullBatch    = 64
)

// serveNearest serves near.example, in which each name wwwN has the nearest of four sites, and each name hostN is plain.
func serveNearest(t testing.TB, places geo.Options) *samples {
	var zone strings.Builder
	zone.WriteString("$ORIGIN near.example.\n$TTL 60\n@ SOA ns.example. hostmaster 1 3600 600 604800 60\n@ NS ns.example.\n")
	for site, at := range []string{"50.1,8.7", "39,-77.5", "35.8,140.4", "-33.9,151.2"} {
		fmt.Fprintf(&zone, "s%d._site TXT \"v=site1; net=198.18.%[1]d.0/24; at=%s\"\n", site, at)
		for name := range nearestNames {
			fmt.Fprintf(&zone, "www%d A 198.18.%d.1\nwww%[1]d A 198.18.%[2]d.2\n", name, site)
		}
	}
	for name := range nearestNames {
		fmt.Fprintf(&zone, "www%d._steer TXT \"v=steer2; policy=nearest; check=none\"\nhost%[1]d A 198.18.9.1\n", name)
	}
	file := filepath.Join(t.TempDir(), "near.example.zone")
	if err := os.WriteFile(file, []byte(zone.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	return serveSamplesWithPlaces(t, config.Default().RRL, places, file)
}

// querySubnets returns n queries for numbered names of near.example, each with a random client subnet.
func querySubnets(label string, n int) (requests [][]byte) {
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		name := fmt.Sprintf("%s%d.near.example.", label, r.IntN(nearestNames))
		subnet := net.IPv4(byte(1+r.IntN(223)), byte(r.Uint32()), byte(r.Uint32()), 0)
		m := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1232, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: subnet}}
		requests = append(requests, must(m.Pack()))
	}
	return requests
}

func TestLookAheadFollowsTheQueries(t *testing.T) {
	s := serveNearest(t, geo.Options{Networks: "../../zones/networks.csv"})
	batch := server.NewBatch(s.Server)
	batch.LookAheadAsUsual()
	for i, label := range []string{"host", "www", "www", "host"} {
		batch.Answer(querySubnets(label, fullBatch), 0, time.Unix(1e9, 0), func([]byte) {})
		if got, want := batch.LookedAhead(), label == "www"; got != want {
			t.Errorf("batch %d, for the names %sN: looked ahead is %t, want %t", i, label, got, want)
		}
	}
}

// BenchmarkAnswerSubnets measures full batches from client subnets all over the built-in world, without sockets.
func BenchmarkAnswerSubnets(b *testing.B) {
	s := serveNearest(b, geo.Options{BuiltIn: builtin.World, Centre: country.Centre, Continent: country.Continent})
	requests := querySubnets("www", 1024*fullBatch)
	batch := server.NewBatch(s.Server)
	batch.LookAheadAsUsual()
	b.ReportAllocs()
	n := 0
	for ; b.Loop(); n += fullBatch {
		now := time.UnixMicro(int64(50 * n)) // the worker is busy, but no client reaches the rate limit
		batch.Answer(requests[n%len(requests):][:fullBatch], n, now, func([]byte) {})
	}
	b.ReportMetric(float64(b.Elapsed())/float64(n), "ns/query")
}
