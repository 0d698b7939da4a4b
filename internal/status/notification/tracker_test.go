package notification

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

const wait = 30 * time.Second

// simulation runs three servers whose clocks differ, with random delays and lost packets.
type simulation struct {
	*rand.Rand
	second  int
	lowest  severity
	servers []*simulated
	got     []string // at the receiver, each ID after a sign: + started or worsened, ~ improved, v fell, = repeated, - ended
}

type simulated struct {
	tracker
	skew              time.Duration
	sees              []control.Incident
	shared            map[string]map[string]claim // by server and incident
	dead, cut, barred bool                        // cut from the fleet, barred from the receiver
	wake, attempts    int
	arrives           int
	finish            func()
}

func newSimulation(seed uint64) *simulation {
	w := &simulation{Rand: rand.New(rand.NewPCG(seed, 0))}
	for _, i := range w.Perm(3) {
		s := &simulated{skew: time.Duration(w.IntN(600)) * time.Second}
		s.self = fmt.Sprint("ns", i)
		s.wipe()
		w.servers = append(w.servers, s)
	}
	return w
}

func (s *simulated) wipe() {
	s.tracker, s.shared = tracker{self: s.self, entries: map[string]*entry{}}, map[string]map[string]claim{}
}

// show gives incidents, as ID or ID<CAUSE, to some servers one after another, and then lets seconds pass.
// An ID is one character, and any further ones are subjects. Only "!" is critical.
func (w *simulation) show(servers, incidents string, seconds int) {
	for _, letter := range servers {
		s := w.servers[letter-'a']
		s.sees = nil
		for word := range strings.FieldsSeq(incidents) {
			id, cause, _ := strings.Cut(word, "<")
			x := control.Incident{ID: id[:1], Subjects: strings.Split(id[1:], ""), Cause: cause, Level: control.LevelWarning}
			x.Failed = x.Subjects
			if x.ID == "!" {
				x.Level = control.LevelCritical
			}
			s.sees = append(s.sees, x)
		}
		w.pass(w.IntN(3))
	}
	w.pass(seconds)
}

// showReportOfA gives the first server a critical incident, which the others only repeat.
func (w *simulation) showReportOfA() {
	w.show("a", "!1", 0)
	for _, s := range w.servers[1:] {
		s.sees = []control.Incident{{ID: "!", Level: control.LevelCritical, ReportedBy: w.servers[0].self}}
	}
	w.pass(200)
}

func (w *simulation) pass(seconds int) {
	for range seconds {
		w.second++
		for _, s := range w.servers {
			if s.busy && w.second == s.arrives {
				s.finish()
				s.wake = 0
			}
			if !s.dead && w.second >= s.wake {
				w.step(s)
			}
		}
	}
}

func (w *simulation) step(s *simulated) {
	now := func() time.Time { return time.Unix(1e9+int64(w.second), 0).Add(s.skew) }
	heard := slices.DeleteFunc(slices.Clone(w.servers), func(o *simulated) bool { return o == s || o.dead || o.cut || s.cut })
	v := view{now: now(), wait: wait, incidents: s.sees, peers: map[string]map[string]claim{}, alone: len(heard) == 0}
	v.lowest = w.lowest
	for _, o := range w.servers {
		if o != s && !slices.Contains(heard, o) {
			v.silent = append(v.silent, o.self)
		}
	}
	for _, o := range heard {
		for id, c := range s.shared[o.self] {
			if v.peers[id] == nil {
				v.peers[id] = map[string]claim{}
			}
			v.peers[id][o.self] = c
		}
	}
	if id, r, ok := s.next(v); ok {
		delivered := !s.barred
		s.attempts++
		s.arrives, s.finish = w.second+1+w.IntN(15), func() { s.done(now(), id, r, delivered) }
		if delivered {
			sign, e := "+", s.entries[id]
			switch {
			case !r.Open:
				sign = "-"
			case e.reminding == levelFell:
				sign = "v"
			case e.reminding == stillCritical:
				sign = "="
			case eventOf(r, e.sending, r.Extent.Critical > e.Last.Extent.Critical) == eventImproved:
				sign = "~"
			}
			w.got = append(w.got, sign+id)
		}
	}
	claims := s.claims(now())
	for _, o := range heard {
		if w.IntN(10) > 0 {
			o.shared[s.self] = claims
		}
	}
	s.wake = w.second + 1 + w.IntN(5)
}

