package otherservers

import (
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/thirdparty"
)

const (
	apexRecords = "$TTL 3600\n@ SOA ns1.example.org. hostmaster 1 3600 600 604800 3600\n@ NS ns1.example.org.\n"
	// movedZone has each kind of record that geodns adds to or hides in a zone.
	movedZone = apexRecords + `ns1 A 127.0.0.1
@ ALIAS www
www A 192.0.2.1
www A 192.0.2.2
www._steer TXT "v=steer2; check=none; policy=nearest; map=world"
ams._site TXT "v=site1; net=192.0.2.0/24; at=52,5"
world._map TXT "v=map1; order=ams"
*.any TXT "wildcard"
long 172800 TXT "two days"
child NS ns1
`
)

// TestMoveAway follows docs/moving-away.md. A resolver that has cached geodns's keys, and one that has not,
// must both validate the new server's answers.
func TestMoveAway(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "named", "knotd", "unbound")
	for _, c := range []struct {
		server string
		keys   []string // arguments of dnssec-keygen; geodns makes the key if there are none
	}{
		{"bind", nil},
		{"knot", nil},
		{"bind", []string{"-a ed25519 -f KSK"}},
		{"bind", []string{"-a rsasha256 -b 1024 -f KSK", "-a rsasha256 -b 1024"}},
		{"knot", []string{"-a 13 -f KSK", "-a 13"}},
	} {
		t.Run(fmt.Sprint(c.server, c.keys), func(t *testing.T) {
			suite.Extra.Case(t, c.keys == nil)
			t.Parallel()
			m := &move{T: t, dir: t.TempDir(), next: harness.FreePort(t), page: read(t, project.Path("docs/moving-away.md"))}
			old := m.startGeodns(c.keys)
			warm := m.startResolver("warm", netip.MustParseAddrPort(old.Addr()))
			m.validates(warm, "www.example.org A", "before.example.org A")

			m.must(m.step("export"))
			if c.server == "bind" {
				m.startBIND()
			} else {
				m.startKnot(len(c.keys) == 2)
			}
			eventually(t, func() string {
				if out, err := m.shell(m.step("verify")); err != nil || !strings.Contains(out, m.ds) {
					return fmt.Sprintf("the check printed (%v)\n%swant %s; the logs:\n%s", err, out, m.ds, &m.log)
				}
				return ""
			})
			m.must(fmt.Sprintf("unbound-control -c warm/unbound.conf stub_add example.org %s@%d", m.next.Addr(), m.next.Port()))
			m.must(`sed -i 's/^zone: {/&example.org: {dnssec: off}, /' geodns.yaml; ` + m.step("remove"))
			if got := ask(old.Addr(), question("example.org SOA"), netip.Addr{}, false); !strings.HasPrefix(got, "REFUSED") {
				t.Errorf("after the removal, geodns answers %s, want REFUSED", got)
			}
			for _, resolver := range []string{warm, m.startResolver("cold", m.next)} {
				m.validates(resolver, "example.org A", "example.org SOA", "www.example.org AAAA", "x.any.example.org TXT",
					"zz.example.org A", "child.example.org DS")
			}
			if got := ask(m.next.String(), question("child.example.org DS"), netip.Addr{}, false); !strings.Contains(got, " in ds ") {
				t.Errorf("the new server answers %s, want the DS of the child zone", got)
			}
			if file := read(t, filepath.Join(m.dir, "example.org.zone")); regexp.MustCompile(`RRSIG|NSEC|DNSKEY|CDS|ZONEMD|v=`).MatchString(file) {
				t.Errorf("the export has signatures, keys, a digest or steering:\n%s", file)
			}
		})
	}
}

// move is one zone on its way from geodns to the server at next.
type move struct {
	*testing.T
	dir, page string
	next      netip.AddrPort
	ds        string // what the parent has
	log       harness.Output
}

// block returns the block of the manual that begins with a pattern, adapted to the test.
func (m *move) block(pattern string) string {
	text := regexp.MustCompile("(?s)" + pattern + "\n(.*?)```").FindStringSubmatch(m.page)[1]
	return strings.NewReplacer(
		"/var/lib/bind", m.dir+"/new", "/var/lib/knot", m.dir+"/new", "/etc/geodns/", "", "-o bind -g bind ", "",
		"keymgr ", "keymgr -c new/knot.conf ",
		"31589", strings.Fields(m.ds)[3], "@127.0.0.1", fmt.Sprintf("@%s -p %d", m.next.Addr(), m.next.Port()),
	).Replace(text)
}

func (m *move) step(name string) string { return m.block("<!-- test: " + name + " -->\n```sh") }

