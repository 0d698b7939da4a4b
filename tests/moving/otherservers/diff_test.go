package otherservers

import (
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// provider is a name server, and the directory with the files of provider.txtar.
type provider struct{ dir, addr string }

func startProvider(t *testing.T, options string) provider {
	t.Helper()
	addr := harness.FreePort(t)
	tooLongForUDP := strings.Repeat(strings.Repeat("x", 250)+" ", 6)
	dir := unpack(t, "provider", "@PORT@", fmt.Sprint(addr.Port()), "@OPTIONS@", options, "@LONG@", tooLongForUDP)
	startBIND(t, filepath.Join(dir, "named.conf"), addr.String(), "example.org")
	return provider{dir, addr.String()}
}

// diff runs geodns diff against the provider, and checks the exit code and parts of the output. It returns stdout.
func (p provider) diff(t *testing.T, args string, code int, parts ...string) string {
	t.Helper()
	cmd := exec.Command(target.Binary, strings.Fields("diff @"+p.addr+" "+args)...)
	cmd.Dir = p.dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, _ := cmd.Output()
	out := stderr.String() + string(stdout)
	if got := cmd.ProcessState.ExitCode(); got != code {
		t.Errorf("diff %s: got exit code %d, want %d:\n%s", args, got, code, out)
	}
	for _, part := range parts {
		if !strings.Contains(out, part) {
			t.Errorf("diff %s: want %q, got:\n%s", args, part, out)
		}
	}
	return string(stdout)
}

// edit replaces the matches of a pattern in a file, until the test ends.
func (p provider) edit(t *testing.T, file, pattern, with string) {
	t.Helper()
	path := filepath.Join(p.dir, file)
	text := read(t, path)
	write(t, path, regexp.MustCompile("(?m)"+pattern).ReplaceAllString(text, with))
	t.Cleanup(func() { write(t, path, text) })
}

func TestDiffWithServer(t *testing.T) {
	t.Parallel()
	p := startProvider(t, "recursion no;")
	p.diff(t, "zones", 0, "\nNo differences.\n", "cannot see the server's other names", "in 2 zones",
		"www.example.org. A is steered: the files have the server's answer, and also 203.0.113.10",
		"ns2.example.org. is a new name server", "shop.example.org. is already delegated")
	p.diff(t, "-o markdown zones/example.org.zone zones/shop.example.org.zone --export export.txt", 0, "**No differences.**", "in 1 zone ")
	write(t, filepath.Join(p.dir, "first/example.org.txt"), "$ORIGIN example.org.\n"+read(t, filepath.Join(p.dir, "export.txt")))
	p.diff(t, "--export first/example.org.txt first/www.example.org.zone", 0)
	p.diff(t, "first", 1, "cannot compare other.example.", "REFUSED", "The result is incomplete")
	p.diff(t, "zones/shop.example.org.zone", 2, "it refers to other name servers")
	p.diff(t, "zones --export export.txt", 2, "$ORIGIN")

	for _, c := range []struct{ name, zone, pattern, with, want string }{
		{"common names", "example.org", `^(_dmarc|s1|_sip|blog).*`, "", "-_dmarc TXT -s1._domainkey TXT -_sip._tls SRV -blog CNAME"},
		{"type", "example.org", `^@ CAA.*`, "", "- CAA"},
		{"host of an MX", "example.org", `.*mx7.*`, "", "- MX -mx7 A -_25._tcp.mx7 TLSA"},
		{"truncated", "example.org", `"end"`, `"End"`, "-big TXT +big TXT"},
		{"steered address", "example.org", `100\.10$`, "100.11", "- A -www A + A + A +www A +www A"},
		{"no steering", "example.org", `^(www|static)._steer.*`, "", "-static CNAME + A +static CNAME +www A"},
		{"delegation", "example.org", `^(dev NS|lab DS).*`, "", "-dev NS -lab DS"},
		{"glue and name server", "example.org", `100\.5[34]$`, "100.55", "-ns.lab A -ns1 A +ns.lab A +ns1 A"},
		{"wildcard", "wild.example", `^\* .*`, "", "-* A"},
		{"inner wildcard", "wild.example", `^\*\.team.*`, "", "-*.team A"},
		{"name beside a wildcard", "wild.example", `^vpn.*`, "", "-vpn A +vpn A"},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := "zones/" + c.zone + ".zone"
			p.edit(t, file, c.pattern, c.with)
			if got := changedRecords(t, p.diff(t, "-o json "+file, 1)); got != c.want {
				t.Errorf("got the differences %q, want %q", got, c.want)
			}
		})
	}
	t.Run("export", func(t *testing.T) {
		p.edit(t, "zones/example.org.zone", `^unguessable.*`, "")
		p.diff(t, "zones/example.org.zone", 0, "--export FILE")
		p.diff(t, "zones/example.org.zone --export export.txt", 1,
			"- unguessable.example.org. 3600 IN A 198.51.100.99\n", "1 record only on the server (-), 0 only in the files (+).")
	})
	t.Run("child at another provider", func(t *testing.T) {
		p.edit(t, "zones/shop.example.org.zone", `NS ns1`, "NS ns2")
		p.diff(t, "zones", 1, "cannot compare shop.example.org., which is delegated to ns1.example.org.")
	})
	t.Run("child that is not chosen", func(t *testing.T) {
		write(t, filepath.Join(p.dir, "first/example.org.zone"), read(t, filepath.Join(p.dir, "export.txt")))
		p.diff(t, "first/example.org.zone", 0, "www.example.org. has its own zone file, so its names are not compared")
	})
	t.Run("misread export", func(t *testing.T) {
		write(t, filepath.Join(p.dir, "example.org.txt"), "www.example.org 60 A 198.51.100.1\ngo 60 REDIRECT there\nwww. 60 A 198.51.100.1\n")
		p.diff(t, "zones --export example.org.txt", 1,
			"the export has www.example.org.example.org., but", "example.org.txt:2:", "www. is in none of the zones")
	})
}