// Each story ends with a dot at the receiver, after which all is repaired.
func TestWhoSendsWhat(t *testing.T) {
	suite.Slow(t)
	type server = *simulated
	seeds := suite.Seeds(t, suite.Count(t, 6, 15))
	for name, tt := range map[string]struct {
		want string
		play func(w *simulation, a, b, c server)
	}{
		"all see it":  {"+x . -x", func(w *simulation, _, _, _ server) { w.show("abc", "x y<x", 300) }},
		"it is brief": {".", func(w *simulation, _, _, _ server) { w.show("abc", "x", 15) }},
		"the others see it later, and longer": {"+x . -x", func(w *simulation, _, _, _ server) {
			w.show("a", "x", w.IntN(60))
			w.show("bc", "x", 100)
			w.show("ab", "", 200)
		}},
		"its only witness is lost, and returns empty": {"+x . -x", func(w *simulation, a, _, _ server) {
			w.show("a", "x", 100)
			a.dead = true
			w.pass(300)
			a.wipe()
		}},
		"the sender is lost before the end": {"+x -x .", func(w *simulation, a, _, _ server) {
			w.show("abc", "x", 100)
			a.dead = true
			w.show("abc", "", 100)
		}},
		"servers are lost before the start, and return": {"+x . -x", func(w *simulation, a, b, _ server) {
			w.show("abc", "x", 15)
			a.dead, b.dead = true, true
			w.pass(100)
			a.wipe()
			b.wipe()
			a.dead, b.dead = false, false
			w.pass(200)
		}},
		"a consequence comes first and goes last": {"+x -x .", func(w *simulation, _, _, _ server) {
			w.show("abc", "y", 15)
			w.show("abc", "x y<x", 100)
			w.show("abc", "y", 70)
		}},
		"a consequence stays": {"+x -x +y . -y", func(w *simulation, _, _, _ server) {
			w.show("abc", "x y<x", 100)
			w.show("abc", "y", 200)
		}},
		"only one knows the cause": {"+x . -x", func(w *simulation, _, _, _ server) {
			w.show("a", "x y<x", 0)
			w.show("bc", "y", 400)
		}},
		"the cause cannot be reported": {"+y . -y", func(w *simulation, a, _, _ server) {
			a.barred = true
			w.show("a", "x y<x", 0)
			w.show("bc", "y", 300)
		}},
		"only one reaches the receiver": {"+x . -x", func(w *simulation, a, b, _ server) {
			a.barred, b.barred = true, true
			w.show("abc", "x", 150)
		}},
		"the receiver returns": {"+x . -x", func(w *simulation, a, b, c server) {
			a.barred, b.barred, c.barred = true, true, true
			w.show("abc", "x", w.IntN(300))
			a.barred, b.barred, c.barred = false, false, false
			w.pass(400)
		}},
		"a cut-off server has no backlog": {"+x . -x", func(w *simulation, a, _, _ server) {
			a.cut, a.barred = true, true
			w.show("a", "c y<c", 0)
			w.show("bc", "x", 100+w.IntN(100))
			a.cut, a.barred = false, false
			w.pass(10)
			w.show("a", "y", 40)
		}},
		"both sides of a partition report": {"+x +x . -x", func(w *simulation, a, _, _ server) {
			a.cut = true
			w.show("abc", "x", 100)
		}},
		"it becomes critical": {"+x +x . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x", 100)
			w.show("bc", "x !<x", 300)
		}},
		"it is critical for a moment": {"+x . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x", 100)
			w.show("abc", "x !<x", 15)
			w.show("abc", "x y<x", 100)
		}},
		"a second node fails repeatedly": {"+x +x ~x +x ~x +x . -x", func(w *simulation, _, _, _ server) {
			for range 8 {
				w.show("abc", "x1", 100)
				w.show("abc", "x12", 100)
			}
		}},
		"a forgotten node hides no other": {"+x +x ~x +x ~x . -x", func(w *simulation, _, _, _ server) {
			for _, nodes := range []string{"x1", "x12", "x1", "x13", "x1"} {
				w.show("abc", nodes, 100)
			}
		}},
		"one node replaces another": {"+x +x . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x12", 100)
			w.show("abc", "x13", 100)
		}},
		"other nodes fail briefly, one after another": {"+x . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x1", 100)
			for _, nodes := range []string{"x12", "x13", "x14", "x15", "x1"} {
				w.show("abc", nodes, 15)
			}
		}},
		"only one sees the second node": {"+x +x ~x . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x1", 100)
			w.show("c", "x12", 300)
			w.show("c", "x1", 100)
		}},
		"only one sees a recovery": {"+x . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x12", 100)
			w.show("a", "x1", 300)
		}},
		"a node fails again while the servers disagree about another": {"+x +x +x +x . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x1", 100)
			w.show("c", "x13", 100)
			for range 2 {
				w.show("ab", "x12", 0)
				w.show("c", "x123", 100)
				w.show("ab", "x1", 0)
				w.show("c", "x13", 100)
			}
		}},
		"a server returns empty, and reports the next node": {"+x +x . -x", func(w *simulation, a, _, _ server) {
			w.show("abc", "x12", 100)
			a.wipe()
			w.pass(200)
			w.show("a", "x123", 100)
		}},
		"a node recovers after its incident got a cause": {"+x +y ~x ~y -y . -x", func(w *simulation, _, _, _ server) {
			w.show("abc", "x12", 100)
			w.show("abc", "y3 x12<y", 100)
			w.show("abc", "y3 x1<y", 100)
			w.show("abc", "x1", 200)
		}},
		"a new failure does not wait for the cause to linger": {"+x +y . -x -y", func(w *simulation, _, _, _ server) {
			w.show("abc", "x1 y2<x", 100)
			w.show("abc", "y23 x1<y", 70)
		}},
		"the receiver returns after many tries": {"+x . -x", func(w *simulation, a, b, c server) {
			a.barred, b.barred, c.barred = true, true, true
			w.show("abc", "x1", 100)
			for _, s := range w.servers {
				s.entries["x"].Tries = 1000
			}
			w.pass(100)
			a.barred, b.barred, c.barred = false, false, false
			w.pass(400)
		}},
		"the receiver asks one server for a pause": {"resume +x . -x", func(w *simulation, a, _, _ server) {
			w.show("abc", "x", 10)
			a.pause = time.Unix(1e9+int64(w.second)+200, 0).Add(a.skew)
			w.pass(190)
			w.got = append(w.got, "resume")
			w.pass(100)
		}},
		"a server without a way out restarts after many tries": {"+x . -x", func(w *simulation, a, b, c server) {
			a.barred, b.barred, c.barred = true, true, true
			w.show("a", "x", 0)
			w.show("bc", "x", 100)
			b.entries["x"].Tries, c.entries["x"].Tries = 1000, 1000
			a.entries["x"].resetTries()
			b.barred = false
			w.pass(1000)
		}},
		"it stays below the receiver's level": {".", func(w *simulation, _, _, _ server) {
			w.lowest = critical
			w.show("abc", "x", 100)
			w.show("abc", "x !<x", 15)
			w.show("abc", "x", 100)
		}},
		"it crosses the receiver's level": {"+x vx +x . -x", func(w *simulation, _, _, _ server) {
			w.lowest = critical
			for _, incidents := range []string{"x12", "x12 !<x", "x12", "x13", "x13 !<x"} {
				w.show("abc", incidents, 100)
			}
		}},
		"only one sees that it is critical": {"+x . -x", func(w *simulation, _, _, _ server) {
			w.lowest = critical
			w.show("ab", "x", 0)
			w.show("c", "x !<x", 400)
		}},
		"its level flaps": {"+x vx +x vx +x . -x", func(w *simulation, _, _, _ server) {
			w.lowest = critical
			for range 8 {
				w.show("abc", "x", 95)
				w.show("abc", "x !<x", 70)
			}
		}},
		"another incident hides it": {"+x +y -y . -x", func(w *simulation, a, _, _ server) {
			w.show("abc", "x12", 100)
			w.show("abc", "y", 0)
			a.sees[0].Hides = []string{"x"}
			w.pass(300)
			w.show("abc", "x12", 100)
		}},
		"the others repeat it, and its witness is lost": {"+! . -!", func(w *simulation, a, _, _ server) {
			w.showReportOfA()
			a.dead = true
			w.show("bc", "", 300)
		}},
		"its witness cannot reach the receiver": {"+! -! .", func(w *simulation, a, _, _ server) {
			a.barred = true
			w.showReportOfA()
			w.show("abc", "", 300)
		}},
		"the witness of a critical consequence cannot reach the receiver": {"+x . -x", func(w *simulation, a, b, _ server) {
			w.lowest = critical
			a.barred = true
			w.show("bc", "x", 0)
			w.show("a", "x !<x", 0)
			b.sees = append(b.sees, control.Incident{ID: "!", Cause: "x", Level: control.LevelCritical, ReportedBy: a.self})
			w.pass(300)
		}},
		"it flaps": {"+x -x +x -x +x . -x", func(w *simulation, _, _, _ server) {
			for range 8 {
				w.show("abc", "", 95)
				w.show("abc", "x", 70)
			}
		}},
	} {
		for seed := range seeds {
			w := newSimulation(seed)
			tt.play(w, w.servers[0], w.servers[1], w.servers[2])
			w.got = append(w.got, ".")
			for _, s := range w.servers {
				s.dead, s.cut, s.barred, s.sees = false, false, false, nil
			}
			w.pass(300)
			if got := strings.Join(w.got, " "); got != tt.want {
				t.Errorf("%s, seed %d: the receiver got %q, want %q", name, seed, got, tt.want)
				break
			}
		}
	}
}

