package probe

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
)

// plugin is the entry point when the test binary runs as a plugin.
func plugin(args []string) {
	switch args[0] {
	case "exit":
		code, _ := strconv.Atoi(args[1])
		fmt.Print(args[2])
		syscall.Exit(code) // under -cover, os.Exit would add a warning to the output
	case "env":
		fmt.Println(strings.Join(os.Environ(), " "))
	case "flood":
		for {
			if _, err := os.Stdout.Write(make([]byte, 1<<16)); err != nil {
				os.Exit(2)
			}
		}
	case "children", "orphans", "daemon":
		cmd := exec.Command(os.Args[0], "plugin", "sleep")
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if args[0] == "daemon" {
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		}
		if err := cmd.Start(); err != nil {
			os.Exit(3)
		}
		fmt.Println("started")
		os.WriteFile(args[1], []byte(strconv.Itoa(cmd.Process.Pid)), 0o600)
		if args[0] == "children" {
			cmd.Wait()
		}
	case "sleep":
		time.Sleep(time.Minute)
	case "signal":
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
}

func command(t *testing.T, args ...string) Target {
	t.Helper()
	to := target(t, netip.AddrPortFrom(loopback4, 0), "type=exec; use=app")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	to.Entry = &Entry{Name: "app", Command: append([]string{self, "plugin"}, args...)}
	return to
}

func TestExec(t *testing.T) {
	tests := []struct {
		code   int
		output string
		ok     bool
		says   string
	}{
		{0, "PING OK - 0% loss|rta=1ms\nmore", true, "OK: PING OK - 0% loss"},
		{0, "", true, "OK"},
		{1, "load is high", true, "warning: load is high"},
		{2, "\n no answer \n", false, "critical: no answer"},
		{3, "usage", false, "unknown: usage"},
		{127, "not found", false, "exit code 127: not found"},
	}
	for _, tt := range tests {
		res := ask(t, command(t, "exit", strconv.Itoa(tt.code), tt.output), plenty)
		if res.OK != tt.ok || res.Reason != tt.says || res.Local {
			t.Errorf("exit code %d with output %q gives %+v, want OK %t and reason %q", tt.code, tt.output, res, tt.ok, tt.says)
		}
	}
	// Regression: the command ran with the secrets in env for any address that a zone listed.
	elsewhere := command(t, "exit", "0", "")
	elsewhere.Entry.Networks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	if res := ask(t, elsewhere, plenty); !res.Local || !strings.Contains(res.Reason, "does not allow running its command for 127.0.0.1") {
		t.Errorf("a command for an address outside the entry's networks gives %+v, want a local refusal", res)
	}
	wantFail(t, ask(t, command(t, "signal"), plenty), "signal: killed")
	wantFail(t, ask(t, command(t, "flood"), plenty), "")
	wantFail(t, ask(t, command(t, "sleep"), little), "ms while waiting for the program")
}

// The program receives the target's details but none of the server's environment.
func TestExecEnvironment(t *testing.T) {
	t.Setenv("GEODNS_SECRET", "secret")
	to := command(t, "env")
	to.Addr = netip.MustParseAddr("2001:db8::1")
	to.Entry.Name = "a"
	ctx := t.Context()
	env := strings.Join(begin(ctx, to, false).environment(to.Entry), " ")
	if want := "GEODNS_ADDR=2001:db8::1 GEODNS_FAMILY=6 GEODNS_CHECK=a"; !strings.HasSuffix(env, want) {
		t.Errorf("%q, want %q at the end", env, want)
	}
	to.Addr = loopback4
	res := ask(t, to, plenty)
	wantOK(t, res, "PATH=")
	for _, want := range []string{"GEODNS_ADDR=127.0.0.1", "GEODNS_FAMILY=4", "GEODNS_CHECK=a", "GEODNS_TIMEOUT="} {
		if !strings.Contains(res.Reason, want) {
			t.Errorf("%q lacks %s", res.Reason, want)
		}
	}
	if strings.Contains(res.Reason, "secret") {
		t.Errorf("the command inherited a secret from the environment: %s", res.Reason)
	}
}

// The whole process group is killed when the probe ends, whether it times out or succeeds.
func TestExecGroup(t *testing.T) {
	for _, kind := range []string{"children", "orphans"} {
		file := filepath.Join(t.TempDir(), "pid")
		ctx, cancel := context.WithTimeout(t.Context(), plenty)
		to, done := command(t, kind, file), make(chan Result)
		go func() { done <- Probe(ctx, to) }()
		if kind == "children" {
			eventually(func() bool { pid, _ := os.ReadFile(file); return len(pid) > 0 })
			cancel()
		}
		res := <-done
		cancel()
		// On a busy machine, the probe may give up on the killed program and its output.
		if res.OK != (kind == "orphans") || !strings.Contains(res.Reason, "started") && !strings.Contains(res.Reason, "can't be killed") {
			t.Errorf("%s: Probe = %+v, want the program's output, and success only for orphans", kind, res)
		}
		if pid := readPid(t, file); !eventually(func() bool { return gone(pid) }) {
			t.Errorf("%s: process %d still runs", kind, pid)
			syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// Regression: the output was lost if its reader was not scheduled before the deadline.
func TestExecOutputReadLate(t *testing.T) {
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	in.WriteString("fine")
	in.Close()
	out.SetReadDeadline(time.Now())
	if got := output(out); got != "fine" {
		t.Errorf("the output is %q", got)
	}
}

// A child that left the group and holds the pipe does not hold up the probe.
func TestExecDaemon(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pid")
	res := ask(t, command(t, "daemon", file), plenty)
	defer syscall.Kill(readPid(t, file), syscall.SIGKILL)
	wantOK(t, res, "OK: started")
}

func readPid(t *testing.T, file string) int {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(string(data))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// gone reports whether a process has ended, reaped or not.
func gone(pid int) bool {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return true
	}
	_, rest, _ := strings.Cut(string(data), ") ")
	return strings.HasPrefix(rest, "Z")
}

func TestExecWrong(t *testing.T) {
	dir := t.TempDir()
	for _, cmd := range [][]string{nil, {"true"}, {filepath.Join(dir, "none")}, {dir}} {
		to := command(t)
		to.Entry.Command = cmd
		res := ask(t, to, plenty)
		wantFail(t, res, "on this machine")
		if !res.Local {
			t.Errorf("command %q gives %+v, want a local failure", cmd, res)
		}
	}
	to := command(t, "exit", "0", "")
	to.Reached = limittest.Expect(t, limit.ProbeProcesses)
	to.Entry.running.Store(MaxRunning)
	wantFail(t, ask(t, to, plenty), "still running")
}
