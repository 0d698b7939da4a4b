package pages

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/thirdparty"
)

func TestBehindDnsdist(t *testing.T) { behind(t, "dnsdist") }
func TestBehindNginx(t *testing.T)   { behind(t, "nginx") }
func TestBehindHAProxy(t *testing.T) { behind(t, "haproxy") }

// Behind a balancer that is configured as in the manual, the real client is steered, authorised and logged.
func behind(t *testing.T, program string) {
	t.Parallel()
	dir, front := t.TempDir(), harness.FreePort(t)
	web := harness.FreePort(t)
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	manual, _ := os.ReadFile(project.Path("docs/balancer.md"))
	snippet := func(language string) string {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(string(manual))[1]
	}
	_ = os.Mkdir(filepath.Join(dir, "zones"), 0o700)
	write("zones/example.zone", `@ 60 SOA ns1 hostmaster 1 60 60 600 60
@ 60 NS ns1
ns1 60 A 127.0.0.1
www 60 A 192.0.2.1
www 60 A 198.51.100.1
lon._site 60 TXT "v=site1; net=192.0.2.0/24; at=51,0"
nyc._site 60 TXT "v=site1; net=198.51.100.0/24; at=40,-74"
m._map 60 TXT "v=map1; order=lon,nyc; net=127.1.0.0/16"
m._map 60 TXT "v=map1; order=nyc,lon; net=127.2.0.0/16"
www._steer 60 TXT "v=steer2; check=none; policy=nearest; map=m"
`)
	s, err := target.Start(harness.Spec{Dir: dir, Probes: 8, Config: `listen: ["127.0.0.1:@PORT@"]
http: ` + web.String() + `
store: ""
control: control.sock
transfer: {allow: [127.1.0.1, 127.0.0.2]}
dnstap: {file: tap}
` + snippet("yaml")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	}()
	// The health check is off, because it could mark the server down during a stall.
	write("dnsdist.conf", fmt.Sprintf("setSecurityPollSuffix('')\nsetLocal('%s')\nsetUDPTimeout(30)\n%s:setUp()\n", front,
		strings.TrimSpace(strings.Replace(snippet("lua"), "127.0.0.1:5353", s.Addr(), 1))))
	var output harness.Output
	balancer := exec.Command("dnsdist", "--supervised", "--disable-syslog", "-C", filepath.Join(dir, "dnsdist.conf"))
	if program == "nginx" {
		stream := strings.NewReplacer("192.0.2.53:53", front.String(), "127.0.0.1:5353", s.Addr()).Replace(snippet("nginx"))
		command := thirdparty.MustPrepare(t, thirdparty.Nginx{Dir: dir, Stream: stream})
		balancer = exec.Command(command[0], command[1:]...)
	}
	networks := []string{"udp", "tcp"}
	if program == "haproxy" {
		networks = []string{"tcp"}
		local := strings.NewReplacer("192.0.2.53:53", front.String(), "127.0.0.1:5353", s.Addr(), "8053", fmt.Sprint(web.Port()))
		// Debian's haproxy.cfg has "mode http" in its defaults.
		write("haproxy.cfg", "global\n maxconn 50\ndefaults\n timeout connect 30s\n timeout client 30s\n timeout server 30s\n timeout check 30s\n"+
			" mode http\n option log-health-checks\n default-server inter 100ms\n"+local.Replace(snippet("haproxy")))
		balancer = exec.Command("/usr/sbin/haproxy", "-db", "-f", filepath.Join(dir, "haproxy.cfg"))
	}
	balancer.Stdout, balancer.Stderr = &output, &output
	if err := balancer.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = balancer.Process.Kill(), balancer.Wait() }()
	eventually := func(what string, ok func() bool) {
		t.Helper()
		if !harness.Within(harness.Patience, 20*time.Millisecond, ok) {
			t.Fatalf("timed out waiting for %s\n%s%s", what, output.String(), s.Log())
		}
	}
	ask := func(network, client string, m *dns.Msg) (r *dns.Msg) {
		t.Helper()
		from := netip.AddrPortFrom(netip.MustParseAddr(client), 0)
		c := dns.Client{Net: network, Dialer: &net.Dialer{LocalAddr: net.UDPAddrFromAddrPort(from)}}
		if network == "tcp" {
			c.Dialer.LocalAddr = net.TCPAddrFromAddrPort(from)
		}
		eventually("a response", func() bool { r, _, err = c.Exchange(m, front.String()); return err == nil })
		return r
	}
	for _, network := range networks {
		for client, want := range map[string]string{"127.1.0.1": "192.0.2.1", "127.2.0.1": "198.51.100.1"} {
			if r := ask(network, client, new(dns.Msg).SetQuestion("www.example.", dns.TypeA)); len(r.Answer) != 1 || dns.Field(r.Answer[0], 1) != want {
				t.Errorf("%s over %s got %v, want %s", client, network, r, want)
			}
		}
	}
	for client, want := range map[string]int{"127.1.0.1": dns.RcodeSuccess, "127.2.0.1": dns.RcodeRefused} {
		if r := ask("tcp", client, new(dns.Msg).SetAxfr("example.")); r.Rcode != want {
			t.Errorf("AXFR from %s through the balancer got %v, want %s", client, r, dns.RcodeToString[want])
		}
	}
	entry := regexp.MustCompile(`AR 127\.2\.0\.1:\d+ .* TCP .* www.example/IN/A`)
	eventually("the log entry", func() bool {
		out, _ := exec.Command("dnstap-read", filepath.Join(dir, "tap")).Output()
		return entry.Match(out)
	})
	if program == "haproxy" {
		eventually("a passed check", func() bool { return strings.Contains(output.String(), "check passed, code: 200") })
		harness.MustRun(t, target.Binary, "route", "out", "--socket", filepath.Join(dir, "control.sock"))
		eventually("a failed check", func() bool { return strings.Contains(output.String(), "wrong status, code: 503") })
	}
}
