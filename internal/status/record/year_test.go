package record_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"geodns/internal/control"
	"geodns/internal/status/history"
	"geodns/internal/status/record"
	"geodns/tests/harness/suite"
)

// These tests write a record, and read it as geodns history does.

var newYear = record.TimeOf(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))

// world is some servers that see the same, and share an archive.
type world struct {
	archive *record.Archive
	writers map[string]record.Writer
	watched map[record.Subject]record.Label
	faults  map[record.Subject]record.Fault
	now     record.Time
}

var london = record.Subject{Kind: record.Site, ID: "lon"}

func node(i int) record.Subject {
	return record.Subject{Kind: record.Node, ID: fmt.Sprintf("web%d (192.0.2.%[1]d)", i)}
}

func name(i int) record.Subject {
	return record.Subject{Kind: record.Name, ID: fmt.Sprintf("%s.customer-%d.example", [2]string{"www", "mail"}[i%2], i/2)}
}

func newWorld(dir string, servers, nodes, names int) *world {
	w := &world{
		archive: record.NewArchive(dir), writers: map[string]record.Writer{}, now: newYear,
		watched: map[record.Subject]record.Label{london: {Title: "London", Place: "lon"}}, faults: map[record.Subject]record.Fault{},
	}
	for i := range nodes {
		w.watched[node(i)] = record.Label{Title: fmt.Sprint("web", i), Site: "lon", Place: "lon"}
	}
	for i := range names {
		w.watched[name(i)] = record.Label{}
	}
	for i := range servers {
		w.start(fmt.Sprint("ns", i+1))
	}
	return w
}

func (w *world) start(server string) {
	w.writers[server] = record.NewWriter(w.archive, server, record.Start{At: w.now})
	w.pass(0)
}

// pass lets time pass, after which the servers see the faults. The first records the events.
func (w *world) pass(d record.Time, events ...record.Event) {
	w.now += d
	for server, writer := range w.writers {
		s := &record.Sight{At: w.now, Place: server, Watched: w.watched, Faults: maps.Clone(w.faults)}
		if server == "ns1" {
			writer.Step(w.now, s, events...)
		} else {
			writer.Step(w.now, s)
		}
	}
}

func newDetails(reason string) record.Details {
	return record.Details{Reason: reason, Names: []string{name(0).ID, name(1).ID, name(2).ID}, NamesAll: 6000}
}

// fail gives subjects a fault after a pause, and ends it after a length.
func (w *world) fail(pause, length record.Time, subjects ...record.Subject) {
	for _, s := range subjects {
		w.faults[s] = record.Fault{}
		if s.Kind != record.Name {
			w.faults[s] = record.Fault{Details: newDetails("connection refused")}
		}
	}
	w.pass(pause)
	for _, s := range subjects {
		delete(w.faults, s)
	}
	w.pass(length)
}

func (w *world) source() *history.Source {
	current := map[string]record.Time{}
	for server := range w.writers {
		current[server] = w.now
	}
	return &history.Source{
		Read: w.archive.Read, Current: func() map[string]record.Time { return current }, Uses: func(string) []record.Subject { return nil },
	}
}

func (w *world) tell(t rapid.TB, subject string) control.Story {
	story, err := w.source().Tell(control.StoryRequest{Subject: subject, Since: newYear.UTC()}, w.now.UTC())
	if err != nil {
		t.Fatal(err)
	}
	return story
}

func (w *world) flush(t rapid.TB) {
	if err := w.archive.Flush(); err != nil {
		t.Fatal(err)
	}
}

func listFiles(dir string) (paths []string, size int64) {
	paths, _ = filepath.Glob(filepath.Join(dir, "*"))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return paths, size
}

