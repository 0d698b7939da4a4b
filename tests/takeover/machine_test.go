package takeover

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// These are paths below a machine's directory.
const (
	configFile = "etc/geodns/geodns.yaml"
	storeDir   = "var/lib/geodns"
	builtInDir = storeDir + "/geodns.db.etcd"
	keyFile    = "etc/geodns/fleet.key"
	etcdDir    = "var/lib/etcd/geodns"
)

// machine runs an etcd member, and geodns unless it is the witness.
type machine struct {
	c            *cluster
	name, addr   string
	listedSite   string // its site in fleet.servers
	site         *harness.Site
	control      *control.Client
	server, etcd int // process groups, or 0
	// stopFreezing is set while the built-in etcd is kept frozen.
	stopFreezing func()
	// liveSince is nil from a kill or freeze until the server has answered again.
	liveSince atomic.Pointer[time.Time]
}

func (c *cluster) address(number int) string { return fmt.Sprintf("10.%d.%d.10", c.id, number) }

func (c *cluster) newMachine(number int) *machine {
	m := &machine{c: c, name: fmt.Sprint("ns", number), addr: c.address(number)}
	m.listedSite = "at-" + m.name
	m.site, m.control = harness.NewRoutedSite(c, c.id, number), control.NewClient(m.path("socket"))
	m.control.Timeout = patience
	m.install()
	c.Cleanup(func() {
		m.kill()
		log, etcdLog := m.read("geodns.log"), m.read("etcd.log")
		if harness.CheckLog(c, m.name, log); c.Failed() {
			c.Logf("log of %s:\n%s\nof its etcd member:\n%s", m.name, tail(log, 30), tail(etcdLog, 5))
		}
	})
	return m
}

// install creates the directories that the packages would.
func (m *machine) install() {
	for _, dir := range []string{"etc/default", "etc/geodns/zones"} {
		m.c.must(os.MkdirAll(m.path(dir), 0o700))
	}
}

// writeFiles gives a name server everything that it needs to start.
func (m *machine) writeFiles(fleetKeys string) {
	harness.WriteTinyDatabase(m.c.TB, m.path("etc/geodns/world.mmdb")) // the built-in data would dominate the startup time
	m.write(keyFile, fleetKeys)
	m.write("etc/geodns/zones/shop.example.zone", zoneText)
	m.configure(m.c.recipe.fleet)
}

// tail returns the last lines of a log, without those that each update causes.
func tail(log string, n int) string {
	var lines []string
	for line := range strings.Lines(log) {
		if !strings.Contains(line, "zone transferred") && !strings.Contains(line, `"event":"update-`) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-n):], "")
}

func (m *machine) String() string { return m.name }

func (m *machine) path(name string) string { return filepath.Join(m.c.dir, m.name, name) }

func (m *machine) write(name, text string) { m.c.must(os.WriteFile(m.path(name), []byte(text), 0o600)) }

// read returns "" for a missing file.
func (m *machine) read(name string) string {
	text, _ := os.ReadFile(m.path(name))
	return string(text)
}

func (m *machine) remove(name string) { m.c.must(os.RemoveAll(m.path(name))) }

// withoutEtcd is the argument of configure for a fleet that lacks the key.
const withoutEtcd = "fleet:\n"

// configure writes geodns.yaml. fleet is the beginning of that section.
func (m *machine) configure(fleet string) {
	text := fmt.Sprintf(`http: ""
workers: 1
store: %s/geodns.db
control: %s
geo: {database: world.mmdb}
dnssec: {resolver: off}
keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]
zone: {%s: {dnssec: on, updates: [{key: %[3]s}]}}
`, m.path(storeDir), m.path("socket"), keyName, secret, origin)
	text += fleet + "  key-file: fleet.key\n  servers:\n"
	for _, s := range m.c.servers {
		text += fmt.Sprintf("    - {name: %s, address: %s, site: %s, signer: true}\n", s.name, s.addr, s.listedSite)
	}
	m.write(configFile, text)
}

func (m *machine) launch(logName string, words ...string) (group int) {
	log, err := os.OpenFile(m.path(logName), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	m.c.must(err)
	defer log.Close()
	return harness.StartGroup(m.c, m.path(""), log, append(m.site.Enter(), words...)...)
}

func (m *machine) startServer() {
	m.c.must(os.MkdirAll(m.path(storeDir), 0o700))
	m.server = m.launch("geodns.log", m.c.binary, "serve", "--config", m.path(configFile))
}

func (m *machine) start() {
	m.startEtcd()
	if m.read(configFile) != "" {
		m.startServer()
	}
}

// signal sends a signal to both programs.
func (m *machine) signal(sig syscall.Signal) {
	m.liveSince.Store(nil)
	for _, group := range []int{m.server, m.etcd} {
		if group != 0 {
			_ = syscall.Kill(-group, sig) // a program that has died fails a later wait
		}
	}
}

func (m *machine) kill() {
	m.signal(syscall.SIGKILL)
	m.killServer()
	if !m.c.builtIn {
		m.killEtcd()
	}
}

func (m *machine) killServer() {
	m.liveSince.Store(nil)
	harness.KillGroup(m.c, m.server)
	m.server = 0
}

// run runs a command at the machine's site, in the directory with the certificates. An error includes its output.
func (m *machine) run(words ...string) (string, error) {
	all := append(m.site.Enter(), words...)
	cmd := exec.Command(all[0], all[1:]...)
	cmd.Dir = m.c.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w: %s", strings.Join(words, " "), m.name, err, out)
	}
	return string(out), err
}

func (m *machine) geodns(args ...string) (string, error) {
	return m.run(append(append([]string{m.c.binary}, args...), "--config", m.path(configFile))...)
}

func (m *machine) status() (control.Status, error) { return m.control.Status(m.c.Context(), false) }
