// Package etcd keeps a fleet's role.Record in etcd, under two keys: "state" holds the record, and "alive" is on the
// primary's lease. It decides nothing; package role has the rules.
package etcd

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

// A request may take between minTimeout and maxTimeout. Between continents, it needs up to three round trips of 300 ms.
const (
	minTimeout = time.Second
	maxTimeout = 2500 * time.Millisecond
)

// WindowSize is gRPC's window for flow control. Without a fixed one, gRPC measures the link with a ping after each message.
const WindowSize = 64 << 10

// errPrefixTaken means that "state" was not written by this fleet.
var errPrefixTaken = errors.New("the prefix in etcd is taken")

// Client implements role.Etcd.
type Client struct {
	fleet        func() *config.Fleet
	state, alive string
	link         atomic.Pointer[link]
	turn         atomic.Uint32 // selects the server in use
	voters       atomic.Int32  // see countVoters
	slowest      atomic.Int64  // about the longest time that a recent request took
	unreachable  atomic.Pointer[[]string]

	// epoch rises with each change, failure and new link. That ends the agreements below; see quiet.go.
	epoch   atomic.Uint64
	keys    atomic.Pointer[agreement[*clientv3.TxnResponse]]
	members atomic.Pointer[agreement[[]Member]]
	sound   atomic.Pointer[agreement[Diagnosis]]
}

// link holds the connections.
type link struct {
	// servers has one client for each URL, because a shared one keeps sending requests to a member in a minority.
	servers []*clientv3.Client
	missing error // why servers is empty
}

// state is the value of "state". Different releases exchange it as JSON.
type state struct {
	// Format is 2 since Record has Kept, and absent before. Each release reads both.
	Format int `json:"format,omitempty"`
	role.Record
	// Fleet tells fleets apart by their servers' addresses, which outlast a rotation of the key.
	Fleet []netip.AddrPort `json:"fleet"`
}

// New returns a Client, which connects on demand. fleet returns the section in force. With the built-in etcd, the
// Client has no servers before Connect.
func New(fleet func() *config.Fleet) (*Client, error) {
	cfg := fleet().Etcd
	c := &Client{fleet: fleet, state: cfg.Prefix + "state", alive: cfg.Prefix + "alive"}
	l := &link{missing: errors.New("this server cannot use its store")}
	c.link.Store(l)
	for _, url := range cfg.Servers {
		server, err := dial(url, c.tlsFor(url))
		if err != nil {
			c.Close()
			return nil, fmt.Errorf("fleet.etcd.servers: %s: %w", url, err)
		}
		l.servers = append(l.servers, server)
	}
	return c, nil
}

// Connect replaces the servers by those of the built-in etcd. The first one is tried first. source is the address to connect from.
func (c *Client) Connect(urls []string, secure *tls.Config, source netip.Addr) {
	dialer := &net.Dialer{}
	if !source.IsUnspecified() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0))
	}
	from := grpc.WithContextDialer(func(ctx context.Context, at string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", at) })
	l := &link{missing: errors.New("etcd has no voters")}
	for _, url := range urls {
		if server, err := dial(url, secure, from); err == nil { // the URLs are valid, and nothing is sent yet
			l.servers = append(l.servers, server)
		}
	}
	c.turn.Store(0)
	c.replaceLink(l)
}

func (c *Client) replaceLink(l *link) {
	c.link.Swap(l).close()
	c.ExpectChange()
}

// Disconnect makes all requests fail for a reason, until Connect.
func (c *Client) Disconnect(why error) { c.replaceLink(&link{missing: why}) }

func dial(url string, secure *tls.Config, more ...grpc.DialOption) (*clientv3.Client, error) {
	// With gRPC's default of two minutes, the lease would end after an outage of etcd.
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 3 * time.Second}
	reconnect.Backoff.MaxDelay = time.Second
	return clientv3.New(clientv3.Config{
		Endpoints: []string{url}, TLS: secure, Logger: zap.NewNop(), MaxUnaryRetries: 1,
		DialKeepAliveTime: role.LeaseFor, DialKeepAliveTimeout: reconnect.MinConnectTimeout,
		DialOptions: append(more, grpc.WithConnectParams(reconnect), grpc.WithNoProxy(), grpc.WithChainUnaryInterceptor(failFast),
			grpc.WithStaticStreamWindowSize(WindowSize)),
	})
}

// failFast makes a call return the reason why there is no connection. By default it would only time out.
func failFast(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, call grpc.UnaryInvoker, o ...grpc.CallOption) error {
	return call(ctx, method, in, out, cc, append(slices.Clip(o), grpc.WaitForReady(false))...)
}

// Close ends the connections.
func (c *Client) Close() { c.link.Load().close() }

func (l *link) close() {
	for _, server := range l.servers {
		_ = server.Close()
	}
}

// timeout follows the recent requests, so that a lost server nearby costs little, and a distant one still answers in time.
func (c *Client) timeout() time.Duration {
	return min(max(3*time.Duration(c.slowest.Load()), minTimeout), maxTimeout).Round(100 * time.Millisecond)
}

