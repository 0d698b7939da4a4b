package process

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

func newLoneServer(t *testing.T, settings ...string) *harness.Machine {
	t.Parallel()
	m := harness.NewMachine(t, "ns1", target.Binary)
	m.Set(append(m.LocalSettings(), fmt.Sprintf("listen: [%q]", harness.FreePort(t)), `http: ""`)...)
	m.Set(settings...)
	m.Write("zones/example.org.zone", "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 1209600 60\n@ NS ns1\nns1 A 127.0.0.1\n")
	return m
}

func TestStartAndUpgradeWithStuckLog(t *testing.T) {
	m := newLoneServer(t)
	pipe := m.AttachLogPipe()
	pipe.Stall()
	m.Launch()
	harness.Await(t, "the server takes commands", func() bool {
		_, err := m.Get("status")
		return err == nil
	})
	m.MustRun("upgrade")
	must(t, m.AwaitExit())
	pipe.Resume()
	m.AwaitLog("server-started")
}

func TestFailedStartExitsWithAnyLog(t *testing.T) {
	m := newLoneServer(t, "no-such-key: 1")
	pipe := m.AttachLogPipe()
	expectExit := func(log string) {
		m.Launch()
		err := m.AwaitExit()
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != exitConfig {
			t.Fatalf("with a %s log, the start ended with %v, want the exit code %d", log, err, exitConfig)
		}
	}
	expectExit("working")
	m.AwaitLog("no-such-key")
	pipe.Stall()
	expectExit("stuck")
	pipe.Close()
	expectExit("closed")
}

// exitConfig is the exit code for an invalid configuration.
const exitConfig = 78

func TestLostLinesAreReported(t *testing.T) {
	address := harness.FreePort(t)
	m := newLoneServer(t, fmt.Sprintf("http: %q", address))
	m.Start()
	repair := m.FailWrites()
	m.Signal(syscall.SIGHUP)
	counted := regexp.MustCompile(`\ngeodns_log_lines_lost_total [1-9]`)
	harness.Await(t, "the metric counts lost lines", func() bool {
		response, err := http.Get(fmt.Sprintf("http://%s/metrics", address))
		must(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return err == nil && counted.Match(body)
	})
	repair()
	m.Signal(syscall.SIGHUP)
	m.AwaitLog("log-lines-lost")
}

func TestJournalGetsPriorities(t *testing.T) {
	needs.Programs(t, "stat")
	m := newLoneServer(t)
	m.Launcher = []string{"sh", "-c", `export JOURNAL_STREAM=$(stat -Lc %d:%i /dev/stderr); exec "$@"`, "sh"}
	m.Start()
	m.Stop()
	if got := m.Log(); !regexp.MustCompile(`(?m)^<6>\{.*server-stopped`).MatchString(got) {
		t.Errorf("the log is\n%s\nwant server-stopped with the priority <6>", got)
	}
}

func TestChildrenKeepSIGPIPE(t *testing.T) {
	m := newLoneServer(t)
	m.Write("tell", "#!/bin/sh\ngrep SigIgn /proc/self/status >"+m.Path("ignored")+"\n")
	m.Set(fmt.Sprintf("notifications: {receivers: [{name: script, command: [/bin/sh, %q]}]}", m.Path("tell")))
	m.Start()
	m.MustRun("notifications", "test")
	got := m.Read("ignored")
	mask, err := strconv.ParseUint(strings.TrimSpace(strings.TrimPrefix(got, "SigIgn:")), 16, 64)
	if err != nil || mask&(1<<(syscall.SIGPIPE-1)) != 0 {
		t.Errorf("a receiver's program has %q (%v), want SIGPIPE not ignored", got, err)
	}
}

func TestOtherCommandsEndQuietlyInAPipe(t *testing.T) {
	reader, writer, err := os.Pipe()
	must(t, err)
	defer writer.Close()
	must(t, reader.Close())
	var stderr strings.Builder
	cmd := exec.Command(target.Binary, "schema")
	cmd.Stdout = writer
	cmd.Stderr = &stderr
	err = cmd.Run()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGPIPE || stderr.Len() > 0 {
		t.Errorf("geodns schema ended with %v and printed %q, want SIGPIPE and no message", err, &stderr)
	}
}
