package probe

import (
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
)

var agentTests = []struct {
	line   string
	ok     bool
	weight int
	drain  bool
	says   string
}{
	{"up\n", true, -1, false, "reported up"},
	{"ready\r\n", true, -1, false, "ready"},
	{"UP 75%\n", true, 75, false, "UP 75%"},
	{"up ready,\t50% maxconn:30\n", true, 50, false, "50%"},
	{"150%\n", true, 150, false, "150%"},
	{"0%\n", true, 0, true, "0%"},
	{"drain\n", true, -1, true, "drain"},
	{"up drain 10% # maintenance at ten\n", true, 10, true, "up drain 10%: maintenance at ten"},
	{"down\n", false, -1, false, "reported down"},
	{"down#disk full\n", false, -1, false, "reported down: disk full"},
	{"fail\n", false, -1, false, "fail"},
	{"stopped\n", false, -1, false, "stopped"},
	{"maint\n", false, -1, false, "maint"},
	{"ready down\n", false, -1, false, "down"},
	{"up\nand 10 GB more", true, -1, false, "up"},
	{"up", true, -1, false, "up"},
	{"maxconn:30\n", true, -1, false, "maxconn:30"},
	{"Weight:75%\n", true, 75, false, "75%"},
	{"up weight:0\n", true, 0, true, "weight:0"},
	{"weight:0%\n", true, 0, true, "weight:0%"},
	{"weight:1\n", true, -1, false, "weight:1 (weight ignored"},
	{"7.5%\n", true, -1, false, "7.5% (weight ignored"},
	{"down up\n", true, -1, false, "up"},
	{"down for repair, back up at 14:00\n", false, -1, false, "down"},
	{"maint until the disk is ready\n", false, -1, false, "maint"},
	{"drain until ready\n", true, -1, true, "drain"},
	{"hello up\n", true, -1, false, "up"},
	{"up,down\n", false, -1, false, "down"},
	{"maint up\n", false, -1, false, "maint"},
	{"maint ready\n", true, -1, false, "ready"},
	{"drain ready\n", true, -1, false, "ready"},
	{"maint drain\n", true, -1, true, "drain"},
	{"0% weight:50%\n", true, 50, false, "50%"},
	{"%\n", false, -1, false, "unrecognised status"},
	{"-5%\n", false, -1, false, "unrecognised status"},
	{"99999%\n", true, maxWeight, false, "99999%"},
	{"\x1b[2Jhello\n", false, -1, false, `unrecognised status "\x1b[2Jhello"`},
}

func TestAgentLineIsLimited(t *testing.T) {
	to := target(t, serve(t, loopback4, func(c net.Conn) { c.Write(make([]byte, 4096)) }), "type=agent")
	to.Reached = limittest.Expect(t, limit.ProbeData)
	if res := ask(t, to, plenty); res.OK {
		t.Errorf("probing an agent that sends 4096 bytes = %+v, want a failure", res)
	}
}

func TestAgent(t *testing.T) {
	for _, at := range loopbacks(t) {
		for _, tt := range agentTests {
			ap := serve(t, at, func(c net.Conn) { io.WriteString(c, tt.line) })
			res := ask(t, target(t, ap, "type=agent"), plenty)
			if res.OK != tt.ok || res.Weight != tt.weight || res.Drain != tt.drain || !strings.Contains(res.Reason, tt.says) {
				t.Errorf("agent line %q gives %+v, want OK %t, weight %d, drain %t and reason %q", tt.line, res, tt.ok, tt.weight, tt.drain, tt.says)
			}
		}
		ap := serve(t, at, func(c net.Conn) { io.WriteString(c, strings.Repeat("up ", 1000)) })
		wantFail(t, ask(t, target(t, ap, "type=agent"), plenty), "more than 1024 bytes")
		ap = serve(t, at, func(c net.Conn) {})
		wantFail(t, ask(t, target(t, ap, "type=agent"), plenty), "connection closed")
		for _, line := range []string{"\n", " # nothing new\n"} {
			ap = serve(t, at, func(c net.Conn) { io.WriteString(c, line) })
			wantOK(t, ask(t, target(t, ap, "type=agent"), plenty), "reported nothing")
		}
	}
}

func TestFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "state")
	to := target(t, netip.AddrPortFrom(loopback4, 0), "type=file; use=state")
	to.Entry = &Entry{Name: "state", File: name}
	wantFail(t, ask(t, to, plenty), "the status file does not exist")
	for _, tt := range agentTests {
		if !isAgentLine(firstWord.FindString(tt.line)) {
			continue // in a file, such a word names a node: see TestFileOfStates
		}
		if err := os.WriteFile(name, []byte(tt.line), 0o600); err != nil {
			t.Fatal(err)
		}
		res := ask(t, to, plenty)
		if res.OK != tt.ok || res.Weight != tt.weight || res.Drain != tt.drain || !strings.Contains(res.Reason, tt.says) || res.Local {
			t.Errorf("status file %q gives %+v, want OK %t, weight %d, drain %t and reason %q", tt.line, res, tt.ok, tt.weight, tt.drain, tt.says)
		}
	}
	for _, text := range []string{"", " \n\n", "\nup\n", "up" + strings.Repeat("\nmore", 10000)} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		wantOK(t, ask(t, to, plenty), "file")
	}
	// A comment must not hide the status below it.
	if err := os.WriteFile(name, []byte("# state\ndown\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFail(t, ask(t, to, plenty), "status file")
}

// Regression: when nodes that share a file were probed concurrently, all but one failed because a
// read was already in progress.
func TestFileShared(t *testing.T) {
	to := target(t, netip.AddrPortFrom(loopback4, 0), "type=file; use=state")
	f := &fileRead{done: make(chan struct{}), text: "up\n"}
	to.Entry = &Entry{Name: "state", File: "/nowhere", reading: f}
	time.AfterFunc(time.Millisecond, func() { close(f.done) })
	wantOK(t, ask(t, to, plenty), "status file: reported up")
}

// Anything other than a regular file causes a local failure and never blocks.
func TestFileOdd(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{pipe, t.TempDir(), "/dev/zero", ""} {
		to := target(t, netip.AddrPortFrom(loopback4, 0), "type=file; use=state")
		to.Entry = &Entry{Name: "state", File: name}
		res := ask(t, to, plenty)
		wantFail(t, res, "file")
		if !res.Local {
			t.Errorf("status file %s gives %+v, want a local failure", name, res)
		}
	}
	to := target(t, netip.AddrPortFrom(loopback4, 0), "type=file; use=state")
	to.Entry = &Entry{Name: "state", File: pipe}
	to.Entry.reading = &fileRead{done: make(chan struct{})}
	if res := ask(t, to, little); !res.Local || !strings.Contains(res.Reason, "timed out reading the status file") {
		t.Errorf("a status file that blocks gives %+v, want a local timeout", res)
	}
}
