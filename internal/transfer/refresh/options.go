package refresh

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
	"geodns/internal/zonestore"
)

// Zone is a secondary zone.
type Zone struct {
	Apex wire.Domain
	// Primaries are queried in this order, except that the sender of a NOTIFY goes first.
	Primaries []fetch.Primary
}

// Timers is the zone state that persists across restarts. Without it, a copy counts as fresh when
// it is loaded.
type Timers = zonestore.Timers

// Store persists Timers. It must be safe for concurrent use. Save is called with a Refresher lock
// held.
type Store interface {
	Load(apex wire.Domain) (Timers, bool)
	Save(apex wire.Domain, t Timers)
}

// DefaultMaxConcurrent is the default for Options.MaxConcurrent.
const DefaultMaxConcurrent = 32

// ErrMoving is a failure of Copies that is expected and brief, so it is no reason for a warning.
var ErrMoving = errors.New("the primary is changing")

// Copies fetches and serves secondary zones. Its methods may run on any goroutine, concurrently for
// different zones. Unless noted, they may call the Refresher without deadlocking.
type Copies interface {
	// Serial and Fetch query one primary; see fetch.Serial and fetch.Fetch.
	Serial(ctx context.Context, p fetch.Primary, apex wire.Domain) (fetch.SOAResult, error)
	// Fetch calls progress each time it receives part of the zone.
	Fetch(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, progress func()) (*fetch.Result, error)

	// Have returns the copy being served, or nil.
	Have(apex wire.Domain) *zone.Zone
	// Accept validates a transferred zone. On error, the current copy stays in service and the next
	// primary is tried. Install starts serving an accepted zone.
	Accept(apex wire.Domain, got *fetch.Result) error
	Install(apex wire.Domain, got *fetch.Result)
	// Expire stops serving a copy, so that queries get SERVFAIL (RFC 1034 4.3.5).
	Expire(apex wire.Domain)
	// Monitored reports whether a loaded zone's answers depend on its primaries being reachable, so
	// that they must be polled (see pollQueue). Unsettled reports whether losing or regaining them
	// could change the answers now; such zones are polled with priority. Both are called with a
	// Refresher lock held.
	Monitored(apex wire.Domain) bool
	Unsettled(apex wire.Domain) bool
}

// Options configures a Refresher.
type Options struct {
	Copies Copies
	// OnLinkChange, if not nil, is called with the monitored zones whose Link has changed.
	OnLinkChange func(apexes ...wire.Domain)
	// Timers, if not nil, persists state across restarts.
	Timers Store

	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
	// MaxConcurrent limits concurrent attempts. The default is DefaultMaxConcurrent.
	MaxConcurrent int
	Log           *slog.Logger // defaults to slog.Default
	// Random is the source of jitter, for this Refresher alone. The default is seeded at random.
	Random *rand.Rand
}

// perPrimary returns the limit on concurrent attempts at one primary.
func (o *Options) perPrimary() int { return max(1, o.MaxConcurrent/4) }

// State is the refresh status of one zone.
type State struct {
	Apex wire.Domain
	// Serial is the copy's serial, if Held or Expired is set.
	Serial  uint32
	Held    bool
	Expired bool
	// Behind is true if a primary reported a newer serial, SeenSerial.
	Behind     bool
	SeenSerial uint32
	// Lost is true if the primaries are monitored and none has returned a usable response recently.
	Lost bool
	// Primary is the server that last confirmed or supplied the copy.
	Primary netip.AddrPort
	// Kind is the type of the last transfer, AXFR or IXFR. It is empty if there has been none since
	// startup.
	Kind string
	// LastOK and LastTry are the times of the last successful refresh and the last attempt, or
	// zero.
	LastOK, LastTry time.Time
	// LastError is the reason the last round failed, or empty if it succeeded.
	LastError string
	// Cause holds the errors of that round, for errors.Is.
	Cause error
	// FailingSince is when the first of the consecutive rounds failed, if LastError is set.
	FailingSince time.Time
	// Warning holds any errors from individual primaries if the last round succeeded.
	Warning string
	// Next is the time of the next attempt, or zero if one is running or queued. For a settled zone, it
	// ignores the tests of a dead primary.
	Next time.Time
	// Expires is the copy's expiry time, or zero if there is no copy.
	Expires time.Time
}
