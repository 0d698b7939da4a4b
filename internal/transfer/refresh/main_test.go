package refresh

import (
	"runtime/debug"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"geodns/internal/dns/zone"
)

// TestMain collects garbage less often, because the simulations allocate much and keep little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	goleak.VerifyTestMain(m)
}

// builders saves memory, since a fake primary builds a zone for each query.
var builders = sync.Pool{New: func() any { return zone.NewBuilder() }}
