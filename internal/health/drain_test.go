package health

import (
	"slices"
	"testing"
	"time"
)

func TestDrains(t *testing.T) {
	at := func(minutes int) time.Time { return start.Add(time.Duration(minutes) * time.Minute) }
	list := Drains(nil).
		With(Drain{Name: "lon", From: at(0), Until: at(60)}, at(0)).
		With(Drain{Name: "nyc", Zone: "a.example.", From: at(10)}, at(0)).
		With(Drain{Name: "lon", From: at(0), Until: at(30), Reason: "corrects the first"}, at(0))
	if len(list) != 2 {
		t.Fatalf("%d drains, want 2: %v", len(list), list)
	}
	tests := []struct {
		zone, name string
		minute     int
		want       bool
	}{
		{"a.example.", "lon", -1, false},
		{"a.example.", "lon", 0, true},
		{"b.example.", "lon", 29, true},
		{"a.example.", "lon", 30, false},
		{"a.example.", "nyc", 9, false},
		{"A.example.", "nyc", 1000, true},
		{"b.example.", "nyc", 1000, false},
		{"a.example.", "sin", 20, false},
	}
	for _, tt := range tests {
		covers := func(d Drain) bool { return d.Active(at(tt.minute)) && d.Covers(tt.zone, tt.name) }
		if got := slices.ContainsFunc(list, covers); got != tt.want {
			t.Errorf("%s of %s after %d minutes: drained %t, want %t", tt.name, tt.zone, tt.minute, got, tt.want)
		}
	}
	for _, tt := range []struct{ after, want int }{{-5, 0}, {0, 10}, {10, 30}} {
		if got := list.Next(at(tt.after)); !got.Equal(at(tt.want)) {
			t.Errorf("after %d minutes, the next change is %s, want %d minutes", tt.after, got, tt.want)
		}
	}
	if next := list.Next(at(30)); !next.IsZero() {
		t.Errorf("after the last drain, Next = %s, want zero", next)
	}
	if of := list.Of("b.example.", "nyc"); len(of) != 0 {
		t.Errorf("Of returns the drains of another zone: %v", of)
	}
	if rest := list.Without(list.Of("", "nyc")); len(rest) != 1 || !rest[0].Over(at(30)) || rest[0].Over(at(29)) {
		t.Errorf("Without = %v, want only the drain that ends at 30", rest)
	}
}

// A name can have several drains. A new drain never shortens another, but replaces an active one
// that it extends.
func TestSeveral(t *testing.T) {
	at := func(minutes int) time.Time { return start.Add(time.Duration(minutes) * time.Minute) }
	lon := func(from, until int) Drain { return Drain{Name: "lon", From: at(from), Until: at(until)} }
	endless := Drain{Name: "lon", From: at(0)}
	tests := []struct {
		name string
		has  Drains
		add  Drain // added at minute 10
		want Drains
	}{
		{"one for later", Drains{lon(0, 60)}, lon(100, 200), Drains{lon(0, 60), lon(100, 200)}},
		{"one within another", Drains{endless}, lon(100, 200), Drains{endless, lon(100, 200)}},
		{"a shorter one", Drains{lon(0, 60)}, lon(10, 30), Drains{lon(0, 60), lon(10, 30)}},
		{"a longer one", Drains{lon(0, 60), lon(100, 200)}, lon(10, 90), Drains{lon(10, 90), lon(100, 200)}},
		{"one without an end", Drains{lon(0, 60)}, Drain{Name: "lon", From: at(10)}, Drains{{Name: "lon", From: at(10)}}},
		{"the same beginning", Drains{lon(100, 200)}, lon(100, 150), Drains{lon(100, 150)}},
		{"one for another zone", Drains{lon(0, 60)}, Drain{Zone: "a.", Name: "lon", From: at(10)}, Drains{lon(0, 60), {Zone: "a.", Name: "lon", From: at(10)}}},
	}
	for _, tt := range tests {
		if got := tt.has.With(tt.add, at(10)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

// With overlapping drains, a name stays drained until the last one ends.
func TestTurn(t *testing.T) {
	at := func(minutes int) time.Time { return start.Add(time.Duration(minutes) * time.Minute) }
	list := Drains{{From: at(0), Until: at(60)}, {From: at(30), Until: at(90)}, {From: at(100)}}
	for _, tt := range []struct{ after, want int }{{-5, 0}, {0, 90}, {70, 90}, {90, 100}} {
		if got := list.NextTransition(at(tt.after)); !got.Equal(at(tt.want)) {
			t.Errorf("after %d minutes it turns at %s, want minute %d", tt.after, got, tt.want)
		}
	}
	if got := list.NextTransition(at(100)); !got.IsZero() {
		t.Errorf("after the last drain, NextTransition = %s, want zero", got)
	}
}

// Regression: an extended drain began again, and so did the time since which its nodes could be switched off.
func TestContinue(t *testing.T) {
	at := func(minutes int) time.Time { return start.Add(time.Duration(minutes) * time.Minute) }
	lon := func(token string, from, until int) Drain {
		return Drain{Name: "lon", Token: token, From: at(from), Until: at(until)}
	}
	tests := []struct {
		name string
		has  Drains
		add  Drain // added at minute 10
		want Drains
	}{
		{"a longer one", Drains{lon("", 0, 60)}, lon("", 10, 90), Drains{lon("", 0, 90)}},
		{"a shorter one", Drains{lon("", 0, 60)}, lon("", 10, 30), Drains{lon("", 0, 60), lon("", 10, 30)}},
		{"one that outlasts two", Drains{lon("", 0, 60), lon("", 5, 30)}, lon("", 10, 90), Drains{lon("", 0, 90)}},
		{"one for later", Drains{lon("", 0, 60)}, lon("", 20, 90), Drains{lon("", 0, 60), lon("", 20, 90)}},
		{"one after the end", Drains{lon("", 0, 10)}, lon("", 10, 90), Drains{lon("", 0, 10), lon("", 10, 90)}},
		{"that of a token", Drains{lon("ci", 0, 60)}, lon("", 10, 90), Drains{lon("ci", 0, 60), lon("", 0, 90)}},
		{
			"that of a token, after a longer extension",
			Drains{lon("ci", 0, 60), lon("", 0, 200)},
			lon("", 10, 90),
			Drains{lon("ci", 0, 60), lon("", 0, 200), lon("", 10, 90)},
		},
		{
			"one for a single zone",
			Drains{lon("", 0, 60)},
			Drain{Zone: "a.", Name: "lon", From: at(10)},
			Drains{lon("", 0, 60), {Zone: "a.", Name: "lon", From: at(10)}},
		},
	}
	for _, tt := range tests {
		if got := tt.has.With(tt.has.Continue(tt.add, at(10)), at(10)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}
