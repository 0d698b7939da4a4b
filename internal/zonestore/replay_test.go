package zonestore

import (
	"runtime"
	"testing"

	"geodns/internal/dns/wire"
)

// Regression: each change copied the whole name, so a primary could delay the next startup at will.
func TestReplayCopiesNameOnce(t *testing.T) {
	const types, octets, changes = 20, 60_000, 100
	s, _ := openTemp(t)
	apex := name("example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)))
	for n := range uint32(changes) {
		c := step(apex, 1+n, 1) // changes the SOA, and so the apex
		for typ := wire.Type(1000); n == 0 && typ < 1000+types; typ++ {
			c.Add = append(c.Add, wire.RR{Owner: []byte(apex), Type: typ, TTL: 60, Data: make([]byte, octets)})
		}
		must(t, s.Append(apex, c))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := s.LoadZone(apex)
	must(t, err)
	runtime.ReadMemStats(&after)
	if copies := (after.TotalAlloc - before.TotalAlloc) / (types * octets); copies > changes/2 {
		t.Errorf("allocated %d times the size of the name", copies)
	}
}