func (m *move) shell(script string) (string, error) {
	cmd := exec.Command("sh", "-ec", `PATH=$PATH:/usr/sbin; geodns() { "$0" "$@" --socket control.sock; }; `+script, target.Binary)
	cmd.Dir = m.dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *move) must(script string) {
	m.Helper()
	if out, err := m.shell(script); err != nil {
		m.Fatalf("%s\nfailed with %v:\n%s", script, err, out)
	}
}

// spawn runs a server until the test ends.
func (m *move) spawn(command []string) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = m.dir
	cmd.Stderr = &m.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(m.T, cmd.Start())
	m.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

// startGeodns serves the zone and a signed child, and sets m.ds.
func (m *move) startGeodns(keys []string) *harness.Server {
	m.must("mkdir -m 700 new own")
	for _, arguments := range keys {
		m.must("dnssec-keygen -q -K own " + arguments + " example.org")
	}
	write(m.T, filepath.Join(m.dir, "zones/example.org.zone"), movedZone)
	write(m.T, filepath.Join(m.dir, "zones/child.example.org.zone"), apexRecords)
	// The child's DS would follow after hours, so its state is advanced between two runs.
	spec := harness.Spec{Dir: m.dir, Probes: 16, Config: `listen: ["127.0.0.1:@PORT@"]
http: ""
store: geodns.db
control: control.sock
dnssec: {resolver: off, keys: own}
zone: {"*": {dnssec: on, zonemd: make}}
`}
	s, err := target.Start(spec)
	must(m.T, err)
	m.await("geodns dnssec status child.example.org | grep -q '^  until'")
	must(m.T, s.Stop())
	m.must(`sed -i 's/"waited-ns": [0-9]*/"waited-ns": 1000000000000000/' own/Kchild.example.org.+state.json`)
	s, err = target.Start(spec)
	must(m.T, err)
	m.Cleanup(func() { must(m.T, s.Stop()) })
	m.await("geodns dnssec status child.example.org; geodns zone export --all example.org | grep -qw 'DS.[0-9]* 13 2'")
	ds, err := m.shell("geodns dnssec ds --force example.org")
	must(m.T, err)
	m.ds = strings.TrimSpace(ds)
	return s
}

func (m *move) await(script string) {
	m.Helper()
	eventually(m.T, func() string {
		if out, err := m.shell(script); err != nil {
			return fmt.Sprintf("%s: %v\n%s%s", script, err, out, &m.log)
		}
		return ""
	})
}

func (m *move) startBIND() {
	m.must(m.step("bind"))
	bind := thirdparty.BIND{Dir: m.dir + "/new", Listen: []string{m.next.String()}, Options: "notify no;", Config: m.block("```named")}
	m.spawn(thirdparty.MustPrepare(m.T, bind))
}

func (m *move) startKnot(hasZSK bool) {
	knotd := thirdparty.MustPrepare(m.T, thirdparty.Knot{
		Dir:     m.dir + "/new",
		Listen:  []string{m.next.String()},
		Options: "  udp-workers: 1\n  tcp-workers: 1\n  background-workers: 1",
		Config:  m.block("```knot"),
	})
	commands := m.step("knot")
	if hasZSK {
		commands = regexp.MustCompile(`.* zsk=yes`).ReplaceAllString(commands, "")
	}
	m.must(commands)
	m.spawn(append(knotd, "-s", "knot.sock")) // the absolute path may be too long for a socket
}

// startResolver starts unbound with the parent's DS as its trust anchor, and returns its address.
func (m *move) startResolver(name string, server netip.AddrPort) string {
	at := harness.FreePort(m.T)
	config := fmt.Sprintf(`
  aggressive-nsec: no
  infra-cache-min-rtt: 5000
  trust-anchor: %q
remote-control:
  control-enable: yes
  control-interface: %s/%s.sock
stub-zone:
  name: example.org
  stub-addr: %s@%d
`, m.ds, m.dir, name, server.Addr(), server.Port())
	m.spawn(thirdparty.MustPrepare(m.T, thirdparty.Unbound{Dir: filepath.Join(m.dir, name), Listen: []string{at.String()}, Config: config}))
	m.await("unbound-control -c " + name + "/unbound.conf status")
	return at.String()
}

// validates requires a secure answer or denial for each question, at the first attempt.
func (m *move) validates(resolver string, questions ...string) {
	m.Helper()
	for _, text := range questions {
		q := question(text)
		q.RecursionDesired = true
		q.AuthenticatedData = true
		r, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(q, resolver)
		if err != nil || !r.AuthenticatedData {
			m.Errorf("%s: got %v (%v), want a validated response; the logs:\n%s", text, r, err, &m.log)
		}
	}
}
