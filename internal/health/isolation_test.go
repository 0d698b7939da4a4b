package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// replay applies events and returns the decisions, and "ended" where an event ended the isolation.
// An event is "WHAT START END", with the times of a probe in seconds. WHAT is "fails" (a target would
// go down), "responds" (a remote host does), or an anchor's number followed by + (responded),
// - (failed) or ! (failed locally).
func replay(t *testing.T, anchors int, events string) string {
	t.Helper()
	s := NewIsolation(anchors)
	var out []string
	for event := range strings.SplitSeq(events, ",") {
		var what string
		var began, ended float64
		if n, err := fmt.Sscan(event, &what, &began, &ended); n != 3 {
			t.Fatalf("parsing the event %q: %v", event, err)
		}
		from, at := start.Add(time.Duration(began*float64(time.Second))), start.Add(time.Duration(ended*float64(time.Second)))
		over := false
		switch what {
		case "fails":
			out = append(out, [...]string{Counts: "counts", Pending: "pending", Withheld: "withheld"}[s.Rule(from, at)])
		case "responds":
			over = s.Answered(from, at)
		default:
			kind := what[len(what)-1]
			over = s.RecordAnchor(int(what[0]-'0'), kind == '+', kind == '!', from, at)
		}
		if over {
			out = append(out, "ended")
		}
	}
	return strings.Join(out, " ")
}

func TestIsolation(t *testing.T) {
	tests := []struct {
		name    string
		anchors int
		events  string
		want    string
	}{
		{"no anchors", 0, "fails 1 2", "counts"},
		{"one anchor is too few", 1, "0- 1 2,fails 1 2", "counts"},
		{"nothing is known", 2, "fails 1 2", "pending"},
		{"an anchor answered since", 2, "0+ 1.1 1.2,fails 1 2", "counts"},
		{"one of two is enough", 2, "0- 1.1 2,1+ 1.1 1.2,fails 1 2", "counts"},
		{"an anchor answered only before the failure", 2, "0+ 0.9 1,fails 1 2", "pending"},
		{"another node answered since", 2, "responds 1.5 1.6,fails 1 2", "counts"},
		{"another node answered an earlier probe", 2, "responds 0.9 1.9,fails 1 2", "pending"},
		{"all are silent", 2, "0- 1.1 2.1,fails 1 2,1- 1.1 2.1,fails 1 2.1", "pending withheld"},
		{"anchors failed earlier, and were not probed since", 2, "0- 0.1 0.9,1- 0.1 0.9,fails 1 2", "pending"},
		{"anchors fail, but a node responds", 2, "0- 1.1 2.1,1- 1.1 2.1,responds 1.2 1.3,fails 1 2.2", "counts"},
		{"pending, then an anchor answers", 2, "fails 1 2,0+ 2 2.1,fails 1 2.1", "pending counts"},
		{"later failures are withheld at once", 2, "0- 1.1 2.1,1- 1.1 2.1,fails 1 2.1,fails 2 3,fails 4 5", "withheld withheld withheld"},
		{"ended by an anchor", 2, "0- 1 2,1- 1 2,fails 1 2,1+ 3 3.1,fails 3 9", "withheld ended counts"},
		{"ended by a node", 2, "0- 1 2,1- 1 2,fails 1 2,responds 3 3.1,fails 3 9", "withheld ended counts"},
		{"the network returns bit by bit", 2, "0- 1 2,1- 1 2,fails 1 2,1+ 3 3.1,fails 3 4,responds 5 5.1,fails 3 8,fails 3 8.1", "withheld ended pending pending counts"},
		{"not ended by the response to an earlier probe", 2, "0- 1 2,1- 1 2,fails 1 2,responds 0.9 3,fails 3 4", "withheld withheld"},
		{"isolated twice", 2, "0- 1 2,1- 1 2,fails 1 2,responds 3 3.1,0- 9 10,1- 9 10,fails 9 10,fails 10 11", "withheld ended withheld withheld"},
		{"failures count after ten minutes", 2, "0- 1 2,1- 1 2,fails 1 2,fails 600 601.9,fails 600 602", "withheld withheld counts"},
		{"after ten minutes it still ends, once", 2, "0- 1 2,1- 1 2,fails 1 2,fails 600 602,responds 700 701,responds 701 702", "withheld counts ended"},
		{"one of three anchors is unusable", 3, "0! 1 1,1- 1 2,fails 1 2,2- 1 2,fails 1 2", "pending withheld"},
		{"one of two anchors was never usable", 2, "0! 1 1,1- 1 2,fails 1 2", "counts"},
		{"both anchors worked, and now fail locally", 2, "0+ 0 0,1+ 0 0,0! 1 1,1! 1 1,fails 1 2", "withheld"},
	}
	for _, tt := range tests {
		if got := replay(t, tt.anchors, tt.events); got != tt.want {
			t.Errorf("%s: the events %q give %q, want %q", tt.name, tt.events, got, tt.want)
		}
	}
}

