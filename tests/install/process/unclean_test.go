package process

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// startAndStore starts a server, makes it write to the store, and saves backup.tar.
func startAndStore(m *harness.Machine) {
	m.Start()
	m.Append("zones/example.org.zone", fmt.Sprintf("@ TXT %d", time.Now().UnixNano()))
	m.MustRun("reload")
	m.MustShell("rm -f backup.tar")
	m.MustRun("backup", "--config", m.Config, m.Path("backup.tar"))
}

func expectNoUncleanStop(t *testing.T, m *harness.Machine, after string) {
	t.Helper()
	m.AwaitLog("server-started")
	if got := m.WholeLog(); strings.Contains(got, "unclean-stop") {
		t.Fatalf("after %s, the log is\n%s\nwant no unclean-stop", after, got)
	}
}

func TestUncleanStopIsLogged(t *testing.T) {
	m := newLoneServer(t)
	began := time.Now().Add(-time.Second).Truncate(time.Second) // the clock of files is coarse
	startAndStore(m)
	m.Kill()
	killed := time.Now()
	m.Start()
	m.AwaitLog("server-started")
	found := regexp.MustCompile(`"WARN".*"unclean-stop","last-running":"(.*?)"`).FindStringSubmatch(m.Log())
	if found == nil {
		t.Fatalf("after a kill, the log is\n%s\nwant the warning unclean-stop", m.Log())
	}
	if got, err := time.Parse(time.RFC3339, found[1]); err != nil || got.Before(began) || got.After(killed) {
		t.Errorf("last-running = %s (%v), want a time from %v to %v", found[1], err, began, killed)
	}
	m.Restart()
	m.AwaitLog("server-started")
	if got := m.Log(); strings.Contains(got, "unclean-stop") {
		t.Errorf("after the next restart, the log is\n%s\nwant no unclean-stop", got)
	}
}

func TestPlannedStartsLogNoUncleanStop(t *testing.T) {
	m := newLoneServer(t)
	needs.Programs(t, "tar")
	m.InstallBinary(cmp.Or(suite.Previous(t), target.Binary))
	startAndStore(m)
	expectNoUncleanStop(t, m, "the first start")
	m.Stop()
	m.InstallBinary(target.Binary)
	startAndStore(m)
	expectNoUncleanStop(t, m, "a stop")

	m.Stop()
	m.MustShell("tar -C / -xf backup.tar " + strings.TrimPrefix(m.Path("state"), "/"))
	startAndStore(m)
	expectNoUncleanStop(t, m, "a restore")

	m.Kill()
	m.Remove("state/geodns.db")
	startAndStore(m)
	expectNoUncleanStop(t, m, "the deletion of the store")

	m.MustRun("upgrade")
	must(t, m.AwaitExit())
	harness.Await(t, "the new process serves", func() bool { return strings.Count(m.Log(), "server-started") == 2 })
	expectNoUncleanStop(t, m, "an upgrade")
}
