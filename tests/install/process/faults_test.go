package process

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"geodns/tests/harness"
)

func expectLoggedOnce(t *testing.T, m *harness.Machine, event string) {
	t.Helper()
	if got := strings.Count(m.Log(), event); got != 1 {
		t.Errorf("%s was logged %d times, want once:\n%s", event, got, m.Log())
	}
}

// Regression: each attempt to store the health was logged.
func TestUnstoredHealthIsLoggedOnce(t *testing.T) {
	m := newLoneServer(t, "probe-allow: [127.0.0.0/8]")
	m.PipesLog = true
	m.Append("zones/example.org.zone", "www A 127.0.0.2", `www._steer TXT "v=steer2; policy=all; check=web"`,
		fmt.Sprintf(`web._check TXT "v=check2; type=tcp; port=%d"`, harness.FreePort(t).Port()))
	m.Start()
	repair := m.FailWrites()
	for range 3 {
		_, _ = m.Run("upgrade") // it is refused, after another attempt to store everything
	}
	m.AwaitLog("verdicts-store-failed")
	repair()
	m.MustRun("drain", "127.0.0.2", "--force")
	m.AwaitLog("verdicts-store-recovered")
	expectLoggedOnce(t, m, "verdicts-store-failed")
}

func TestEndOfUnreadableDirectoryIsLogged(t *testing.T) {
	m := newLoneServer(t)
	m.Start()
	must(t, os.Rename(m.Path("zones"), m.Path("away")))
	m.AwaitLog("zone-files-read-failed")
	must(t, os.Rename(m.Path("away"), m.Path("zones")))
	m.AwaitLog("zone-files-read-recovered")
	expectLoggedOnce(t, m, "zone-files-read-failed")
}
