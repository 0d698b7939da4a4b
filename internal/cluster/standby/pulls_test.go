package standby

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/change/gitdir"
	"geodns/internal/control"
)

func TestStoppedTimerIsNamed(t *testing.T) {
	ns3 := control.Standby{PullFailure: "x", PullOverdue: true, PullSince: time.Now().Add(-3 * time.Hour)}
	servers := []control.RoleServer{{Name: "ns1"}, {Name: "ns3", Standby: ns3}}
	got := Problems(&control.Role{Self: "ns1", Primary: "ns1", Servers: servers})
	const want = "ns3 has not pulled for 3 hours; on ns3, run systemctl status geodns-pull.timer"
	if len(got) != 1 || got[0].Code != problem.MemberPullFailed || got[0].String() != want {
		t.Errorf("got the warnings %+v, want only %q", got, want)
	}
}

func TestAwaitsPull(t *testing.T) {
	for _, c := range []struct {
		name         string
		primary, own control.Standby
		want         bool
	}{
		{"just pushed", control.Standby{Commit: "a"}, control.Standby{Commit: "b", DriftSeconds: 119}, true},
		{"two minutes later", control.Standby{Commit: "a"}, control.Standby{Commit: "b", DriftSeconds: 120}, false},
		{"the same commit", control.Standby{Commit: "a"}, control.Standby{Commit: "a", DriftSeconds: 5}, false},
		{"the primary's report is late", control.Standby{Commit: "a"}, control.Standby{Commit: "a", DriftSeconds: 1}, true},
		{"a zone never arrives", control.Standby{Commit: "a"}, control.Standby{Commit: "a", Checkout: control.MatchUnknown}, false},
		{"no git", control.Standby{Commit: "a"}, control.Standby{}, false},
		{"the primary is not heard", control.Standby{}, control.Standby{Commit: "b"}, false},
		{"the pull fails", control.Standby{Commit: "a"}, control.Standby{Commit: "b", PullFailure: "x"}, false},
	} {
		servers := []control.RoleServer{{Name: "ns1", Standby: c.primary}, {Name: "ns2", Standby: c.own}}
		if got := AwaitsPull(&control.Role{Self: "ns2", Primary: "ns1", Servers: servers}); got != c.want {
			t.Errorf("%s: AwaitsPull() = %t, want %t", c.name, got, c.want)
		}
	}
}

// pull leaves the files of a pull that ended some time ago. A commit is given by one digit, and fetched is "" if the
// fetch failed.
func (m *testMember) pull(head, fetched, failure string, ago time.Duration) {
	dir := filepath.Join(m.dir, ".git")
	m.fleet.must(os.MkdirAll(dir, 0o700))
	m.write(".git/HEAD", strings.Repeat(head, 40))
	if fetched != "" {
		fetched = strings.Repeat(fetched, 40) + "\t\tbranch 'main' of remote\n"
	}
	m.write(".git/FETCH_HEAD", fetched)
	ended := time.Now().Add(-ago)
	m.fleet.must(gitdir.Record(dir, failure, ended))
	m.fleet.must(os.Chtimes(filepath.Join(dir, "geodns-pull.json"), ended, ended))
	m.fleet.view()
}

