package fetch

import (
	"bytes"
	"context"
	"crypto/tls"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/dns/zone"
)

const (
	// idleTimeout is short, because idle connections use the primary's resources (RFC 7766 6.2.3).
	idleTimeout = time.Second
	// reuseTimeout is how long to wait for a response on a reused connection before dialling again.
	reuseTimeout = time.Second
)

// Pool keeps connections open between requests (RFC 5936 4.1, RFC 9103 6.3) and closes them after
// an idle timeout. The zero value is ready for concurrent use.
type Pool struct {
	mu   sync.Mutex
	idle map[route][]*stream
	// builders caches zone builders, because their buffers are much larger than a typical zone.
	builders sync.Pool
}

func (pool *Pool) builder() *zone.Builder {
	if pool != nil {
		if b, ok := pool.builders.Get().(*zone.Builder); ok {
			return b
		}
	}
	return zone.NewBuilder()
}

// recycle returns a finished builder to the pool.
func (pool *Pool) recycle(b *zone.Builder) {
	if pool != nil {
		b.Reset(0)
		pool.builders.Put(b)
	}
}

// route identifies interchangeable connections. It omits the TSIG key, since requests are signed
// individually.
type route struct {
	to   netip.AddrPort
	from netip.Addr
	tls  *tls.Config
}

func (p *Primary) route() route { return route{p.Addr, p.Source, p.TLS} }

// take removes and returns the most recently used connection, or nil.
func (pool *Pool) take(r route) *stream {
	if pool == nil {
		return nil
	}
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for _, s := range slices.Backward(pool.idle[r]) {
		if s.expiry.Stop() {
			pool.remove(r, s)
			return s
		}
	}
	return nil
}

func (pool *Pool) remove(r route, s *stream) {
	if pool.idle[r] = slices.DeleteFunc(pool.idle[r], func(o *stream) bool { return o == s }); len(pool.idle[r]) == 0 {
		delete(pool.idle, r)
	}
}

// release returns the connection to the pool if the response was fully read, and closes it
// otherwise.
func (p *Primary) release(s *stream, complete bool) {
	pool, r := p.Pool, p.route()
	if pool == nil || !complete || s.in.Buffered() > 0 || !s.stop() {
		s.close()
		return
	}
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if pool.idle == nil {
		pool.idle = map[route][]*stream{}
	}
	pool.idle[r] = append(pool.idle[r], s)
	s.expiry = time.AfterFunc(idleTimeout, func() {
		s.close()
		pool.mu.Lock()
		defer pool.mu.Unlock()
		pool.remove(r, s)
	})
}

// request sends msg and returns the connection to read the response from. The caller must release
// it. If a pooled connection fails, request dials a new one, since a primary may close idle
// connections at any time.
func (p *Primary) request(ctx context.Context, o *Options, msg []byte) (*stream, error) {
	if s := p.Pool.take(p.route()); s != nil {
		s.begin(ctx, o)
		if !s.rootsChanged() && s.send(ctx, msg) == nil && s.respondsTo(msg) {
			return s, nil
		}
		s.close()
	}
	s, err := dial(ctx, p, o)
	if err != nil {
		return nil, err
	}
	if err := s.send(ctx, msg); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// respondsTo reports whether a message with the ID of msg starts to arrive within reuseTimeout.
func (s *stream) respondsTo(msg []byte) bool {
	s.meter.until = time.Now().Add(reuseTimeout)
	head, err := s.in.Peek(4) // length and ID
	return err == nil && bytes.Equal(head[2:], msg[:2])
}
