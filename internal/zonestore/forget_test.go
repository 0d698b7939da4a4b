package zonestore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// Regression: a zone that was deleted during compaction remained in the serials file, so the next
// start treated the store as corrupt.
func TestForgetWhileWriting(t *testing.T) {
	suite.Slow(t)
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
		t.Errorf("the store is corrupt after Forget during writes: %.600s", text)
	}
}

// Regression: on a full disk, a zone's deletion was not recorded in the serials file, so the next
// start treated the store as corrupt.
func TestForgetOnFullDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "geodns.db")
	s := mustOpen(t, path, &logged{})
	apex := name("a.example.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, small(apex, 1)))
	file := s.serials.file
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	must(t, err)
	must(t, os.MkdirAll(path+serialsSuffix+".new", 0o755)) // prevents the file from being rewritten
	s.serials.file = full
	must(t, s.Forget(apex))
	s.serials.file = file // space is available again
	must(t, os.Remove(path+serialsSuffix+".new"))
	must(t, s.PutEntry(Entry{Key: Key{Subject: "site", Name: "lon", Kind: "drain"}}))
	mustClose(t, s)
	var log logged
	s = mustOpen(t, path, &log)
	mustClose(t, s)
	if text := log.String(); strings.Contains(text, "store-corrupted") {
		t.Errorf("the store is corrupt after Forget on a full disk: %.600s", text)
	}
}

// Regression: a slow compaction restored old contents after they had been replaced under the same
// serial, as by a forced transfer.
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
