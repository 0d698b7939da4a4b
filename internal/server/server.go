package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/base/limit"
	"geodns/internal/config"
	"geodns/internal/dns/tsig"
	"geodns/internal/resolver"
	"geodns/internal/server/dnstap"
	"geodns/internal/server/rrl"
	"geodns/internal/steer/snapshot"
)

// Config holds a Server's addresses, limits and dependencies.
type Config struct {
	// Listen holds the addresses for UDP and TCP. Port 0 picks a port that is free for both; see
	// Server.Addrs.
	Listen []netip.AddrPort
	// Awaited lists the addresses in Listen that the machine does not have. They are bound in case it gets them.
	Awaited []netip.AddrPort
	// ListenTLS holds the addresses for queries (RFC 7858) and transfers (RFC 9103) over TLS; see
	// Server.TLSAddrs. Certificate is used until SetCertificate replaces it.
	ListenTLS   []netip.AddrPort
	Certificate *tls.Certificate
	// XDP names the network interfaces on which UDP queries bypass the kernel; see Server.XDP.
	XDP []string
	// Inherited holds the sockets of the previous process, if any. Listen takes those that it needs.
	Inherited *handover.Sockets
	// Workers is the number of UDP sockets per listen address, each served by one goroutine. It
	// defaults to CPUs().
	Workers int
	// Limits caps client resource use. UDPPayload applies to UDP, and the rest to TCP and TLS
	// combined. Zero selects the default.
	Limits   config.Limits
	Identity Identity
	// RRL and Cookies are the initial settings; see SetFloodPolicy. A zero value disables the
	// feature.
	RRL     config.RRL
	Cookies config.Cookies
	// Dnstap and Balancers are the initial settings; see SetDnstap and SetBalancers. Name and Version
	// identify the server in the query log.
	Dnstap        config.Dnstap
	Balancers     []netip.Prefix
	Name, Version string
	// PreferVerified serves verified clients from dedicated UDP sockets, if the kernel supports it.
	PreferVerified bool
	// Live holds the data being served.
	Live *snapshot.Current
	// Keys holds the accepted TSIG keys (RFC 8945) and may be nil. SetKeys replaces them.
	Keys *tsig.Keyring
	// Exchanges handles transfers, NOTIFY and UPDATE. If it is nil, they are refused.
	Exchanges Exchanges
	// Permissions guards the private zones. If it is nil, all zones are public.
	Permissions resolver.Permissions
	// SignatureRefused, if set, is called with the claimed key name whenever a request's signature
	// is rejected.
	SignatureRefused func(from netip.AddrPort, key string, why error)
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
	// Log receives errors and warnings. If it is nil, they are discarded.
	Log *slog.Logger
}

// Identity holds the identifiers that clients can query. Empty fields are not disclosed.
type Identity struct {
	NSID    []byte // RFC 5001
	Version string // version.bind, version.server
	ID      string // id.server, hostname.bind (RFC 4892)
}

const (
	defaultUDPPayload = 1232 // avoids fragmentation on any IPv6 path
	minUDPPayload     = 512  // RFC 1035 4.2.1
	maxUDPPayload     = 4096
	// minPooled is the smallest reserve of idle TCP workers.
	minPooled = 4
)

// longAgo is an expired deadline, used to interrupt blocked I/O.
var longAgo = time.Unix(1, 0)

