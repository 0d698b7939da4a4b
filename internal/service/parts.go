// Package service groups the services of a running server. Each has its own state and locks, and drives
// the mechanisms in change, transfer and cluster.
//
// Each calls only those above it in the table of ARCHITECTURE.md.
package service

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/service/aliases"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// Parts holds the shared components of a running server, for the services that need nearly all of them. Other services
// name what they use, as keymgr.Uses does. daemon sets all fields before it starts any goroutine, and only the
// flags change afterwards.
type Parts struct {
	Log        *slog.Logger
	Reached    *limit.Counts
	Settings   *settings.Current
	Dir        *zonedir.Dir
	Snapshot   *snapshot.Current
	Conditions *conditions.SnapshotKeeper
	Publisher  *publish.Publisher
	Aliases    *aliases.Follower

	Started time.Time
	// Serving is set when the server starts answering queries, and Stopping when shutdown begins.
	// Paused is set once an upgrade has stopped all changes, which is permanent.
	Serving, Stopping, Paused atomic.Bool
}

// HasZone reports whether this server has a zone, even one that gets SERVFAIL. What a service still knows about
// any other zone raises no problem, and counts again if the zone returns.
func (p *Parts) HasZone(apex wire.Domain) bool { return p.Snapshot.Load().Zones.Named(apex) != nil }

// Notes holds one entry of a service's state for each zone, by apex. Zero entries take no space. It
// is safe for concurrent use.
type Notes[T comparable] struct {
	mu    sync.Mutex
	zones map[wire.Domain]T
}

// Get returns a zone's entry.
func (n *Notes[T]) Get(apex wire.Domain) T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.zones[apex]
}

// Edit changes a zone's entry, and returns it as it was. edit must not block.
func (n *Notes[T]) Edit(apex wire.Domain, edit func(*T)) (before T) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.zones == nil {
		n.zones = map[wire.Domain]T{}
	}
	before = n.zones[apex]
	entry := before
	edit(&entry)
	if entry == *new(T) {
		delete(n.zones, apex)
	} else {
		n.zones[apex] = entry
	}
	return before
}

// Where returns a copy of the entries that match. match must not block.
func (n *Notes[T]) Where(match func(T) bool) map[wire.Domain]T {
	n.mu.Lock()
	defer n.mu.Unlock()
	found := map[wire.Domain]T{}
	for apex, entry := range n.zones {
		if match(entry) {
			found[apex] = entry
		}
	}
	return found
}
