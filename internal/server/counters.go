package server

import (
	"math/bits"
	"sync/atomic"

	"geodns/internal/resolver"
)

// Counter is an index into Counters.
type Counter int

// Indexes of the server's traffic counters. Byte counts cover DNS messages only, excluding the TCP
// length prefix and the UDP and IP headers.
const (
	UDP4Queries    Counter = iota // datagrams received, valid or not
	UDP4QueryBytes                // excludes data that didn't fit in the buffer
	UDP4Replies                   // datagrams accepted by the kernel
	UDP4ReplyBytes
	UDP6Queries
	UDP6QueryBytes
	UDP6Replies
	UDP6ReplyBytes
	TCP4Queries // complete messages received
	TCP4QueryBytes
	TCP4Replies // messages queued to be written
	TCP4ReplyBytes
	TCP6Queries
	TCP6QueryBytes
	TCP6Replies
	TCP6ReplyBytes

	Dropped        // unusable messages: truncated, too short, from port 0 or without a destination address
	Unanswered     // messages deliberately left unanswered
	Panics         // messages dropped because handling them panicked
	ReceiveErrors  // failed recvmmsg calls
	SendErrors     // replies that the kernel refused, and TCP connections that broke while writing
	SendDropped    // UDP replies dropped because the send buffer stayed full
	ReceiveDropped // UDP queries that the kernel dropped, usually because the receive buffer was full

	XDPQueries     // UDP queries received over AF_XDP
	XDPSlowReplies // replies to those that were sent through a socket, because they needed fragments

	RateLimited    // responses over the rate limit, counted even in log-only mode
	CookiesNew     // requests with only a client cookie
	CookiesValid   // requests with a valid server cookie
	CookiesInvalid // requests with an invalid or expired server cookie

	Proxied       // datagrams and connections with a valid PROXY header
	ProxyInvalid  // those from a balancer without one
	ProxyUnlisted // those with a header from another address

	LogEntries // entries written to the query log
	LogDropped // entries lost because the log's output was slow or failed

	TCPAccepted     // connections admitted
	TCPRefused      // connections closed immediately because of a limit
	TCPEvicted      // connections evicted in favour of new ones
	TCPTimeouts     // connections closed for being idle or too slow
	TCPAcceptErrors // failed accept calls
	TCPOpen         // connections currently open; the only gauge

	TLSQueries    // TCP queries received over TLS
	TLSHandshakes // successful handshakes
	TLSFailed     // handshakes that failed or timed out

	Rejected // messages that are malformed or have an unknown opcode or EDNS version

	Exchanged // transfers, NOTIFY and UPDATE passed to Exchanges

	LookupsLimited // see resolver.Resolver.LookupsLimited
	ProofsLimited  // see resolver.Resolver.ProofsLimited
	TablesMissing  // see resolver.Resolver.TableMissing

	Truncated // replies with TC set (RFC 2181 9)
	Oversized // responses that were truncated because of their size
	EDNS      // messages with a valid OPT (RFC 6891)
	DNSSEC    // EDNS messages with DO set (RFC 3225)
	Subnet    // EDNS messages with a client subnet (RFC 7871)

	// The remaining ranges count queries by outcome, replies by RCODE and queries by type, followed
	// by the histograms. See the methods of Counters.
	firstOutcome
	firstRcode = firstOutcome + Counter(resolver.Outcomes)
	firstType  = firstRcode + Rcodes

	firstUDPSize     = firstType + Types
	firstTCPSize     = firstUDPSize + sizeBuckets
	firstUDPDuration = firstTCPSize + sizeBuckets
	firstTCPDuration = firstUDPDuration + durationBuckets
	udpNanoseconds   = firstTCPDuration + durationBuckets
	tcpNanoseconds   = udpNanoseconds + 1

	// NumCounters is the number of counters.
	NumCounters = tcpNanoseconds + 1
)

// Rcodes is the number of response codes counted separately. It is a power of two that covers
// BADCOOKIE (RFC 6895 2.3).
const Rcodes = 32

// Outcome returns the number of queries with the given outcome.
func (c *Counters) Outcome(o resolver.Outcome) uint64 { return c[firstOutcome+Counter(o)] }

// Rcode returns the number of replies with the given RCODE.
func (c *Counters) Rcode(rcode int) uint64 { return c[firstRcode+Counter(rcode&(Rcodes-1))] }

// Offsets of the four counters for each transport and address family.
const (
	offQueries Counter = iota
	offQueryBytes
	offReplies
	offReplyBytes
)

// Counters holds the server's traffic totals since startup, indexed by Counter.
type Counters [NumCounters]uint64

func (c *Counters) add(o *Counters) {
	for i := range c {
		c[i] += o[i]
	}
}

const cacheLine = 64

// dirtyWords is the size of a bitmap with one bit per counter.
const dirtyWords = (int(NumCounters) + 63) / 64

// tally holds one worker's counters. The worker updates n without atomics and publishes once per
// batch, because an atomic store costs as much as ten additions and readers can tolerate the lag.
// dirty marks the changed counters, so a batch of one query publishes only about ten. The padding
// prevents false sharing.
type tally struct {
	_         [cacheLine]byte
	n         Counters
	dirty     [dirtyWords]uint64
	zones     zoneTally
	_         [cacheLine]byte
	published [NumCounters]atomic.Uint64
	_         [cacheLine]byte
}

// count increments a counter. Only the owning worker may call count, add and publish.
func (t *tally) count(c Counter) { t.add(c, 1) }

func (t *tally) add(c Counter, n uint64) {
	t.n[c] += n
	t.dirty[c/64] |= 1 << (c % 64)
}

// publish makes the current counts visible to other goroutines.
func (t *tally) publish() {
	t.zones.flush()
	for i := range t.dirty {
		d := t.dirty[i]
		if d == 0 {
			continue
		}
		t.dirty[i] = 0
		for ; d != 0; d &= d - 1 {
			c := i*64 + bits.TrailingZeros64(d)
			t.published[c].Store(t.n[c])
		}
	}
}

// read adds the published counts to sum. It is safe for concurrent use.
func (t *tally) read(sum *Counters) {
	for i := range sum {
		sum[i] += t.published[i].Load()
	}
}
