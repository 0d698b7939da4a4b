package due

import (
	"testing"
	"time"
)

func TestRoutineWorkSharesWakeUps(t *testing.T) {
	Stagger()
	t.Cleanup(func() { offset.Store(0) })
	begin := time.Unix(1_700_000_000, 0)
	wakeUps := map[time.Duration]bool{}
	for i, pause := range []time.Duration{250, 300, 500, 1000, 1000, 1700, 2000} {
		pause *= time.Millisecond
		for now := begin.Add(time.Duration(i) * 37 * time.Millisecond); now.Sub(begin) < time.Minute; {
			got := OnBeat(now, pause)
			if got <= max(0, pause-beat) || got > pause {
				t.Fatalf("OnBeat turns %v into %v, want a pause that is shorter by less than a beat", pause, got)
			}
			wakeUps[now.Add(got).Sub(begin)] = true
			now = now.Add(got + 3*time.Millisecond) // the work takes some time
		}
	}
	if most := int((time.Minute + 2*time.Second) / (beat / 2)); len(wakeUps) > most {
		t.Errorf("seven loops woke the process %d times in a minute, want at most %d", len(wakeUps), most)
	}
	if got := OnBeat(begin, time.Millisecond); got != time.Millisecond {
		t.Errorf("OnBeat turns 1ms into %v, want it unchanged", got)
	}
}

func TestShortPausesMeetTheBeat(t *testing.T) {
	Stagger()
	t.Cleanup(func() { offset.Store(0) })
	begin := time.Unix(1_700_000_000, 0)
	nextBeat := begin.Add(OnBeat(begin, 2*beat))
	now := begin
	for now.Before(nextBeat) {
		now = now.Add(3 * time.Millisecond) // the work takes some time
		pause := OnBeat(now, beat/10)
		if pause <= 0 || pause > beat/10 {
			t.Fatalf("OnBeat turns %v into %v, want a positive pause that is not longer", beat/10, pause)
		}
		now = now.Add(pause)
	}
	if !now.Equal(nextBeat) {
		t.Errorf("a fast loop woke %v after the beat, want it to wake on the beat", now.Sub(nextBeat))
	}
}
