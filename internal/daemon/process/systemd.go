package process

import (
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"geodns/internal/base/lasting"
)

// Manager reports the server's state to systemd (sd_notify(3)). It does nothing if
// NOTIFY_SOCKET is unset. Send errors are logged and otherwise ignored.
type Manager struct {
	Log *slog.Logger
}

// Ready signals that startup or a reload has finished.
func (m Manager) Ready(status string) {
	m.send(daemon.SdNotifyReady, statusLine(status))
}

// Waiting shows in systemctl status what the start waits for. It does not extend the start timeout, so that
// systemctl start reports a failure instead of blocking forever.
func (m Manager) Waiting(status string) { m.send(statusLine(status)) }

// statusLine removes newlines, which would start another assignment.
func statusLine(status string) string { return "STATUS=" + strings.ReplaceAll(status, "\n", " ") }

// Reloading signals that a reload has begun. A call to Ready must follow, even on failure.
// Type=notify-reload requires the timestamp.
func (m Manager) Reloading() {
	m.send(daemon.SdNotifyReloading, strings.TrimSuffix(daemon.SdNotifyMonotonicUsec(), "\n"))
}

// ReplacedBy makes pid the main process, and gives it a full watchdog interval.
func (m Manager) ReplacedBy(pid int) {
	m.send(daemon.SdNotifyWatchdog, "MAINPID="+strconv.Itoa(pid))
}

// Stopping signals that shutdown has begun.
func (m Manager) Stopping() {
	m.send(daemon.SdNotifyStopping)
}

func (m Manager) send(assignments ...string) {
	m.sendAgain(new(lasting.Fault), strings.Join(assignments, "\n"))
}

// sendAgain is like send, for a message that is repeated. fault has the results of the earlier attempts.
func (m Manager) sendAgain(fault *lasting.Fault, message string) {
	_, err := daemon.SdNotify(false, message)
	switch fault.Update(lasting.KindOf(err)) {
	case lasting.Began:
		m.Log.Warn("cannot notify the service manager", "event", "systemd-notify-failed", "error", err)
	case lasting.Ended:
		m.Log.Info("the service manager can be notified again", "event", "systemd-notify-recovered")
	}
}

// FeedWatchdog pings systemd's watchdog while healthy returns a Manager, until stop is called.
func FeedWatchdog(healthy func() (Manager, bool)) (stop func()) {
	timeout, _ := daemon.SdWatchdogEnabled(false)
	done := make(chan struct{})
	go func() {
		var fault lasting.Fault
		for tick := time.Tick(timeout / 3); ; { // never ticks without a watchdog
			select {
			case <-done:
				return
			case <-tick:
				if m, ok := healthy(); ok {
					m.sendAgain(&fault, daemon.SdNotifyWatchdog)
				}
			}
		}
	}()
	return func() { close(done) }
}
