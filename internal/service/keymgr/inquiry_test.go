package keymgr

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// Zones that wait for their inquiry have no goroutine, and parents that wait for their children's do not
// keep those from starting.
func TestManyZonesAtTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, parents = 2, 12
		n := newInternet(t)
		n.held = make(chan struct{})
		m := n.newMachine(`zone: {"*": {dnssec: on}}` + "\n")
		clear(m.zoneFiles)
		m.open()
		m.inquiries.urgent = newLane(limit)
		for _, prefix := range []string{"", "child."} {
			for i := range parents {
				name := fmt.Sprintf("%sz%d.test.", prefix, i)
				m.zoneFiles[name] = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.1\n"
				m.load(name)
			}
		}
		m.run()
		stacks := make([]byte, 8<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		if got := bytes.Count(stacks, fmt.Appendf(nil, "(*KeyKeeper).inquire(%p", m.KeyKeeper)); got == 0 || got > limit+maxChecks {
			t.Errorf("%d inquiries have started, want at most %d", got, limit+maxChecks)
		}
		close(n.held)
		time.Sleep(time.Second)
		for name := range m.zoneFiles {
			if z := m.serving(name); z == nil || !z.Signed() {
				t.Errorf("%s is not signed", name)
			}
		}
	})
}
