package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	tap "github.com/dnstap/golang-dnstap"
	framestream "github.com/farsightsec/golang-framestream"
	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/miekg/dns"
	"google.golang.org/protobuf/proto"

	"geodns/tests/harness"
)

// reviewCountries lists the countries of the test database. The i-th has the network 11+i.0.0.0/8.
var reviewCountries = strings.Fields("DE FR GB US JP BR IN AU ZA NO PL CA")

func reviewDatabase(t testing.TB, countries []string) string {
	w, err := mmdbwriter.New(mmdbwriter.Options{})
	for i := 0; i < len(countries) && err == nil; i++ {
		// With only countries, the built-in data would locate all other addresses.
		place := mmdbtype.Map{"country_code": mmdbtype.String(countries[i]), "city": mmdbtype.String("Somewhere")}
		err = w.InsertRange(net.IPv4(byte(11+i), 0, 0, 0), net.IPv4(byte(11+i), 255, 255, 255), place)
	}
	var file bytes.Buffer
	if err == nil {
		_, err = w.WriteTo(&file)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.String()
}

const reviewZone = `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
@ MX 10 mx1
@ MX 20 mx2
ns1 A 192.0.2.53
mx1 A 192.0.2.25
mx2 A 198.51.100.25
www A 192.0.2.1
www A 198.51.100.1
www A 203.0.113.1
rare A 192.0.2.2
rare A 198.51.100.2
ftp CNAME www
fra._site TXT "v=site1; net=192.0.2.0/24; at=50.11,8.68"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
tyo._site TXT "v=site1; net=203.0.113.0/24; at=35.68,139.69"
m._map TXT "v=map1; order=fra,nyc; group=EU"
m._map TXT "v=map1; order=tyo; net=100.128.0.0/24"
web._check TXT "v=check1; type=tcp; port=80"
www._steer TXT "v=steer1; policy=nearest; map=m; check=web"
rare._steer TXT "v=steer1; pick=weighted; answers=1; weight=65535@fra; weight=1@nyc; check=web; empty=www"
_steer TXT "v=steer1; type=MX; check=web"
`

// writeTree writes files into a directory, given as pairs of name and content.
func writeTree(t testing.TB, dir string, files ...string) {
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(files[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// reviewDir returns a directory with a configuration and reviewZone. files adds or replaces files.
func reviewDir(t *testing.T, files ...string) string {
	dir := t.TempDir()
	writeTree(t, dir, "geodns.yaml", "zones: zones\nstore: \"\"\ngeo: {database: geo.mmdb}\n", "geo.mmdb", reviewDatabase(t, reviewCountries), "zones/a.example.zone", reviewZone)
	writeTree(t, dir, files...)
	return dir
}

// cliProgram runs a command line, and returns its exit code.
type cliProgram func(args []string, stdout, stderr io.Writer) int

// expect runs a command, checks its exit code and matches its output against patterns.
func (run cliProgram) expect(t *testing.T, line string, code int, patterns ...string) (stdout string) {
	t.Helper()
	var out, errs bytes.Buffer
	got := run(strings.Fields(line), &out, &errs)
	for _, pattern := range append(patterns, "") {
		if got != code || !regexp.MustCompile(pattern).MatchString(out.String()+errs.String()) {
			t.Errorf("geodns %s: got code %d, want %d and %q:\n%s%s", line, got, code, pattern, &out, &errs)
			break
		}
	}
	return out.String()
}

// checkLines runs the expectations in dir. lines holds each of them, and why it fails.
func checkLines(t *testing.T, dir string, lines [][2]string) (r testReport) {
	t.Helper()
	if err := json.Unmarshal([]byte(geodns.expect(t, "test -o json "+dir, exitFailure)), &r); err != nil || len(r.Results) != len(lines) {
		t.Fatalf("got %d results, %v", len(r.Results), err)
	}
	for i, got := range r.Results {
		if want := lines[i][1]; got.Line != i+1 || !strings.Contains(got.Why, want) || (want == "") != (got.Status == "passed") {
			t.Errorf("%s: %s %q, want %q", got.Text, got.Status, got.Why, want)
		}
	}
	return r
}

func TestExpectations(t *testing.T) {
	lines := [][2]string{ // a line, and why it fails
		{"EU www A gets fra", ""},
		{"EU ftp A down=fra gets 198.51.100.1", ""},
		{"EU www A down=any only fra nyc", ""},
		{"EU www A down=any only fra", "DE, FR, PL down=fra got nyc: nyc is not expected"},
		{"EU www A down=fra,any never tyo", "down=fra,nyc got tyo: tyo must not be answered"},
		{"EU www A drained=fra down=nyc gets tyo", ""},
		{"DE www A gets fra nyc", "nyc is missing"},
		{"unknown www A includes fra tyo", ""},
		{"networks,100.128.0.7 www A gets tyo", ""},
		{"world www A except=unknown,networks,continent=AS,continent=OC never tyo", ""},
		{"world www A except=unknown,continent=AS,continent=OC never tyo", "100.128.0.0/24 got tyo"},
		{"world rare A never nyc", "nyc must not be answered"},
		{"JP rare A down=fra,nyc gets tyo", ""},
		{"world rare A down=fra,nyc except=JP,IN,AU,unknown,networks gets tyo", ""},
		{`world @ MX down=fra gets "20 mx2.a.example."`, ""},
		{"world ns1 A gets fra", ""},
		{"world ns1 AAAA gets nodata", ""},
		{"world gone A gets NXDOMAIN", ""},
		{"world wwww A never tyo", "the name does not exist"},
		{"world www A never toy", "toy is not a site, node, address or host of this zone; check its spelling (sites in use: fra, nyc, tyo)"},
		{"world www A never 192.0.2.256", "is not a site"},
		{"world www A down=far only fra nyc tyo", "far is not a site"},
		{"CN www A gets tyo", "no network for CN"},
		{"DE www A except=EU gets tyo", "removes all clients"},
	}
	text := ""
	for _, line := range lines {
		text += line[0] + "\n"
	}
	dir := reviewDir(t, "zones/a.example.expect", text)
	r := checkLines(t, dir, lines)
	geodns.expect(t, "test --config "+dir+"/geodns.yaml", exitFailure, `a.example.expect:4: failed: EU www A down=any only fra\n`, `simulated by down=fra`, `13 passed, 11 failed, 0 skipped\n$`)
	var junit struct {
		Suite junitSuite `xml:"testsuite"`
	}
	err := xml.Unmarshal([]byte(geodns.expect(t, "test -o junit "+dir, exitFailure)), &junit)
	if s := junit.Suite; err != nil || s.Tests != len(lines) || s.Failures != r.Failed || s.Cases[0].Failure != nil || !strings.Contains(s.Cases[3].Failure.Text, "policy=nearest") {
		t.Errorf("JUnit: %+v, %v", s, err)
	}
	geodns.expect(t, fmt.Sprintf("test --server %s %s", harness.FreePort(t), dir), exitFailure, "no response from 127")
}

// Clients whose two best sites are the same can still differ in the third.
func TestExpectationsWithDistantSites(t *testing.T) {
	zone := reviewZone + `www A 11.1.1.1
syd._site TXT "v=site1; net=11.1.1.0/24; at=-33.87,151.21"
m._map TXT "v=map1; order=fra,nyc,syd; country=PL"
`
	dir := reviewDir(t, "zones/a.example.zone", zone, "zones/a.example.expect", "EU www A down=fra,nyc only tyo\n")
	geodns.expect(t, "test "+dir, exitFailure, `\n  PL down=fra,nyc got syd: syd is not expected\n\n`)
}

// A line with never must not pass only because it cannot recognise what it forbids.
func TestNeverCanFail(t *testing.T) {
	zone := reviewZone + `www2._node TXT "v=node1; addr=198.51.100.1"
cdn._node TXT "v=node1; target=cdn.example.net."
shop CNAME cdn.example.net.
shop._steer TXT "v=steer1; pool=cdn"
shop2 CNAME cdn.example.net.
plain A 198.51.100.1
plain MX 10 mx2
sub NS ns.example.net.
out CNAME out.b.example.
out._steer TXT "v=steer1; policy=nearest; cname=nyc:out.b.example."
over CNAME out.b.example.
`
	lines := [][2]string{
		{"DE www A never 203.0.113.1O", "203.0.113.1O is not a site"},
		{"DE www AAAA never fra", "has no records of this type"},
		{"DE x.sub A never fra", "is delegated"},
		{"DE ftp CNAME never fra", "test A or AAAA"},
		{"DE plain MX never nyc", "test A or AAAA"},
		{"DE plain A never www2", "www2 must not be answered"},
		{"DE shop2 A never cdn", "cdn must not be answered"},
		{"DE over A never nyc", "nyc must not be answered"},
		{"DE over A never fra", ""},
		{"DE ftp CNAME never rare", ""},
		{"DE www A never 192.0.2.99 retired.example.net NODATA", ""},
	}
	text := ""
	for _, line := range lines {
		text += line[0] + "\n"
	}
	dir := reviewDir(t, "zones/a.example.zone", zone, "zones/b.example.zone", harness.ZoneText(1, 3)+"out A 198.51.100.7\n", "zones/a.example.expect", text)
	checkLines(t, dir, lines)
}

func TestRecordKeepsLinesInUTF16(t *testing.T) {
	text := "\xff\xfe" + strings.Join(strings.Split("DE www A gets nyc\r\n", ""), "\x00") + "\x00"
	dir := reviewDir(t, "zones/a.example.zone", reviewZone, "zones/a.example.expect", text)
	geodns.expect(t, "test --record "+dir, exitOK)
	geodns.expect(t, "test "+dir, exitFailure, "DE www A gets nyc", "1 failed")
}

// Recorded answers notice the loss of an only=yes, which no single failure shows.
func TestRecordOnlyYes(t *testing.T) {
	dir := reviewDir(t, "zones/a.example.zone", strings.Replace(reviewZone, "order=fra,nyc", "order=fra,nyc; only=yes", 1))
	geodns.expect(t, "test --record "+dir, exitOK)
	geodns.expect(t, "test "+dir, exitOK)
	writeTree(t, dir, "zones/a.example.zone", reviewZone)
	geodns.expect(t, "test "+dir, exitFailure, "DE, FR, PL down=fra,nyc got tyo")
}

func TestServerWithOnlySkippedLines(t *testing.T) {
	dir := reviewDir(t, "zones/a.example.expect", "EU www A down=fra gets nyc\n")
	geodns.expect(t, fmt.Sprintf("test --server %s %s", harness.FreePort(t), dir), exitFailure, "nothing was tested")
}

func TestExpectationFiles(t *testing.T) {
	dir := reviewDir(t)
	geodns.expect(t, "test "+dir, exitFailure, "no expectations found .* --record")
	file := filepath.Join(dir, "zones/a.example.expect")
	writeTree(t, dir, "zones/a.example.expect", "DE www A gets fra # mine\n")
	geodns.expect(t, "test --record "+dir, exitOK, "wrote .*a.example.expect")
	first, _ := os.ReadFile(file)
	geodns.expect(t, "test --record "+dir, exitOK)
	if again, _ := os.ReadFile(file); !bytes.Equal(first, again) || !bytes.HasPrefix(first, []byte("DE www A gets fra # mine\n")) {
		t.Errorf("recorded\n%s\nand then\n%s", first, again)
	}
	geodns.expect(t, "test "+dir, exitOK, `\d\d passed, 0 failed`)
	writeTree(t, dir, "zones/a.example.zone", strings.Replace(reviewZone, "order=fra,nyc", "order=fra,tyo", 1))
	geodns.expect(t, "test "+dir, exitFailure, "DE, FR, PL down=fra got tyo", " 1 failed")
	writeTree(t, dir, "zones/b.example.expect", "")
	geodns.expect(t, "test "+dir, exitFailure, "b.example.expect:1: no zone has this name")

	// An expectation file is no zone, even if it looks like one.
	dir = reviewDir(t, "geodns.yaml", "zones: zones\nstore: \"\"\nzone-files: detect\ngeo: {database: geo.mmdb}\n", "zones/sub/db.b.example", "$ORIGIN b.example.\n"+harness.ZoneText(1, 5),
		"zones/sub/db.b.example.expect", "$ORIGIN c.example.\n"+harness.ZoneText(1, 5))
	if out := geodns.expect(t, "check --warnings=false --config "+dir+"/geodns.yaml", exitOK, "zone b.example"); strings.Contains(out, "expect") {
		t.Errorf("check reads the expectations:\n%s", out)
	}
	geodns.expect(t, "test "+dir, exitFailure, "db.b.example.expect:1: the line is incomplete")
}

func TestDiff(t *testing.T) {
	old := reviewDir(t)
	changed := func(pairs ...string) string {
		return "diff " + old + " " + reviewDir(t, "zones/a.example.zone", strings.NewReplacer(pairs...).Replace(reviewZone))
	}
	geodns.expect(t, changed("$TTL", "; comment\n$TTL"), exitOK, "^No differences")
	geodns.expect(t, changed("fra", "ffm"), exitFailure, "No clients move.\n$")
	geodns.expect(t, changed("192.0.2.1\n", "192.0.2.9\n"), exitFailure, `- www.a.example. 60 IN A 192.0.2.1\n\+ www.a.example. 60 IN A 192.0.2.9\n\n`, "the clients of 192.0.2.1 go to 192.0.2.9")
	geodns.expect(t, changed("order=fra,nyc", "order=fra,tyo")+" --max-move 0", exitOK, `only fallbacks change\n.*\n +fra +nyc +tyo +\d+\.\d% +DE \S+ FR \S+ PL \S+\n`)
	geodns.expect(t, changed("map=m;", "map=m; empty=none;"), exitFailure, `all +fra +NODATA`)
	geodns.expect(t, changed("/24\"\nweb", "/24; net=11.1.0.0/16; net=2001:db8::/32\"\nweb"), exitFailure, `fra +tyo +<0.1% +11.1.0.0/16\n`, `fra, nyc, tyo +tyo +<0.1% +2001:db8::/32\n`)
	geodns.expect(t, changed("65535@", "1@")+" --max-move 49%", exitFailure, `rare.a.example. A: 50.0% of users move`, "more than --max-move 49%")
	geodns.expect(t, changed("65535@", "1@")+" --max-move 50%", exitOK)
	geodns.expect(t, changed("MX 10", "MX 30"), exitFailure, `a.example. MX: 100.0% of users move`)
	geodns.expect(t, changed("CNAME www", "CNAME rare"), exitFailure, `ftp.a.example. A: \d\d\.\d% of users move`)
	geodns.expect(t, changed("rare", "new"), exitFailure, `rare.a.example. A: 100.0% of users move\n.*\n.*NXDOMAIN`, `new.a.example. A: new`)
	broken := changed("192.0.2.53", "192.0.2.256")
	geodns.expect(t, broken, exitUsage, `a.example.zone:6:`)
	geodns.expect(t, fmt.Sprintf("diff %s %s --max-move 0%%", strings.Fields(broken)[2], old), exitFailure, "count as new", "The result is incomplete")
	geodns.expect(t, fmt.Sprintf("diff %s %s --max-move 100%%", strings.Fields(broken)[2], old), exitOK, "count as new")
	geodns.expect(t, "diff "+old+" "+reviewDir(t, "geodns.yaml", "zone: ["), exitUsage, "geodns.yaml")
	geodns.expect(t, "diff "+t.TempDir()+" "+t.TempDir(), exitUsage, "no zone files found")
	for _, limit := range []string{"0.1", "101%", "NaN%", ""} {
		geodns.expect(t, changed()+" --max-move="+limit, exitUsage, "expected a percentage")
	}

	moved := changed("order=fra,nyc", "order=nyc", "ftp CNAME www", "ftp TXT \"```\"\n*._x_ A 192.0.2.7\n*._x_._steer TXT \"v=steer1\"")
	geodns.expect(t, moved+" -o markdown", exitFailure, `^\*\*2 records removed`, "```diff\n- ", `\| - \| fra \| nyc \| \d+\.\d% \| DE `, `### \\\*.\\_x\\_.a`)
	svg := geodns.expect(t, changed("order=fra,nyc", "order=nyc")+" -o svg", exitFailure, "<title>Germany: fra → nyc .100 %.<", "<title>Japan: few or no clients move<", "www.a.example. A: ")
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil {
		t.Errorf("invalid SVG: %v", err)
	}

	// In the new database, Germany's network is in Japan.
	writeTree(t, old, "new.mmdb", reviewDatabase(t, append([]string{"JP"}, reviewCountries[1:]...)))
	geodns.expect(t, fmt.Sprintf("diff %s/geo.mmdb %[1]s/new.mmdb --config %[1]s/geodns.yaml", old), exitFailure, `- +fra +tyo +\S+ +DE \S+\n`, "0 records removed")
	geodns.expect(t, "diff builtin new.mmdb", exitUsage, "requires --config")
	own := reviewDir(t, "geodns.yaml", "zones: zones\nstore: \"\"\ngeo: {database: geo.mmdb, networks: own.csv}\n", "own.csv", "prefix,country\n10.1.0.0/16,JP\n10.3.0.0/16,JP\n")
	geodns.expect(t, "diff "+old+" "+own, exitFailure, `fra, nyc, tyo +tyo +<0.1% +10.1.0.0/16, 10.3.0.0/16\n`)
}

// dnstapLog returns a compressed log of queries for www.a.example.
func dnstapLog(t *testing.T, clients ...string) string {
	var file bytes.Buffer
	zip := gzip.NewWriter(&file)
	w, err := framestream.NewWriter(zip, &framestream.WriterOptions{ContentTypes: [][]byte{tap.FSContentType}})
	if err != nil {
		t.Fatal(err)
	}
	for _, client := range clients {
		query, _ := new(dns.Msg).SetQuestion("WWW.a.example.", dns.TypeA).Pack()
		m := &tap.Message{Type: tap.Message_AUTH_QUERY.Enum(), QueryAddress: netip.MustParseAddr(client).AsSlice(), QueryMessage: query}
		frame, _ := proto.Marshal(&tap.Dnstap{Type: tap.Dnstap_MESSAGE.Enum(), Message: m})
		_, _ = w.WriteFrame(frame)
	}
	for _, c := range []io.Closer{w, zip} {
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return file.String()
}

func TestQueriesAsDnstap(t *testing.T) {
	old := reviewDir(t, "tap", dnstapLog(t, "11.0.0.1", "11.0.0.2", "11.9.0.1", "15.0.0.1"), "other", "11.0.0.1 ns1.a.example A\n",
		"text", "11.0.0.1 ftp.a.example A\n15.0.0.1 rare.a.example A\n15.0.0.1 ns1.a.example A\nbad\n")
	diff := "diff " + old + " " + reviewDir(t, "zones/a.example.zone", strings.Replace(reviewZone, "order=fra,nyc", "order=nyc", 1)) + " --queries " + old
	geodns.expect(t, diff+"/tap", exitFailure, "www.a.example. A: 75.0% of queries move", "4 of 4 logged queries")
	geodns.expect(t, diff+"/text --max-move 50%", exitFailure, "may move, because the input was not fully read", "ftp.a.example. A: 100.0% of queries move", "2 of 3 logged", "text:4", "50.0% of the queries")

	// Each logged network has its own sticky pick.
	sticky := strings.Replace(reviewZone, "policy=nearest; map=m", "pick=sticky; answers=1", 1)
	log, fra := "", 0
	dir := reviewDir(t, "zones/a.example.zone", sticky)
	for i := range 20 {
		log += fmt.Sprintf("11.0.%d.0 www.a.example A\n", i)
		fra += strings.Count(geodns.expect(t, fmt.Sprintf("explain www.a.example A --client 11.0.%d.0 --config %s/geodns.yaml", i, dir), exitOK), "60 A 192.0.2.1")
	}
	drained := reviewDir(t, "zones/a.example.zone", strings.Replace(sticky, "at=50.11,8.68", "drain=yes", 1), "log", log)
	geodns.expect(t, fmt.Sprintf("diff %s %s --queries %[2]s/log", dir, drained), exitFailure, fmt.Sprintf("A: %d.0%% of queries move", 5*fra))
	geodns.expect(t, diff+"/other", exitUsage, "no query for a steered name")
	geodns.expect(t, fmt.Sprintf("drill plan --lose fra -o json --config %s/geodns.yaml --queries %[1]s/tap", old), exitOK, `"steered": 4`, `"percent": 75,\s+"questions": 3`)
}

// BenchmarkDiff compares two versions of a zone with 1,000 steered names, with the built-in
// geolocation data. The change moves clients of all 900 names that use sites.
func BenchmarkDiff(b *testing.B) {
	places := strings.Fields("50.11,8.68 40.71,-74.01 35.68,139.69 51.51,-0.13 1.35,103.82 -23.55,-46.63 -33.87,151.21 37.77,-122.42")
	zone := func(changed int) string {
		var z strings.Builder
		z.WriteString(harness.ZoneText(1, 3) + "web._check TXT \"v=check1; type=tcp; port=80\"\n")
		fmt.Fprintf(&z, "m._map TXT \"v=map1; order=s%d; group=EU\"\n", changed)
		for s, at := range places {
			fmt.Fprintf(&z, "s%d._site TXT \"v=site1; net=11.%[1]d.0.0/16; net=2a00:%[1]d::/32; at=%s\"\n", s, at)
		}
		for n := range 1000 {
			policy := "policy=nearest; map=m"
			if n%10 == 0 {
				policy = fmt.Sprintf("policy=failover; order=11.0.%d.%d,11.1.%[1]d.%[2]d", n/250, n%250)
			}
			for s := range places {
				if s < 2 || n%10 > 0 && (n/10%16)>>(s%4)&1 == 1 {
					fmt.Fprintf(&z, "n%d A 11.%d.%d.%d\n", n, s, n/250, n%250)
					if n%10 > 0 {
						fmt.Fprintf(&z, "n%d AAAA 2a00:%d::%[1]d\n", n, s)
					}
				}
			}
			fmt.Fprintf(&z, "n%d._steer TXT \"v=steer1; %s; check=web\"\n", n, policy)
		}
		return z.String()
	}
	dir := b.TempDir()
	writeTree(b, dir, "old/a.example.zone", zone(0), "new/a.example.zone", zone(1))
	for b.Loop() {
		var out bytes.Buffer
		if code := run([]string{"diff", dir + "/old", dir + "/new"}, &out, &out); code != exitFailure || !strings.Contains(out.String(), "Clients of 900 names move") {
			b.Fatalf("diff: exit code %d; want 1, and 900 names that move:\n%s", code, &out)
		}
	}
}
