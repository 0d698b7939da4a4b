package steering

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const cluster = `$ORIGIN cluster.test.
$TTL 60
@ SOA ns1 hostmaster %d 3600 600 604800 60
@ NS ns1
ns1 A 192.0.2.53
www A 192.0.2.1
www A 198.51.100.1
plain A 192.0.2.%[1]d
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
`

const nearest = "www._steer TXT \"v=steer2; check=none; policy=nearest\"\n"

// networks returns a networks file that locates one network at the given position.
func networks(lat, lon float64) string {
	return fmt.Sprintf("prefix,lat,lon\n203.0.113.0/24,%.2f,%.2f\n2001:db8::/32,%.2f,%.2f\n", lat, lon, lat, lon)
}

const (
	client = "203.0.113.0/24"
	lon    = "192.0.2.1"
	nyc    = "198.51.100.1"
)

// answers returns the addresses that the client gets.
func answers(t *testing.T, s *harness.Server) string {
	t.Helper()
	var list []string
	for _, rr := range ask(t, s, "www.cluster.test.", dns.TypeA, client).Answer {
		list = append(list, rr.(*dns.A).A.String())
	}
	return strings.Join(list, " ")
}

// await waits until a condition holds.
func await(t *testing.T, s *harness.Server, what string, so func() bool) {
	t.Helper()
	if !harness.Within(takenWithin, 20*time.Millisecond, so) {
		t.Fatalf("%s: not within %v\n%s", what, takenWithin, s.Log())
	}
}

// said waits until all parts appear in the server's log after offset since.
func said(t *testing.T, s *harness.Server, since int, parts ...string) {
	t.Helper()
	await(t, s, "the log says "+strings.Join(parts, ", "), func() bool {
		for line := range strings.Lines(s.Log()[since:]) {
			all := true
			for _, p := range parts {
				all = all && strings.Contains(line, p)
			}
			if all {
				return true
			}
		}
		return false
	})
}

// An invalid _steer record leaves the zone's data and steering unchanged, and is reported with its
// line and a remedy.
func TestBrokenSteering(t *testing.T) {
	file := "zones/cluster.test.zone"
	s, dir := serve(t, target, config("geo: {networks: own.csv}\n"), map[string]string{
		file: fmt.Sprintf(cluster, 1) + nearest, "own.csv": networks(50, 0),
	})
	plain := func() string {
		return ask(t, s, "plain.cluster.test.", dns.TypeA, "").Answer[0].(*dns.A).A.String()
	}
	if got := answers(t, s); got != lon {
		t.Fatalf("the client near London gets %q, want %q", got, lon)
	}
	for serial, broken := range []struct{ record, line, remedy string }{
		{`www._steer TXT "v=steer2; check=none; policy=nearest; floor=half"`, "11:", "use a value such as floor=50% or floor=2"},
		{`www._steer TXT "v=steer2; check=none; policy=nearest; default=par"`, "11:", "declare par._site"},
		{`nobody._steer TXT "v=steer2; check=none"`, "11:", "add A or AAAA records"},
		{`www._steer TXT "v=steer2; check=web"`, "11:", "declare web._check"},
	} {
		since := len(s.Log())
		write(t, filepath.Join(dir, file), fmt.Sprintf(cluster, serial+2)+broken.record+"\n")
		said(t, s, since, "cluster.test.zone", broken.line, broken.remedy)
		if got, other := answers(t, s), plain(); got != lon || other != "192.0.2.1" {
			t.Errorf("with %s, the client gets %q and plain is %s, want %q and 192.0.2.1 as before", broken.record, got, other, lon)
		}
	}
	write(t, filepath.Join(dir, file), fmt.Sprintf(cluster, 9)+`www._steer TXT "v=steer2; check=none; policy=failover; order=nyc"`+"\n")
	await(t, s, "the corrected file is served", func() bool { return answers(t, s) == nyc && plain() == "192.0.2.9" })
}

