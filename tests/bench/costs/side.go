//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"
)

// patience limits each wait for a server.
const patience = 3 * time.Minute

// side is one build's half of a scene: its directory, and what it has started.
type side struct {
	ctx      context.Context
	binary   string
	dir      string
	cleanups []func()
	// err is the first error of write. The next start reports it.
	err error
}

func newSide(ctx context.Context, binary string) (*side, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	dir, err := os.MkdirTemp(filepath.Dir(binary), "")
	return &side{ctx: ctx, binary: binary, dir: dir}, err
}

func (s *side) atEnd(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *side) close() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
	_ = os.RemoveAll(s.dir)
}

// makeDiskDir returns a new directory beside the tmpfs. It is removed at the end of the run.
func (s *side) makeDiskDir() (string, error) {
	memory := filepath.Dir(s.binary)
	return os.MkdirTemp(filepath.Dir(memory), "")
}

func (s *side) zonesDir() string { return filepath.Join(s.dir, "zones") }

func (s *side) zoneFile(zone string) string { return filepath.Join(s.zonesDir(), zone+"zone") }

// write replaces a file at once, as editors do.
func (s *side) write(path, text string) {
	s.err = cmp.Or(s.err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path))
}

// sleep lets time pass, unless the run has ended.
func (s *side) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
}

var portsUsed atomic.Int32

// newPort returns a port below those that the kernel assigns. The namespace has no other users.
func newPort() int { return 2000 + int(portsUsed.Add(1)) }

func newAddress() string { return fmt.Sprint("127.0.0.1:", newPort()) }
