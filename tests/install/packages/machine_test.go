//go:build packages

package packages

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"geodns/internal/base/release"
	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

// dist has one directory of packages for each of the versions 9.0.0, 9.0.1 and 9.0.2, all built from
// this tree, and one for release.Oldest, built from git's history.
// GEODNS_TEST_DIST names a directory in which they are kept between runs.
var dist = os.Getenv("GEODNS_TEST_DIST")

// oldestCommit is that of release.Oldest.
const oldestCommit = "2e3d1ba3"

func TestMain(m *testing.M) { os.Exit(buildAndRun(m)) }

func buildAndRun(m *testing.M) int {
	if dist == "" {
		var err error
		if dist, err = os.MkdirTemp("", "geodns-dist"); err != nil {
			panic(err)
		}
		defer os.RemoveAll(dist)
	}
	out, err := exec.Command("bash", "-ec", `
		[ $UID = 0 ] || { echo "these tests need root"; exit 1; }
		./machine image
		for v in 9.0.{0,1,2}; do [ -d "$0/$v" ] || make -C `+project.Root()+` package VERSION=v$v DIST="$0/$v"; done
		[ ! -d "$0/$1" ] || exit 0
		old=$(mktemp -d); trap 'rm -rf "$old"' EXIT
		git clone -q --shared --no-tags --no-checkout `+project.Root()+` "$old"; git -C "$old" checkout -q "$2"
		make -C "$old" package VERSION="v$1" DIST="$0/$1"`, dist, release.Oldest, oldestCommit).CombinedOutput()
	if err != nil {
		fmt.Printf("%s%v\n", out, err)
		return 1
	}
	return m.Run()
}

// machine is a booted Debian system with the packages in /dist, and version 9.0.0 also in /root.
type machine struct {
	t   testing.TB
	dir string
	pid string
	// halt switches the machine off. It can be called repeatedly.
	halt func()
}

func boot(t testing.TB, address string) *machine {
	m := &machine{t: t, dir: t.TempDir()}
	cmd := exec.Command("./machine", "boot", m.dir)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	m.must(cmd.Start())
	m.halt = sync.OnceFunc(func() { _, _ = cmd.Process.Signal(syscall.SIGTERM), cmd.Wait() })
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := m.try("journalctl -n 40 -o cat -u 'geodns*'")
			t.Log(log)
		}
		m.halt()
	})
	m.awaitBoot()
	m.copy(dist, "/dist")
	m.run("cp /dist/9.0.0/* .; ip address add " + address + " dev lo")
	return m
}

// awaitBoot waits until the machine runs with another first process than before, as after a reboot.
func (m *machine) awaitBoot() {
	m.t.Helper()
	before := m.pid
	m.eventually(func() error {
		pid, _ := os.ReadFile(filepath.Join(m.dir, "pid"))
		if m.pid = strings.TrimSpace(string(pid)); m.pid == before {
			return fmt.Errorf("the first process is still %q, want a new one", before)
		}
		return m.match("systemctl is-active multi-user.target", "^active$")
	})
}

// serving boots a machine that serves example.org at 192.0.2.53.
func serving(t testing.TB) *machine {
	m := boot(t, "192.0.2.53")
	m.run(documented(t, "Install"))
	m.expect(documentedIn(t, "single-server.md", "Serve a zone"), "^192.0.2.10$")
	return m
}

// documented returns the commands below a heading of docs/install.md.
func documented(t testing.TB, heading string) string { return documentedIn(t, "install.md", heading) }

func documentedIn(t testing.TB, page, heading string) string {
	return strings.ReplaceAll(blockIn(t, page, heading, "sh"), " && ", "\n") // bash -e ignores failures before &&
}

// blockIn returns the first block of a language below a heading.
func blockIn(t testing.TB, page, heading, language string) string {
	text, err := os.ReadFile(project.Path("docs/" + page))
	block := regexp.MustCompile("(?s)# " + heading + "\n.*?```" + language + "\n(.*?)```").FindSubmatch(text)
	if block == nil {
		t.Fatalf("no block of %s below %q: %v", language, heading, err)
	}
	return string(block[1])
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// path returns the host's name for a file on the machine.
func (m *machine) path(file string) string { return "/proc/" + m.pid + "/root" + file }

func (m *machine) copy(from, to string) {
	m.t.Helper()
	m.must(exec.Command("cp", "-r", from, m.path(to)).Run())
}

const prelude = `cd
pid() { systemctl show -P MainPID geodns; }
ask() { dig @127.0.0.1 +short +tries=1 "$@"; }
fails() { ! "$@"; }
`

func (m *machine) try(script string) (string, error) { return m.tryFor(3*time.Minute, script) }

func (m *machine) tryFor(limit time.Duration, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "-a", "-t", m.pid, "bash", "-ec", prelude+script)
	cmd.Env, cmd.WaitDelay = []string{"PATH=/usr/sbin:/usr/bin", "HOME=/root", "LANG=C.UTF-8"}, time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s\n%w:\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	m.must(err)
	return out
}

func (m *machine) match(script, pattern string) error {
	out, err := m.try(script)
	if err == nil && !regexp.MustCompile("(?m)"+pattern).MatchString(out) {
		return fmt.Errorf("%s\ndid not print %q:\n%s", script, pattern, out)
	}
	return err
}

// expect requires a script to succeed and to print a match for the pattern.
func (m *machine) expect(script, pattern string) {
	m.t.Helper()
	m.must(m.match(script, pattern))
}

// await is like expect, but retries.
func (m *machine) await(script, pattern string) {
	m.t.Helper()
	m.eventually(func() error { return m.match(script, pattern) })
}

func (m *machine) eventually(try func() error) {
	m.t.Helper()
	m.must(harness.Retry(time.Minute, 200*time.Millisecond, try))
}

// runs requires the service's main process to be the one that serves, with this version.
func (m *machine) runs(version string) {
	m.t.Helper()
	m.expect("geodns status -o json", `"version": *"`+version+`",\s*"pid": *`+m.run("pid")+",")
}

// upgrade installs a newer deb, which must take over without a restart.
func (m *machine) upgrade(version string) {
	m.t.Helper()
	const invocation = "systemctl show -P InvocationID geodns"
	before := m.run(invocation)
	m.losesNothing(200, func() { m.run("cd /dist/" + version + "\n" + documented(m.t, "Upgrade")) })
	m.runs(version)
	m.await("pgrep -cx geodns", "^1$")
	m.expect(invocation, before)
}

func (m *machine) allowUpdates() {
	m.run(`openssl rand -base64 32 >secret; install -m 640 -g geodns secret /etc/geodns/
		echo 'keys: [{name: key., algorithm: hmac-sha256, secret-file: secret}]' >>/etc/geodns/geodns.yaml
		grep -q '^zone:' /etc/geodns/geodns.yaml || echo 'zone:' >>/etc/geodns/geodns.yaml # an older package has none
		sed -i '/^zone:/a\  example.org: {updates: [{key: key.}]}' /etc/geodns/geodns.yaml
		systemctl reload geodns`)
}

// update adds a name with the address 192.0.2.77.
func (m *machine) update(label string) {
	m.t.Helper()
	m.run(`printf 'server 127.0.0.1\nzone example.org\nadd ` + label + `.example.org 60 A 192.0.2.77\nsend\n' |
		nsupdate -y hmac-sha256:key.:$(cat /etc/geodns/secret)`)
}
