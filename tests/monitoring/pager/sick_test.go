package pager

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// startAny starts one to three members, with the name all.example.org for both nodes, and returns the primary.
func (p *pair) startAny() *harness.Machine {
	p.Clone.Append(p.ZoneFile, "all 30 A "+p.Web[0], "all 30 A "+p.Web[1], `all._steer TXT "v=steer2; policy=all; check=web"`)
	if len(p.Members) < 3 {
		p.startByHand()
		return p.ns1
	}
	primary := p.Start()
	p.awaitNodes()
	return primary
}

func TestStuckLogOfAPair(t *testing.T) { failOverWithoutLog(t, 2, (*harness.LogPipe).Stall) }

func TestClosedLogOfALoneServer(t *testing.T) { failOverWithoutLog(t, 1, (*harness.LogPipe).Close) }

func TestOtherBrokenLogs(t *testing.T) {
	suite.Extra.Only(t) // the two tests above stay
	t.Run("lone, stuck", func(t *testing.T) { failOverWithoutLog(t, 1, (*harness.LogPipe).Stall) })
	t.Run("pair, closed", func(t *testing.T) { failOverWithoutLog(t, 2, (*harness.LogPipe).Close) })
	t.Run("fleet, stuck", func(t *testing.T) { failOverWithoutLog(t, 3, (*harness.LogPipe).Stall) })
	t.Run("fleet, closed", func(t *testing.T) { failOverWithoutLog(t, 3, (*harness.LogPipe).Close) })
}

// failOverWithoutLog breaks the primary's log, and then drains a site, loses a node and stops the primary.
func failOverWithoutLog(t *testing.T, members int, breakLog func(*harness.LogPipe)) {
	p := prepareSites(t, members, "failback=manual")
	pipes := map[*harness.Machine]*harness.LogPipe{}
	for _, m := range p.Members {
		pipes[m] = m.AttachLogPipe()
	}
	primary := p.startAny()
	breakLog(pipes[primary])

	primary.MustRun("drain", "nyc", "--force")
	p.AwaitAnswer("all", p.Web[0])
	primary.MustRun("undrain", "nyc")
	p.AwaitAnswer("all", strings.Join(p.Web, " "))

	p.stopLon()
	p.AwaitAnswer("all", p.Web[1])
	p.AwaitAnswer("box", p.Web[1])
	p.awaitMessage(lonIsDown)
	primary.Stop()
}

const (
	lonIsDown = `^(WARNING|CRITICAL).*lon is down` // it is critical until all members have moved the failover

	syncCalls = "fsync,fdatasync"
	diskCalls = syncCalls + ",pwrite64,fstatfs,%file"
)

// hangCalls keeps some system calls of a server from returning, until the test ends.
func hangCalls(t *testing.T, m *harness.Machine, calls string) {
	needs.Programs(t, "strace")
	tracer := harness.NewMachine(t, "strace", "")
	tracer.LaunchProgram("strace", "-f", "-o", "trace", "-e", "trace="+calls, "-e", "inject="+calls+":delay_enter=1000s", "-p", fmt.Sprint(m.Pid()))
	tracer.AwaitLog("attached")
}

func TestHungDiskOfALoneServer(t *testing.T) { pageWithoutDisks(t, 1, diskCalls) }

func TestOtherHungDisks(t *testing.T) {
	suite.Extra.Only(t) // TestHungDiskOfALoneServer stays
	t.Run("lone, writes", func(t *testing.T) { pageWithoutDisks(t, 1, syncCalls) })
	t.Run("pair, writes", func(t *testing.T) { pageWithoutDisks(t, 2, syncCalls) })
	t.Run("pair, all", func(t *testing.T) { pageWithoutDisks(t, 2, diskCalls) })
	t.Run("fleet, all", func(t *testing.T) { pageWithoutDisks(t, 3, diskCalls) })
}

// pageWithoutDisks hangs the disks of all members, so that no healthy one can send the messages.
func pageWithoutDisks(t *testing.T, members int, calls string) {
	needs.Root(t)
	p := prepareSites(t, members, "failback=manual")
	p.startAny()
	for _, m := range p.Members {
		// A server needs its disk until it has started, and the sender writes this file after its first survey.
		harness.Await(t, m.Name+" has read its status", func() bool { return m.Read("state/geodns.db.notified") != "" })
		hangCalls(t, m, calls)
	}
	p.stopLon()
	p.awaitMessage(lonIsDown)
	p.stopNYC()
	p.awaitMessage(`^CRITICAL.*no live node`)
}

func TestRestartRepeatsNoMessage(t *testing.T) {
	p := prepareSites(t, 1, "failback=auto")
	m := p.startAny()
	p.stopLon()
	p.awaitMessage(lonIsDown)
	m.AwaitNotified("chat", "site-down")
	m.Restart()

	// This fault begins later, so a repeated message would be due first.
	m.Append(p.ZoneFile, "broken A 192.0.2.256")
	p.awaitMessage("192.0.2.256")
	p.mu.Lock()
	defer p.mu.Unlock()
	got := slices.DeleteFunc(slices.Clone(p.messages), func(text string) bool { return !strings.Contains(text, " is down") })
	if len(got) != 1 {
		t.Errorf("got the messages %q, want one about the site", got)
	}
}

func TestFullDiskSendsAWarning(t *testing.T) {
	needs.Root(t)
	p := prepareSites(t, 1, "failback=auto")
	p.Clone.Set(`http: "127.0.0.1:8053"`)
	fill := p.ns1.UseSmallDisk("state")
	p.startAny()
	free := fill()
	p.awaitMessage(`^WARNING[^\n]*disk is almost full`)
	p.ns1.MustShell("curl -fsS --noproxy '*' http://127.0.0.1:8053/readyz")
	free()
	p.awaitMessage(`^ENDED[^\n]*disk is almost full`)
}

// Regression: after the warning about the disk, the store's failure sent no message.
func TestFailingStoreFollowsDiskWarning(t *testing.T) {
	needs.Root(t)
	p := prepareSites(t, 1, "failback=auto")
	fill := p.ns1.UseSmallDisk("state")
	p.startAny()
	fill()
	p.awaitMessage(`^WARNING[^\n]*disk is almost full`)
	p.ns1.Append(p.ZoneFile, "$GENERATE 1-20000 host$ TXT more-than-the-free-pages-hold-$")
	p.awaitMessage(`^WARNING[^\n]*cannot write to its store`)
}
