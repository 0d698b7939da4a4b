package server

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"log/slog"
	"math/bits"
	"math/rand/v2"
	"net/netip"
	"runtime/debug"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/server/dnstap"
	"geodns/internal/server/rrl"
	"geodns/internal/steer"
)

const (
	// headerLen is the size of the DNS header in octets (RFC 1035 4.1.1).
	headerLen = 12
	// maxMessage is the longest message that TCP can carry (RFC 1035 4.2.2).
	maxMessage = 65535
	lenPrefix  = 2
	// flushAt is the number of buffered response octets that triggers a write. With more buffered,
	// a maximum-size message would not fit in the buffer.
	flushAt = 16 << 10
	// panicBytes limits how many octets of the offending message are logged after a panic.
	panicBytes = 512
)

// addr is a pointer-free representation of a client address. An IPv4 address occupies the first 4
// octets of ip.
type addr struct {
	ip   [16]byte
	port uint16
	v4   bool
}

func addrOf(ap netip.AddrPort) addr {
	a := addr{port: ap.Port()}
	ip := ap.Addr().Unmap()
	if ip.Is4() {
		v := ip.As4()
		copy(a.ip[:], v[:])
		a.v4 = true
		return a
	}
	a.ip = ip.As16()
	return a
}

// steered converts the address to the form used for steering.
func (a *addr) steered() steer.Client {
	if a.v4 {
		return steer.Client{V4: true, Lo: uint64(binary.BigEndian.Uint32(a.ip[:]))}
	}
	return steer.Client{Hi: binary.BigEndian.Uint64(a.ip[:]), Lo: binary.BigEndian.Uint64(a.ip[8:])}
}

func (a *addr) octets() []byte {
	if a.v4 {
		return a.ip[:4]
	}
	return a.ip[:]
}

func (a *addr) addrPort() netip.AddrPort {
	ip := netip.AddrFrom16(a.ip)
	if a.v4 {
		ip = netip.AddrFrom4([4]byte(a.ip[:4]))
	}
	return netip.AddrPortFrom(ip, a.port)
}

// in reports whether the address is in any of the prefixes.
func (a *addr) in(prefixes []netip.Prefix) bool {
	ip := a.addrPort().Addr()
	for _, p := range prefixes {
		if p.Contains(ip) {
			return true
		}
	}
	return false
}

// answerFunc is the signature of worker.answer.
type answerFunc func(req []byte, from addr, udp bool, out []byte) []byte

// worker holds one goroutine's buffers, random state and counters. Each UDP socket owns one. TCP
// connections borrow one while they are busy.
type worker struct {
	tally
	rng     rand.PCG
	answers *answerer
	log     *slog.Logger
	// now is the Unix time in nanoseconds at which the batch was read.
	now      int64
	defences *defences
	queryLog *dnstap.Log
	// These settings are loaded at the start of each batch. balancers and tap are nil when unused.
	policy    *floodPolicy
	balancers *balancerList
	tap       *dnstap.Tap
	// idle is the TCP idle timeout for the RFC 7828 keepalive option. It is 0 during shutdown,
	// which asks the client to close.
	idle time.Duration
	// pad is the block size in octets for clients that request padding. It is 0 on unencrypted
	// transports.
	pad int
	// in and out are used only for TCP. in fits a maximum-size message and its length prefix, and
	// out holds unwritten responses.
	in, out []byte
	// exchanges is true if Config.Exchanges is set. deferred holds the last message if it must be
	// passed to that handler.
	exchanges bool
	replaced  bool // another process has newer data, so even queries go to the handler
	deferred  *Exchange
	// current is the TCP message being answered, for logging after a panic.
	current          []byte
	signatureRefused func(from netip.AddrPort, key string, why error) // see Config.SignatureRefused
	reached          *limit.Counts
	// hook replaces answer in tests.
	hook answerFunc
	// sampler selects the UDP responses that are charged to the rate limit.
	sampler rrl.Sampler
}

func newWorker(s *Server) *worker {
	w := &worker{
		answers: newAnswerer(s), log: s.log, hook: s.hook, exchanges: s.cfg.Exchanges != nil, signatureRefused: s.cfg.SignatureRefused,
	}
	w.defences = &s.defences
	w.queryLog = &s.queryLog
	w.policy = &floodPolicy{}
	w.reached = s.cfg.Reached
	w.rng.Seed(rand.Uint64(), rand.Uint64())
	var seed [32]byte
	_, _ = cryptorand.Read(seed[:]) // never fails
	w.sampler.Init(s.defences.accounts, seed)
	return w
}

// beginBatch caches the time and the settings for a batch of queries.
func (w *worker) beginBatch(now time.Time) {
	w.now, w.policy = now.UnixNano(), w.defences.policy.Load()
	w.balancers = w.defences.balancers.allowed.Load()
	w.tap = w.queryLog.Tap()
	w.answers.resolver.GivesReason = false
	if l := w.answers.ahead; l != nil {
		l.reset() // the buffers have new contents
	}
}

// respond is answer for a message straight from the network, which may have a PROXY header.
func (w *worker) respond(req []byte, from addr, udp bool, out []byte) []byte {
	if w.hook != nil {
		return w.hook(req, from, udp, out)
	}
	if udp && w.balancers.has(&from) {
		return w.answerProxied(req, from, out)
	}
	return w.answer(req, from, udp, out)
}

// panicked counts a panic caused by req. It logs only the 1st, 2nd, 4th, 8th and so on, so that a
// client can't fill the disk by repeating the message.
func (w *worker) panicked(cause any, req []byte) {
	w.count(Panics)
	if n := w.n[Panics]; bits.OnesCount64(n) != 1 {
		return
	}
	w.log.Error("panic while answering a query; no response sent", "event", "query-panicked",
		"cause", cause, "panics", w.n[Panics],
		"message", hex.EncodeToString(req[:min(len(req), panicBytes)]),
		"stack", string(debug.Stack()))
}
