package process

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestNotify(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	var logged bytes.Buffer
	m := Manager{Log: slog.New(slog.NewTextHandler(&logged, nil))}
	receive := func() string {
		buf := make([]byte, 512)
		size, err := conn.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		return string(buf[:size])
	}

	m.Ready("3 zones\nSTOPPING=1")
	if got, want := receive(), "READY=1\nSTATUS=3 zones STOPPING=1"; got != want {
		t.Errorf("ready sent %q, want %q", got, want)
	}
	m.Waiting("for the store\nREADY=1")
	if got, want := receive(), "STATUS=for the store READY=1"; got != want {
		t.Errorf("waiting sent %q, want %q", got, want)
	}
	m.Reloading()
	var usec int64
	if got := receive(); !scans(got, "RELOADING=1\nMONOTONIC_USEC=%d", &usec) || usec <= 0 {
		t.Errorf("Reloading sent %q, want RELOADING=1 with a timestamp", got)
	}
	m.Stopping()
	if got, want := receive(), "STOPPING=1"; got != want {
		t.Errorf("stopping sent %q, want %q", got, want)
	}

	t.Setenv("NOTIFY_SOCKET", "")
	m.Ready("nobody listens")
	if logged.Len() > 0 {
		t.Errorf("without a service manager it logs %q", &logged)
	}
	t.Setenv("NOTIFY_SOCKET", path+".missing")
	m.Ready("nobody listens")
	if !strings.Contains(logged.String(), "cannot notify") {
		t.Errorf("a socket that is not there logs %q", &logged)
	}
}

// Regression: each ping that failed was logged.
func TestFailingWatchdogIsLoggedOnce(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "missing"))
	t.Setenv("WATCHDOG_USEC", "30000000")
	t.Setenv("WATCHDOG_PID", "")
	var logged bytes.Buffer
	synctest.Test(t, func(*testing.T) {
		defer FeedWatchdog(func() (Manager, bool) { return Manager{Log: slog.New(slog.NewTextHandler(&logged, nil))}, true })()
		time.Sleep(time.Minute)
	})
	if got := strings.Count(logged.String(), "systemd-notify-failed"); got != 1 {
		t.Errorf("the failure was logged %d times, want once", got)
	}
}

func scans(s, format string, args ...any) bool {
	n, err := fmt.Sscanf(s, format, args...)
	return err == nil && n == len(args)
}
