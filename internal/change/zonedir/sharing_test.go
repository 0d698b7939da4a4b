package zonedir

import (
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// An edited file is built on the served version, so that its other names are neither written nor compared again.
func TestEditSharesServedVersion(t *testing.T) {
	f := newFolder(t)
	f.dir.Serving = func(apex wire.Domain) *zone.Zone { return f.served[apex.String()] }
	// load returns the memory of a record that no edit touches. A zone may be compacted when it first changes.
	load := func(serial int) *byte {
		f.write("a.example.zone", text(serial, 5000))
		f.scan(ScanOptions{All: true})
		z := f.served["a.example."]
		if z == nil || z.Serial() != uint32(serial) {
			t.Fatalf("the version with the serial %d was not loaded", serial)
		}
		return &z.Set([]byte("\x02h7\x01a\x07example\x00"), wire.TypeA).Records[0]
	}
	load(1)
	if load(2) != load(3) {
		t.Error("an unchanged record was written again, want it shared with the served version")
	}
}
