package zonestore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/internal/wire"
)

// A zone that was forgotten while something of it was being written (a compaction) was
// noted beside the store, but was not in it: the next start took the store for corrupt.
func TestForgetWhileWriting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "geodns.db")
	s := mustOpen(t, path, &logged{})
	for i := range 300 {
		apex := name(fmt.Sprintf("z%d.example.", i))
		must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, small(apex, 1)))
		var all sync.WaitGroup
		all.Go(func() { _ = s.Compact(apex, small(apex, 1)) })
		time.Sleep(time.Duration(i) * 20 * time.Microsecond)
		must(t, s.Forget(apex))
		all.Wait()
	}
	mustClose(t, s)
	var log logged
	s = mustOpen(t, path, &log)
	mustClose(t, s)
	if text := log.String(); strings.Contains(text, "store-corrupted") {
		t.Errorf("%.600s", text)
	}
}

// On a full disk the note that a zone was forgotten got lost, and so did the store at the
// next start.
func TestForgetOnFullDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "geodns.db")
	s := mustOpen(t, path, &logged{})
	apex := name("a.example.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, small(apex, 1)))
	file := s.serials.file
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	must(t, err)
	must(t, os.MkdirAll(path+serialsSuffix+".new", 0o755)) // so that it can't be written anew
	s.serials.file = full
	must(t, s.Forget(apex))
	s.serials.file = file // there is room again
	must(t, os.Remove(path+serialsSuffix+".new"))
	must(t, s.PutState(State{Key: Key{Subject: "site", Name: "lon", Kind: "drain"}}))
	mustClose(t, s)
	var log logged
	s = mustOpen(t, path, &log)
	mustClose(t, s)
	if text := log.String(); strings.Contains(text, "store-corrupted") {
		t.Errorf("%.600s", text)
	}
}

// A compaction that took long brought back a content that had been replaced under the same
// serial, as a forced transfer does.
func TestCompactionBringsOldBack(t *testing.T) {
	s, _ := openTemp(t)
	apex := name("a.example.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, small(apex, 1)))
	old := small(apex, 1)
	_ = s.Compact(apex, func(yield func(*wire.RR) error) error {
		next := append(collect(t, small(apex, 1)), hostOf(apex, 7))
		must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, listed(next)))
		return old(yield)
	})
	if _, list := contentOf(t, s, apex, Current); len(list) != 3 {
		t.Errorf("%d records are kept of 3", len(list))
	}
}
