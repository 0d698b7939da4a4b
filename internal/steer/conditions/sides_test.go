package conditions

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Each switch and alarm is logged once. The initial state is not logged as a change.
func TestTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &bytes.Buffer{}
		k := New(snapshot.NewCurrent(), Options{Log: slog.New(slog.NewTextHandler(out, nil))})
		now := map[wire.Domain]*steer.RuleState{}
		side := func(step string, alarm bool, writers string) *steer.RuleState {
			x := &steer.RuleState{}
			if x.Step = step; alarm {
				x.Role, x.Writers, x.Alarm = true, writers, time.Unix(1, 0)
			}
			return x
		}
		// are sets the state of the db and www failovers.
		are := func(db, www *steer.RuleState) {
			k.replace(func(n *change) bool {
				for apex, is := range map[wire.Domain]*steer.RuleState{"\x02db\x00": db, "\x03www\x00": www} {
					if now[apex].Serves() != is.Serves() {
						n.turns = append(n.turns, turn{apex, now[apex], is})
						now[apex] = is
					}
				}
				return true
			})
		}
		lon, nyc := side("lon", false, ""), side("nyc", false, "")
		are(side("two", false, ""), nyc)
		are(side("one", false, ""), lon)
		k.EndStartup()
		go k.Run(t.Context())
		synctest.Wait()
		for i, step := range []struct {
			db, www *steer.RuleState
			want    []string // a required substring for each log line
		}{
			{side("one", false, ""), lon, nil},
			{side("one", false, ""), nyc, []string{`level=WARN msg="failover switched to another choice" event=failover-moved name=www. zone=www. type="" from=lon to=nyc by=verdict`}},
			{side("one", true, ""), nyc, []string{`level=ERROR msg="no node is writable: queries still get the previous writer; make exactly one node writable" event=writer-alarm-raised name=db. zone=db. type="" writers="" answered=one`}},
			{side("one", true, ""), nyc, nil},
			{side("one", true, "one,two"), nyc, []string{`level=ERROR msg="several nodes are writable: queries still get the previous writer; make exactly one node writable" event=writer-alarm-raised name=db. zone=db. type="" writers="one two" answered=one`}},
			{side("two", false, ""), nyc, []string{`failover switched to another choice" event=failover-moved name=db.`, `level=WARN msg="writer alarm cleared: exactly one node is writable again" event=writer-alarm-ended name=db.`}},
			{side("", true, ""), nyc, []string{`level=WARN msg="failover switched to another choice"`, `msg="no node is writable and no previous writer is known: queries get SERVFAIL, or the first choice while its role is unknown; make exactly one node writable"`}},
			{nil, nyc, []string{`msg="writer alarm cleared: the failover no longer exists" event=writer-alarm-ended name=db.`}},
		} {
			out.Reset()
			are(step.db, step.www)
			lines := strings.Split(strings.TrimSpace(out.String()), "\n")
			if lines[0] == "" {
				lines = nil
			}
			bad := len(lines) != len(step.want)
			for j := 0; j < len(step.want) && !bad; j++ {
				bad = !strings.Contains(lines[j], step.want[j])
			}
			if bad {
				t.Errorf("step %d logged %q, want %q", i, lines, step.want)
			}
		}
	})
}
