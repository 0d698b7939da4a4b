package main

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/cmd/geodns/internal/inspect"
	"geodns/internal/analyze/querylog"
	"geodns/tests/harness"
)

// A customer complains: which site did we give them, and why?
func TestLogAnswersAComplaint(t *testing.T) {
	s := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\ndnstap: {file: log/dnstap, mask-ipv4: 24}\ngeo: {networks: networks.csv}\n"+unwatched,
		[2]string{"networks.csv", "203.0.113.0/24,DE\n"},
		[2]string{"zones/b.example.zone", harness.ZoneText(1, 0) + `www A 192.0.2.1
www A 192.0.2.2
fra._site TXT "v=site1; net=192.0.2.1/32; at=50.1,8.7"
nyc._site TXT "v=site1; net=192.0.2.2/32; at=40.7,-74"
www._steer TXT "v=steer2; policy=nearest; check=none"
`})
	ask := func() {
		m := new(dns.Msg).SetQuestion("www.b.example.", dns.TypeA).SetEdns0(1232, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 32, Address: []byte{203, 0, 113, 7}}}
		if _, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(m, s.addr()); err != nil {
			t.Fatal(err)
		}
	}
	ask()
	s.restart() // rotates the log
	s.must("drain", "fra")
	ask()
	var out string
	harness.Await(t, "both queries are logged", func() bool {
		out = s.must("log", "--client", "203.0.113.7", "--since", "2h")
		return strings.Count(out, "\n") >= 2
	})
	const head = `\S+ 127.0.0.0/24 for 203.0.113.0/24 \(DE\) www.b.example. A -> `
	if !regexp.MustCompile(`^` + head + `192.0.2.1 site fra \[policy nearest, by client subnet; first choice\]\n` + head + `192.0.2.2 site nyc \[.*; skipped fra \(drained\)\]\n$`).MatchString(out) {
		t.Errorf("log prints\n%s\nwant an answer from fra, then one from nyc because of the drain", out)
	}
	var r querylog.Record
	first, _, _ := strings.Cut(s.must("log", "--name", "WWW.b.example", "-o", "json"), "\n")
	if err := json.Unmarshal([]byte(first), &r); err != nil || r.Site != "fra" || r.Zone != "b.example." {
		t.Errorf("the first entry is %s (error %v), want site fra in b.example.", first, err)
	}
	for by, key := range map[string]string{"names": "www.b.example.", "zones": "b.example.", "countries": "DE", "networks": "203.0.113.0/24"} {
		if out := s.must("log", "--top", by, "--name", "www.b.example"); !regexp.MustCompile(`\n2 +100.0% +` + key + `\n`).MatchString(out) {
			t.Errorf("--top %s:\n%s", by, out)
		}
	}
	s.says("appears only under the resolver's address", "log", "--client", "198.51.100.1")
	s.refused("is not a dnstap file", "log", s.config)
	followsAPipe(t, filepath.Join(filepath.Dir(s.config), "log/dnstap"))
	s.refused("use --client 203.0.113.7", "log", "203.0.113.7")
	s.says("not a valid address or prefix", "log", "--client", "www.example.org")
}

// followsAPipe checks that "log --follow -" prints a file's entry while its input is still open.
func followsAPipe(t *testing.T, path string) {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	idle, endInput := io.Pipe()
	printed, out := io.Pipe()
	cmd := inspect.NewLog()
	cmd.SetArgs([]string{"--follow", "--since", "2h", "-"})
	cmd.SetIn(io.MultiReader(file, idle))
	cmd.SetOut(out)
	defer time.AfterFunc(harness.Patience, func() { _ = out.Close() }).Stop()
	go func() { _ = out.CloseWithError(cmd.Execute()) }()
	if line, err := bufio.NewReader(printed).ReadString('\n'); !strings.Contains(line, "site nyc") {
		t.Errorf("following a pipe: %q, %v", line, err)
	}
	_ = endInput.Close()
	if _, err := io.ReadAll(printed); err != nil {
		t.Error(err)
	}
}

