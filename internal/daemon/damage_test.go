package daemon

import (
	"bytes"
	"os"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// If a zone's entry in the store is corrupted while the server runs, a new history must be started,
// as the log message promises.
func TestHistoryAnewAfterDamage(t *testing.T) {
	l := openLibrary(t)
	l.full = true // expect the error about starting a new history
	l.file(fileText("10", "ns"))
	l.file(fileText("10", "ns mail"))
	data, err := os.ReadFile(l.path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(l.path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for at := 0; ; {
		i := bytes.Index(data[at:], []byte(libraryApex))
		if i < 0 {
			break
		}
		at += i + len(libraryApex)
		if _, err := f.WriteAt([]byte{^data[at]}, int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := l.store.Zone(wire.Domain(libraryApex)); err == nil {
		t.Fatal("the store can still read the zone that the test damaged")
	}
	l.update("a2")
	l.file(fileText("10", "ns www"))
	kept, err := l.store.LoadZone(wire.Domain(libraryApex))
	if err != nil || !zone.Diff(kept, l.served()).Empty() {
		t.Errorf("the stored version differs from the served one (%v)", err)
	}
}
