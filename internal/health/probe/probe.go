package probe

import (
	"context"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/base/limit"
	"geodns/internal/dns/steertxt"
)

// Target describes what to probe and how.
type Target struct {
	// Addr is the address to probe, on Check's port.
	Addr netip.Addr
	// Source is the local address. If zero, the system chooses one.
	Source netip.Addr
	// Check defines the probe. It must not be nil and is not modified.
	Check *steertxt.Check
	// Entry is the configuration entry named by Check.Use. If it is nil, checks that need one fail.
	Entry *Entry
	// Roots are the CAs used to verify certificates, unless Entry has some. If nil, the system roots
	// are used.
	Roots *x509.CertPool
	// Sendable lists the lines that send= may send to an address that Guard treats as internal.
	Sendable []string
	// Guard validates Addr before every connection. It is nil if Addr comes from the configuration.
	Guard *egress.Guard
	// Serves, if not nil, reports whether the zones served here give Addr to a host. A redirect may then lead to that host.
	Serves func(host string) bool
	// ServerName, if not nil, returns this name server's name in the zones, or "".
	ServerName func() string
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
}

// Entry is an entry in the "checks" section of the configuration. It holds commands, local files
// and secrets, which zones can refer to but not define. It must not be copied after first use.
type Entry struct {
	Name string

	Command []string // exec: the program's absolute path, and its arguments
	Env     []string // exec: extra variables, as NAME=value
	File    string   // file: the path to read
	// Unlisted is for a file that has a state for each target, and may be empty.
	Unlisted Unlisted

	// Roots are the CAs that certificates must be issued by, or nil.
	Roots *x509.CertPool
	// Headers are secret request headers for http and https, as "Name: value".
	Headers []string

	// Settings for mysql and postgres.
	User, Password string
	Database       string // defaults to none (mysql) or User (postgres)
	TLS            TLS
	TLSName        string // name for SNI and verification; defaults to the address
	// ServerKey is a MySQL server's optional RSA public key, used to encrypt the password when TLS
	// is off.
	ServerKey *rsa.PublicKey
	// Networks lists where secrets may be sent; if empty, they are never sent. Zones choose the
	// addresses to probe, and their authors may not be trusted with secrets. For exec, a
	// non-empty list restricts the addresses the command is run for.
	Networks []netip.Prefix

	mu      sync.Mutex
	reading *fileRead // read of File in progress
	parsed  *states   // what File last held, if that was a list
	// running counts the Command processes that have not exited yet.
	running atomic.Int32
}

// holds reports whether an address is in the entry's networks.
func (e *Entry) holds(a netip.Addr) bool {
	return slices.ContainsFunc(e.Networks, func(p netip.Prefix) bool { return p.Contains(a.WithZone("")) })
}

// TLS is the TLS mode for a database connection.
type TLS uint8

// The TLS modes: plain text, encrypted, and encrypted with a verified certificate. Only TLSVerified
// allows cleartext password authentication.
const (
	TLSOff TLS = iota
	TLSOn
	TLSVerified
)

