package notification

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
)

func deadNames(names ...string) []control.Incident {
	return []control.Incident{{ID: "name-down", Level: control.LevelCritical, Failed: names}}
}

// hold shows incidents to a lone server for ten minutes, and returns what its messages add and end.
func hold(tr *tracker, now *time.Time, all []control.Incident) (got []string) {
	for range 120 {
		*now = now.Add(5 * time.Second)
		if id, r, ok := tr.next(view{now: *now, wait: wait, incidents: all}); ok {
			c := tr.entries[id].sending
			got = append(got, fmt.Sprint(id, " +", c.added, " -", c.ended))
			tr.done(*now, id, r, true)
		}
	}
	return got
}

func TestPartsOutlastRestart(t *testing.T) {
	uses, now := Uses{Name: "ns1", File: filepath.Join(t.TempDir(), "notified")}, time.Now()
	before := New(uses)
	hold(before.tracker("chat", now), &now, deadNames("old", "test"))
	before.save()
	after := New(uses)
	after.saved = before.saved
	got := hold(after.tracker("chat", now), &now, deadNames("old", "www"))
	if want := []string{"name-down +[www] -[test]"}; !slices.Equal(got, want) {
		t.Errorf("after a restart, the messages are %q, want %q", got, want)
	}
}

func TestRecordWithoutSketchIsNotRepeated(t *testing.T) {
	tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
	tr.entry("name-down", now).adopt(record{At: now.UnixMilli(), By: "ns2", Open: true, Extent: extent{Critical: 2, Subjects: 2}})
	got := slices.Concat(hold(tr, &now, deadNames("old")), hold(tr, &now, deadNames("old", "www")))
	if want := []string{"name-down +[www] -[]"}; !slices.Equal(got, want) {
		t.Errorf("after a stored record without a sketch, the messages are %q, want %q", got, want)
	}
}

func TestUnlistedPartHasNotEnded(t *testing.T) {
	tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
	hold(tr, &now, deadNames("b", "c"))
	all := deadNames("a", "b")
	all[0].FailedTruncated = true
	if got, want := hold(tr, &now, all), []string{"name-down +[a] -[]"}; !slices.Equal(got, want) {
		t.Errorf("with a truncated list, the messages are %q, want %q", got, want)
	}
}

func TestOneNameAmongThousands(t *testing.T) {
	var names []string
	for i := range 2000 {
		names = append(names, fmt.Sprintf("n%d.example A", i))
	}
	sent := sketchOf(names)
	peer := parts{}
	peer.learn(peer.compare("name-down", failuresOf(deadNames(names...)), true), sent, time.Now())
	c := peer.compare("name-down", failuresOf(deadNames(append(names, "www.example A")...)), true)
	if want := []string{"www.example A"}; !slices.Equal(c.added, want) {
		t.Errorf("another server finds %d new names, want only %q", len(c.added), want)
	}
}

// The value is frozen: servers of different releases compare sketches.
func TestSketchIsStable(t *testing.T) {
	const want = "AAAAAAAAAAAAAAAADmyzAAAAcxTHAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
	if got := sketchOf([]string{"www.example A", "web1 (192.0.2.1)"}); got != want {
		t.Errorf("the sketch is %s, want %s", got, want)
	}
}

func TestClaimFitsPacket(t *testing.T) {
	id := "zone-file:" + strings.Repeat("z", 150)
	data, err := json.Marshal(claim{Failing: 1<<32 - 1, Tries: 1e6, Unreported: true, Level: control.LevelCritical, Last: record{
		At: time.Now().UnixMilli(), By: strings.Repeat("n", 63), Kind: "node-certificate-expiring", Level: control.LevelCritical,
		Headline: strings.Repeat("h", maxHeadline), Failed: sketchOf(nil),
	}})
	if size := len(id) + len(data); err != nil || size > fleet.MaxSharedSize {
		t.Errorf("a large claim has %d bytes (%v), want at most %d", size, err, fleet.MaxSharedSize)
	}
}

func TestSubjectNamesTheChange(t *testing.T) {
	x := control.Incident{Level: control.LevelCritical, Headline: "a, b and 2 more have no live node."}
	for _, c := range []struct {
		m    message
		want string
	}{
		{message{Event: eventWorsened, New: []string{"www A"}}, "CRITICAL, WORSENED (geodns on ns1): " + x.Headline + " New: www A."},
		{message{Event: eventImproved, Ended: []string{"www A"}}, "IMPROVED (geodns on ns1): Ended for www A. Still open: " + x.Headline},
		{
			message{Event: eventStarted, New: []string{"a A", "b A", "c A", "www A"}},
			"CRITICAL (geodns on ns1): " + x.Headline + "\nFailed: a A, b A, c A, www A.",
		},
	} {
		c.m.Server, c.m.Incident = "ns1", x
		if got := strings.Join(c.m.lines(), "\n"); got != c.want {
			t.Errorf("the message reads %q, want %q", got, c.want)
		}
	}
}

// Regression: a _node record for a dead address sent WORSENED.
func TestNamingAFailedNodeIsNoNews(t *testing.T) {
	nodesDown := func(partsByAddress map[string]string) []control.Incident {
		failed := slices.Compact(slices.Sorted(maps.Values(partsByAddress)))
		return []control.Incident{{ID: "nodes-down", Level: control.LevelWarning, Failed: failed, PartsByAddress: partsByAddress}}
	}
	const v4, v6, other = "192.0.2.1", "2001:db8::1", "192.0.2.2"
	web1, www1 := control.NodePart("web1", v4), control.NodePart("www1", v4)
	tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
	hold(tr, &now, nodesDown(map[string]string{v4: v4, v6: v6}))
	for _, step := range []struct {
		parts map[string]string
		want  []string
	}{
		{map[string]string{v4: web1, v6: web1}, nil},
		{map[string]string{v4: www1, v6: www1}, nil},
		{map[string]string{other: other}, []string{"nodes-down +[192.0.2.2] -[www1 (192.0.2.1)]"}},
	} {
		if got := hold(tr, &now, nodesDown(step.parts)); !slices.Equal(got, step.want) {
			t.Errorf("with the parts %v, the messages are %q, want %q", step.parts, got, step.want)
		}
	}
}
