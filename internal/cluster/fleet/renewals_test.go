package fleet

import (
	"bytes"
	"testing"
	"time"
)

const (
	repeatEvery = reportEvery / 2
	// untilRenewed is enough repeats for all servers to accept renewals, and for a value to be sent in full.
	untilRenewed = 16
	valueSize    = 700
)

// repeatValue has a server share a large value, which must reach another server each time. It returns the bytes that
// were sent for each repeat.
func repeatValue(t *testing.T, from, to *host, filler byte, times uint64) (sent uint64) {
	t.Helper()
	value := bytes.Repeat([]byte{filler}, valueSize)
	before := from.transport.sent.Load()
	for i := range times {
		from.Share("t", map[string][]byte{"k": value})
		time.Sleep(repeatEvery)
		got := to.Shared("t")["k"]
		if len(got) != 1 || !bytes.Equal(got[0].Value, value) || time.Since(got[0].At) > repeatEvery {
			t.Fatalf("after repeat %d at %v, ns%d has %v, want a fresh value of %ds", i, time.Now(), to.number, got, filler)
		}
	}
	return (from.transport.sent.Load() - before) / times
}

func TestUnchangedValueIsRenewed(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		for _, filler := range []byte{1, 2, 1} {
			repeatValue(t, ns[1], ns[2], filler, untilRenewed)
			if sent := repeatValue(t, ns[1], ns[2], filler, 100); sent >= valueSize {
				t.Errorf("each repeat cost %d bytes, want less than one copy of %d", sent, valueSize)
			}
		}
		time.Sleep(sharedFor)
		if got := ns[2].Shared("t"); len(got) > 0 {
			t.Errorf("ns2 has %v, want no value once ns1 has stopped repeating it", got)
		}
	})
}

func TestRenewalsDelayNoValue(t *testing.T) {
	for name, disturb := range map[string]func(*network, []*host){
		"a restart": func(n *network, ns []*host) {
			ns[2].Close()
			ns[2] = n.open(2, "b").start(nil)
		},
		"a broken link": func(n *network, _ []*host) {
			n.drop(func(from, to int) bool { return from == 1 && to == 2 })
			time.Sleep(heardFor)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *network) {
				ns := n.fleet("abc")
				repeatValue(t, ns[1], ns[2], 1, untilRenewed)
				disturb(n, ns)
				repeatValue(t, ns[1], ns[2], 1, untilRenewed)
			})
		})
	}
}

func TestLostChangeIsSentAgain(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		repeatValue(t, ns[1], ns[2], 1, untilRenewed)
		changedAt := time.Now()
		for i := range fullSends + 1 {
			n.drop(func(from, _ int) bool { return from == 1 && i < fullSends })
			ns[1].Share("t", map[string][]byte{"k": bytes.Repeat([]byte{2}, valueSize)})
			time.Sleep(repeatEvery)
		}
		if got := ns[2].Shared("t")["k"][0]; got.At.After(changedAt) {
			t.Errorf("the value of %ds counts from %v, want no renewal after its change at %v", got.Value[0], got.At, changedAt)
		}
		repeatValue(t, ns[1], ns[2], 2, untilRenewed)
	})
}

// A peer stops accepting renewals when it finds that it lacks a value.
func TestPeerWithoutCopiesGetsAllValues(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		ns[3].locked(func() { ns[3].renewals.lackedAt = time.Now().Add(time.Hour) })
		if sent := repeatValue(t, ns[1], ns[3], 1, 100); sent < 2*valueSize {
			t.Errorf("each repeat cost %d bytes, want a copy of %d for both peers", sent, valueSize)
		}
	})
}

func TestDigestOfValuesIsPinned(t *testing.T) {
	m := message{name: "ignored", topic: "t", values: [][]byte{{1}, {}}}
	if got, want := m.digestValues(), uint64(0x0580923b7a35ac57); got != want {
		t.Errorf("the digest is %#x, want %#x, as in other releases", got, want)
	}
}