func TestRetriesAndMemoryAreBounded(t *testing.T) {
	suite.Slow(t)
	w := newSimulation(1)
	w.show("abc", "x", 100)
	for _, s := range w.servers {
		s.barred, s.attempts = true, 0
	}
	w.show("abc", "y", 3*3600)
	for _, s := range w.servers {
		if s.attempts < 60 || s.attempts > 90 {
			t.Errorf("%s tried two messages %d times in three hours, want each about every five minutes", s.self, s.attempts)
		}
		s.barred = false
	}
	w.show("abc", "", 25*3600)
	for _, s := range w.servers {
		if len(s.entries) > 0 || !slices.Contains(w.got, "-x") {
			t.Errorf("%s keeps %d entries after the messages %q, want none after the end of x", s.self, len(s.entries), w.got)
		}
	}
}

func TestLostSiteHidesOnlyItsOwnNodes(t *testing.T) {
	site := control.Incident{
		ID: "site-down:lon", Kind: "site-down", Level: control.LevelWarning, Failed: []string{"1", "2"}, Hides: []string{"nodes-down"},
	}
	for node, wantsEnd := range map[string]bool{"1": false, "3": true} {
		w := newSimulation(1)
		nodes := control.Incident{ID: "nodes-down", Kind: "nodes-down", Level: control.LevelWarning, Failed: []string{node}}
		for _, x := range []control.Incident{nodes, site} {
			for _, s := range w.servers {
				s.sees = []control.Incident{x}
			}
			w.pass(300)
		}
		if slices.Contains(w.got, "-nodes-down") != wantsEnd {
			t.Errorf("node %s: got the messages %q, want an end: %t", node, w.got, wantsEnd)
		}
	}
}