// Regression: a masked client got the country of its network's first address.
func TestLogOmitsTheCountryOfAMixedNetwork(t *testing.T) {
	s := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\ndnstap: {file: dnstap, mask-ipv4: 8}\ngeo: {networks: networks.csv}\n"+unwatched,
		[2]string{"networks.csv", "10.0.0.0/9,DE\n10.128.0.0/9,JP\n11.0.0.0/8,FR\n"}, [2]string{"zones/b.example.zone", harness.ZoneText(1, 0)})
	for _, first := range []byte{10, 11} {
		m := new(dns.Msg).SetQuestion("b.example.", dns.TypeA).SetEdns0(1232, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: []byte{first, 200, 0, 0}}}
		if _, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(m, s.addr()); err != nil {
			t.Fatal(err)
		}
	}
	s.restart() // writes the entries
	s.says("for 10.0.0.0/8 b.example.", "log")
	s.says("for 11.0.0.0/8 (FR) b.example.", "log")
	s.has(`.*\n1 +50.0% +\(unknown\)\n1 +50.0% +FR\n.*`, "log", "--top", "countries", "--client", "10.0.0.0/7")

	s.write("geodns.yaml", "dnstap: {socket: collector.sock}\n")
	s.refused("sends its query log to a collector", "log")
}

func TestLogNamesTheServer(t *testing.T) {
	var files []string
	var collected []byte
	for _, name := range []string{"ns1", "ns2"} {
		s := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\ndnstap: {file: dnstap}\nidentity: {id-server: "+name+"}\n"+unwatched,
			[2]string{"zones/b.example.zone", harness.ZoneText(1, 0)})
		if _, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(new(dns.Msg).SetQuestion("q.b.example.", dns.TypeA), s.addr()); err != nil {
			t.Fatal(err)
		}
		if err := s.end(); err != nil { // writes the entries
			t.Fatal(err)
		}
		file := filepath.Join(filepath.Dir(s.config), "dnstap")
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		collected = append(collected, data...)
		if files = append(files, file); len(files) == 2 {
			s.write("collected", string(collected))
			s.has(`.* NXDOMAIN\n`, "log", "--name", "q.b.example", file)
			s.has(`.* NXDOMAIN on ns1\n.* NXDOMAIN on ns2\n`, "log", "--name", "q.b.example", files[0], file)
			s.has(`.* NXDOMAIN\n.* NXDOMAIN on ns2\n`, "log", "--name", "q.b.example", filepath.Join(filepath.Dir(file), "collected"))
		}
	}
}

func TestTopZonesSaysWhenClientsAskOtherServers(t *testing.T) {
	const settings = "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\ndnstap: {file: dnstap}\n" +
		"zone: {c.example: {transfer: {allow: [127.0.0.9]}}}\n" + unwatched
	zone := func(name string) [2]string { return [2]string{"zones/" + name + ".zone", harness.ZoneText(1, 0)} }
	s := startSiteWith(t, settings, zone("b.example"), zone("c.example"), zone("d.example"))
	for _, q := range []dns.Question{
		{Name: "b.example.", Qtype: dns.TypeSOA},
		{Name: "ns1.b.example.", Qtype: dns.TypeA},
		{Name: "ns1.c.example.", Qtype: dns.TypeA},
		{Name: "d.example.", Qtype: dns.TypeSOA},
	} {
		if _, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(new(dns.Msg).SetQuestion(q.Name, q.Qtype), s.addr()); err != nil {
			t.Fatal(err)
		}
	}
	s.restart() // writes the entries
	out := s.must("log", "--top", "zones")
	for _, want := range []string{
		" b.example.\n", " c.example. (outside secondaries)\n", " d.example. (only SOA queries and transfers)\n",
		"its count is not its traffic", "are not counted",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("--top zones prints\n%s\nwant %q", out, want)
		}
	}
	if out := s.must("log", "--top", "zones", "--name", "b.example"); strings.Contains(out, "SOA") {
		t.Errorf("with a filter, --top zones prints\n%s\nwant no claim about the zone's other queries", out)
	}
	s.write("geodns.yaml", settings+"fleet: {key-file: key, "+
		"servers: [{name: ns1, address: 127.0.0.1, site: a}, {name: ns2, address: 127.0.0.2, site: b}]}\n")
	s.says("the counts cover 1 of the fleet's 2 name servers", "log", "--top", "zones")
}
