package etcd

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

// In each case, the majority has gone from version 1 to 3. A real server cannot be made to stay behind.
func TestWhenTheMajorityIsAsked(t *testing.T) {
	succeed := func(context.Context, *clientv3.Client) (int, error) { return 0, nil }
	fail := func(context.Context, *clientv3.Client) (int, error) { return 0, errors.New("no leader") }
	for _, tt := range []struct {
		name       string
		event      func(*Client)
		seen, want int
	}{
		{"no sign of a change", func(*Client) {}, 1, 1},
		{"a newer copy", func(*Client) {}, 2, 3},
		{"an older copy", func(*Client) {}, 0, 3},
		{"an old agreement", func(*Client) { time.Sleep(agreedFor) }, 1, 3},
		{"an own change", func(c *Client) { _, _ = change(context.Background(), c, succeed) }, 1, 3},
		{"a failure", func(c *Client) { _, _ = attempt(context.Background(), c, nil, fail) }, 1, 3},
		{"news from a member", (*Client).ExpectChange, 1, 3},
		{"an outside etcd", func(c *Client) { c.fleet().Etcd.BuiltIn = false }, 1, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &config.Fleet{Etcd: config.Etcd{BuiltIn: true}}
			c := &Client{fleet: func() *config.Fleet { return f }}
			c.link.Store(&link{servers: make([]*clientv3.Client, 1)})
			var last atomic.Pointer[agreement[int]]
			last.Store(&agreement[int]{value: 1, at: time.Now()})
			read := func(options ...clientv3.OpOption) request[int] {
				return func(context.Context, *clientv3.Client) (int, error) {
					if clientv3.OpGet("", options...).IsSerializable() {
						return tt.seen, nil
					}
					return 3, nil
				}
			}
			tt.event(c)
			got, err := readQuietly(t.Context(), c, &last, read, func(a, b int) bool { return a == b })
			if got != tt.want || err != nil {
				t.Errorf("with %s, read version %d, %v; want %d", tt.name, got, err, tt.want)
			}
		})
	}
}

func TestGlanceSeesTheEndOfALease(t *testing.T) {
	ctx := t.Context()
	url := startEtcd(t, "http")
	primary := connect(t, "192.0.2.53:53", url)
	follower := connect(t, "192.0.2.53:53", url)
	follower.fleet().Etcd.BuiltIn = true
	var after role.Reading
	eventually(t, "reading before and after the end of a lease", func() error {
		r, _ := primary.Read(ctx) // after a failure, the write fails too
		if _, err := primary.Write(ctx, r.Revision, role.Record{Set: []role.Process{{Name: "ns1"}}}); err != nil {
			return err
		}
		before, err := follower.Read(ctx)
		if err == nil {
			err = primary.Revoke(ctx, before.Lease)
		}
		if err == nil {
			after, err = follower.Read(ctx)
		}
		return err
	})
	if after.Lease != 0 {
		t.Errorf("the first read after the revocation has the lease %d, want none", after.Lease)
	}
}
