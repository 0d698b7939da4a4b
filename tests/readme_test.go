package tests

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// TestReadme follows the README's quick start (make, make run and the sample session) and compares
// the output. It does the same for the examples in docs/steering.md. Record order and message IDs
// are ignored.
func TestReadme(t *testing.T) {
	port := unusedPort(t)
	// Start without a store, like a new user, so that earlier runs do not affect the answers.
	for _, file := range []string{"../run/geodns.db", "../run/geodns.db.serials"} {
		if err := os.Remove(file); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
	}
	makeRun(t, port)
	t.Run("samples.md", func(t *testing.T) { runSession(t, "../docs/samples.md", port, 11) })
	t.Run("steering.md", func(t *testing.T) { runSession(t, "../docs/steering.md", port, 30) })
	// Last, because its drain raises a serial.
	t.Run("README.md", func(t *testing.T) { runSession(t, "../README.md", port, 6) })
}

// runSession runs a document's commands. least is the minimum number expected.
func runSession(t *testing.T, file string, port, least int) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	session := sessions(string(text))
	if len(session) < least {
		t.Fatalf("%s has %d commands: has its form changed?", file, len(session))
	}
	for _, c := range session {
		command := strings.ReplaceAll(c.command, "-p 5353", fmt.Sprintf("-p %d", port))
		if strings.Contains(command, "@::1") && !hasIPv6() {
			t.Logf("this machine has no IPv6, which %q needs", c.command)
			continue
		}
		cmd := exec.Command("bash", "-c", command)
		cmd.Dir = ".."
		out, _ := cmd.CombinedOutput() // check is expected to fail; its output shows it
		if got, want := comparable(string(out)), comparable(c.output); !slices.Equal(got, want) {
			t.Errorf("$ %s\nprints\n%s\nbut %s shows\n%s", c.command, out, file, c.output)
		}
	}
}

// makeRun runs "make run" until the test ends.
func makeRun(t *testing.T, port int) {
	cmd := exec.Command("make", "run", fmt.Sprintf("PORT=%d", port))
	cmd.Dir = ".."
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
		_ = cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	client := &dns.Client{Timeout: 100 * time.Millisecond}
	question := new(dns.Msg).SetQuestion("cluster.example.", dns.TypeSOA)
	for end := time.Now().Add(6 * time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if r, _, err := client.Exchange(question, fmt.Sprintf("127.0.0.1:%d", port)); err == nil && len(r.Answer) == 1 {
			return
		}
	}
	t.Fatal("make run does not answer")
}

// step is a command in a document and its expected output.
type step struct{ command, output string }

// sessions finds the commands in a document's console blocks.
func sessions(text string) (steps []step) {
	inside := false
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, "```"):
			inside = strings.HasPrefix(line, "```console")
		case inside && strings.HasPrefix(line, "$ "):
			steps = append(steps, step{command: strings.TrimSpace(line[2:])})
		case inside && len(steps) > 0:
			steps[len(steps)-1].output += line
		}
	}
	return steps
}

var messageID = regexp.MustCompile(`\bid: \d+`)

// comparable returns the output as sorted lines, without the parts that vary between runs.
func comparable(output string) (lines []string) {
	for line := range strings.Lines(messageID.ReplaceAllString(output, "id: N")) {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	slices.Sort(lines)
	return lines
}

func hasIPv6() bool {
	c, err := net.ListenPacket("udp6", "[::1]:0")
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

func unusedPort(t *testing.T) int {
	// Choose a port below the ephemeral range whose HTTP port (see the Makefile) is also free.
	for {
		port := 20_000 + rand.IntN(5_000)
		a, err := net.Listen("tcp4", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			continue
		}
		b, err := net.Listen("tcp4", fmt.Sprintf("127.0.0.1:%d", port+2700))
		if a.Close(); err == nil {
			b.Close()
			return port
		}
	}
}
