package publish

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
)

// stored is an in-memory conditions.Store.
type stored struct {
	known conditions.SavedState
	full  bool
}

func (f *stored) Load() (conditions.SavedState, error) { return f.known, nil }

func (f *stored) Amend(conditions.SavedState) bool { return false }

func (f *stored) Save(known conditions.SavedState) error {
	if f.full {
		return errors.New("no space left on device")
	}
	f.known = known
	return nil
}

// side stores step as the active step of a failover in a.example.
func (f *stored) side(owner, step string) {
	if f.known.Zones == nil {
		f.known.Zones = map[string][]steer.SavedRule{}
	}
	rule := append([]byte{byte(steer.HasA), byte(len(owner))}, owner...)
	f.known.Zones["a.example."] = append(f.known.Zones["a.example."], steer.SavedRule{Rule: rule, Side: steer.FailoverState{Step: step}})
}

// sides returns the stored failover steps, without timestamps.
func (f *stored) sides(s *server) string {
	s.Save()
	var list []string
	for zone, memories := range f.known.Zones {
		for _, m := range memories {
			if m.Side.Step != "" {
				list = append(list, fmt.Sprintf("%s %s %s %s%s", zone, m.Rule[2:], steer.TypeSet(m.Rule[0]), m.Side.Step, m.Side.By))
			}
		}
	}
	slices.Sort(list)
	return strings.Join(list, "; ")
}

// A stored failover step is restored when its zone is served, regardless of earlier node health.
// It also survives the zone being temporarily broken.
func TestActiveSidesOutliveProcess(t *testing.T) {
	f := &stored{}
	before := newServerOf(t, f)
	z := zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n")
	before.put(z)
	before.turn("192.0.2.1")
	before.turn()
	reported := activeSteps(before)
	const text = "a.example. db A 192.0.2.2"
	if got := f.sides(before); got != text || reported[0].Plain || reported[0].Since.IsZero() {
		t.Fatalf("the stored steps are %q and the active ones %+v, want %q with a time", got, reported, text)
	}

	s := newServerOf(t, f)
	if got := f.sides(s); got != text {
		t.Errorf("before it is served: %s", got)
	}
	s.put(z)
	s.want("a.example.", "db", "192.0.2.2")
	if got := activeSteps(s); len(got) != 1 || !got[0].Since.Equal(reported[0].Since) {
		t.Errorf("%+v, want it since %v", got, reported[0].Since)
	}
	s.Publish([]Change{{Apex: z.Domain(), Vacant: true}})
	if got := f.sides(s); got != text {
		t.Errorf("while it can't be served: %s", got)
	}
	s.put(z)
	s.want("a.example.", "db", "192.0.2.2")
	s.turn("192.0.2.2")
	s.want("a.example.", "db", "192.0.2.1")
	s.Publish([]Change{{Apex: z.Domain()}})
	if got := f.sides(s); got != "a.example. db A 192.0.2.1" || len(activeSteps(s)) > 0 {
		t.Errorf("the removed zone has the stored steps %q and the active ones %v, want only 192.0.2.1 stored", got, activeSteps(s))
	}
	s.ForgetSteps(z.Domain())
	if got := f.sides(s); got != "" {
		t.Errorf("permanently removed zone: %s", got)
	}
}

// If the active step is down after a restart, node health decides. If all targets are down, the
// previous one stays active.
func TestActiveSidesMeetVerdicts(t *testing.T) {
	z := zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n")
	for _, tt := range []struct {
		down []string
		want string
	}{
		{[]string{"192.0.2.2"}, "192.0.2.1"},
		{[]string{"192.0.2.1", "192.0.2.2"}, "192.0.2.2"},
		{nil, "192.0.2.2"},
	} {
		f := &stored{}
		f.side("db", "192.0.2.2")
		s := newServerOf(t, f)
		s.put(z)
		s.turn(tt.down...)
		s.want("a.example.", "db", tt.want)
	}
}

// A change of target is reported immediately, and nothing is reported without a change.
func TestActiveSidesAreFollowed(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n"))
	s.turn()
	s.want("a.example.", "db", "192.0.2.1")
	s.turned()
	if _, err := s.Failback(conditions.FailbackOrder{Name: "db.a.example", To: "192.0.2.2"}); err != nil {
		t.Fatal(err)
	}
	s.want("a.example.", "db", "192.0.2.2")
	if !s.turned() {
		t.Error("the failover switched, but no change was signalled")
	}
	s.turned()
	s.ApplyVerdicts()
	if s.turned() {
		t.Error("a change was signalled, although the verdicts are the same")
	}
}

