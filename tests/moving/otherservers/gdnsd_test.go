package otherservers

import (
	"fmt"
	"maps"
	"math"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"geodns/tests/harness"
)

// startGdnsd serves a directory with gdnsd and, once it is imported, with geodns.
func startGdnsd(t *testing.T, dir string) (theirs, ours, out string) {
	t.Helper()
	writeDatabase(t, filepath.Join(dir, "geoip", "City.mmdb"))
	gdnsd, err := harness.Peer(harness.Gdnsd)
	must(t, err)
	s, err := gdnsd.Start(harness.Spec{Dir: dir, Config: read(t, filepath.Join(dir, "config"))})
	must(t, err)
	t.Cleanup(func() { must(t, s.Stop()) })
	out = importInto(t, "gdnsd", dir)
	return s.Addr(), serve(t, out, s.Addr()).Addr(), out
}

// sameSubnets is sameSteering for clients that are sent as subnets. TTLs are equal only while health is stable.
func sameSubnets(t *testing.T, dir, theirs, ours string, atLeast int, ttls bool) string {
	t.Helper()
	list := clients(t, true, "20.0.128.0/17", "20.0.130.0/24", "30.0.0.0/8", "30.1.2.0/23", "2a10:3:8000::/33")
	return sameSteering(t, filepath.Join(dir, "steered"), list, atLeast, func(q string, from netip.Addr) (string, string) {
		m := fromSubnet(question(q), from)
		return ask(theirs, m, netip.Addr{}, ttls), ask(ours, m, netip.Addr{}, ttls)
	})
}

func TestGdnsd(t *testing.T) {
	t.Parallel()
	var down atomic.Pointer[[]string]
	down.Store(new([]string))
	l, err := net.Listen("tcp4", ":0")
	must(t, err)
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr).IP.String()
		if w.Header().Set("Connection", "close"); slices.Contains(*down.Load(), node) || r.URL.Path != "/ready" || !strings.HasPrefix(r.Host, "www.example.org") {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else {
			w.WriteHeader(http.StatusAccepted)
		}
	})}
	go func() { _ = web.Serve(l) }()
	t.Cleanup(func() { must(t, web.Close()) })
	dir := unpack(t, "gdnsd", "@PORT@", fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	theirs, ours, out := startGdnsd(t, dir)
	sameRecords(t, filepath.Join(dir, "records"), theirs, ours)

	for _, state := range []string{
		"",
		"127.1.0.1 127.2.0.1 127.9.0.1", // ams keeps its threshold, and iad keeps its lower one
		"127.1.0.1 127.1.0.2 127.3.0.1 127.9.0.2", // ams is below its threshold, and sin is down
	} {
		down.Store(new(strings.Fields(state)))
		eventually(t, func() string {
			all := ask(theirs, question("all.example.org A"), netip.Addr{}, false) + ";"
			if strings.Count(all, ";") != 8-len(*down.Load()) || slices.ContainsFunc(*down.Load(), func(a string) bool { return strings.Contains(all, a+";") }) {
				return fmt.Sprintf("with %q down, gdnsd answers %s", state, all)
			}
			return sameSubnets(t, dir, theirs, ours, 20, false)
		})
	}
	for _, q := range []string{"weighted.example.org A", "pool.example.org CNAME"} {
		sameShares(t, theirs, ours, q)
	}
	zone := read(t, filepath.Join(out, "zones", "example.org.zone"))
	for _, comment := range []string{"; the shop", "; Bavaria has its own link", "; head office", "; lb1", "; Asks the load balancers."} {
		if !strings.Contains(zone, comment) {
			t.Errorf("the comment %q is lost:\n%s", comment, zone)
		}
	}
}

// sameShares compares how often each answer is given, within six standard deviations.
func sameShares(t *testing.T, theirs, ours, q string) {
	t.Helper()
	const n = 500
	want, got := map[string]float64{}, map[string]float64{}
	for range n {
		m := fromSubnet(question(q), netip.MustParseAddr("20.3.0.1"))
		want[ask(theirs, m, netip.Addr{}, false)]++
		got[ask(ours, m, netip.Addr{}, false)]++
	}
	if len(want) < 2 || !maps.EqualFunc(want, got, func(a, b float64) bool { return math.Abs(a-b) < 6*math.Sqrt(n/2) }) {
		t.Errorf("%s:\n geodns %v\n gdnsd  %v", q, got, want)
	}
}

func TestGdnsdAdminState(t *testing.T) {
	t.Parallel()
	dir := unpack(t, "admin-state")
	theirs, ours, out := startGdnsd(t, dir)
	eventually(t, func() string { return sameSubnets(t, dir, theirs, ours, 8, true) })
	if zone := read(t, filepath.Join(out, "zones", "example.org.zone")); !strings.Contains(zone, `"v=site1; net=192.0.2.1/32; net=192.0.2.101/32; drain=yes"`) {
		t.Errorf("ams is not drained:\n%s", zone)
	}
}

// Both servers follow a file of extfile, and one drain takes a resource out of a data centre for all its names.
func TestGdnsdExtfile(t *testing.T) {
	t.Parallel()
	dir := unpack(t, "extfile")
	theirs, ours, out := startGdnsd(t, dir)
	expect := func(server, name, want string) {
		t.Helper()
		eventually(t, func() string {
			if got := ask(server, question(name+" A"), netip.Addr{}, false); !strings.HasSuffix(got, "NOERROR "+name+". 0 in a "+want) {
				return fmt.Sprintf("%s answers %s, want %s", server, got, want)
			}
			return ""
		})
	}
	expect(theirs, "example.net", "192.0.2.2")
	expect(ours, "example.net", "192.0.2.2")
	write(t, filepath.Join(dir, "next"), "192.0.2.1 => UP/60\n192.0.2.2 => UP/60\n")
	must(t, os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "app.state")))
	expect(theirs, "example.net", "192.0.2.1")
	expect(ours, "example.net", "192.0.2.1")
	harness.MustRun(t, target.Binary, "drain", "app-ams", "--socket", filepath.Join(out, "control.sock"))
	expect(ours, "example.net", "192.0.2.2")
	expect(ours, "example.org", "192.0.2.2")
	expect(ours, "other.example.org", "192.0.2.1")
}

// TestGdnsdTTLs compares the TTLs of monitored names while all nodes are up.
func TestGdnsdTTLs(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp4", ":0") // the kernel completes the few connections
	must(t, err)
	t.Cleanup(func() { must(t, l.Close()) })
	dir := unpack(t, "ttls", "@PORT@", fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	theirs, ours, _ := startGdnsd(t, dir)
	eventually(t, func() string { return sameSubnets(t, dir, theirs, ours, 11, true) })
}
