package record_test

import (
	"os"
	"slices"
	"testing"

	"geodns/internal/control"
	"geodns/internal/status/record"
)

// jump changes the clock of all servers, as Recorder.Run notices it.
func (w *world) jump(d record.Time) {
	for _, writer := range w.writers {
		writer.Resume(w.now, w.now+d)
	}
	w.pass(d)
}

func TestClockSteps(t *testing.T) {
	for name, steps := range map[string][]record.Time{
		"back":                      {-30 * record.Second},
		"an hour ahead and back":    {record.Hour, -record.Hour},
		"a year ahead and back":     {365 * record.Day, -365 * record.Day},
		"a year back, and returned": {-365 * record.Day, 365 * record.Day},
	} {
		w := newWorld("", 1, 1, 1)
		w.fail(5*record.Hour, record.Minute, london)
		for _, step := range steps {
			w.jump(step)
			w.pass(record.Second)
		}
		w.fail(2*record.Hour, 9*record.Hour, london)
		w.pass(record.Hour)
		got := w.tell(t, "").Sites[0]
		if got.Down != 9*3600+60 || got.Up < 6*3600 {
			t.Errorf("after a step %s, the site has %+v, want both outages, and at least 6 hours up", name, got.Shares)
		}
	}
}

// The store can take writes while the record cannot.
func TestCrashProvesNothingBeyondAMissingCheckpoint(t *testing.T) {
	w := newWorld("", 1, 1, 1)
	w.now += 5 * record.Day
	w.writers["ns1"] = record.NewWriter(w.archive, "ns1", record.Start{At: w.now, LastRan: w.now - record.Second})
	w.pass(0)
	if got := w.tell(t, "").Sites[0]; got.Unknown != 4*86400 {
		t.Errorf("the site has %+v, want the four days without a checkpoint unknown", got.Shares)
	}
}

func TestOldOutageIsTheSameInEveryPeriod(t *testing.T) {
	w := newWorld("", 1, 1, 1)
	w.faults[london] = record.Fault{}
	w.pass(record.Hour)
	w.faults[record.Subject{Kind: record.SiteDrain, ID: "lon"}] = record.Fault{}
	for range 80 {
		w.pass(record.Day)
	}
	story, err := w.source().Tell(control.StoryRequest{}, w.now.UTC())
	isOutage := func(e control.Episode) bool { return e.Kind == control.EpisodeSiteDown && e.Seconds == 80*86400 }
	if err != nil || story.Sites[0].Down != 7*86400 || !slices.ContainsFunc(story.Episodes, isOutage) {
		t.Errorf("the last week is %+v (%v), want an outage of 80 days, and all 7 down", story, err)
	}
}

func TestRecordGoesOnAfterItsFilesAreDeleted(t *testing.T) {
	dir := t.TempDir()
	w := newWorld(dir, 1, 1, 1)
	w.flush(t)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	w.faults[london] = record.Fault{}
	w.pass(record.Day) // the next file lacks the inventory too
	w.flush(t)
	w.pass(record.Second)
	clear(w.faults)
	w.pass(record.Minute)
	if sites := w.tell(t, "").Sites; len(sites) != 1 || sites[0].Down != 60 {
		t.Errorf("the sites have %+v, want the minute of the outage since the loss was noticed", sites)
	}
}