// timed makes one request to one server.
func timed[T any](ctx context.Context, c *Client, server *clientv3.Client, do request[T]) (T, error) {
	began := time.Now()
	result, err := attempt(ctx, c, server, do)
	if err == nil {
		c.slowest.Store(max(int64(time.Since(began)), c.slowest.Load()/32*31))
	}
	return result, err
}

// attempt is like timed, but leaves the timeout as it is. A glance says nothing about how long a majority takes.
func attempt[T any](ctx context.Context, c *Client, server *clientv3.Client, do request[T]) (T, error) {
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), c.timeout())
	defer cancel()
	result, err := do(ctx, server)
	if err != nil {
		c.ExpectChange()
	}
	return result, err
}

type request[T any] func(context.Context, *clientv3.Client) (T, error)

// call makes one request, and moves to the next server after any error.
func call[T any](ctx context.Context, c *Client, do request[T]) (T, error) {
	return callWith(ctx, c, timed, do)
}

// sender is timed or attempt.
type sender[T any] func(context.Context, *Client, *clientv3.Client, request[T]) (T, error)

func callWith[T any](ctx context.Context, c *Client, send sender[T], do request[T]) (result T, err error) {
	l, turn := c.link.Load(), c.turn.Load()
	if len(l.servers) == 0 {
		return result, l.missing
	}
	server := l.servers[int(turn)%len(l.servers)]
	if result, err = send(ctx, c, server, do); err != nil {
		c.turn.CompareAndSwap(turn, turn+1)
		return result, errors.New(c.explain(server, err).Text)
	}
	return result, nil
}

// callAny is like call, but tries each server once.
func callAny[T any](ctx context.Context, c *Client, do request[T]) (result T, err error) {
	for range max(len(c.link.Load().servers), 1) {
		if result, err = call(ctx, c, do); err == nil {
			break
		}
	}
	return result, err
}

// Read implements role.Etcd. It tries each server once.
func (c *Client) Read(ctx context.Context) (role.Reading, error) {
	keys, err := readQuietly(ctx, c, &c.keys, c.getKeys, sameRevision)
	if err != nil {
		return role.Reading{}, err
	}
	return c.decode(keys)
}

func (c *Client) getKeys(options ...clientv3.OpOption) request[*clientv3.TxnResponse] {
	return func(ctx context.Context, server *clientv3.Client) (*clientv3.TxnResponse, error) {
		return server.Txn(ctx).Then(clientv3.OpGet(c.state, options...), clientv3.OpGet(c.alive, options...)).Commit()
	}
}

// sameRevision reports whether no key has changed between two replies. The end of a lease deletes a key.
func sameRevision(a, b *clientv3.TxnResponse) bool {
	return a.Header.GetRevision() == b.Header.GetRevision()
}

func (c *Client) decode(keys *clientv3.TxnResponse) (r role.Reading, err error) {
	for _, response := range keys.Responses {
		for _, kv := range response.GetResponseRange().GetKvs() {
			var s state
			switch {
			case string(kv.Key) == c.alive:
				r.Lease = kv.Lease
			case json.Unmarshal(kv.Value, &s) != nil || len(s.Fleet) == 0 || len(s.Set) == 0:
				return r, fmt.Errorf("%w: %s was not written by geodns", errPrefixTaken, c.state)
			case !slices.ContainsFunc(s.Fleet, c.fleet().IsMember):
				return r, fmt.Errorf("%w: %s belongs to another fleet, with a server at %s", errPrefixTaken, c.state, s.Fleet[0])
			default:
				r.Record = s.Record
				r.Revision = kv.ModRevision
			}
		}
	}
	return r, nil
}

// Write implements role.Etcd. A lease that is no longer used expires by itself.
func (c *Client) Write(ctx context.Context, revision int64, record role.Record) (role.Reading, error) {
	s := state{Format: 2, Record: record}
	for _, m := range c.fleet().Servers {
		s.Fleet = append(s.Fleet, m.Address)
	}
	value, _ := json.Marshal(s) // it has only numbers and strings
	lease, err := call(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.LeaseGrantResponse, error) {
		return server.Grant(ctx, int64(role.LeaseFor.Seconds()))
	})
	if err != nil {
		return role.Reading{}, err
	}
	result, err := change(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.TxnResponse, error) {
		return server.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(c.state), "=", revision)).
			Then(clientv3.OpPut(c.state, string(value)), clientv3.OpPut(c.alive, record.Primary, clientv3.WithLease(lease.ID))).Commit()
	})
	if err != nil {
		return role.Reading{}, err
	} else if !result.Succeeded {
		return role.Reading{}, role.ErrOutdated
	}
	return role.Reading{Record: record, Revision: result.Header.GetRevision(), Lease: int64(lease.ID)}, nil
}

// Renew implements role.Etcd.
func (c *Client) Renew(ctx context.Context, lease int64) error {
	_, err := call(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.LeaseKeepAliveResponse, error) {
		return server.KeepAliveOnce(ctx, clientv3.LeaseID(lease))
	})
	return err
}

// Revoke implements role.Etcd.
func (c *Client) Revoke(ctx context.Context, lease int64) error {
	_, err := change(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.LeaseRevokeResponse, error) {
		return server.Revoke(ctx, clientv3.LeaseID(lease))
	})
	return err
}
