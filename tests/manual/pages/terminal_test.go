package pages

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// terminal is a shell in which a test types what a document shows.
type terminal struct {
	t     *testing.T
	in    io.Writer
	pipe  *os.File
	out   *bufio.Reader
	group int
	// patient is set once a server was started in the background. From then on queries are retried,
	// because a reader is slower than the test.
	patient bool
}

// newHome returns a directory whose path is short enough for Unix sockets.
func newHome(t *testing.T) string {
	dir, err := os.MkdirTemp("", "home")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// openTerminal starts a shell in dir. All its processes end with the test.
func openTerminal(t *testing.T, dir string, env ...string) *terminal {
	// Without a terminal, curl would print a progress meter.
	must(t, os.WriteFile(filepath.Join(dir, ".curlrc"), []byte("silent\nnoproxy = *\n"), 0o644))
	cmd := exec.Command("bash")
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = slices.Concat(cmd.Environ(), env, []string{"CURL_HOME=" + dir, "TMPDIR=" + newHome(t), "MAKEFLAGS="})
	in, err := cmd.StdinPipe()
	must(t, err)
	r, w, err := os.Pipe()
	must(t, err)
	defer w.Close()
	cmd.Stdout, cmd.Stderr = w, w
	must(t, cmd.Start())
	term := &terminal{t: t, in: in, pipe: r, out: bufio.NewReader(r), group: cmd.Process.Pid}
	t.Cleanup(func() {
		term.end(syscall.SIGKILL)
		_, _ = cmd.Wait(), r.Close()
	})
	return term
}

// end signals all the terminal's processes, and waits until they have exited. The end of their
// output is not enough: a dying process may close it before its sockets and locks.
func (term *terminal) end(signal syscall.Signal) {
	_ = syscall.Kill(-term.group, signal)
	_, _ = io.Copy(io.Discard, term.out)
	if err := harness.AwaitGroup(term.group); err != nil {
		term.t.Error(err)
	}
}

const exitMark = "exit code of the command: "

// start types a command, and returns the output before the mark and the rest of the mark's line.
func (term *terminal) start(command, mark string) (before, after string) {
	term.t.Helper()
	fmt.Fprintf(term.in, "%s\necho %q$?\n", command, exitMark)
	return term.read(mark)
}

func (term *terminal) read(mark string) (before, after string) {
	term.t.Helper()
	must(term.t, term.pipe.SetReadDeadline(time.Now().Add(6*time.Minute))) // make may compile everything
	for {
		line, err := term.out.ReadString('\n')
		head, tail, found := strings.Cut(line, mark)
		if before += head; found {
			return before, strings.TrimSpace(tail)
		}
		if err != nil || strings.Contains(line, exitMark) {
			term.t.Fatalf("expected %q (%v), but got\n%s", mark, err, before)
		}
	}
}

// expect runs a command and compares its output. It must succeed unless all its output is shown.
func (term *terminal) expect(command, want string) {
	term.t.Helper()
	retry := term.patient && regexp.MustCompile(`^(dig|curl|geodns status) `).MatchString(command)
	term.patient = term.patient || strings.HasSuffix(command, "&")
	var got, code string
	var passed bool
	harness.Within(time.Minute, 250*time.Millisecond, func() bool {
		got, code = term.start(command, exitMark)
		passed = matches(got, want) && (code == "0" || want != "" && !strings.Contains(want, "..."))
		return passed || !retry
	})
	if !passed {
		term.t.Fatalf("$ %s\nexits with %s and prints\n%s\nbut should print\n%s", command, code, got, want)
	}
}

// refuses runs a command that must fail with a message that matches a pattern.
func (term *terminal) refuses(command, pattern string) {
	term.t.Helper()
	if got, code := term.start(command, exitMark); code == "0" || !regexp.MustCompile(pattern).MatchString(got) {
		term.t.Fatalf("$ %s\nexits with %s and prints\n%s\nbut should fail with %q", command, code, got, pattern)
	}
}

// follow runs a transcript, which must have at least the given number of commands.
func (term *terminal) follow(transcript string, least int) {
	term.t.Helper()
	steps := strings.Split("\n"+transcript, "\n$ ")[1:]
	if len(steps) < least {
		term.t.Fatalf("found %d commands, want %d: has the format changed?", len(steps), least)
	}
	for _, step := range steps {
		command, output, _ := strings.Cut(step, "\n")
		if text, rest, ok := strings.Cut(step, "\nEND"); ok {
			command, output = text+"\nEND", rest
		}
		if strings.Contains(command, "@::1") && !isFree("[::1]:0") {
			term.t.Logf("this machine has no IPv6, which %q needs", command)
			continue
		}
		term.expect(command, strings.TrimSpace(output))
	}
}

// matches compares output in any order of lines. A line "..." in want allows additional lines.
func matches(got, want string) bool {
	have, need := normalise(got), normalise(want)
	if !slices.Contains(need, "...") {
		return slices.Equal(have, need)
	}
	return !slices.ContainsFunc(need, func(line string) bool { return line != "..." && !slices.Contains(have, line) })
}

// normalise returns the output as sorted lines, without message IDs and times.
func normalise(output string) (lines []string) {
	varying := regexp.MustCompile(`\bid: \d+|until [-\d :]+ \(in .*\)`)
	for line := range strings.Lines(varying.ReplaceAllString(output, "N")) {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	slices.Sort(lines)
	return lines
}

func isFree(address string) bool {
	l, err := net.Listen("tcp", address)
	return err == nil && l.Close() == nil
}
