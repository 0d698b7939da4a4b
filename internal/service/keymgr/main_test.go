package keymgr

import (
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// TestMain collects garbage less often, because the simulations allocate much and keep little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// builders saves memory, since a blocked zone is read again thousands of times in a simulated week.
var builders = sync.Pool{New: func() any { return zone.NewBuilder() }}

func parseZone(name, text string) *zone.Zone {
	b := builders.Get().(*zone.Builder)
	defer builders.Put(b)
	b.Reset(0)
	must(zonefile.Parse(strings.NewReader(text), zonefile.Options{Origin: []byte(zonefile.Apex(name))}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil {
			panic(p.Message)
		}
		return nil
	}, func(f zonefile.Finding) { panic(f.String()) }))
	z, _ := b.Finish()
	return z
}