func TestDamageNeverLooksLikeHealth(t *testing.T) {
	suite.Slow(t)
	dir := t.TempDir()
	w := newWorld(dir, 1, 1, 20)
	all := slices.Collect(maps.Keys(w.watched))
	const outages, length = 6, 100
	for range outages {
		w.fail(9*record.Hour, length*record.Second, all...)
	}
	w.writers["ns1"].Stop(w.now + record.Hour)
	w.now += record.Hour
	w.flush(t)
	whole := w.tell(t, "")
	if got := whole.Names[0]; len(whole.Names) != 1 || got.Down != outages*length || got.Unknown != 0 {
		t.Fatalf("without damage, the names have %+v, want %d s down", whole.Names, outages*length)
	}
	paths, _ := listFiles(dir)
	for _, path := range paths {
		data, _ := os.ReadFile(path)
		for i := 0; i < len(data); i += 1 + bytes.IndexByte(data[i:], '\n') {
			damaged := slices.Clone(data)
			damaged[i+20] ^= 1
			_ = os.WriteFile(path, damaged, 0o600)
			story := w.tell(t, "")
			for _, a := range slices.Concat(story.Sites, story.Names) {
				if want := whole.Sites[0].Shares; a.Up > want.Up || a.Down > want.Down {
					t.Errorf("without the line %.150s, %s has %+v, want at most the time up and down of %+v", data[i:], a.IDs[0], a.Shares, want)
				}
			}
		}
		_ = os.WriteFile(path, data, 0o600)
	}
}

func TestFiguresEqualTheFaults(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld("", rapid.IntRange(1, 3).Draw(t, "servers"), 1, 10)
		down := map[string]int64{}
		for range rapid.IntRange(0, 40).Draw(t, "outages") {
			var subjects []record.Subject
			length := rapid.Int64Range(15, 2000).Draw(t, "length")
			for i := range rapid.IntRange(1, 10).Draw(t, "names") {
				subjects = append(subjects, name(i))
				down[name(i).ID] += length
			}
			pause := rapid.SampledFrom([]record.Time{record.Minute, record.Minute, 20 * record.Day}).Draw(t, "pause")
			w.fail(pause, record.Time(length)*record.Second, subjects...)
		}
		w.pass(2 * record.Hour)
		for _, a := range w.tell(t, "").Names {
			for _, id := range a.IDs {
				if a.Down != down[id] || a.Unknown != 0 {
					t.Fatalf("%s has %+v, want %d s down, and none unknown", id, a.Shares, down[id])
				}
			}
		}
	})
}

func TestFlappingIsCountedAndHidesNoOutage(t *testing.T) {
	suite.Slow(t)
	dir := t.TempDir()
	w := newWorld(dir, 1, 2, 2)
	const days, flapsPerDay = 3, 24 * 60
	for range days * flapsPerDay {
		w.fail(40*record.Second, 20*record.Second, node(0))
	}
	w.fail(record.Minute, 30*record.Second, london, node(1))
	w.pass(record.Hour)
	w.flush(t)
	if _, size := listFiles(dir); size > days*20_000 {
		t.Errorf("%d days take %d bytes, want at most 20,000 each", days, size)
	}
	if got := w.tell(t, "web0").Nodes[0]; got.Down != days*flapsPerDay*20 {
		t.Errorf("the node has %+v, want %d s down", got.Shares, days*flapsPerDay*20)
	}
	if got := w.tell(t, "lon").Sites[0]; got.Down != 30 {
		t.Errorf("the site has %+v, want 30 s down", got.Shares)
	}
}

func TestDayHasALimit(t *testing.T) {
	suite.Slow(t)
	dir := t.TempDir()
	w := newWorld(dir, 1, 1, 1)
	for i := range 20_000 {
		w.pass(record.Second, record.Event{At: w.now, Act: record.Command, Particulars: record.Particulars{What: fmt.Sprint("command ", i)}})
		if i%5000 == 0 {
			w.start("ns1")
		}
	}
	w.now = newYear + record.Day
	w.pass(0)
	w.pass(record.Hour)
	w.flush(t)
	if _, size := listFiles(dir); size > 300_000 {
		t.Errorf("the day takes %d bytes, want at most 300,000", size)
	}
	if got := w.tell(t, "").Sites[0]; got.Unknown < 80_000 || got.Up < 3600 {
		t.Errorf("the site has %+v, want the rest of the full day unknown, and the next day up", got.Shares)
	}
}