// An invalid networks file changes nothing. A valid one is loaded, whether it is replaced or
// modified in place.
func TestBadNetworks(t *testing.T) {
	s, dir := serve(t, target, config("geo: {networks: own.csv}\n"), map[string]string{
		"zones/cluster.test.zone": fmt.Sprintf(cluster, 1) + nearest, "own.csv": networks(50, 0),
	})
	file := filepath.Join(dir, "own.csv")
	if got := answers(t, s); got != lon {
		t.Fatalf("the client near London gets %q, want %q", got, lon)
	}
	for _, broken := range []struct{ text, says string }{
		{networks(40, -74) + "203.0.113.0/33,1,1\n", "own.csv:4:"},
		{networks(40, -74) + "203.0.113.1/24,1,200\n", "own.csv:4:"},
		{"prefix,lat,lon\n203.0.113.0/24,40.7,west\n", "own.csv:2:"},
	} {
		since := len(s.Log())
		write(t, file, broken.text)
		said(t, s, since, broken.says)
		if got := answers(t, s); got != lon {
			t.Errorf("with %q the client gets %q, want %q as before", broken.text, got, lon)
		}
	}
	write(t, file, networks(40, -74))
	await(t, s, "good networks are taken", func() bool { return answers(t, s) == nyc })
	overwrite(t, file, []byte(networks(50, 0)))
	await(t, s, "networks that were overwritten are taken", func() bool { return answers(t, s) == lon })
}

// database builds an .mmdb file that locates the client at the given position.
func database(t *testing.T, lat, lon float64) []byte {
	t.Helper()
	dir := t.TempDir()
	var csv strings.Builder
	csv.WriteString(networks(lat, lon))
	for i := range 2000 { // make the file large enough to truncate
		fmt.Fprintf(&csv, "%s/32,%d,%d\n", netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 1}), i%90, i%180)
	}
	write(t, filepath.Join(dir, "world.csv"), csv.String())
	out := filepath.Join(dir, "world.mmdb")
	cmd := exec.Command(target.Binary, "geo", "build", "--out", out, "--csv", filepath.Join(dir, "world.csv"))
	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("geodns geo build: %v\n%s", err, text)
	}
	content, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// A truncated or invalid database changes nothing. A valid one is loaded.
func TestTruncatedDatabase(t *testing.T) {
	atLon, atNyc := database(t, 50, 0), database(t, 40, -74)
	s, dir := serve(t, target, config("geo: {database: world.mmdb}\n"), map[string]string{
		"zones/cluster.test.zone": fmt.Sprintf(cluster, 1) + nearest, "world.mmdb": string(atLon),
	})
	file := filepath.Join(dir, "world.mmdb")
	if got := answers(t, s); got != lon {
		t.Fatalf("the client near London gets %q, want %q", got, lon)
	}
	// Try truncated, corrupted and empty files.
	flipped := append([]byte(nil), atNyc...)
	for i := range 64 {
		flipped[len(flipped)/4+i] ^= 0xff
	}
	for i, broken := range [][]byte{atNyc[:len(atNyc)/2], atNyc[:len(atNyc)-10], {}, flipped, []byte("no database")} {
		since := len(s.Log())
		if i%2 == 0 {
			overwrite(t, file, broken)
		} else {
			write(t, file, string(broken))
		}
		said(t, s, since, "world.mmdb", "cannot reload geolocation data")
		if got := answers(t, s); got != lon {
			t.Errorf("with %d octets of %d, variant %d, the client gets %q, want %q as before", len(broken), len(atNyc), i, got, lon)
		}
	}
	write(t, file, string(atNyc))
	await(t, s, "a good database is taken", func() bool { return answers(t, s) == nyc })
	overwrite(t, file, atLon)
	await(t, s, "a database that was overwritten is taken", func() bool { return answers(t, s) == lon })
}
