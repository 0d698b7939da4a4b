package files

import (
	"errors"
	"testing"
	"time"

	"geodns/internal/control"
)

func TestHistory(t *testing.T) {
	var h History
	if m := h.Reloads(); m.Latest != nil || m.Err() != nil {
		t.Errorf("before the first reload: %+v", m)
	}
	at := time.Unix(1800000000, 0)
	bad := errors.New("bad")
	h.configured(bad)
	h.note(control.Reload{At: at, Error: "bad"}, true)
	// Reading zone files does not clear a configuration error.
	h.read(nil)
	h.note(control.Reload{At: at.Add(1), BrokenAll: 1}, false)
	if m := h.Reloads(); m.Latest.OK() || m.Err() != bad || !m.Latest.At.Equal(at.Add(1)) {
		t.Errorf("Reloads() after a failure = %+v, %q, want that failure and its time", m, m.Err())
	}
	h.configured(nil)
	h.note(control.Reload{At: at.Add(2)}, true)
	m := h.Reloads()
	if !m.Latest.OK() || m.Err() != nil || m.OK != 1 || m.Broken != 1 || m.Failed != 1 {
		t.Errorf("after a good one: %+v, %q", m, m.Err())
	}
}