// Server holds the sockets and their workers.
type Server struct {
	cfg     Config
	log     *slog.Logger
	sockets []*binding
	addrs   []netip.AddrPort
	pool    *pool
	tcp     *tcpTable
	hook    answerFunc
	chaos   resolver.Identity
	keys    atomic.Pointer[tsig.Keyring]
	cert    atomic.Pointer[tls.Certificate]
	limits  atomic.Pointer[config.Limits] // current limits; cfg holds the initial ones
	tls     *tls.Config
	// exchanging limits the UDP exchanges in flight.
	exchanging exchangeSlots
	lanes      atomic.Int64 // assigns each worker its resolver.Resolver.Lane
	samples    sampleRing
	defences   defences
	queryLog   dnstap.Log
	turns      turns
	udpSockets int
	xdp        []*xdpInterface

	stop     atomic.Bool   // set when shutdown begins
	replaced atomic.Bool   // see Release
	stopUDP  atomic.Bool   // read by UDP workers once per batch
	done     chan struct{} // closed when stop is set

	mu          sync.Mutex
	started     bool
	udp         []*udpSocket
	loops       int // expected number of read and accept goroutines
	running     atomic.Int32
	serving     sync.WaitGroup
	accepting   sync.WaitGroup
	connections sync.WaitGroup
}

// Listen binds all addresses in cfg. If one cannot be bound, it closes the others and returns an
// *AddrError.
func Listen(cfg Config) (*Server, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, log: cfg.Log, done: make(chan struct{})}
	s.exchanging = exchangeSlots{make(chan struct{}, maxExchanges), make(chan struct{}, maxExchanges)}
	s.SetKeys(cfg.Keys)
	s.SetCertificate(cfg.Certificate)
	s.tls = s.tlsConfig()
	s.chaos = resolver.Identity{Version: chaosText(cfg.Identity.Version), ID: chaosText(cfg.Identity.ID)}
	s.limits.Store(&cfg.Limits)
	s.tcp = newTCPTable(&s.limits)
	s.pool = newPool(s, max(minPooled, 2*CPUs()))
	s.turns.running, s.turns.seed = make(chan struct{}, max(1, CPUs()/2)), maphash.MakeSeed()
	s.defences.accounts = rrl.New()
	_, _ = rand.Read(s.defences.secret[:]) // never fails
	s.SetFloodPolicy(cfg.RRL, cfg.Cookies)
	s.SetBalancers(cfg.Balancers)
	if err := s.bindAll(); err != nil {
		s.closeSockets()
		return nil, err
	}
	s.openXDP()
	s.samples.slots = make([]sampleSlot, samplesPerWorker*(s.udpSockets+1))
	if err := s.ListenTLS(cfg.ListenTLS); err != nil {
		s.closeSockets()
		return nil, err
	}
	s.cfg.Inherited = nil
	return s, nil
}

// complete fills in defaults and validates the configuration.
func (c *Config) complete() error {
	if len(c.Listen) == 0 {
		return errors.New("no address to listen on: specify at least one, such as 127.0.0.1:53")
	}
	if len(c.ListenTLS) > 0 && c.Certificate == nil {
		return errors.New("no certificate for the TLS listener: configure a certificate and key")
	}
	if c.Live == nil {
		c.Live = snapshot.NewCurrent()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	l := &c.Limits
	if min(c.Workers, l.TCPClients, l.TCPPerClient, l.TCPQueries, l.UDPPayload) < 0 || l.TCPIdle < 0 {
		return errors.New("workers and limits cannot be negative: use 0 for the default")
	}
	defaults := config.Default().Limits
	c.Workers = cmp.Or(c.Workers, CPUs())
	l.TCPClients = cmp.Or(l.TCPClients, defaults.TCPClients)
	l.TCPPerClient = cmp.Or(l.TCPPerClient, defaults.TCPPerClient)
	l.UDPPayload = cmp.Or(l.UDPPayload, defaultUDPPayload)
	l.TCPIdle = cmp.Or(l.TCPIdle, defaults.TCPIdle)
	if l.UDPPayload < minUDPPayload || l.UDPPayload > maxUDPPayload {
		return fmt.Errorf("invalid UDP payload size %d: must be between %d and %d bytes", l.UDPPayload, minUDPPayload, maxUDPPayload)
	}
	return nil
}

// SetLimits updates the TCP limits, including for open connections. The UDP payload size can't
// change, because the buffers are already allocated.
func (s *Server) SetLimits(l config.Limits) { s.limits.Store(&l) }

// CPUs returns the number of CPUs the process may use, given its affinity and cgroup, even if
// GOMAXPROCS has been raised.
func CPUs() int { return min(runtime.NumCPU(), runtime.GOMAXPROCS(0)) }

// Addrs returns the bound addresses in the order of Config.Listen, with port 0 replaced by the
// assigned port.
func (s *Server) Addrs() []netip.AddrPort { return slices.Clone(s.addrs) }

// Sockets returns the number of UDP sockets. Each occupies a thread that blocks in the kernel when
// idle.
func (s *Server) Sockets() int { return s.udpSockets }

// Serve starts serving in the background. Further calls do nothing.
func (s *Server) Serve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started || s.stop.Load() {
		return
	}
	s.started = true
	s.SetDnstap(s.cfg.Dnstap)
	s.serving.Go(s.tendDefences)
	for _, b := range s.sockets {
		s.serveAt(b)
	}
	s.serveXDP()
}

