package fetch

import (
	"cmp"
	"crypto/tls"
	"net/netip"
	"syscall"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/zone"
)

// Primary is a server that a zone is fetched from.
type Primary struct {
	Addr netip.AddrPort
	// Key names the TSIG key that signs requests (see tsig.Key.Name), or is empty for unsigned
	// requests.
	Key string
	// TLS, if not nil, enables TLS for transfers and SOA queries (RFC 9103). It is not modified.
	// Its ServerName, RootCAs or VerifyConnection authenticate the primary. Without RootCAs, the system's CAs do.
	TLS *tls.Config
	// Source is the local address. If zero, the system chooses one.
	Source netip.Addr
	// Control is passed to net.Dialer and can reject the address. It may be nil.
	Control func(network, address string, c syscall.RawConn) error
	// Pool, if not nil, enables connection reuse. All primaries that share a Pool must have the
	// same Control function.
	Pool *Pool
}

// Default limits for a transfer.
const (
	DefaultMaxRecords = 20_000_000
	DefaultMaxOctets  = 1 << 30
	DefaultMaxChanges = 64 << 20
	DefaultTimeout    = 2 * time.Hour
	DefaultStall      = 30 * time.Second
	DefaultMinRate    = 512
)

// Options holds the limits for a transfer. Zero values select the defaults.
type Options struct {
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
	Keys    *tsig.Keyring // keyring in which Primary.Key is looked up

	// MaxRecords limits the records received, including those of intermediate versions in an IXFR.
	MaxRecords int
	// MaxOctets limits both the size of the response and the memory used for its records, in bytes.
	MaxOctets int64
	// Budget, if not nil, is the memory budget shared by all transfers.
	Budget      *Budget
	reservation *reservation // this transfer's share of Budget
	// MaxChanges limits the memory for IXFR changes, in octets. Exceeding it causes a fallback to
	// AXFR.
	MaxChanges int64

	// Timeout limits the whole transfer. The context's deadline also applies.
	Timeout time.Duration
	// Stall is the window for measuring the rate, and so also limits idle time. A transfer has
	// stalled if it receives fewer than Stall times MinRate octets in a window.
	Stall time.Duration
	// MinRate is the minimum rate in octets per second.
	MinRate int
	// OnProgress, if not nil, is called after each response message is received.
	OnProgress func()
}

func (o Options) withDefaults() Options {
	o.MaxRecords = cmp.Or(o.MaxRecords, DefaultMaxRecords)
	o.MaxOctets = cmp.Or(o.MaxOctets, DefaultMaxOctets)
	o.MaxChanges = cmp.Or(o.MaxChanges, DefaultMaxChanges)
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	o.Stall = cmp.Or(o.Stall, DefaultStall)
	o.MinRate = cmp.Or(o.MinRate, DefaultMinRate)
	return o
}

// Values of Result.Kind.
const (
	KindAXFR = "AXFR"
	KindIXFR = "IXFR"
	// KindSOA means that the transfer stopped after the SOA, because the primary has no newer
	// version.
	KindSOA = "SOA"
)

// Result holds a transferred zone and statistics about the transfer.
type Result struct {
	// UpToDate is true if the primary has nothing newer (RFC 1982). Serial is then the primary's
	// serial, Zone is the existing copy, and Changes is empty.
	UpToDate bool
	Serial   uint32
	// Zone is the complete new version, for both AXFR and IXFR.
	Zone *zone.Zone
	// Changes lists the changesets from the previous version to Zone. It is set only for IXFR.
	Changes []*zone.Changeset
	// Octets counts received octets, including TLS overhead but not TCP or IP headers. Messages
	// counts DNS messages. Both include a failed IXFR attempt.
	Octets   int64
	Messages int
	Records  int
	Kind     string
	// Fallback is the IXFR error that caused a fallback to AXFR, or nil.
	Fallback error
	Skipped  Skipped

	reservation *reservation
}

// Done releases the transfer's reservation in the Budget. Call it after installing or discarding the
// zone.
func (r *Result) Done() { r.reservation.free() }
