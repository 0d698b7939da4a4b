package daemon

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/health"
	"geodns/internal/zonestore"
)

// manyNames returns a zone file with n extra names.
func manyNames(ttl, n int) string {
	var b strings.Builder
	b.WriteString(strings.Replace(fileText("10", "ns www"), "$TTL 60", fmt.Sprintf("$TTL %d", ttl), 1))
	for i := range n {
		fmt.Fprintf(&b, "h%d-%040d A 192.0.2.1\n", i, i)
	}
	return b.String()
}

// fill stops the store from growing, until free is called.
func (l *library) fill() {
	l.t.Helper()
	info, err := os.Stat(l.path)
	if err != nil {
		l.t.Fatal(err)
	}
	l.full = true
	l.store.SetLimits(zonestore.Limits{Total: info.Size()})
}

func (l *library) free() {
	l.store.SetLimits(zonestore.Limits{})
	l.full = false
}

// Regression: after one write failed on a full disk or the journal limit, all later updates failed,
// even once space was freed.
func TestKeptAgainAfterFailure(t *testing.T) {
	for name, limits := range map[string]func(size int64) zonestore.Limits{
		"full disk":     func(size int64) zonestore.Limits { return zonestore.Limits{Total: size} },
		"journal limit": func(int64) zonestore.Limits { return zonestore.Limits{ZoneJournal: 1 << 16} },
	} {
		t.Run(name, func(t *testing.T) {
			l := openLibrary(t)
			l.updates = true
			l.file(manyNames(60, 20))
			l.update("a1")
			info, err := os.Stat(l.path)
			if err != nil {
				t.Fatal(err)
			}
			l.full = true
			l.store.SetLimits(limits(info.Size()))
			l.file(manyNames(60, 20_000))
			l.full = false
			if name == "full disk" {
				l.store.SetLimits(zonestore.Limits{}) // lift the limit
			}
			l.update("a2")
			l.update("a3")
			before := l.served()
			l.restart()
			kept, err := l.store.LoadZone(wire.Domain(libraryApex))
			if err != nil || kept.Serial() != before.Serial() || !zone.Diff(kept, before).Empty() {
				t.Errorf("the stored version differs from the one that was served (%v)", err)
			}
		})
	}
}

// Regression: removing and re-adding a zone while the disk was full lowered its serial, so
// secondaries ignored all further changes.
func TestSerialAfterRemovalOnFullDisk(t *testing.T) {
	l := openLibrary(t)
	l.file(fileText("10", "ns"))
	l.fill()
	l.file(manyNames(60, 20_000))
	l.file(manyNames(61, 20_000))
	if l.Storage.UnstoredCount() != 1 {
		t.Fatal("the store had room")
	}
	before := l.served()
	l.Publish([]publish.Change{{Apex: before.Domain()}})
	l.file(manyNames(62, 20_000))
	if now := l.served(); !wire.NewerSerial(now.Serial(), before.Serial()) {
		t.Errorf("serial %d is not newer than the earlier %d", now.Serial(), before.Serial())
	}
}

// Regression: while a large zone was being compacted, every update started another compaction. With
// 18 running at once, the store grew from 35 to 532 MiB.
func TestOneCompactionAtATime(t *testing.T) {
	l := openLibrary(t)
	l.updates = true
	l.file(manyNames(60, 50_000))
	l.update("first") // the store now has the whole zone
	before, err := os.Stat(l.path)
	if err != nil {
		t.Fatal(err)
	}
	l.store.SetLimits(zonestore.Limits{ZoneJournal: 1 << 12})
	stacks := make([]byte, 1<<20)
	for i := range 50 {
		l.update(fmt.Sprintf("a%d-%s", i, strings.Repeat("x", 50)))
		text := string(stacks[:runtime.Stack(stacks, true)])
		if n := strings.Count(text, "zonestore.(*Store).Compact("); n > 1 {
			t.Fatalf("%d compactions at once after %d updates", n, i+1)
		}
	}
	l.Storage.Close()
	after, err := os.Stat(l.path)
	if err != nil || after.Size() > 4*before.Size() {
		t.Errorf("the store grew from %d to %d octets: %v", before.Size(), after.Size(), err)
	}
}

// Regression: a serial that could not be stored was reused for different contents after a restart.
func TestSerialAfterRestartOnFullDisk(t *testing.T) {
	for _, names := range []string{"ns", "ns www"} {
		l := openLibrary(t)
		l.file(fileText("10", "ns"))
		first := l.served()
		l.fill()
		l.file(manyNames(60, 20_000))
		if l.Storage.UnstoredCount() != 1 {
			t.Fatal("the store had room")
		}
		l.restart()
		for range 2 {
			l.restart()
			l.file(fileText("10", names))
			l.want(12, names)
		}
		if err := l.chain(first); err != nil {
			t.Error(err)
		}
	}
}

// A drain is published even if the store is full, and stored once there is room.
func TestDrainOnFullDisk(t *testing.T) {
	l := openLibrary(t)
	l.fill()
	l.file(manyNames(60, 5000) + "lon._site TXT \"v=site1; net=192.0.2.0/24\"\n")
	l.setDrains(health.Drains{{Name: "lon"}})
	l.State.All()
	l.Storage.Flush()
	if _, ok := l.served().Find([]byte("\x03lon\x06_state" + libraryApex)); !ok || l.Storage.UnstoredCount() != 1 {
		t.Fatalf("drain published: %t; unstored zones: %d", ok, l.Storage.UnstoredCount())
	}
	l.free()
	l.Storage.Flush()
	if kept, err := l.store.LoadZone(wire.Domain(libraryApex)); err != nil || !zone.Diff(kept, l.served()).Empty() {
		t.Errorf("the drain was not stored: %v", err)
	}
}
