package daemon

import (
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// serviceManager reports the server's state to systemd (sd_notify(3)). It does nothing if
// NOTIFY_SOCKET is unset. Send errors are logged and otherwise ignored.
type serviceManager struct {
	log *slog.Logger
}

// ready signals that startup or a reload has finished.
func (m serviceManager) ready(status string) {
	m.send(daemon.SdNotifyReady, "STATUS="+strings.ReplaceAll(status, "\n", " ")) // a newline would start another assignment
}

// reloading signals that a reload has begun. A call to ready must follow, even on failure.
// Type=notify-reload requires the timestamp.
func (m serviceManager) reloading() {
	m.send(daemon.SdNotifyReloading, strings.TrimSuffix(daemon.SdNotifyMonotonicUsec(), "\n"))
}

// replacedBy makes pid the main process, and gives it a full watchdog interval.
func (m serviceManager) replacedBy(pid int) {
	m.send(daemon.SdNotifyWatchdog, "MAINPID="+strconv.Itoa(pid))
}

func (m serviceManager) stopping() {
	m.send(daemon.SdNotifyStopping)
}

func (m serviceManager) send(assignments ...string) {
	if _, err := daemon.SdNotify(false, strings.Join(assignments, "\n")); err != nil {
		m.log.Warn("cannot notify the service manager", "event", "systemd-notify-failed", "error", err)
	}
}

// feedWatchdog pings systemd's watchdog while the server is healthy, until stop is called.
func (p *process) feedWatchdog() (stop func()) {
	timeout, _ := daemon.SdWatchdogEnabled(false)
	done := make(chan struct{})
	go func() {
		for tick := time.Tick(timeout / 3); ; { // never ticks without a watchdog
			select {
			case <-done:
				return
			case <-tick:
				if d := p.current.Load(); d != nil && d.serving.Load() && d.health() == nil {
					d.manager.send(daemon.SdNotifyWatchdog)
				}
			}
		}
	}()
	return func() { close(done) }
}
