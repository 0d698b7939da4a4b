package notification

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/config"
	"geodns/internal/control"
)

func TestHeartbeatStopsWhileAPageIsStuck(t *testing.T) {
	for _, tt := range []struct {
		receivers string
		level     control.Level
		elsewhere bool // only another member sees the incident
		want      bool
	}{
		{"", control.LevelCritical, false, false},
		{"pager broken-chat", control.LevelCritical, false, false},
		{"broken-pager pager", control.LevelCritical, false, false},
		{"broken-chat chat", control.LevelCritical, false, false},
		{"broken-chat", control.LevelWarning, false, false},
		{"broken-chat", control.LevelCritical, false, true},
		{"broken-pager chat", control.LevelCritical, false, true},
		{"broken-pager", control.LevelCritical, true, true},
	} {
		c := config.Notifications{Wait: wait}
		for name := range strings.FieldsSeq(tt.receivers) {
			to := config.Receiver{Name: name}
			if strings.HasSuffix(name, "pager") {
				to.Level = "critical"
			}
			c.Receivers = append(c.Receivers, to)
		}
		sender, other := New(Uses{Name: "ns1"}), New(Uses{Name: "ns2"})
		v := view{now: time.Now(), wait: wait, incidents: []control.Incident{{ID: "x", Level: tt.level}}}
		expect := func(span time.Duration, repaired, want bool) {
			t.Helper()
			for end := v.now.Add(span); v.now.Before(end); v.now = v.now.Add(5 * time.Second) {
				for _, to := range c.Receivers {
					tr, seen := sender.tracker(to.Name, v.now), v
					if id, r, ok := tr.next(v); ok {
						tr.done(v.now, id, r, repaired || !strings.HasPrefix(to.Name, "broken"))
					}
					if tt.elsewhere {
						seen = view{now: v.now, wait: wait, peers: map[string]map[string]claim{"x": {"ns1": tr.claims(v.now)["x"]}}}
						tr = other.tracker(to.Name, v.now)
						tr.next(seen)
					}
					sender.backlogs[to.Name] = sender.backlogs[to.Name].update(tr, seen)
				}
			}
			if got := hasStuckPage(c, sender.backlogs, v.now); got != want {
				t.Errorf("%+v: after %v more (repaired: %t), the heartbeat stops: %t, want %t", tt, span, repaired, got, want)
			}
		}
		expect(2*time.Minute, false, false)
		expect(3*time.Minute, false, tt.want)
		expect(6*time.Minute, true, false)
	}
}

func TestStalledStatusWithholdsHeartbeats(t *testing.T) {
	for _, stalled := range []bool{false, true} {
		s := New(Uses{Log: slog.New(slog.DiscardHandler), Stalled: func() bool { return stalled }})
		if got := s.mayBeat(config.Notifications{}); got == stalled {
			t.Errorf("with stalled=%t, mayBeat() = %t, want %t", stalled, got, !stalled)
		}
	}
}

// Nothing else reports a lone server whose disk hangs only on writes.
func TestHungSaveWithholdsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := make(chan *config.Config)
		s := New(Uses{Log: slog.New(slog.DiscardHandler), Config: func() *config.Config { return <-hang }})
		surveyed := due.NewSignal()
		surveyed.Wake()
		go s.doDiskWork(t.Context(), surveyed)
		time.Sleep(2 * time.Minute)
		during := s.mayBeat(config.Notifications{})
		hang <- config.Default()
		synctest.Wait()
		if after := s.mayBeat(config.Notifications{}); during || !after {
			t.Errorf("mayBeat() is %t during the hang and %t after it, want false and true", during, after)
		}
	})
}
