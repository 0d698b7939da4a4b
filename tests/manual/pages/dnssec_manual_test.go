package pages

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/terminal"
)

// TestDNSSECManual types the commands of docs/dnssec.md on a single server. Comments in the page say what happens
// between them. The waits themselves are tested on a simulated clock, in internal/service/keymgr.
func TestDNSSECManual(t *testing.T) {
	term, ports := terminal.WithBinary(t, target)(), terminal.FreePorts(t)
	dir, _ := term.Start("pwd", terminal.ExitMark)
	m := &signedManual{Terminal: term, dir: strings.TrimSpace(dir)}
	m.base = ports.Replace("listen: [\"127.0.0.1:5353\"]\nstore: geodns.db\ncontrol: control.sock\nhttp: 127.0.0.1:8053\n") +
		fmt.Sprintf("dnssec: {resolver: %q}\n", m.serveParent())
	term.Expect(`geodns() { bin/geodns "$@" --socket control.sock; }; mkdir zones`, "")
	m.write("zones/example.org.zone", "$TTL 3600\n@ SOA ns1 hostmaster 1 3600 600 604800 300\n@ NS ns1\nns1 A 127.0.0.1\n")
	m.write("geodns.yaml", m.base)
	m.serve()
	page := markdown.Read(t, "docs/dnssec.md", strings.NewReplacer())

	commands := 0
	for _, part := range regexp.MustCompile("(?s)<!-- test: (\\w+) -->|```console\n(.*?)```|```yaml\n(.*?)```").FindAllStringSubmatch(page, -1) {
		m.happen(part[1])
		if settings := part[3]; settings != "" {
			m.write("geodns.yaml", m.base+settings)
			m.Expect("geodns reload", "...")
		}
		for _, step := range strings.Split("\n"+part[2], "\nns1# ")[1:] {
			command, output, _ := strings.Cut(step, "\n")
			m.check(command, output)
			commands++
		}
	}
	if commands < 10 {
		t.Errorf("found only %d commands in docs/dnssec.md: has the format changed?", commands)
	}

	// The server's other views show signing, and no private key.
	m.check("geodns status | grep -c '^DNSSEC  *1 zone in state leaving, 1 zone in state standby; signatures valid for 1'", "1")
	m.check(ports.Replace(`curl 127.0.0.1:8053/metrics | grep -c '^geodns_dnssec_\(zones{state="leaving"} 1\|signatures_expire_seconds{zone="example.org."} 1\)'`), "2")
	m.check(ports.Replace(`curl 127.0.0.1:8053/api/v1/overview | grep -c '; signed'`), "1")
	m.check(ports.Replace(`curl 127.0.0.1:8053/{metrics,api/v1/overview,api/v1/status,v1/dnssec} > shown; geodns dnssec status -o json >> shown`), "")
	m.check(`sed -n 's/^PrivateKey: //p' backup/*.private bind/*.private | grep -cFf - shown log`, "shown:0\nlog:0")

	// A zone with a DS outlasts its file, and its state an upgrade.
	m.write("zones/a.example.zone", "@ 60 SOA ns1.example.org. h 1 3600 600 604800 300\n@ 60 NS ns1.example.org.\n")
	term.Expect("geodns reload", "...")
	term.Refuses("rm zones/example.org.zone; geodns reload", "still has a DS record")
	m.check("geodns reload --force > /dev/null 2>&1; geodns dnssec status example.org | grep -c 'not served here; if it will not return'", "1")
	m.check("geodns upgrade > /dev/null; geodns dnssec status | grep '^example'", "example.net.: standby\nexample.org.: leaving")
}

type signedManual struct {
	*terminal.Terminal
	dir, base string
	ds        atomic.Pointer[dns.RR] // what the parent has
}

func (m *signedManual) write(name, text string) {
	must(m.T, os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600))
}

// serveParent starts the resolver, and returns its address.
func (m *signedManual) serveParent() string {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	must(m.T, err)
	m.T.Cleanup(func() { _ = c.Close() })
	go dns.ActivateAndServe(nil, c, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { //nolint:errcheck // It ends with c.
		r := new(dns.Msg).SetReply(q)
		if ds := m.ds.Load(); ds != nil && q.Question[0].Name == "example.org." {
			r.Answer = []dns.RR{*ds}
		}
		r.RecursionAvailable = true
		_ = w.WriteMsg(r)
	}))
	return c.LocalAddr().String()
}

func (m *signedManual) serve() {
	m.Expect("bin/geodns serve --config geodns.yaml 2>> log &", "")
	m.check("geodns status > /dev/null 2>&1; echo $?", "0")
}

func (m *signedManual) happen(event string) {
	switch event {
	case "":
	case "wait":
		m.check("geodns dnssec status example.org | grep -c '^  until'", "1")
		m.Expect(`kill $!; wait $!; sed -i 's/"waited-ns": [0-9]*/"waited-ns": 1000000000000000/' keys/Kexample.org.+state.json`, "")
		m.serve()
		m.check(`geodns dnssec status example.org > /dev/null; grep -c '"waited-ns": 1000' keys/Kexample.org.+state.json`, "0")
	case "submit":
		text, _ := m.Start("geodns dnssec ds example.org", terminal.ExitMark)
		ds, err := dns.NewRR(text)
		must(m.T, err)
		m.ds.Store(&ds)
	case "bind":
		m.Expect("mkdir bind; dnssec-keygen -q -K bind -a 13 -f KSK example.net; dnssec-keygen -q -K bind -a 13 example.net", "...")
	default:
		m.T.Fatalf("docs/dnssec.md has a test comment with the unknown event %q", event)
	}
}

// check is like expect, but ignores tags, digests and times. It repeats commands that only look.
func (m *signedManual) check(command, want string) {
	m.T.Helper()
	varying := regexp.MustCompile(`(key +|DS |013\+)\d+( 13 2 \w+)?|\d{4}-.* UTC \(in \w+\)`)
	var got string
	var same bool
	harness.Within(harness.Patience, 50*time.Millisecond, func() bool {
		got, _ = m.Start(command, terminal.ExitMark)
		same = terminal.Matches(varying.ReplaceAllString(got, "$1"), varying.ReplaceAllString(want, "$1"))
		return same || !strings.Contains(command, " status")
	})
	if !same {
		m.T.Fatalf("$ %s\nprints\n%s\nbut should print\n%s", command, got, want)
	}
}
