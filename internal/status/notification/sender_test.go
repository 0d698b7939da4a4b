package notification

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"geodns/internal/control"
)

// The sample is frozen: every later release must read it.
func TestRecordsOfFormat17(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	s := New(Uses{Name: "ns1", File: filepath.Join(dir, "1.7.notified")})
	stopped, stop := context.WithCancel(t.Context())
	stop()
	s.Run(stopped)
	want := record{
		At: 1798448000000, By: "ns1", Open: true, Flaps: 2, Kind: "nodes-down", Level: control.LevelCritical,
		Headline: "3 of 6 nodes are down.", Extent: extent{Critical: 1, Subjects: 3}, Worsened: true,
	}
	if e := s.tracker("chat", time.Now()).entries["nodes-down"]; e == nil || e.Last != want {
		t.Errorf("the sample was read as %+v, want %+v", e, want)
	}
}
