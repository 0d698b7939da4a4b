package xdp

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestTransmit(t *testing.T) {
	for name, c := range map[string]struct {
		frames, calls int
		errno         unix.Errno
	}{
		"zero copy":        {frames: 100, calls: 1},
		"only completions": {frames: 0, calls: 1},
		"batches":          {frames: 100, calls: 4, errno: unix.EAGAIN},
		"no carrier":       {frames: 100, calls: 100, errno: unix.EBUSY},
		"link down":        {frames: 100, calls: 1, errno: unix.ENETDOWN},
	} {
		calls := 0
		transmit(c.frames, func() unix.Errno {
			calls++
			return c.errno
		})
		if calls != c.calls {
			t.Errorf("%s: %d calls, want %d", name, calls, c.calls)
		}
	}
}
