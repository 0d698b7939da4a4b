package process

import (
	"debug/buildinfo"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// Another process's slack can be read only with privileges, so a command that the server runs reports what it inherits.
func TestTimersAreRelaxed(t *testing.T) {
	skipWithCgo(t)
	m := newLoneServer(t, `notifications: {receivers: [{name: slack, command: [/bin/sh, -c, "cat /proc/self/timerslack_ns >&2; false"]}]}`)
	m.Start()
	for _, after := range []string{"start", "upgrade"} {
		if after == "upgrade" {
			m.MustRun("upgrade")
			must(t, m.AwaitExit())
		}
		out, err := m.Run("notifications", "test")
		if got := fmt.Sprint(out, err); !strings.Contains(got, "(4000000)") {
			t.Errorf("after the %s, got %q, want a slack of 4000000 ns", after, got)
		}
	}
}

func TestSandboxMayRefuseTimerSlack(t *testing.T) {
	skipWithCgo(t)
	needs.Programs(t, "strace")
	m := newLoneServer(t)
	m.Launcher = []string{"strace", "-D", "-f", "-o", m.Path("trace"), "-e", "trace=prctl", "-e", "inject=prctl:error=EPERM"}
	m.Start()
	harness.Await(t, "the call was refused", func() bool { return strings.Contains(m.Read("trace"), "PR_SET_TIMERSLACK") })
	if got := m.MustRun("status"); !strings.Contains(got, "serving") {
		t.Errorf("the status is %q, want a server that is serving", got)
	}
}

// skipWithCgo skips for builds such as that of the race detector, which cannot make a call in all threads.
func skipWithCgo(t *testing.T) {
	info, err := buildinfo.ReadFile(target.Binary)
	must(t, err)
	if slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}) {
		t.Skip("needs geodns built without cgo")
	}
}