// changedRecords returns the sign, the relative name and the type of each record in the JSON of geodns diff.
func changedRecords(t *testing.T, output string) string {
	t.Helper()
	var d struct {
		Zones []struct {
			Zone           string
			Removed, Added []string
		}
	}
	if err := json.Unmarshal([]byte(output), &d); err != nil {
		t.Fatalf("got invalid JSON (%v):\n%s", err, output)
	}
	var words []string
	for _, z := range d.Zones {
		for i, lines := range [][]string{z.Removed, z.Added} {
			for _, line := range lines {
				fields := strings.Fields(line)
				name := strings.TrimRight(strings.TrimSuffix(fields[0], z.Zone), ".")
				words = append(words, "-+"[i:i+1]+name, fields[3])
			}
		}
	}
	return strings.Join(words, " ")
}

// BIND answers for its own zones even if it also resolves, and drops most datagrams at this rate limit.
func TestDiffWithLimitedResolver(t *testing.T) {
	t.Parallel()
	p := startProvider(t, "recursion yes; rate-limit { responses-per-second 5; slip 0; };")
	p.diff(t, "first/other.example.zone", 2, "it is a resolver")
	p.edit(t, "zones/example.org.zone", `^_sip.*`, "")
	p.diff(t, "zones", 1, "\n1 record only on the server (-), 0 only")
}

// behindProxy returns the provider behind a proxy without TCP. alter may change a response, and reports whether to send it.
func (p provider) behindProxy(t *testing.T, alter func(*dns.Msg) bool) provider {
	t.Helper()
	addr := harness.FreePort(t).String()
	conn, err := net.ListenPacket("udp", addr)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	forward := func(w dns.ResponseWriter, q *dns.Msg) {
		if r, err := dns.Exchange(q, p.addr); err == nil && alter(r) {
			_ = w.WriteMsg(r)
		}
	}
	go func() { _ = dns.ActivateAndServe(nil, conn, dns.HandlerFunc(forward)) }()
	return provider{p.dir, addr}
}

func TestDiffWithFaultyServer(t *testing.T) {
	t.Parallel()
	p := startProvider(t, "recursion no;")
	var count atomic.Int32
	faulty := p.behindProxy(t, func(r *dns.Msg) bool {
		switch name := r.Question[0].Name; {
		case name == "vpn.example.org.":
			r.Rcode = dns.RcodeServerFailure
		case name == "ftp.example.org.":
			r.Authoritative = false
		case r.Rcode == dns.RcodeNameError:
			r.Rcode = dns.RcodeSuccess // as with compact denial (RFC 9824)
		}
		return count.Add(1) != 20
	})
	faulty.diff(t, "zones/example.org.zone", 1, "3 inputs could not be fully read. In the rest: No differences.",
		"vpn.example.org., type A: the response is SERVFAIL", "ftp.example.org., type A: the response is not authoritative",
		"cannot compare big.example.org., type TXT")
	provider{p.dir, harness.FreePort(t).String()}.diff(t, "zones", 2, "no response from")
}

func TestDiffGivesUp(t *testing.T) {
	suite.Extra.Only(t) // TestDiffWithFaultyServer stays
	t.Parallel()
	refusing := startProvider(t, "recursion no;").behindProxy(t, func(r *dns.Msg) bool {
		if r.Question[0].Qtype != dns.TypeSOA {
			r.Rcode = dns.RcodeRefused
		}
		return true
	})
	refusing.diff(t, "zones/example.org.zone", 1, "too many queries have failed", "Compared 0 names")
}