func TestOpenIncidentsAfterADay(t *testing.T) {
	suite.Slow(t)
	w := newSimulation(1)
	w.show("a", "! x", 100)
	w.servers[0].dead = true
	w.show("bc", "! y", 25*3600)
	if got, want := strings.Join(w.got, " "), "+! +x +y =!"; got != want {
		t.Errorf("a day after the loss of the only witness of x, the receiver has got %q, want %q", got, want)
	}
}

// A server on which the incident is hidden shares no level.
func TestWitnessWithoutLevelKeepsLevel(t *testing.T) {
	e := entry{claim: claim{Level: control.LevelWarning, Last: record{Open: true, Level: control.LevelCritical}}}
	for _, sees := range []bool{true, false} {
		if got := e.hasFallen(map[string]claim{"ns2": {Sees: sees}}); got == sees {
			t.Errorf("if a server without a level sees it (%t), hasFallen = %t, want %t", sees, got, !sees)
		}
	}
}

func TestDrainHidesNothingCritical(t *testing.T) {
	all := uncover([]control.Incident{
		{ID: "drain", Level: control.LevelPlanned},
		{ID: "silent", Level: control.LevelWarning, Cause: "drain"},
		{ID: "primary", Level: control.LevelCritical, Cause: "drain"},
	})
	if all[1].Cause == "" || all[2].Cause != "" {
		t.Errorf("got %+v, want only the critical consequence as a new root", all)
	}
}

func TestTextStaysText(t *testing.T) {
	m := message{Event: "ended", Server: "ns1", Incident: control.Incident{Headline: "` @channel\n<!here> *a*", Detail: "[b](c)"}}
	const want = "ENDED `(geodns on ns1): This alert is over: \"\u2018 @''channel?\u2039!here> *a*\"`\n`[b](c)`"
	if got := m.formatForChat(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
