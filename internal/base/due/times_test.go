package due

import (
	"testing"
	"time"
)

func TestFirstAndLater(t *testing.T) {
	zero, early, late := time.Time{}, time.Unix(1, 0), time.Unix(2, 0)
	for _, tt := range []struct{ a, b, first, later time.Time }{
		{early, late, early, late},
		{late, early, early, late},
		{zero, late, late, late},
		{late, zero, late, late},
		{zero, zero, zero, zero},
	} {
		if first, later := First(tt.a, tt.b), Later(tt.a, tt.b); !first.Equal(tt.first) || !later.Equal(tt.later) {
			t.Errorf("%v and %v: got First %v and Later %v, want %v and %v", tt.a, tt.b, first, later, tt.first, tt.later)
		}
	}
}
