// Package otherservers serves configurations with Debian's gdnsd and BIND, and compares their answers with
// those of geodns after "geodns import". The tests run in their own network namespace, in which every
// IPv4 address is local.
package otherservers

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/miekg/dns"
	"github.com/rogpeppe/go-internal/txtar"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/thirdparty"
)

// target is the server under test: TestMain builds it once.
var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

var everyAddress sync.Once

// unpack writes the files of testdata/NAME.txtar to a new directory, with @DIR@ and the given words
// replaced.
func unpack(t *testing.T, name string, words ...string) string {
	t.Helper()
	harness.NeedsNamespaces(t)
	everyAddress.Do(func() { harness.MustRun(t, "ip", "route", "add", "local", "0.0.0.0/0", "dev", "lo") })
	archive, err := txtar.ParseFile(filepath.Join("testdata", name+".txtar"))
	must(t, err)
	dir := t.TempDir()
	for _, f := range archive.Files {
		write(t, filepath.Join(dir, f.Name), strings.NewReplacer(append(words, "@DIR@", dir)...).Replace(string(f.Data)))
	}
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o644))
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// places lists what the database knows: place i has 20.i.0.0/16 and 2a10:i::/32. Cyprus and Turkey
// are where MaxMind puts them.
var places = []string{
	"EU DE BY", "EU DE HE", "EU DE", "EU FR", "EU GB ENG", "EU GB ENG LND", "EU GB SCT", "EU CY", "EU PL", "EU CH",
	"NA US CA", "NA US TX", "NA US NY", "NA US", "NA CA QC", "NA MX", "AS JP", "AS TR", "AS IN", "AS SG", "OC AU", "SA BR", "AF ZA",
}

func writeDatabase(t *testing.T, path string) {
	t.Helper()
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "GeoIP2-City", Languages: []string{"en"}, Description: map[string]string{"en": "test"}})
	must(t, err)
	for i, place := range places {
		codes := strings.Fields(place)
		record := mmdbtype.Map{"continent": mmdbtype.Map{"code": mmdbtype.String(codes[0])}, "country": mmdbtype.Map{"iso_code": mmdbtype.String(codes[1])}}
		var levels mmdbtype.Slice
		for _, code := range codes[2:] {
			levels = append(levels, mmdbtype.Map{"iso_code": mmdbtype.String(code)})
			record["subdivisions"] = levels
		}
		for _, text := range []string{"20.%d.0.0/16", "2a10:%d::/32"} {
			_, network, _ := net.ParseCIDR(fmt.Sprintf(text, i))
			must(t, tree.Insert(network, record))
		}
	}
	var file bytes.Buffer
	_, err = tree.WriteTo(&file)
	must(t, err)
	write(t, path, file.String())
}

// clients returns random addresses: of the places, of two unknown ones, and in the given networks.
func clients(t *testing.T, ipv6 bool, networks ...string) (list []netip.Addr) {
	for i := range len(places) + 2 {
		if networks = append(networks, fmt.Sprintf("20.%d.0.0/16", i)); ipv6 {
			networks = append(networks, fmt.Sprintf("2a10:%d::/32", i))
		}
	}
	r := suite.Rand(t, 0)
	for range suite.Count(t, 700, 2000) {
		p := netip.MustParsePrefix(networks[r.IntN(len(networks))])
		a := p.Addr().AsSlice()
		for bit := p.Bits(); bit < 8*len(a); bit++ {
			a[bit/8] |= byte(r.IntN(2)) << (7 - bit%8)
		}
		client, _ := netip.AddrFromSlice(a)
		list = append(list, client)
	}
	return list
}

// importInto runs the import, which must find no difference, and returns the output directory.
func importInto(t *testing.T, kind, source string) string {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	harness.MustRun(t, target.Binary, "import", kind, source, "--out", out)
	// These warnings would be about what the import has made, and never true.
	found, _ := exec.Command(target.Binary, "check", "-q", "--no-secrets", "--config", filepath.Join(out, "geodns.yaml")).Output()
	if line := regexp.MustCompile(`.*\[(answer-large|steer-unused|steer-one-family)\]`).Find(found); line != nil {
		t.Errorf("geodns check warns about the imported zones: %s", line)
	}
	return out
}

// serve starts geodns on an import, which must listen where the other server does. It does not wait for the private zones.
func serve(t *testing.T, dir, other string, private ...string) *harness.Server {
	t.Helper()
	config, listen := read(t, filepath.Join(dir, "geodns.yaml")), fmt.Sprintf("listen: [%q]", other)
	if !strings.Contains(config, listen) {
		t.Fatalf("geodns.yaml lacks %s:\n%s", listen, config)
	}
	config = strings.Replace(config, listen, `listen: ["127.0.0.1:@PORT@"]`+"\nhttp: \"\"\nrrl: {mode: off}", 1)
	config = strings.Replace(config, "\ndnssec:\n", "\ndnssec:\n  resolver: off\n", 1)
	// The harness takes file names for zone names, which is wrong for the zone 0/25.
	s, err := target.Start(harness.Spec{Dir: dir, Config: config, Probes: 100, Unloaded: append(private, "0-25.100.51.198.in-addr.arpa.")})
	must(t, err)
	t.Cleanup(func() { must(t, s.Stop()) })
	return s
}

