// Package history compares what geodns history says with what happened to real servers.
//
// TestRandomNights stages random faults (night_test.go) at a company with one to three name servers (company_test.go).
// An outside client notes each second what works (client_test.go), and the story must agree with it (judge_test.go).
package history

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/control"
	"geodns/tests/harness"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil { // see Machine.Follow
		panic(err)
	}
	os.Exit(harness.Main(m, &target))
}

// awaitEpisode returns the first episode of a member's story that is about a subject, once it goes on or has ended as wanted.
func (c *company) awaitEpisode(m *harness.Machine, about subject, ongoing bool) (found control.Episode) {
	c.t.Helper()
	var story control.Story
	var err error
	if !harness.Within(patience, 200*time.Millisecond, func() bool {
		story, err = control.NewClient(m.Socket).Story(c.t.Context(), control.StoryRequest{})
		reports := listReports(story.Episodes, about)
		i := slices.IndexFunc(reports, func(r report) bool { return r.Ongoing == ongoing })
		if i >= 0 {
			found = reports[i].Episode
		}
		return i >= 0
	}) {
		c.t.Fatalf("the story of %s is %+v (%v), want %q with ongoing=%v", m, story.Episodes, err, about, ongoing)
	}
	return found
}

func TestMemberLearnsWhatItMissed(t *testing.T) {
	c := startCompany(t, 2, "type=tcp; port=80; every=800ms; rise=1")
	ns1, ns2 := c.Members[0], c.Members[1]
	outage := subjectOf(control.EpisodeNodeDown, "lon2")
	ns2.Kill()
	c.setNode("lon2", false)
	c.awaitEpisode(ns1, outage, true)
	c.setNode("lon2", true)
	want := c.awaitEpisode(ns1, outage, false)

	ns2.Start()
	c.awaitEpisode(ns2, outage, false)
	ns1.Kill()
	ns2.Restart()
	if got := c.awaitEpisode(ns2, outage, false); !got.Start.Equal(want.Start) || got.Headline != want.Headline {
		t.Errorf("without ns1, ns2 says %+v, want %+v", got, want)
	}
	c.awaitEpisode(ns2, subjectOf(control.EpisodeServerDown, "ns2"), false)

	if _, err := ns2.RunWithConfig("backup", "../backup.tar"); err != nil {
		t.Fatal(err)
	}
	if lines := ns2.MustShell("tar -xOf ../backup.tar --wildcards '*.history/*.log'"); !strings.Contains(lines, `"server":"ns1"`) {
		t.Errorf("the record in the backup of ns2 is\n%s\nwant the lines of ns1 too", lines)
	}
}
