package drill

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/clitest"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/tests/harness"
)

const plannedZone = `$TTL 300
@ SOA ns1 hostmaster 1 3600 600 1209600 30
@ NS ns1
ns1 A 192.0.2.53
ns2 A 198.51.100.53
web1 A 192.0.2.10
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
imap A 192.0.2.25
imap A 198.51.100.25
imap._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=http"
`

// writeDomains writes the zones d0.example and so on, and returns the command for their plan.
func writeDomains(t testing.TB, domains int, settings, records string) []string {
	dir := t.TempDir()
	files := map[string]string{"geodns.yaml": "zones: .\nstore: s.db\nprobe-allow: [192.0.2.0/24, 198.51.100.0/24]\n" + settings + "\n"}
	for i := range domains {
		files[fmt.Sprintf("d%d.example.zone", i)] = plannedZone + records + "\n"
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return []string{"drill", "plan", "--no-secrets", "--config", filepath.Join(dir, "geodns.yaml"), "--lose", "lon"}
}

// None of these findings changes the exit code.
func TestDrillPlanFindings(t *testing.T) {
	const (
		pair  = "fleet: {key-file: k, servers: [{name: ns1, address: 192.0.2.53, site: london}, {name: ns2, address: 198.51.100.53, site: nyc}"
		three = pair + ", {name: ns3, address: 203.0.113.53, site: fra}], etcd: {built-in: true}}"
		ns2   = "@ NS ns2\n"
	)
	for _, c := range []struct {
		site, settings, records, want string
		marks                         int // lines with "!", including the summary
	}{
		{"lon", "site: nyc", ns2, "note: only at lon: ns1.d0.example., web1.d0.example.", 0},
		{"lon", "site: nyc", "", "! d0.example. NS: all its name servers are at lon", 2},
		{"lon", "site: nyc", "@ NS ns.provider.example.", "unknown whether one is left for d0.example.", 0},
		{"lon", "site: nyc", ns2 + "@ ALIAS web1", "! d0.example. A: all its addresses", 2},
		{"lon", "site: nyc", ns2 + "www CNAME web1", "! www.d0.example. CNAME", 2},
		{"lon", "site: nyc", ns2 + "* A 192.0.2.10", "! *.d0.example. A", 2},
		{"lon", "site: nyc", ns2 + "www CNAME imap", "primary: survives", 0},
		{"lon", "site: nyc", ns2 + "@ MX 10 web1", "! d0.example. MX: all its mail servers", 2},
		{"lon", "site: nyc", ns2 + "@ MX 10 web1\n@ MX 20 mx.provider.example.", "all zones are still answered", 0},
		{"lon", "site: nyc", ns2 + "@ MX 10 web1\n@ MX 20 ns2\n_steer TXT \"v=steer2; type=MX; check=smtp\"", "keeps web1.d0.example.", 0},
		{"lon", "site: lon", ns2, "A: waits for a person, because the primary is lost", 2},
		{"nyc", "site: nyc", ns2, "primary: lost", 0},
		{"lon", "", ns2, "if no primary is left, which is unknown", 2},
		{"lon", pair + "]}", ns2, "primary: unknown; vote: lost; automatic takeover: none", 2},
		{"lon", three, ns2, "vote: survives; automatic takeover: survives", 0},
		{"lon", strings.Replace(three, "203.0.113.53", "192.0.2.54", 1), ns2, "takeover: lost (etcd loses its majority)", 2},
		{"fra", three, ns2, "name servers at fra: ns3;", 0},
	} {
		var out strings.Builder
		code := geodns(append(writeDomains(t, 1, harness.TinyGeography(t)+"\n"+c.settings, c.records), "--lose", c.site), &out, &out)
		if got := out.String(); code != 0 || !strings.Contains(got, c.want) || strings.Count(got, "\n! ") != c.marks {
			t.Errorf("with %q and %q, got exit code %d and\n%s\nwant 0, %d marks and %q", c.settings, c.records, code, got, c.marks, c.want)
		}
	}
}

const hostedRecords = `@ NS ns2
@ A 192.0.2.10
@ MX 10 web1
www A 192.0.2.10
www A 198.51.100.10
www._steer TXT "v=steer2; policy=nearest; check=http"`

func TestDrillPlanFitsOneScreen(t *testing.T) {
	const domains = 600
	plan := clitest.JSONOf[drill.Plan](t, geodns, writeDomains(t, domains, harness.TinyGeography(t)+"\nsite: lon", hostedRecords)...)
	var short, piped strings.Builder
	planText(term.NewPrinter(&short), &plan, fitPlanInto(&plan, 80, 24))
	rows := 0
	for line := range strings.SplitSeq(short.String(), "\n") {
		rows += max(1, (len(line)+79)/80)
	}
	if rows > 24 || !strings.Contains(short.String(), "! 600 domains would lose") || !strings.Contains(short.String(), "600 failovers") {
		t.Errorf("the plan takes %d rows, want at most 24, with the number of domains and failovers:\n%s", rows, &short)
	}
	if got := len(plan.Names); got != 2*domains {
		t.Errorf("the JSON has %d steered names, want %d", got, 2*domains)
	}
	planText(term.NewPrinter(&piped), &plan, fitPlan(&piped, &plan))
	if got := strings.Count(piped.String(), "all its mail servers"); got != domains {
		t.Errorf("the piped plan names the mail of %d domains, want %d", got, domains)
	}
}

// BenchmarkDrillPlan includes loading the 600 zones and the built-in geography.
func BenchmarkDrillPlan(b *testing.B) {
	command := writeDomains(b, 600, "site: lon", hostedRecords)
	for b.Loop() {
		var out strings.Builder
		if code := geodns(command, &out, &out); code != 0 {
			b.Fatalf("got exit code %d, want 0: %.500s", code, &out)
		}
	}
}

func TestDrillPlanOfFollowers(t *testing.T) {
	const (
		settings = "zone: {d0.example: {alias: in-service}}\ntransfer: {allow: [203.0.113.53]}\n"
		pair     = "fleet: {key-file: k, servers: [{name: ns1, address: 192.0.2.53, site: lon}, {name: ns2, address: 198.51.100.53, site: nyc}]}"
	)
	for servers, want := range map[string]string{
		"site: nyc": "192.0.2.25 -> 198.51.100.25\n",
		"site: lon": "! d0.example. A: frozen at outside secondaries until the primary returns, because the primary is lost too\n",
		pair:        "! d0.example. A: frozen at outside secondaries until geodns promote if no primary is left, which is unknown\n",
	} {
		var out strings.Builder
		code := geodns(writeDomains(t, 1, harness.TinyGeography(t)+"\n"+settings+servers, "@ NS ns2\n@ ALIAS imap"), &out, &out)
		if got := out.String(); code != 0 || !strings.Contains(got, want) {
			t.Errorf("with %q, got exit code %d and\n%s\nwant 0 and %q", servers, code, got, want)
		}
	}
}
