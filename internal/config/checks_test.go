package config

import (
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// Passwords may be inline or in separate files. The trailing newline is stripped, but other
// whitespace is kept.
func TestLoadChecks(t *testing.T) {
	got, err := loadWith(t, map[string]string{
		"geodns.yaml": `
checks:
  inline: {user: geodns, password: " a b "}
  file: {user: geodns, password-file: db.password}
  none: {user: geodns}
  absent: {file: not-there}
`,
		"db.password": " a b \r\n",
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"inline": " a b ", "file": " a b ", "none": ""} {
		if c := got.Check(name); c == nil || string(c.Password.Reveal()) != want {
			t.Errorf("the password of %s: %v", name, c)
		}
	}
	if c := got.Check("missing"); c != nil {
		t.Errorf("Check(\"missing\") = %v, want nil", c)
	}
	if len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0].Message, "db.password begins or ends with a space") {
		t.Errorf("got the warnings %q, want only that about the file's spaces", got.Warnings)
	}
}

// An older configuration without "networks" still loads, and the affected entries are reported.
func TestUnsentPasswords(t *testing.T) {
	got, err := loadWith(t, map[string]string{
		"geodns.yaml": `
checks:
  inline: {user: geodns, password: a}
  file: {user: geodns, password-file: db.password}
  none: {user: geodns}
  bounded: {user: geodns, password: a, networks: [10.0.0.0/8]}
`,
		"db.password": "a",
	})
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, u := range got.Unsent {
		lines = append(lines, u.Line)
	}
	if !slices.Equal(lines, []int{3, 4}) {
		t.Errorf("disabled entries are at lines %v, want 3 and 4: %v", lines, got.Unsent)
	}
	got.Unsent = nil
	found := got.UnsentPasswords(map[string][]netip.Addr{"bounded": {netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("192.0.2.1")}})
	if len(found) != 1 || found[0].Pos.Line != 6 || !strings.Contains(found[0].Message, "omits 192.0.2.1, so") {
		t.Errorf("an address outside the networks: %v", found)
	}
}

func TestHealthWarnings(t *testing.T) {
	tests := []struct {
		name, text string
		open       []string
		want       []string
	}{
		{"all is well", `
checks: {app: {command: [/bin/true]}, state: {file: app.state}, db: {user: geodns, password: hunter2}}
probe-allow: [10.0.0.0/8]
anchors: ["192.0.2.1:53", "192.0.2.2:53"]
`, nil, nil},
		{"everything may be probed", `probe-allow: [0.0.0.0/0, "::/0"]`, nil, []string{
			"geodns.yaml:1:15: probe-allow[0]: 0.0.0.0/0 lets any zone author probe everything this server can reach; list only the networks of your nodes",
			"geodns.yaml:1:26: probe-allow[1]: ::/0 lets any zone author probe everything this server can reach; list only the networks of your nodes",
		}},
		{"anchors of this machine", `anchors: ["192.0.2.1:53", "tcp://127.0.0.1:80"]`, nil, []string{
			"geodns.yaml:1:27: anchors[1]: tcp://127.0.0.1:80 is a loopback address and cannot detect a loss of connectivity; use a remote host",
		}},
		{"anchors of one machine", `anchors: ["192.0.2.1:53", "icmp://192.0.2.1"]`, nil, []string{
			"geodns.yaml:1:10: anchors: all connectivity checks use the same address; add hosts in other networks",
		}},
		{"open configuration", `checks: {db: {user: geodns, password: hunter2}}`, []string{"geodns.yaml"}, []string{
			"geodns.yaml:1:39: checks.db.password: is accessible to all local users; run \"chmod o= geodns.yaml\" and chgrp it to the server's group, or use password-file",
		}},
		{"open configuration without secrets", `checks: {db: {user: geodns, password-file: db.password}}`, []string{"geodns.yaml"}, nil},
		{"open file", `checks: {db: {user: geodns, password-file: db.password}}`, []string{"db.password"}, []string{
			"geodns.yaml:1:44: checks.db.password-file: db.password is accessible to all local users; run \"chmod o= db.password\" and chgrp it to the server's group",
		}},
		{"no directory", `checks: {a.b: {file: missing/app.state}}`, nil, []string{
			`geodns.yaml:1:22: checks["a.b"].file: missing/app.state: directory missing does not exist`,
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := loadWith(t, map[string]string{"geodns.yaml": tt.text, "db.password": "hunter2\n"}, tt.open...)
			if err != nil {
				t.Fatal(err)
			}
			var lines []string
			for _, w := range got.Warnings {
				lines = append(lines, w.Error())
			}
			if d := cmp.Diff(tt.want, lines); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

// A world-writable program would let any local user run code as the server.
func TestWarnOfOpenProgram(t *testing.T) {
	program := filepath.Join(t.TempDir(), "check-app")
	if err := os.WriteFile(program, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	for mode, warnings := range map[os.FileMode]int{0o755: 0, 0o757: 1} {
		if err := os.Chmod(program, mode); err != nil {
			t.Fatal(err)
		}
		got, err := loadWith(t, map[string]string{"geodns.yaml": "checks: {app: {command: [" + program + "]}}"})
		if err != nil || len(got.Warnings) != warnings {
			t.Errorf("mode %o: %v, %v", mode, got, err)
		}
	}
}

// The store need not exist as long as it can be created. The default path is never an error.
func TestStore(t *testing.T) {
	for _, text := range []string{"", `store: ""`, "store: geodns.db", "store: a/b/c/geodns.db", "store: there.db"} {
		if got, err := loadWith(t, map[string]string{"geodns.yaml": text, "there.db": ""}); err != nil {
			t.Errorf("Load(%q) = %v, %v; want no error", text, got, err)
		}
	}
}

// A path that the current user cannot write is an error. A path that the user cannot inspect is
// left for the server to check.
func TestStoreOfOthers(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "closed", "inside"), 0o755); err != nil {
		t.Fatal(err)
	}
	for path, mode := range map[string]os.FileMode{filepath.Dir(dir): 0o755, dir: 0o555, filepath.Join(dir, "closed"): 0} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { _ = os.Chmod(filepath.Join(dir, "closed"), 0o700); _ = os.Chmod(dir, 0o700) })
	tests := []struct{ store, want string }{
		{"geodns.db", ""}, // the directory exists
		{"state/deeper/geodns.db", "state/deeper: directory does not exist and cannot be created in " + dir + " (permission denied)"},
		{"closed/inside/geodns.db", ""},
		{"closed/state/geodns.db", ""},
	}
	for _, tt := range tests {
		var err error
		asNobody(t, func() { _, err = parseAndCheckStore(filepath.Join(dir, tt.store)) })
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: error %v, want %q", tt.store, err, tt.want)
		}
	}
}

func parseAndCheckStore(file string) (*Config, error) {
	c, r := parse("geodns.yaml", []byte("store: "+file))
	r.checkStore(c.Store)
	return r.finish(c)
}

// asNobody calls f without root privileges. The unprivileged thread exits with its goroutine.
func asNobody(t *testing.T, f func()) {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		const nobody = 65534
		if os.Getuid() == 0 {
			if _, _, errno := syscall.RawSyscall(unix.SYS_SETRESUID, nobody, nobody, nobody); errno != 0 {
				done <- errno
				return
			}
		}
		f()
		done <- nil
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