// startBIND runs named on a configuration that listens on the given address.
func startBIND(t *testing.T, config, addr, zone string) {
	t.Helper()
	named := harness.StartServer(t, "bind", thirdparty.BINDFile(config))
	eventually(t, func() string {
		if !strings.Contains(named.Log(), " running\n") || !strings.Contains(ask(addr, question(zone+" SOA"), netip.Addr{}, true), "SOA") {
			return "named has not started"
		}
		return ""
	})
}

// eventually waits until check returns "".
func eventually(t *testing.T, check func() string) {
	t.Helper()
	var text string
	solved := func() bool {
		text = check()
		return text == ""
	}
	if !harness.Within(2*harness.Patience, 50*time.Millisecond, solved) {
		t.Fatalf("timed out: %s", text)
	}
}

// question parses "NAME TYPE".
func question(text string) *dns.Msg {
	name, kind, _ := strings.Cut(text, " ")
	m := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[kind]).SetEdns0(4096, false)
	m.RecursionDesired = false
	return m
}

// fromSubnet adds a client subnet to a query.
func fromSubnet(m *dns.Msg, a netip.Addr) *dns.Msg {
	o := &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 2, SourceNetmask: uint8(a.BitLen()), Address: a.AsSlice()}
	if a.Is4() {
		o.Family = 1
	}
	m.IsEdns0().Option = append(m.IsEdns0().Option, o)
	return m
}

// ask returns the response code and the sorted records of the queried name, or the SOA of a denial.
// from may be the zero address.
func ask(server string, m *dns.Msg, from netip.Addr, ttls bool) string {
	c := &dns.Client{Timeout: harness.Patience}
	if from.IsValid() {
		c.Dialer = &net.Dialer{LocalAddr: &net.UDPAddr{IP: from.AsSlice()}}
	}
	r, _, err := c.Exchange(m, server)
	if err != nil {
		return server + ": " + err.Error()
	}
	records := slices.DeleteFunc(r.Answer, func(rr dns.RR) bool { return !strings.EqualFold(rr.Header().Name, m.Question[0].Name) })
	if len(records) == 0 {
		records = r.Ns
	}
	var lines []string
	for _, rr := range records {
		if !ttls {
			rr.Header().Ttl = 0
		}
		lines = append(lines, strings.ToLower(strings.Join(strings.Fields(rr.String()), " ")))
	}
	slices.Sort(lines)
	return dns.RcodeToString[r.Rcode] + " " + strings.ReplaceAll(strings.Join(lines, "; "), " soa ", " SOA ")
}

// sameSteering compares the answers that each client gets to the first question in a file and to one
// other. It returns a difference, or "" if there is none and the answers are varied enough.
func sameSteering(t *testing.T, file string, clients []netip.Addr, atLeast int, answers func(question string, from netip.Addr) (theirs, ours string)) (problem string) {
	t.Helper()
	const workers = 16
	questions, seen := strings.Split(strings.TrimSpace(read(t, file)), "\n"), map[string]bool{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for first := range workers {
		all.Go(func() {
			for i, same := first, true; i < len(clients) && same; i += workers {
				for _, q := range []string{questions[0], questions[i%len(questions)]} {
					want, got := answers(q, clients[i])
					mu.Lock()
					if seen[want] = true; got != want || !strings.HasPrefix(want, "NOERROR") {
						problem = fmt.Sprintf("%s from %s:\n geodns %s\n theirs %s", q, clients[i], got, want)
					}
					same = problem == ""
					mu.Unlock()
				}
			}
		})
	}
	if all.Wait(); problem == "" && len(seen) < atLeast {
		return fmt.Sprintf("only %d different answers", len(seen))
	}
	return problem
}

// sameRecords compares the answers to the questions in a file, with their TTLs. Each must have records,
// unless it ends with "none".
func sameRecords(t *testing.T, file, theirs, ours string) {
	t.Helper()
	for line := range strings.Lines(read(t, file)) {
		q, none := strings.CutSuffix(strings.TrimSpace(line), " none")
		want, got := ask(theirs, question(q), netip.Addr{}, true), ask(ours, question(q), netip.Addr{}, true)
		if got != want || !strings.HasPrefix(want, "N") || strings.Contains(want, " SOA ") != (none || strings.HasSuffix(q, "SOA")) {
			t.Errorf("%s:\n geodns %s\n theirs %s", q, got, want)
		}
	}
}

// TestManual loads the examples of docs/moving.md at the end of a file in the form that pdnsutil list-zone writes.
func TestManual(t *testing.T) {
	text := `$ORIGIN .
example.org 3600 IN SOA ns1.example.org hostmaster.example.org 1 3600 600 604800 60
example.org 3600 IN NS ns1.example.org.
ns1.example.org 3600 IN A 192.0.2.53
`
	blocks := regexp.MustCompile("(?s)```zone\n(.*?)```").FindAllStringSubmatch(read(t, project.Path("docs/moving.md")), -1)
	for _, block := range blocks {
		text += block[1]
	}
	file := filepath.Join(t.TempDir(), "example.org.zone")
	write(t, file, text)
	if out := harness.MustRun(t, target.Binary, "check", file); len(blocks) < 5 || strings.Contains(out, "[steer") {
		t.Errorf("checked %d examples, want at least 5 and no steering finding:\n%s", len(blocks), out)
	}
}