func TestFailback(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\nwww A 192.0.2.7\nwww._steer TXT \"v=steer2; check=none\"\n"))
	s.turn("192.0.2.1")
	s.turn()
	tell := func(o conditions.FailbackOrder) string {
		t.Helper()
		out, err := s.Failback(o)
		if err != nil {
			return err.Error()
		}
		text := ""
		for _, x := range out.Failovers {
			text += fmt.Sprintf("%s %s %s %s>%s", x.After.Owner, x.After.Types, x.Policy, x.Before.Step, x.After.Step)
			for _, a := range x.Answers {
				text += fmt.Sprintf(" %v%v>%v", a.Type == wire.TypeA, a.Before.Addresses, a.After.Addresses)
			}
			if x.Refused != nil {
				text += " refused: " + x.Refused.Text
			}
			if x.Same {
				text += " same"
			}
		}
		return text
	}
	const goes = "db.a.example. A manual 192.0.2.2>192.0.2.1 true[192.0.2.2]>[192.0.2.1]"
	tests := []struct {
		o          conditions.FailbackOrder
		down       []string
		want, then string
	}{
		{conditions.FailbackOrder{Name: "db.a.example", DryRun: true}, nil, goes, "192.0.2.2"},
		{conditions.FailbackOrder{Name: "db.a.example"}, []string{"192.0.2.1"}, "db.a.example. A manual 192.0.2.2>192.0.2.2 true[192.0.2.2]>[192.0.2.2] same", "192.0.2.2"},
		{conditions.FailbackOrder{Name: "db.a.example", To: "192.0.2.1"}, []string{"192.0.2.1"}, "db.a.example. A manual 192.0.2.2>192.0.2.2 true[192.0.2.2]>[192.0.2.2] refused: 192.0.2.1 is down", "192.0.2.2"},
		{conditions.FailbackOrder{Name: "DB.A.example."}, nil, goes, "192.0.2.1"},
		{conditions.FailbackOrder{Name: "db", Zone: "A.example", To: "192.0.2.2"}, nil, "db.a.example. A manual 192.0.2.1>192.0.2.2 true[192.0.2.1]>[192.0.2.2]", "192.0.2.2"},
		{conditions.FailbackOrder{Name: "db.a.example", To: "192.0.2.1", Force: true}, []string{"192.0.2.1"}, goes, "192.0.2.1"},
		{conditions.FailbackOrder{Name: "db.a.example", To: "lon"}, nil, "db.a.example.: lon is not a choice in order=192.0.2.1,192.0.2.2", "192.0.2.1"},
		{conditions.FailbackOrder{Name: "www.a.example"}, nil, "www.a.example uses policy=all, which is not a failover policy; known failovers: db.a.example.", "192.0.2.1"},
		{conditions.FailbackOrder{Name: "dbs.a.example"}, nil, "dbs.a.example has no failover policy; known failovers: db.a.example.", "192.0.2.1"},
		{conditions.FailbackOrder{Name: "db", Zone: "b.example"}, nil, "zone b.example. is not served here", "192.0.2.1"},
	}
	for i, tt := range tests {
		s.turn(tt.down...)
		if got := tell(tt.o); got != tt.want {
			t.Errorf("%d: %s\nwant %s", i, got, tt.want)
		}
		s.want("a.example.", "db", tt.then)
	}
}

// A failback switches either all of a name's failovers or none.
func TestFailbackOfAllOrNone(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "a.example.", dbRecords+`db AAAA 2001:db8::1
db AAAA 2001:db8::2
db._steer TXT "v=steer2; type=A; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=db"
db._steer TXT "v=steer2; type=AAAA; policy=failover; order=2001:db8::1,2001:db8::2; failback=manual; check=db"
`))
	s.turn("192.0.2.1", "2001:db8::1")
	s.turn()
	s.want("a.example.", "db", "192.0.2.2")
	if _, err := s.Failback(conditions.FailbackOrder{Name: "db.a.example", To: "192.0.2.1"}); err == nil {
		t.Error("a step of one of them was taken")
	}
	s.want("a.example.", "db", "192.0.2.2")
	if out, err := s.Failback(conditions.FailbackOrder{Name: "db.a.example", Reason: "both"}); err != nil || len(out.Failovers) != 2 {
		t.Errorf("Failback = %+v, %v; want two failovers", out, err)
	}
	s.want("a.example.", "db", "192.0.2.1")
	for _, x := range activeSteps(s) {
		if !x.First || x.By != steer.ByCommand || x.Reason != "both" || time.Since(x.Since) > time.Minute {
			t.Errorf("the active step is %+v, want the first one, set just now by the command", x)
		}
	}
}

// The cost per stored failover stays low even when there are many.
func TestManyActiveSides(t *testing.T) {
	f := &stored{}
	var b strings.Builder
	b.WriteString("db._check TXT \"v=check2; type=tcp; port=3306\"\n")
	for i := range 500 {
		fmt.Fprintf(&b, "n%d A 192.0.2.1\nn%d A 192.0.2.2\nn%d._steer TXT \"v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=db\"\n", i, i, i)
		f.side(fmt.Sprintf("n%d", i), "192.0.2.2")
	}
	s := newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", b.String()))
	for i := range 500 {
		s.want("a.example.", fmt.Sprintf("n%d", i), "192.0.2.2")
	}
}

func activeSteps(k interface {
	UrgentSteps(int) ([]conditions.ActiveStep, int)
},
) []conditions.ActiveStep {
	list, _ := k.UrgentSteps(math.MaxInt)
	return list
}