// serveAt starts a binding's read and accept loops. s.mu must be held.
func (s *Server) serveAt(b *binding) {
	for _, fd := range b.udp {
		u := newUDPSocket(s, b, fd)
		s.udp = append(s.udp, u)
		s.loop(u.serve)
	}
	admit := s.admit
	if b.tls {
		admit = s.admitTLS
	}
	s.accepting.Add(1)
	s.loop(func() {
		defer s.accepting.Done()
		s.accept(b.tcp, admit)
	})
}

// loop runs f in a goroutine that is expected to run until shutdown.
func (s *Server) loop(f func()) {
	s.loops++
	s.running.Add(1)
	s.serving.Go(func() {
		defer s.running.Add(-1)
		f()
	})
}

// Loops returns how many read and accept goroutines are running and how many were started. A
// shortfall means that an address is not being served or the server is shutting down.
func (s *Server) Loops() (running, started int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int(s.running.Load()), s.loops
}

// Shutdown stops the server gracefully. It stops accepting connections, answers the UDP and TCP
// queries already received, and closes the sockets. If ctx ends first, it closes the remaining
// connections and returns the context's error.
func (s *Server) Shutdown(ctx context.Context) error {
	if !s.beginStop() {
		return nil
	}
	defer s.queryLog.Close(ctx)
	ended := make(chan struct{})
	go func() {
		s.connections.Wait() // UDP is served until then, to keep the gap in a restart short
		s.stopReading()
		s.serving.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
	}
	s.tcp.closeAll()
	<-ended
	return ctx.Err()
}

// Release leaves new datagrams and connections to the next process. Queries on open connections then
// go to Config.Exchanges. Shutdown must follow.
func (s *Server) Release() {
	s.replaced.Store(true)
	s.beginStop()
	s.stopReading()
	s.queryLog.Stop()
}

func (s *Server) stopReading() {
	s.stopXDP() // first, because it sends through the sockets
	s.stopUDP.Store(true)
	for _, u := range s.udp {
		u.stopReading()
	}
}

// beginStop stops accepting connections and reports whether there are goroutines to wait for.
func (s *Server) beginStop() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop.Swap(true) {
		return s.started
	}
	close(s.done)
	if !s.started {
		s.closeSockets()
		return false
	}
	for _, b := range s.sockets {
		_ = b.tcp.Close()
	}
	s.accepting.Wait() // a connection that was just accepted must not be refused
	s.tcp.end()
	return true
}

func (s *Server) closeSockets() {
	s.closeXDP()
	for _, b := range s.sockets {
		b.close()
	}
}

// Counters sums the workers' counters without blocking them. The values are at most one batch old.
func (s *Server) Counters() Counters {
	var sum Counters
	s.mu.Lock()
	for _, u := range s.udp {
		u.w.read(&sum)
		u.late.read(&sum)
	}
	s.mu.Unlock()
	s.readXDP(&sum)
	s.pool.read(&sum)
	s.tcp.read(&sum)
	sum[LogEntries], sum[LogDropped] = s.queryLog.Counts()
	return sum
}
