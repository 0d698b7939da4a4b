package lab

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// run is one variant of a scenario, with or without steering. It has a process, a network and a
// view of the file system to itself.
type run struct {
	*testing.T
	variant
	scenario *scenario
	steered  bool
	dir      string
	// origin is the first zone, without a final dot.
	origin string
	// zones have their steering records in a plain run too, since they describe the hosts.
	zones   []*zone
	root    *zone
	clients []*client

	hosts map[netip.Addr]*host // by first address

	mu     sync.Mutex // guards counts
	counts counts

	figures string
}

// perform is the body of a run's process.
func perform(t *testing.T, s *scenario, v variant) {
	r := &run{
		T:        t,
		variant:  v,
		scenario: s,
		steered:  os.Getenv(envRunSteered) == "true",
		dir:      os.Getenv(envRunDir),
		origin:   s.zones[0].origin,
		hosts:    map[netip.Addr]*host{},
	}
	t.Cleanup(r.reviewLogs)
	if s.underLoad {
		// Linux's automatic groups share the CPUs among process sessions, however many threads each has.
		_, err := unix.Setsid()
		r.must(err)
	}
	r.must(os.Chmod(r.dir, 0o755))
	r.must(unix.Mount("proc", "/proc", "proc", 0, ""))
	harness.MustRun(t, "ip", "link", "set", "lo", "up")
	r.loadZones()
	r.placeClients()
	if s.setUp != nil {
		s.setUp(r)
	}
	r.startNameServers()
	r.startResolvers()
	s.play(r)
	r.checkWarnings()

	text, err := json.Marshal(append(counts{}, r.counts...))
	r.must(err)
	r.write(countsFile, string(text))
}

// checkWarnings fails the run if it relies on an exception without the warning that goes with it.
func (r *run) checkWarnings() {
	for _, e := range r.scenario.exceptions {
		relied := slices.ContainsFunc(r.counts, func(got row) bool { return e.covers(got) && got.OK < got.Total })
		if r.steered && relied && e.warning != "" {
			r.requireWarning(e.warning, "requests failed in the phase "+e.phase)
		}
	}
}

// requireWarning fails the run unless geodns check has a warning of a rule, such as steer-list.
func (r *run) requireWarning(rule, because string) {
	r.Helper()
	output, _ := exec.Command(target.Binary, "check", "--config", filepath.Join(r.dir, "geodns.yaml")).CombinedOutput()
	if !strings.Contains(string(output), "["+rule+"]") {
		r.Errorf("%s, so geodns check must warn with the rule %s; it printed:\n%s", because, rule, output)
	}
}

func (r *run) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *run) loadZones() {
	for _, s := range r.scenario.zones {
		r.zones = append(r.zones, parseZone(r, s.origin, s.text(r)))
	}
	r.root = parseZone(r, ".", rootHead+strings.Join(r.scenario.outside, "\n"))
	ttl := uint32(shortTTL)
	if r.scenario.uncached {
		ttl = 0
	}
	for _, z := range r.allZones() {
		if r.dual {
			z.addIPv6()
		}
		if !r.scenario.realTimes {
			z.shorten(ttl)
		}
		r.addAddress(addressesOf(z.records)...)
	}
}

func (r *run) allZones() []*zone { return append([]*zone{r.root}, r.zones...) }

// absolute completes a name that is relative to the first zone.
func (r *run) absolute(name string) string {
	switch {
	case name == "@":
		return r.origin + "."
	case dns.IsFqdn(name):
		return name
	}
	return name + "." + r.origin + "."
}

// records returns the stored records of a name in any zone.
func (r *run) records(name string, qtype uint16) (found []dns.RR) {
	for _, z := range r.allZones() {
		found = append(found, z.find(r.absolute(name), qtype)...)
	}
	return found
}

// count adds requests to the row of a phase and a client.
func (r *run) count(phase, client string, ok, total int) {
	r.countWithNote(phase, client, ok, total, "")
}

func (r *run) countWithNote(phase, client string, ok, total int, note string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.add(row{Phase: phase, Client: client, OK: ok, Total: total, Note: note})
}

// report adds a line to what go test -v prints about the run.
func (r *run) report(format string, args ...any) {
	r.figures += fmt.Sprintf(format, args...) + "\n"
	r.write(figuresFile, r.figures)
}

// write creates a file in the run's directory.
func (r *run) write(name, text string) (path string) {
	r.Helper()
	path = filepath.Join(r.dir, name)
	r.must(os.MkdirAll(filepath.Dir(path), 0o755))
	r.must(os.WriteFile(path, []byte(text), 0o644))
	return path
}

// addAddress makes addresses local. Each is then its own source address, so that getaddrinfo, which
// prefers addresses that resemble the source, keeps the resolver's order within a family.
func (r *run) addAddress(addrs ...netip.Addr) {
	r.Helper()
	var commands strings.Builder
	for _, addr := range addrs {
		if addr.Is6() {
			fmt.Fprintf(&commands, "address replace %s/128 dev lo nodad\n", addr)
		} else {
			fmt.Fprintf(&commands, "address replace %s/32 dev lo\n", addr)
		}
	}
	harness.MustRun(r, "ip", "-batch", r.write("addresses", commands.String()))
}

// daemon starts a program in its own process group. With a client, it uses that client's resolver.
func (r *run) daemon(logName string, c *client, words ...string) *exec.Cmd {
	r.Helper()
	log, err := os.OpenFile(filepath.Join(r.dir, logName+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	r.must(err)
	defer log.Close()
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = r.dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// Resolvers keep the run's priority, or other packages' tests could delay their start by many seconds.
	isResolver := slices.ContainsFunc(fourResolvers, func(k *resolverKind) bool { return k.program == filepath.Base(words[0]) })
	switch {
	case c != nil:
		c.start(cmd)
	case words[0] == target.Binary || isResolver:
		r.must(cmd.Start())
	default:
		r.must(startOrdinary(cmd, func() error { return nil }))
	}
	return cmd
}

// awaitOutput repeats a command until it succeeds, and prints a text.
func (r *run) awaitOutput(want string, words ...string) {
	r.Helper()
	r.must(harness.Retry(time.Minute, time.Second/4, func() error {
		output, err := exec.Command(words[0], words[1:]...).CombinedOutput()
		if err != nil || !strings.Contains(string(output), want) {
			return fmt.Errorf("%s printed %.500q (error: %v), want %q", words[0], output, err, want)
		}
		return nil
	}))
}

// reviewLogs fails the run if geodns crashed, and prints the end of each log after a failure.
func (r *run) reviewLogs() {
	const tail = 6
	paths, _ := filepath.Glob(filepath.Join(r.dir, "*.log"))
	log, _ := os.ReadFile(filepath.Join(r.dir, "geodns.log"))
	harness.CheckLog(r, "geodns", string(log))
	if !r.Failed() {
		return
	}
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		if len(text) == 0 {
			continue
		}
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		r.Logf("%s ends with:\n%s", filepath.Base(path), strings.Join(lines[max(0, len(lines)-tail):], "\n"))
	}
}
