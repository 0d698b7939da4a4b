package server

import (
	"encoding/hex"
	"testing"

	"geodns/internal/server/xdp"
)

func TestXDPAnswerDoesNotAllocate(t *testing.T) {
	s, err := Listen(Config{Listen: listen("127.0.0.1:0"), Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) })
	// A query for the root's SOA, from 192.0.2.1.
	query, _ := hex.DecodeString("0200000000020200000000010800" + "4500002d000000004011f6bcc0000201c0000202" + "3039003500190000" + "0000000000010000000000000000060001")
	q, frame := newXDPQueue(&xdpInterface{s: s}, nil), make([]byte, 2048)
	allocations := testing.AllocsPerRun(100, func() {
		if q.answer(frame[:copy(frame, query)], 1500) == 0 {
			t.Fatal("no response")
		}
	})
	if n := &q.w.n; allocations != 0 || n[UDP4Queries] != 101 || n[UDP4Replies] != 101 || n[UDP4QueryBytes] != 101*17 {
		t.Errorf("%v allocations; %d queries of %d octets, %d replies", allocations, n[UDP4Queries], n[UDP4QueryBytes], n[UDP4Replies])
	}
}

func TestXDPShedsOnlyUnderSustainedOverload(t *testing.T) {
	var q xdpQueue
	for range 2 { // the overload ends when the ring has stayed empty
		for waiting := xdp.Frames; waiting >= 0; waiting -= batchSize {
			if n := q.excess(waiting); n != 0 {
				t.Fatalf("dropped %d queries of a burst", n)
			}
		}
		for range 2 * overloadBatches {
			q.excess(xdp.Frames)
		}
		q.excess(0) // a gap
		if n := q.excess(xdp.Frames); n != xdp.Frames-overloadBacklog {
			t.Fatalf("dropped %d queries during an overload", n)
		}
		for range 2 * overloadBatches / overloadRelief {
			q.excess(0)
		}
	}
}
