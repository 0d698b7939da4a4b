package notification

import (
	"testing"
	"time"

	"geodns/internal/control"
)

// countRenewals lets a span pass in which no other message arrives, and counts the alerts that are sent as firing.
func countRenewals(tr *tracker, v *view, span time.Duration) (n int) {
	for end := v.now.Add(span); v.now.Before(end); v.now = v.now.Add(5 * time.Second) {
		if id, r, ok := tr.next(*v); ok {
			tr.done(v.now, id, r, false)
		}
		for _, m := range tr.nextRenewals(*v) {
			if m.Event != eventEnded {
				n++
			}
		}
		tr.busy = false
	}
	return n
}

// A server that was lost during an outage returns with an open record, after the others have forgotten the end.
func TestOutdatedRecordPagesNobody(t *testing.T) {
	for name, tt := range map[string]struct {
		by   string
		peer claim
		want bool
	}{
		"this server will end it": {"ns1", claim{}, false},
		"its witness will end it": {"ns2", claim{Willing: true}, false},
		"its witness sees it":     {"ns2", claim{Sees: true}, true},
		"its witness is lost":     {"ns3", claim{}, true},
	} {
		tr := &tracker{self: "ns1", entries: map[string]*entry{}}
		v := &view{now: time.Now(), wait: wait, silent: []string{"ns3"}}
		last := record{At: v.now.Add(-2 * keep).UnixMilli(), By: tt.by, Open: true, Level: control.LevelCritical}
		countRenewals(tr, v, time.Hour)
		v.peers = map[string]map[string]claim{"x": {"ns2": {Last: last}}}
		got := countRenewals(tr, v, 10*time.Second)
		tt.peer.Last = last
		v.peers["x"]["ns2"] = tt.peer
		got += countRenewals(tr, v, 3*time.Minute)
		if (got > 0) != tt.want {
			t.Errorf("%s: the alert fired %d times, want it to fire: %t", name, got, tt.want)
		}
	}
}

// Alertmanager forgets an alert after five minutes, however long notifications.wait is.
func TestRenewalsContinueDuringLongWait(t *testing.T) {
	tr := &tracker{self: "ns1", entries: map[string]*entry{}}
	v := &view{now: time.Now(), wait: 10 * time.Minute, alone: true, incidents: []control.Incident{{ID: "x", Level: control.LevelWarning}}}
	tr.entry("x", v.now).adopt(record{At: v.now.UnixMilli(), By: "ns1", Open: true, Level: control.LevelWarning})
	countRenewals(tr, v, time.Hour)
	v.alone = false
	if got := countRenewals(tr, v, 4*time.Minute); got < 3 {
		t.Errorf("got %d renewals in the four minutes after another server's return, want at least 3", got)
	}
	v.incidents = nil
	if got := countRenewals(tr, v, 4*time.Minute); got < 3 {
		t.Errorf("got %d renewals in four minutes of waiting for the end, want at least 3", got)
	}
}
