package daemon

import (
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// Regression: a write that failed on a full disk was never retried, so after a restart the serial
// was reused for different contents.
func TestSerialAfterFullDisk(t *testing.T) {
	l := openLibrary(t)
	l.file(fileText("10", "ns"))
	l.fill()
	l.file(manyNames(60, 20_000))
	before := l.served()
	l.free()
	l.restart()
	l.file(manyNames(60, 20_001)) // edited while the server was down
	if now := l.served(); now.Serial() == before.Serial() {
		t.Errorf("serial %d stands for %d and %d records", now.Serial(), before.Records(), now.Records())
	}
}

// Regression: on a full disk, the file's contents were stored but the merged version was not, so an
// edit to a dynamic zone was lost on restart.
func TestEditAfterFullDisk(t *testing.T) {
	l := openLibrary(t)
	l.updates = true
	l.file(fileText("10", "ns www"))
	l.update("node")
	l.fill()
	l.file(manyNames(60, 20_000))
	l.file(manyNames(60, 20_000) + "; a comment\n") // same effect as geodns zone reload
	l.free()
	text := manyNames(60, 20_000) + "; another\n"
	l.file(text)
	before := l.served()
	l.restart()
	z, err := l.store.LoadZone(wire.Domain(libraryApex))
	if err != nil {
		t.Fatal(err)
	}
	l.Restore(z, nil)
	l.file(text)
	if now := l.served(); now.Serial() != before.Serial() || now.Records() != before.Records() {
		t.Errorf("serial %d with %d records was served, and after a restart %d with %d", before.Serial(), before.Records(), now.Serial(), now.Records())
	}
}

// Regression: a restart undid a rollback if dynamic updates had since been enabled and used.
func TestRollbackThenUpdates(t *testing.T) {
	l := openLibrary(t)
	f := fileText("11", "ns new")
	l.file(fileText("10", "ns"))
	first := l.served()
	l.file(f)
	if err := l.Edit(wire.Domain(libraryApex), publish.KindRollback, func(cur *zone.Zone) []publish.Version {
		next, c, err := publish.Rollback(cur, zone.Diff(cur, first))
		if err != nil {
			t.Fatal(err)
		}
		return []publish.Version{{Zone: next, Changes: c}}
	}); err != nil {
		t.Fatal(err)
	}
	l.want(12, "ns")
	l.updates = true
	l.file(f) // a reload rereads the file when "updates" changes
	l.want(12, "ns")
	l.update("node")
	l.want(13, "node ns")
	l.restart()
	z, err := l.store.LoadZone(wire.Domain(libraryApex))
	if err != nil {
		t.Fatal(err)
	}
	l.Restore(z, nil)
	l.file(f)
	l.want(13, "node ns")
}

// Regression: after a failed write followed by a broken file, all updates failed until the file was
// fixed, even once disk space was freed.
func TestBrokenFileAfterFullDisk(t *testing.T) {
	l := openLibrary(t)
	l.updates = true
	l.file(fileText("10", "ns"))
	l.fill()
	l.file(manyNames(60, 20_000))
	l.Storage.Flush()
	l.free()
	l.update("a")
	l.update("b")
}

// Regression: a secondary with a full store rejected new versions until its zones expired.
func TestCopyOnFullDisk(t *testing.T) {
	l := openLibrary(t)
	first, next := zoneFrom(t, fileText("10", "ns")), zoneFrom(t, manyNames(60, 20_000))
	next, _, _ = publish.WithSerial(next, 11)
	l.Install(first, nil, zonestore.FromTransfer, "AXFR", nil)
	l.fill()
	l.Install(next, nil, zonestore.FromTransfer, "AXFR", nil)
	if now := l.served(); now.Serial() != 11 {
		t.Errorf("serial %d is served, want 11", now.Serial())
	}
}

// Regression: records that geodns zone restore had salvaged from a corrupt store were replaced by
// the file on restart.
func TestRestoredUpdatesStay(t *testing.T) {
	l := openLibrary(t)
	l.updates = true
	l.file(fileText("10", "ns"))
	l.update("a")
	restored, _, err := publish.WithSerial(l.served(), 20)
	if err == nil {
		err = l.store.Forget(wire.Domain(libraryApex)) // simulate corruption
	}
	if err == nil {
		err = l.Storage.StoreBaseline(zoneFrom(t, fileText("10", "ns")))
	}
	if err != nil {
		t.Fatal(err)
	}
	l.Install(restored, nil, zonestore.FromCommand, "uid 0", nil)
	l.restart()
	l.file(fileText("10", "ns"))
	l.want(20, "a ns")
}

// Without fleet.servers no file is held, so a returning primary must not undo the deletions of the other one unasked.
func TestReturningPrimaryKeepsDeletions(t *testing.T) {
	l := openLibrary(t)
	l.updates = true
	l.file(fileText("10", "ns www"))
	l.update("a")
	l.Install(zoneFrom(t, fileText("20", "ns")), nil, zonestore.FromTransfer, "AXFR", nil)
	l.file(fileText("10", "ns www"))
	l.want(20, "ns")
}

// Regression: retrying a failed write of a secondary zone overwrote a newer version.
func TestOlderCopyOnFullDisk(t *testing.T) {
	l := openLibrary(t)
	first := zoneFrom(t, fileText("10", "ns"))
	large, _, _ := publish.WithSerial(zoneFrom(t, manyNames(60, 20_000)), 11)
	last, _, _ := publish.WithSerial(first, 12)
	install := func(z *zone.Zone) {
		l.Install(z, nil, zonestore.FromTransfer, "AXFR", nil)
	}
	install(first)
	l.fill()
	install(large)
	if l.Storage.UnstoredCount() != 1 {
		t.Fatal("the large version was kept")
	}
	install(last)
	l.free()
	l.Storage.Flush()
	if z, err := l.store.LoadZone(wire.Domain(libraryApex)); err != nil || z.Serial() != 12 {
		t.Errorf("12 is served, kept is %v: %v", z.Serial(), err)
	}
}
