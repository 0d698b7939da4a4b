package inspect

import (
	"strings"
	"testing"
	"time"
)

func TestLogTimes(t *testing.T) {
	now := time.Date(2026, 11, 20, 9, 30, 0, 0, time.FixedZone("", 3600))
	for _, tt := range [][3]string{
		{"90m", "", "11-20 08:00 01-01 00:00"},
		{"3d", "1h", "11-17 09:30 11-20 08:30"},
		{"09:00", "10:00", "11-20 09:00 11-20 10:00"},
		{"09:29:30", "09:29:31", "11-20 09:29 11-20 09:29"},
		{"09:30:20", "", "11-19 09:30"},
		{"23:00", "01:00", "11-19 23:00 11-20 01:00"},
		{"3d", "09:00", "11-17 09:30 11-20 09:00"},
		{"2026-10-01", "2026-11-01 12:00", "10-01 00:00 11-01 12:00"},
		{"2026-11-20T07:00:00Z", "", "11-20 07:00"},
		{"1h", "2h", "--since must be earlier"},
		{"09:10:20", "09:10", "--since must be earlier"},
		{"09:10", "09:10", "--since must be earlier"},
		{"00:00", "23:59", "11-20 00:00 11-20 23:59"},
		{"2026-11-20", "23:59", "11-20 00:00 11-20 23:59"},
		{"24h", "09:29", "11-19 09:30 11-20 09:29"},
		{"2026-11-19 10:00", "09:45", "11-19 10:00 11-20 09:45"},
		{"09:00", "01:00", "11-20 09:00 11-21 01:00"},
		{"noon", "", `--since "noon" is not a valid time`},
	} {
		x := logCommand{since: tt[0], until: tt[1], output: "text"}
		err := x.parse(now, false)
		got := x.search.Since.Format("01-02 15:04 ") + x.search.Until.Format("01-02 15:04")
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt[2]) {
			t.Errorf("times %q give %s, want the prefix %q", tt, got, tt[2])
		}
	}
}
