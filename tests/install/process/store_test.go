package process

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// launchBeside starts a second server on the store of m, and returns once it waits.
func launchBeside(t *testing.T, m *harness.Machine) *harness.Machine {
	t.Helper()
	second := harness.NewMachine(t, "second", target.Binary)
	second.Set(append(second.LocalSettings(), fmt.Sprintf("listen: [%q]", harness.FreePort(t)), `http: ""`)...)
	second.Set("store: "+m.Path("state/geodns.db"), "zones: "+m.Path("zones"))
	second.Launch()
	harness.Await(t, "the second server waits or serves", func() bool {
		return strings.Contains(second.Log(), "store-locked") || strings.Contains(second.Log(), "server-started")
	}, second.Log)
	expectNoStart(t, second)
	return second
}

func expectNoStart(t *testing.T, m *harness.Machine) {
	t.Helper()
	if got := m.Log(); strings.Contains(got, "server-started") {
		t.Fatalf("the log of %s is\n%s\nwant it to wait for the store", m, got)
	}
}

func TestWaitingServerStopsOnASignal(t *testing.T) {
	m := newLoneServer(t)
	m.Start()
	second := launchBeside(t, m)
	second.Stop() // requires the exit code 0
	second.AwaitLog("server-stopped")
	expectNoStart(t, second)
}

// The older configuration might publish a zone that has become private.
func TestWaitingServerReadsItsConfigurationAgain(t *testing.T) {
	m := newLoneServer(t)
	m.Start()
	second := launchBeside(t, m)
	second.Set("control: later.socket")
	m.Stop()
	second.AwaitStart()
	second.Socket = second.Path("later.socket")
	second.MustRun("zone", "history", "example.org")
}

func TestTemporaryStoreRestoresARemovedZone(t *testing.T) {
	m := newLoneServer(t, `store: ""`)
	m.Write("zones/example.net.zone", harness.ZoneText(1, 3))
	m.Start()
	m.Append("zones/example.org.zone", "kept A 192.0.2.7")
	m.MustRun("reload")
	m.Remove("zones/example.org.zone")
	m.MustRun("reload", "--force")
	m.MustRun("zone", "restore", "example.org")
	if got := m.Read("zones/example.org.zone"); !strings.Contains(got, "192.0.2.7") {
		t.Errorf("the restored file is\n%s\nwant the last edit in it", got)
	}
}