// Result is the outcome of one probe. Its small fields are adjacent, to save padding: see Schedule.probe.
type Result struct {
	// Reason explains the result in one printable line of at most maxReason bytes. It is never
	// empty.
	Reason string
	// RTT is the time from the start of the probe until its result was known, excluding the logout.
	RTT time.Duration
	OK  bool
	// Local is true if this machine caused the failure (no free sockets, no IPv6, no ICMP
	// permission, a missing entry), so the target's health is unknown.
	Local bool
	// Simulated is true if a drill has made the result up.
	Simulated bool
	// NoRoute is true if the cause of Local is that this machine lacks the target's address family.
	NoRoute bool
	// Unconfigured is true if the cause of Local is that geodns.yaml lacks or forbids what the check would send.
	Unconfigured bool
	// Silent is true if the probe timed out. Only timeouts can be blamed on a local stall: a reply
	// counts however late it is read.
	Silent bool
	// Connected is true if the target accepted the probe's last connection, and Closed if it refused it.
	Connected, Closed bool
	// Replied is true if a check that makes no connection got a reply: a DNS response over UDP, or a status file's state.
	Replied bool
	// Shed is true if the target dropped the connection, or asked the probe to try again later.
	Shed bool
	// Refused is true if Target.Guard forbids contacting the target. It implies Local.
	Refused bool
	// Drain is true if an agent requested no new clients. OK may also be true.
	Drain bool
	// Role is the role a database reported, or RoleAny if it reported none.
	Role steertxt.Role
	// Expired is true if the probe failed only because the target's certificate has expired:
	// see steertxt.Check.DemotesExpired.
	Expired bool
	// Inferior is true if the probe passed, but the monitor has found a fault that another node of the name lacks.
	Inferior bool
	// Grade is what clients make of the target's certificate.
	Grade Grade
	// Unfollowed is true if the last HTTP response was a redirect that the probe did not follow, although the
	// check does not ask for one.
	Unfollowed bool
	// Status is the code of that response, or 0.
	Status int
	// Weight is the percentage requested by an agent, or -1 if there is none.
	Weight int
	// CertDays is the number of whole days until the target's certificate expires. It is 0 for an
	// expired certificate and -1 if there is none.
	CertDays int
	// Certificate is the validity of the target's own certificate, or zero if it showed none.
	Certificate Validity
	// Chain is what an SMTP server presented after STARTTLS, or nil.
	Chain *Chain
	// Mail is the reply to the MAIL of steertxt.Check.TriesMail, or nil.
	Mail *MailReply
}

// MayBeLoad reports whether a failure is of a kind that too many clients can cause.
func (r *Result) MayBeLoad() bool {
	return r.Silent || r.Shed || r.Status >= http.StatusInternalServerError || r.Status == http.StatusTooManyRequests
}

// MayBeRestart reports whether a failure is that of a stopped service: a closed port, or a proxy that lacks its application.
func (r *Result) MayBeRestart() bool {
	byProxy := r.Status == http.StatusBadGateway || r.Status == http.StatusServiceUnavailable
	return r.Closed || (byProxy && !r.Inferior)
}

// Probe probes a target once. The caller must apply the check's timeout to ctx.
func Probe(ctx context.Context, t Target) Result {
	r := begin(ctx, t, false)
	defer r.close()
	return r.do()
}

// attempt is a probe in flight.
type attempt struct {
	ctx   context.Context
	t     Target
	c     *steertxt.Check // t.Check, or the request that a redirect has led to
	start time.Time
	hold  bool // keep the connection open afterwards
	// anyAnswer makes a dns check pass on any response. See Reach.
	anyAnswer bool
	// routed reports whether this machine has a route to an address.
	routed func(netip.AddrPort) bool

	// sentPath is set once the node may know path= and the headers, which can hold tokens. Reasons
	// appear on the status page, so from then on they must not quote the node.
	sentPath atomic.Bool

	// withholdsSecrets is set once a redirect has led to another port or host than the operator chose.
	withholdsSecrets bool
	wasRedirected    bool
	hops             int            // the redirects so far, including skipped ones
	cookies          *cookiejar.Jar // nil until a redirect sets one
	shortcut         *shortcut      // the one that the probe has taken or found, or nil

	// awaited is the step for which the probe reads, or "" if it cannot go into overtime.
	awaited string

	// noHoldReason, if set, explains why the connection cannot be kept open.
	noHoldReason string

	mu    sync.Mutex // libraries connect from their own goroutines
	conn  *conn      // the TCP connection, once established
	cause error      // why connecting or the TLS handshake failed
	over  bool       // the attempt has ended
	res   Result
}

func begin(ctx context.Context, t Target, hold bool) *attempt {
	t.Addr = t.Addr.Unmap()
	return &attempt{ctx: ctx, t: t, c: t.Check, start: time.Now(), hold: hold, routed: hasRoute, res: Result{Weight: -1, CertDays: -1}}
}

// errLocal marks a failure caused by this machine.
var errLocal = errors.New("on this machine")

// errClosed and errShed mark the failures for Result.Closed and Result.Shed.
var (
	errClosed = errors.New("connection refused")
	errShed   = errors.New("turned away")
)