// Regression: after the revert of a bad commit, a member whose timer had yet to fire was said to need a repair.
func TestRefusalThatThePrimaryHasMovedPast(t *testing.T) {
	refuse := func(m *testMember, commit string, ago time.Duration) { m.pull("1", commit, "rejected", ago) }
	accept := func(m *testMember, commit string) { m.pull(commit, commit, "", 0) }
	for _, c := range []struct {
		name     string
		play     func(ns1, ns2 *testMember)
		reported bool
	}{
		{"no revert", func(_, ns2 *testMember) { refuse(ns2, "2", 0) }, true},
		{"reverted", func(ns1, ns2 *testMember) { refuse(ns1, "2", 0); refuse(ns2, "2", 0); accept(ns1, "3") }, false},
		{"the primary missed the bad commit", func(ns1, ns2 *testMember) { refuse(ns2, "2", 0); accept(ns1, "3") }, false},
		{"the next fetch has begun", func(ns1, ns2 *testMember) {
			refuse(ns2, "2", 0)
			accept(ns1, "3")
			ns2.write(".git/FETCH_HEAD", "")
		}, false},
		{"the next pull fails too", func(ns1, ns2 *testMember) { refuse(ns2, "2", time.Minute); accept(ns1, "3"); refuse(ns2, "3", 0) }, true},
		{"no pull follows", func(ns1, ns2 *testMember) { refuse(ns2, "2", pulledWithin); accept(ns1, "3") }, true},
		{"the primary accepts the commit", func(ns1, ns2 *testMember) { refuse(ns2, "2", 0); accept(ns1, "2") }, true},
		{"a stuck member and another push", func(ns1, ns2 *testMember) { accept(ns1, "2"); refuse(ns2, "2", 0); accept(ns1, "3") }, true},
		{"a stuck member and a quick push", func(ns1, ns2 *testMember) { refuse(ns2, "2", 0); accept(ns1, "2"); accept(ns1, "3") }, true},
		{"the fetch keeps failing", func(ns1, ns2 *testMember) { refuse(ns2, "", time.Hour); accept(ns1, "3") }, true},
		{"a failure without a new commit", func(ns1, ns2 *testMember) { refuse(ns2, "1", 0); accept(ns1, "3") }, true},
	} {
		f, ns1, ns2, _ := newFleet(t)
		accept(ns1, "1")
		accept(ns2, "1")
		c.play(ns1, ns2)
		if got := Problems(f.view()); (got != nil) != c.reported {
			t.Errorf("%s: got the warnings %v, want a warning: %t", c.name, got, c.reported)
		}
	}
}

// Regression: after a site's uplink had returned, every server asked for a repair until the next pull.
func TestFetchIsRetriedAfterAnOutage(t *testing.T) {
	// The events of ns2 are a minute apart. f is a failed fetch, r a rejected commit, and s a success. With a dot, the
	// pull is still fetching. A capital letter means that ns2 is cut off. In want, x means that the failure is reported.
	for _, c := range []struct{ name, events, want string }{
		{"no outage", "f.fs", "xxx-"},
		{"a rejected commit", "r.r", "xxx"},
		{"a long outage", "FFFFF.fs", "xxxxx---"},
		{"a rejected commit after the outage", "FFr", "xxx"},
		{"no success after the outage", "FFFFffff", "xxxx--xx"},
		{"an outage during another fault", "ffffFf", "xxxxxx"},
		{"a second outage, after the fault has outlasted the first", "FfffFf", "x--xxx"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, ns1, ns2, ns3 := newFleet(t)
			dir := filepath.Join(ns2.dir, ".git")
			ns2.pull("1", "1", "", 0)
			f.must(gitdir.Record(dir, "", time.Time{}))
			got := ""
			for _, event := range c.events {
				time.Sleep(time.Minute)
				ns1.silent, ns3.silent = event == 'F', event == 'F'
				ns2.write(".git/FETCH_HEAD", "")
				if event == 'r' || event == 's' {
					ns2.write(".git/FETCH_HEAD", strings.Repeat("2", 40)+"\t\tbranch 'main' of remote\n")
				}
				if event != '.' {
					failure, since := "failed", cmp.Or(gitdir.Read(ns2.dir).Since, time.Now())
					if event == 's' {
						failure, since = "", time.Time{}
					}
					f.must(gitdir.Record(dir, failure, since))
					f.must(os.Chtimes(filepath.Join(dir, "geodns-pull.json"), time.Now(), time.Now()))
				}
				got += map[bool]string{true: "x", false: "-"}[Problems(f.view()) != nil]
			}
			if got != c.want {
				t.Errorf("%s: the events %s give the warnings %s, want %s", c.name, c.events, got, c.want)
			}
		})
	}
}
