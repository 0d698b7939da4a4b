package review

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	tap "github.com/dnstap/golang-dnstap"
	framestream "github.com/farsightsec/golang-framestream"
	"github.com/miekg/dns"
	"google.golang.org/protobuf/proto"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

// checkLines runs the expectations in dir. lines holds each of them, and why it fails.
func checkLines(t *testing.T, dir string, lines [][2]string) (r TestReport) {
	t.Helper()
	if err := json.Unmarshal([]byte(geodns.Expect(t, "test -o json "+dir, cli.ExitFailure)), &r); err != nil || len(r.Results) != len(lines) {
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
	dir := clitest.ReviewDir(t, "zones/a.example.expect", text)
	r := checkLines(t, dir, lines)
	geodns.Expect(t, "test --config "+dir+"/geodns.yaml", cli.ExitFailure, `a.example.expect:4: failed: EU www A down=any only fra\n`,
		`simulated by down=fra`, `13 passed, 11 failed, 0 skipped\n$`)
	var junit struct {
		Suite junitSuite `xml:"testsuite"`
	}
	err := xml.Unmarshal([]byte(geodns.Expect(t, "test -o junit "+dir, cli.ExitFailure)), &junit)
	if s := junit.Suite; err != nil || s.Tests != len(lines) || s.Failures != r.Failed || s.Cases[0].Failure != nil || !strings.Contains(s.Cases[3].Failure.Text, "policy=nearest") {
		t.Errorf("JUnit: %+v, %v", s, err)
	}
	geodns.Expect(t, fmt.Sprintf("test --server %s %s", harness.FreePort(t), dir), cli.ExitFailure, "no response from 127")
}

// Clients whose two best sites are the same can still differ in the third.
func TestExpectationsWithDistantSites(t *testing.T) {
	zone := clitest.ReviewZone + `www A 11.1.1.1
syd._site TXT "v=site1; net=11.1.1.0/24; at=-33.87,151.21"
m._map TXT "v=map1; order=fra,nyc,syd; country=PL"
`
	dir := clitest.ReviewDir(t, "zones/a.example.zone", zone, "zones/a.example.expect", "EU www A down=fra,nyc only tyo\n")
	geodns.Expect(t, "test "+dir, cli.ExitFailure, `\n  PL down=fra,nyc got syd: syd is not expected\n\n`)
}

// A line with never must not pass only because it cannot recognise what it forbids.
func TestNeverCanFail(t *testing.T) {
	zone := clitest.ReviewZone + `www2._node TXT "v=node2; addr=198.51.100.1"
cdn._node TXT "v=node2; target=cdn.example.net."
shop CNAME cdn.example.net.
shop._steer TXT "v=steer2; pool=cdn; check=none"
shop2 CNAME cdn.example.net.
plain A 198.51.100.1
plain MX 10 mx2
sub NS ns.example.net.
out CNAME out.b.example.
out._steer TXT "v=steer2; policy=nearest; cname=nyc:out.b.example.; check=none"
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
	dir := clitest.ReviewDir(t, "zones/a.example.zone", zone, "zones/b.example.zone", harness.ZoneText(1, 3)+"out A 198.51.100.7\n",
		"zones/a.example.expect", text)
	checkLines(t, dir, lines)
}

func TestRecordKeepsLinesInUTF16(t *testing.T) {
	text := "\xff\xfe" + strings.Join(strings.Split("DE www A gets nyc\r\n", ""), "\x00") + "\x00"
	dir := clitest.ReviewDir(t, "zones/a.example.zone", clitest.ReviewZone, "zones/a.example.expect", text)
	geodns.Expect(t, "test --record "+dir, cli.ExitOK)
	geodns.Expect(t, "test "+dir, cli.ExitFailure, "DE www A gets nyc", "1 failed")
}

// Recorded answers notice the loss of an only=yes, which no single failure shows.
func TestRecordOnlyYes(t *testing.T) {
	dir := clitest.ReviewDir(t, "zones/a.example.zone", strings.Replace(clitest.ReviewZone, "order=fra,nyc", "order=fra,nyc; only=yes", 1))
	geodns.Expect(t, "test --record "+dir, cli.ExitOK)
	geodns.Expect(t, "test "+dir, cli.ExitOK)
	clitest.WriteTree(t, dir, "zones/a.example.zone", clitest.ReviewZone)
	geodns.Expect(t, "test "+dir, cli.ExitFailure, "DE, FR, PL down=fra,nyc got tyo")
}

func TestServerWithOnlySkippedLines(t *testing.T) {
	dir := clitest.ReviewDir(t, "zones/a.example.expect", "EU www A down=fra gets nyc\n")
	geodns.Expect(t, fmt.Sprintf("test --server %s %s", harness.FreePort(t), dir), cli.ExitFailure, "nothing was tested")
}

func TestExpectationFiles(t *testing.T) {
	dir := clitest.ReviewDir(t)
	geodns.Expect(t, "test "+dir, cli.ExitFailure, "no expectations found .* --record")
	file := filepath.Join(dir, "zones/a.example.expect")
	clitest.WriteTree(t, dir, "zones/a.example.expect", "DE www A gets fra # mine\n")
	geodns.Expect(t, "test --record "+dir, cli.ExitOK, "wrote .*a.example.expect")
	first, _ := os.ReadFile(file)
	geodns.Expect(t, "test --record "+dir, cli.ExitOK)
	if again, _ := os.ReadFile(file); !bytes.Equal(first, again) || !bytes.HasPrefix(first, []byte("DE www A gets fra # mine\n")) {
		t.Errorf("recorded\n%s\nand then\n%s", first, again)
	}
	geodns.Expect(t, "test "+dir, cli.ExitOK, `\d\d passed, 0 failed`)
	clitest.WriteTree(t, dir, "zones/a.example.zone", strings.Replace(clitest.ReviewZone, "order=fra,nyc", "order=fra,tyo", 1))
	geodns.Expect(t, "test "+dir, cli.ExitFailure, "DE, FR, PL down=fra got tyo", " 1 failed")
	clitest.WriteTree(t, dir, "zones/b.example.expect", "")
	geodns.Expect(t, "test "+dir, cli.ExitFailure, "b.example.expect:1: no zone has this name")

	// An expectation file is no zone, even if it looks like one.
	dir = clitest.ReviewDir(t, "geodns.yaml", "zones: zones\nstore: \"\"\nzone-files: detect\ngeo: {database: geo.mmdb}\n",
		"zones/sub/db.b.example", "$ORIGIN b.example.\n"+harness.ZoneText(1, 5),
		"zones/sub/db.b.example.expect", "$ORIGIN c.example.\n"+harness.ZoneText(1, 5))
	out := geodns.Expect(t, "check --warnings=false --config "+dir+"/geodns.yaml", cli.ExitOK, "zone b.example")
	if strings.Contains(out, "expect") {
		t.Errorf("check reads the expectations:\n%s", out)
	}
	geodns.Expect(t, "test "+dir, cli.ExitFailure, "db.b.example.expect:1: the line is incomplete")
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
	old := clitest.ReviewDir(t, "tap", dnstapLog(t, "11.0.0.1", "11.0.0.2", "11.9.0.1", "15.0.0.1"), "other", "11.0.0.1 ns1.a.example A\n",
		"text", "11.0.0.1 ftp.a.example A\n15.0.0.1 rare.a.example A\n15.0.0.1 ns1.a.example A\nbad\n")
	diff := "diff " + old + " " + clitest.ReviewDir(t, "zones/a.example.zone",
		strings.Replace(clitest.ReviewZone, "order=fra,nyc", "order=nyc", 1)) + " --queries " + old
	geodns.Expect(t, diff+"/tap", cli.ExitFailure, "www.a.example. A: 75.0% of queries move", "4 of 4 logged queries")
	geodns.Expect(t, diff+"/text --max-move 50%", cli.ExitFailure, "may move, because the input was not fully read",
		"ftp.a.example. A: 100.0% of queries move", "2 of 3 logged", "text:4", "50.0% of the queries")

	// Each logged network has its own sticky pick.
	sticky := strings.Replace(clitest.ReviewZone, "policy=nearest; map=m", "pick=sticky; answers=1", 1)
	log, fra := "", 0
	dir := clitest.ReviewDir(t, "zones/a.example.zone", sticky)
	for i := range 20 {
		log += fmt.Sprintf("11.0.%d.0 www.a.example A\n", i)
		fra += strings.Count(geodns.Expect(t, fmt.Sprintf("explain www.a.example A --client 11.0.%d.0 --config %s/geodns.yaml", i, dir),
			cli.ExitOK), "30 A 192.0.2.1")
	}
	drained := clitest.ReviewDir(t, "zones/a.example.zone", strings.Replace(sticky, "at=50.11,8.68", "drain=yes", 1), "log", log)
	geodns.Expect(t, fmt.Sprintf("diff %s %s --queries %[2]s/log", dir, drained), cli.ExitFailure,
		fmt.Sprintf("A: %d.0%% of queries move", 5*fra))
	geodns.Expect(t, diff+"/other", cli.ExitUsage, "no query for a steered name")
	geodns.Expect(t, fmt.Sprintf("drill plan --lose fra -o json --config %s/geodns.yaml --queries %[1]s/tap", old), cli.ExitOK,
		`"steered": 4`, `"percent": 75,\s+"questions": 3`)
}