// Failures of probes that started before isolation ended are ignored.
func TestOutdated(t *testing.T) {
	s := NewIsolation(2)
	at := func(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }
	if s.Outdated(at(0)) {
		t.Error("Outdated = true before any isolation")
	}
	for n := range 2 {
		s.RecordAnchor(n, false, false, at(1), at(2))
	}
	if s.Rule(at(1), at(2)) != Withheld {
		t.Fatal("Rule did not withhold the verdict after both anchors failed")
	}
	since, until := s.Since()
	if !since.Equal(at(2)) || until.Sub(since) != 10*time.Minute {
		t.Errorf("Since = %v, %v; want second 2, and ten minutes later", since, until)
	}
	s.Answered(at(5), at(6))
	if !s.Outdated(at(5)) || s.Outdated(at(6)) {
		t.Errorf("after an isolation that ended at second 6, Outdated(5) = %t and Outdated(6) = %t, want true and false", s.Outdated(at(5)), s.Outdated(at(6)))
	}
	if since, until := s.Since(); !since.IsZero() || !until.IsZero() {
		t.Errorf("after the isolation, Since = %v, %v; want zero", since, until)
	}
}

// Withheld failures are counted but do not change the state until the verdict is applied. After a
// reset, counting starts from zero.
func TestWithhold(t *testing.T) {
	up, _ := run(Target{}, rule, "+--")
	held := Withhold(up, start)
	if held.State != Up || held.Fails != 3 || !held.Seen.Equal(start) {
		t.Errorf("Withhold of a third failure = %+v, want up, with the failure and its time recorded", held)
	}
	fell := Fall(held, start.Add(time.Second))
	if fell.State != Down || !fell.LastTransition.Equal(start.Add(time.Second)) || !fell.Since.Equal(fell.LastTransition) {
		t.Errorf("Fall = %+v, want down since the time of the call", fell)
	}
	if _, states := run(ResetFailures(held), rule, "---"); states != "uud" {
		t.Errorf("three failures after ResetFailures give %s, want uud (up, up, down)", states)
	}
	if f := ResetFailures(fell); f.Fails != fell.Fails || f.State != Down {
		t.Errorf("ResetFailures of a dead target = %+v, want it unchanged", f)
	}
	// The next result decides the state of a target that has no verdict yet.
	fresh := Withhold(Target{}, start)
	if fresh.State != Unknown || fresh.Fails != 1 {
		t.Errorf("Withhold of a new target = %+v, want unknown with one failure", fresh)
	}
	if first := Fall(fresh, start); first.State != Down || !first.LastTransition.IsZero() {
		t.Errorf("Fall of a new target = %+v, want down without LastTransition, which would start damping", first)
	}
	if _, states := run(ResetFailures(fresh), rule, "+"); states != "u" {
		t.Errorf("a new target's success after ResetFailures gives %s, want u (up)", states)
	}
}