// liveBusyYear has three servers, 20 nodes and 6,000 names. A node flaps all year. Each day has 20 drains, two dead nodes,
// five broken applications and a new customer. Each week loses a site, and each month all names and a server.
func liveBusyYear(b *testing.B, dir string) *world {
	const nodes, names = 20, 6000
	random := rand.New(rand.NewPCG(1, 1))
	w := newWorld(dir, 3, nodes, names)
	for day := range 365 {
		for range 24 { // further flaps are only counted, and take no more room than one in each hour
			w.fail(40*record.Second, 20*record.Second, node(0))
		}
		for i := range nodes {
			drain := record.Event{At: w.now, Act: record.DrainSet, Subjects: []string{fmt.Sprint("web", i)}, Count: 1}
			drain.Particulars = record.Particulars{ByCommand: true, Token: "deploy", Reason: "release"}
			w.faults[record.Subject{Kind: record.NodeDrain, ID: node(i).ID}] = record.Fault{Details: newDetails("release")}
			w.pass(0, drain)
			clear(w.faults)
			drain.Act, drain.At, drain.Reason = record.DrainCancelled, w.now+2*record.Minute, ""
			w.pass(2*record.Minute, drain)
		}
		for range 2 {
			w.fail(record.Minute, 5*record.Minute, node(1+random.IntN(nodes-1)))
		}
		for range 5 {
			w.fail(record.Minute, record.Time(20+random.IntN(600))*record.Second, name(random.IntN(names)))
		}
		w.watched = maps.Clone(w.watched)
		w.watched[name(names+day)] = record.Label{}
		if day%7 == 0 {
			w.fail(record.Minute, 3*record.Minute, london, node(1), node(2))
		}
		if day%30 == 0 {
			w.fail(record.Minute, record.Minute, slices.Collect(maps.Keys(w.watched))...)
			w.writers["ns2"].Stop(w.now)
			w.now += record.Minute
			w.start("ns2")
		}
		for end := newYear + record.Time(day+1)*record.Day; w.now < end; {
			w.fail(min(record.Hour, end-w.now), 20*record.Second, node(0))
		}
		w.flush(b)
		w.archive.Prune(w.now)
	}
	return w
}

func BenchmarkBusyYear(b *testing.B) {
	dir := b.TempDir()
	w := liveBusyYear(b, dir)
	_, size := listFiles(dir)
	for title, days := range map[string]record.Time{"week": 7, "month": 31, "year": 365} {
		b.Run(title, func(b *testing.B) {
			for b.Loop() {
				if _, err := w.source().Tell(control.StoryRequest{Since: (w.now - days*record.Day).UTC()}, w.now.UTC()); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(size)/1e6, "MB")
		})
	}
	b.Run("page", func(b *testing.B) {
		for b.Loop() {
			w.source().Recall(w.now.UTC())
		}
	})
}

// Lines come from the disk and from other members. No line with a valid checksum may crash or hang a reader.
func FuzzLines(f *testing.F) {
	dir := f.TempDir()
	w := newWorld(dir, 2, 1, 9)
	w.fail(record.Minute, record.Minute, slices.Collect(maps.Keys(w.watched))...)
	w.pass(0, record.Event{At: w.now, Act: record.DrainSet, Subjects: []string{"lon"}})
	w.flush(f)
	paths, _ := listFiles(dir)
	data, _ := os.ReadFile(paths[0])
	f.Add(data)
	f.Add([]byte(`0 {"server":"a","at":1767225600000,"checkpoint":true,"began":[{"kind":"silence","ids":["b"]}],"events":[{"act":"drain-set"}]}
0 {"server":"a","at":9000000000000000000,"counted":[{"kind":"site","ids":["lon"],"count":1,"at":-5}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		w := world{archive: record.NewArchive(""), now: newYear + record.Day}
		for line := range bytes.Lines(data) {
			_, text, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
			w.archive.AddJSON("2026-01-01", text)
		}
		for _, a := range w.tell(t, "").Sites {
			if min(a.Up, a.Down, a.Drained, a.Unknown) < 0 {
				t.Errorf("%s has %+v, want no negative time", a.IDs, a.Shares)
			}
		}
		w.source().Recall(w.now.UTC())
	})
}
