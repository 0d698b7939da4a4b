package resolver_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/geo"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	geoplace "geodns/internal/geo/place"
	"geodns/internal/resolver"
	"geodns/internal/steer"
)

// benchSnapshot returns rankings from the database in GEODNS_BENCH_MMDB, or from the built-in
// geolocation data.
func benchSnapshot(b *testing.B) *steer.Rankings {
	b.Helper()
	table, err := geo.Load(geo.Options{
		Databases: filepath.SplitList(os.Getenv("GEODNS_BENCH_MMDB")), BuiltIn: builtin.World, Centre: country.Centre, Towns: true, Continent: country.Continent,
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Logf("%d places, %d octets of ranges", table.Len(), table.ByPlace().Size())
	return steer.NewRankings(func() *geoplace.Table { return table })
}

// steeredRun queries one name from many networks. It overwrites the ECS address at the end of a
// single request, to mimic a reused receive buffer.
type steeredRun struct {
	path     *path
	req      []byte
	networks [1 << 14][3]byte
	at       int
}

func newSteeredRun(b *testing.B, p *path, name string) *steeredRun {
	b.Helper()
	req, err := ecs(name+".example.", dns.TypeA, 0, false).Pack()
	if err != nil {
		b.Fatal(err)
	}
	r := &steeredRun{path: p, req: req}
	random := rand.New(rand.NewPCG(5, 6))
	for i := range r.networks {
		// Pick a random unicast network.
		r.networks[i] = [3]byte{byte(1 + random.IntN(222)), byte(random.Uint32()), byte(random.Uint32())}
	}
	return r
}

// block is how many answers are timed together.
const block = 2048

// once runs a block of queries and returns the mean time per query, in nanoseconds.
func (r *steeredRun) once(b *testing.B) float64 {
	start := time.Now()
	for range block {
		copy(r.req[len(r.req)-3:], r.networks[r.at%len(r.networks)][:])
		if len(r.path.answer(r.req, resolver.Request{Draw: uint64(r.at)})) < 60 {
			b.Fatal("no answer")
		}
		r.at++
	}
	return float64(time.Since(start)) / block
}

// compareRuns interleaves two runs so that background load affects them equally. It reports their
// medians and the ratio of the second to the first.
func compareRuns(b *testing.B, one, other *steeredRun) {
	var ones, others []float64
	for b.Loop() {
		ones, others = append(ones, one.once(b)), append(others, other.once(b))
	}
	slices.Sort(ones)
	slices.Sort(others)
	x, y := ones[len(ones)/2], others[len(others)/2]
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(x, "ns-one")
	b.ReportMetric(y, "ns-other")
	b.ReportMetric(y/x, "times")
}

// BenchmarkSteeredOverPlain compares steered answers ("other") with plain answers ("one"),
// including parsing and encoding. Both have ECS and the same number of records. The ratio should
// not exceed 1.3.
func BenchmarkSteeredOverPlain(b *testing.B) {
	k := benchSnapshot(b)
	for _, sites := range []int{2, 4, 40, 200} {
		p := newSteeredPath(b, benchZone(b, sites), k)
		for _, name := range []string{"near", "all", "weighted", "sticky", "first"} {
			b.Run(fmt.Sprintf("%s-%d", name, sites), func(b *testing.B) {
				compareRuns(b, newSteeredRun(b, p, "plain"), newSteeredRun(b, p, name))
			})
		}
	}
}

// BenchmarkManySites compares 200 sites ("other") with two ("one"). The ratio should not exceed
// 1.1.
func BenchmarkManySites(b *testing.B) {
	k := benchSnapshot(b)
	few, many := newSteeredPath(b, benchZone(b, 2), k), newSteeredPath(b, benchZone(b, 200), k)
	for _, name := range []string{"near", "first"} {
		b.Run(name, func(b *testing.B) { compareRuns(b, newSteeredRun(b, few, name), newSteeredRun(b, many, name)) })
	}
}

// BenchmarkMappedOverNearest compares a map with 800 networks ("other") with policy=nearest alone
// ("one"). The ratio should not exceed 1.1.
func BenchmarkMappedOverNearest(b *testing.B) {
	p := newSteeredPath(b, benchZone(b, 7), benchSnapshot(b))
	compareRuns(b, newSteeredRun(b, p, "near"), newSteeredRun(b, p, "mapped"))
}

// benchZone returns a zone with two nodes per site, so each answer has two records.
func benchZone(b *testing.B, sites int) *plainZone {
	var t strings.Builder
	for i := range sites {
		fmt.Fprintf(&t, "s%d._site TXT \"v=site1; net=10.%d.0.0/16; at=%d,%d\"\n", i, i, i*83%160-80, i*47%360-180)
		for _, name := range []string{"near", "all", "weighted", "sticky", "first", "mapped"} {
			fmt.Fprintf(&t, "%s A 10.%d.0.1\n%s A 10.%d.0.2\n", name, i, name, i)
		}
	}
	t.WriteString(`plain A 10.0.0.1
plain A 10.0.0.2
near._steer TXT "v=steer2; policy=nearest; default=s0; check=none"
all._steer TXT "v=steer2; answers=2; check=none"
weighted._steer TXT "v=steer2; pick=weighted; weight=3@s1; answers=2; check=none"
sticky._steer TXT "v=steer2; policy=nearest; pick=sticky; default=s0; check=none"
mapped._steer TXT "v=steer2; policy=nearest; map=m; check=none"
m._map TXT "v=map1; order=s0"
m._map TXT "v=map1; order=s1,s0; only=yes; group=EU"
m._map TXT "v=map1; order=s1; continent=AS; country=BR; subdivision=US-CA"
first._steer TXT "v=steer2; policy=failover; order=s1,s0; check=none"
`)
	for i := range 800 {
		fmt.Fprintf(&t, "m._map TXT \"v=map1; order=s%d; net=%d.%d.0.0/16\"\n", i%sites, 11+i%200, i/200)
	}
	return parsed(b, "example.", t.String())
}
