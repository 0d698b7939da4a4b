// Package terminal types commands into a shell, as a reader of the manual would, and compares their output.
package terminal

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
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

// Terminal is a shell in which a test types what a document shows.
type Terminal struct {
	T     *testing.T
	In    io.Writer
	pipe  *os.File
	out   *bufio.Reader
	Group int // the process group
	// Patient is set once a server was started in the background. From then on queries are retried,
	// because a reader is slower than the test.
	Patient bool
}

// NewHome returns a directory whose path is short enough for Unix sockets.
func NewHome(t *testing.T) string {
	dir, err := os.MkdirTemp("", "home")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Open starts a shell in dir. All its processes end with the test.
func Open(t *testing.T, dir string, env ...string) *Terminal {
	// Without a terminal, curl would print a progress meter.
	must(t, os.WriteFile(filepath.Join(dir, ".curlrc"), []byte("silent\nnoproxy = *\n"), 0o644))
	cmd := exec.Command("bash")
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = slices.Concat(cmd.Environ(), env, []string{"CURL_HOME=" + dir, "TMPDIR=" + NewHome(t), "MAKEFLAGS="})
	in, err := cmd.StdinPipe()
	must(t, err)
	r, w, err := os.Pipe()
	must(t, err)
	defer w.Close()
	cmd.Stdout, cmd.Stderr = w, w
	must(t, cmd.Start())
	term := &Terminal{T: t, In: in, pipe: r, out: bufio.NewReader(r), Group: cmd.Process.Pid}
	t.Cleanup(func() {
		term.End(syscall.SIGKILL)
		_, _ = cmd.Wait(), r.Close()
	})
	return term
}

// End signals all the terminal's processes, and waits until they have exited. The end of their
// output is not enough: a dying process may close it before its sockets and locks.
func (term *Terminal) End(signal syscall.Signal) {
	_ = syscall.Kill(-term.Group, signal)
	_, _ = io.Copy(io.Discard, term.out)
	if err := harness.AwaitGroup(term.Group); err != nil {
		term.T.Error(err)
	}
}

// ExitMark follows the output of each command, and precedes its exit code.
const ExitMark = "exit code of the command: "

// Start types a command, and returns the output before the mark and the rest of the mark's line.
func (term *Terminal) Start(command, mark string) (before, after string) {
	term.T.Helper()
	fmt.Fprintf(term.In, "%s\necho %q$?\n", command, ExitMark)
	return term.Read(mark)
}

// Read continues after Start, up to another mark.
func (term *Terminal) Read(mark string) (before, after string) {
	term.T.Helper()
	must(term.T, term.pipe.SetReadDeadline(time.Now().Add(6*time.Minute))) // make may compile everything
	for {
		line, err := term.out.ReadString('\n')
		head, tail, found := strings.Cut(line, mark)
		if before += head; found {
			return before, strings.TrimSpace(tail)
		}
		if err != nil || strings.Contains(line, ExitMark) {
			term.T.Fatalf("expected %q (%v), but got\n%s", mark, err, before)
		}
	}
}

// Expect runs a command and compares its output. It must succeed unless all its output is shown.
func (term *Terminal) Expect(command, want string) {
	term.T.Helper()
	retry := term.Patient && regexp.MustCompile(`^(dig|curl|geodns status) `).MatchString(command)
	term.Patient = term.Patient || strings.HasSuffix(command, "&")
	var got, code string
	var passed bool
	harness.Within(time.Minute, 250*time.Millisecond, func() bool {
		got, code = term.Start(command, ExitMark)
		passed = Matches(got, want) && (code == "0" || want != "" && !strings.Contains(want, "..."))
		return passed || !retry
	})
	if !passed {
		term.T.Fatalf("$ %s\nexits with %s and prints\n%s\nbut should print\n%s", command, code, got, want)
	}
}

// Refuses runs a command that must fail with a message that matches a pattern.
func (term *Terminal) Refuses(command, pattern string) {
	term.T.Helper()
	if got, code := term.Start(command, ExitMark); code == "0" || !regexp.MustCompile(pattern).MatchString(got) {
		term.T.Fatalf("$ %s\nexits with %s and prints\n%s\nbut should fail with %q", command, code, got, pattern)
	}
}

// Follow runs a transcript, which must have at least the given number of commands.
func (term *Terminal) Follow(transcript string, least int) {
	term.T.Helper()
	steps := strings.Split("\n"+transcript, "\n$ ")[1:]
	if len(steps) < least {
		term.T.Fatalf("found %d commands, want %d: has the format changed?", len(steps), least)
	}
	for _, step := range steps {
		command, output, _ := strings.Cut(step, "\n")
		if text, rest, ok := strings.Cut(step, "\nEND"); ok {
			command, output = text+"\nEND", rest
		}
		if strings.Contains(command, "@::1") && !IsFree("[::1]:0") {
			term.T.Logf("this machine has no IPv6, which %q needs", command)
			continue
		}
		term.Expect(command, strings.TrimSpace(output))
	}
}

// Matches compares output in any order of lines. A line "..." in want allows additional lines.
func Matches(got, want string) bool {
	have, need := Normalise(got), Normalise(want)
	if !slices.Contains(need, "...") {
		return slices.Equal(have, need)
	}
	return !slices.ContainsFunc(need, func(line string) bool { return line != "..." && !slices.Contains(have, line) })
}

// Normalise returns the output as sorted lines, without message IDs and times.
func Normalise(output string) (lines []string) {
	varying := regexp.MustCompile(`\bid: \d+|until [-\d :]+ \(in .*\)`)
	for line := range strings.Lines(varying.ReplaceAllString(output, "N")) {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	slices.Sort(lines)
	return lines
}

// IsFree reports whether a server could listen on a TCP address.
func IsFree(address string) bool {
	l, err := net.Listen("tcp", address)
	return err == nil && l.Close() == nil
}

// WithBinary makes a test parallel, and returns a function that opens terminals in a directory
// with only bin/geodns in it.
func WithBinary(t *testing.T, target harness.Target) func() *Terminal {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has these commands")
	}
	t.Parallel()
	must(t, harness.NoteSources())
	dir := NewHome(t)
	must(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	must(t, os.Symlink(target.Binary, filepath.Join(dir, "bin", "geodns")))
	return func() *Terminal { return Open(t, dir, "XDG_CACHE_HOME="+dir) }
}

// FreePorts maps the ports in the documents to free ones. They are below the range of
// harness.FreePort, which could otherwise hand one out before its server has started.
func FreePorts(t *testing.T) *strings.Replacer {
	for {
		// Holding the first port of a block reserves the block against parallel tests.
		base := 6000 + 4*rand.IntN(300)
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base))
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = l.Close() })
		var pairs []string
		free := true
		for shown, offset := range map[string]int{"5353": 1, "8053": 2701, "8054": 2702, "5301": 3, "8001": 2703, "8002": 2704} {
			pairs = append(pairs, shown, fmt.Sprint(base+offset))
			free = free && IsFree(fmt.Sprint(":", base+offset))
		}
		if free {
			return strings.NewReplacer(pairs...)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// EndOfTour ends the text that geodns demo prints when it is ready.
const EndOfTour = "Ctrl-C ends the demo."
