package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// explainedOnTerminal runs geodns explain with a pseudo-terminal as its output.
func explainedOnTerminal(t *testing.T, args ...string) string {
	t.Helper()
	return runOnTerminal(t, append([]string{"explain"}, args...)...)
}

func runOnTerminal(t *testing.T, args ...string) string {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_WRONLY|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer terminal.Close()
		run(args, terminal, terminal)
	}()
	text, _ := io.ReadAll(screen) // reading ends with EIO when the terminal is closed
	return string(text)
}

// A terminal gets the steps only with --long. A pipe always gets them.
func TestExplainIsShortOnATerminal(t *testing.T) {
	s := steeredSite(t)
	args := []string{"www.s.example", "A", "--client", "10.2.0.1", "--socket", filepath.Join(s.dir, "run/control.sock")}
	piped, _, _ := explained(t, args...)
	for _, tt := range []struct {
		how, text string
		steps     bool
	}{
		{"on a terminal", explainedOnTerminal(t, args...), false},
		{"on a terminal with --long", explainedOnTerminal(t, append(args, "--long")...), true},
		{"in a pipe", piped, true},
	} {
		answered := strings.Contains(tt.text, "This client gets nyc") && strings.Contains(tt.text, "A 198.51.100.10")
		if !answered || strings.Contains(tt.text, "members") != tt.steps {
			t.Errorf("%s, explain printed:\n%s\nwant the answer nyc, and the steps: %v", tt.how, tt.text, tt.steps)
		}
	}
}
