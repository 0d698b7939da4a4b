package refresh

import (
	"testing"
	"time"
)

// Regression test: while a primary was dead, its zones' error text grew with each query, reaching
// megabytes within a day.
func TestErrorOfDeadPrimaryIsShort(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a := h.server(1, 5)
		a.dead = true
		h.SetZones(many(5, a))
		h.start()
		h.sleep(3 * time.Hour)
		for _, st := range h.Status() {
			if st.LastError == "" || len(st.LastError) > 1000 {
				t.Errorf("the error has %d octets: %.300s", len(st.LastError), st.LastError)
			}
		}
	})
}
