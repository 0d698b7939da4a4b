package files

import (
	"runtime/debug"
	"testing"

	"geodns/internal/service"
)

func TestOverlappingLoadsRestoreTheCollector(t *testing.T) {
	const percent, limit = 77, 1 << 40
	defer debug.SetGCPercent(debug.SetGCPercent(percent))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	one, other := Loader{Parts: new(service.Parts)}, Loader{Parts: new(service.Parts)}
	one.Serving.Store(true)
	other.Serving.Store(true)
	endOne, endOther := one.TuneGC(), other.TuneGC()
	endOne()
	endOther()
	if p, l := debug.SetGCPercent(percent), debug.SetMemoryLimit(-1); p != percent || l != limit {
		t.Errorf("after two overlapping loads, GOGC is %d and the memory limit %d, want %d and %d", p, l, percent, int64(limit))
	}
}