var errNoRoute = local("no route")

func local(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errLocal, fmt.Sprintf(format, args...))
}

// settingsError marks the failures for Result.Unconfigured.
type settingsError struct{ error }

func (e settingsError) Unwrap() error { return e.error }

func unconfigured(format string, args ...any) error { return settingsError{local(format, args...)} }

func (r *attempt) do() (res Result) {
	defer func() {
		// Several libraries parse the target's data. A panic in one must not crash the server.
		if p := recover(); p != nil {
			res = r.result(fmt.Sprintf("internal error: the probe panicked: %v", p), false)
		}
	}()
	reason, err := r.runProtocol()
	if err != nil {
		return r.failure(err)
	}
	r.settle()
	res = r.result(reason, true)
	if ends := res.Certificate.NotAfter; r.c.DemotesExpired && !ends.IsZero() && ends.Before(r.start) {
		res = r.result("the certificate expired on "+ends.UTC().Format(time.DateOnly), false)
		res.Expired = true
	}
	return res
}

// failure returns the result of a probe that has failed.
func (r *attempt) failure(err error) Result {
	r.recordRTT()
	res := r.result(err.Error(), false)
	res.Refused = errors.As(err, new(*egress.Refusal))
	res.Local = res.Refused || isLocal(err)
	res.NoRoute = errors.Is(err, errNoRoute)
	res.Unconfigured = errors.As(err, new(settingsError))
	res.Silent = timedOut(err)
	res.Closed = errors.Is(err, errClosed)
	res.Shed = errors.Is(err, errShed)
	return res
}

func (r *attempt) result(reason string, ok bool) Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	res := r.res
	res.Connected = r.conn != nil
	res.OK, res.Reason = ok, clean(reason)
	return res
}

// runProtocol performs the protocol-specific part of the probe. On success it returns the text for
// Result.Reason.
func (r *attempt) runProtocol() (string, error) {
	if r.ctx.Err() != nil {
		return "", r.failed("starting the probe", r.ctx.Err())
	}
	if err := r.t.permitted(); err != nil {
		return "", err
	}
	return r.c.Type.Probe(r)
}

// recordRTT sets the result's RTT unless it is already set.
func (r *attempt) recordRTT() {
	if r.res.RTT == 0 {
		r.res.RTT = max(time.Since(r.start), 1)
	}
}

// settle is called on success, before the logout. It records the RTT and duplicates the socket if
// the connection will be held.
func (r *attempt) settle() {
	r.recordRTT()
	if c := r.connection(); r.hold && c != nil && r.noHoldReason == "" {
		if err := c.keep(); err != nil {
			r.noHoldReason = err.Error()
		}
	}
}

func (r *attempt) connection() *conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.conn
}

// close closes the connection and makes any pending dial fail.
func (r *attempt) close() {
	r.mu.Lock()
	r.over = true
	c := r.conn
	r.mu.Unlock()
	if c != nil {
		c.end()
	}
}

func (r *attempt) addrPort() netip.AddrPort { return netip.AddrPortFrom(r.t.Addr, r.c.Port) }

func (t *Target) entry() (*Entry, error) {
	if t.Entry == nil {
		return nil, unconfigured("entry %q not found in the \"checks\" section of geodns.yaml; add it, or correct the check's use= tag",
			t.Check.Use)
	}
	return t.Entry, nil
}

// login returns the check's credentials, or an error if the password must not be sent to the
// target.
func (r *attempt) login() (*Entry, error) {
	e, err := r.t.entry()
	if err != nil {
		return nil, err
	}
	if e.Password != "" && !e.holds(r.t.Addr) {
		return nil, r.t.outsideNetworks("sending its password to")
	}
	return e, nil
}

// outsideNetworks returns the error for an act that the entry's networks do not allow at this address.
func (t *Target) outsideNetworks(act string) error {
	return unconfigured("entry %q in geodns.yaml does not allow %s %s: add the address to the entry's networks, or correct the zone",
		t.Check.Use, act, t.Addr)
}
