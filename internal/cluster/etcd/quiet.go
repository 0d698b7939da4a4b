package etcd

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// This file keeps the built-in etcd quiet while nothing changes. For each ordinary read, etcd's leader must hear from
// a majority. A glance reads only one server's copy, and needs only that this server has a leader. That copy may be
// behind, so a glance can confirm the majority's last answer, but never gives a new one.

const (
	// agreedFor limits how long a server that hangs, and so keeps its leader, can hide a change.
	agreedFor = 10 * time.Second
	// soundFor is how long glances replace a diagnosis that has found nothing. The built-in etcd has no permissions,
	// and shares the disk of the store, which has its own probe.
	soundFor = time.Minute
)

// agreement is an answer that came from a majority.
type agreement[T any] struct {
	value T
	at    time.Time
	epoch uint64 // Client.epoch before the request
}

// isCurrent reports whether a glance may confirm a, which can be nil.
func (a *agreement[T]) isCurrent(c *Client, lasts time.Duration) bool {
	if a == nil || !c.fleet().Etcd.BuiltIn {
		return false
	}
	return a.epoch == c.epoch.Load() && time.Since(a.at) < lasts
}

// readQuietly returns the majority's last answer if a glance confirms it, and otherwise asks the majority.
func readQuietly[T any](ctx context.Context, c *Client, last *atomic.Pointer[agreement[T]],
	read func(...clientv3.OpOption) request[T], same func(a, b T) bool,
) (T, error) {
	if agreed := last.Load(); agreed.isCurrent(c, agreedFor) {
		seen, err := callWith(ctx, c, attempt, read(clientv3.WithSerializable()))
		if err == nil && same(seen, agreed.value) {
			return seen, nil
		}
	}
	epoch := c.epoch.Load()
	value, err := callAny(ctx, c, read())
	if err == nil {
		last.Store(&agreement[T]{value, time.Now(), epoch})
	}
	return value, err
}

// ExpectChange implements role.Etcd. It ends all agreements, including those of requests in flight.
func (c *Client) ExpectChange() { c.epoch.Add(1) }

// change is like call, for a request that can make the majority's earlier answers wrong.
func change[T any](ctx context.Context, c *Client, do request[T]) (T, error) {
	defer c.ExpectChange()
	return call(ctx, c, do)
}

// allHaveLeader glances at every server.
func (c *Client) allHaveLeader(ctx context.Context) bool {
	var failed atomic.Bool
	var glances sync.WaitGroup
	for _, server := range c.link.Load().servers {
		glances.Go(func() {
			if _, err := attempt(ctx, c, server, c.getKeys(clientv3.WithSerializable(), clientv3.WithCountOnly())); err != nil {
				failed.Store(true)
			}
		})
	}
	glances.Wait()
	return !failed.Load()
}
