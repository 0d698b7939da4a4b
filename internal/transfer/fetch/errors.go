package fetch

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"syscall"

	"geodns/internal/base/lasting"
	"geodns/internal/dns/wire"
)

// Cause classifies an Error.
type Cause uint8

const (
	// Local means that the local configuration prevented the request.
	Local Cause = iota
	// Unreachable means that nothing was received. The primary's other zones will probably fail
	// too.
	Unreachable
	// Stalled means that the response stopped or was too slow.
	Stalled
	// Denied means that the primary returned an error code.
	Denied
	// Broken means that the response was incomplete or violated the protocol.
	Broken
	// OutOfSync means that an IXFR does not apply to the local copy.
	OutOfSync
	// Signature means that the signature was missing or invalid.
	Signature
	// TooLarge means that the transfer exceeded a limit in Options.
	TooLarge
	// BadZone means that the transferred zone is invalid.
	BadZone
	// Cancelled means that the context was cancelled during the transfer.
	Cancelled
)

// Error describes a failed request to a primary.
type Error struct {
	Cause Cause
	From  netip.AddrPort
	Apex  wire.Domain
	// Request is the request type, such as SOA, IXFR or AXFR.
	Request string
	// Problem describes what went wrong, and Remedy suggests a fix.
	Problem, Remedy string
	// Rcode is the primary's response code if Cause is Denied.
	Rcode wire.Rcode

	err error
}

// Error returns a message with the request, the primary, the problem and the remedy.
func (e *Error) Error() string {
	text := fmt.Sprintf("%s of %s from %s: %s", e.Request, e.Apex.String(), e.From, e.Problem)
	if e.Remedy != "" {
		text += "; " + e.Remedy
	}
	return text
}

// Unwrap returns the underlying system, TSIG or zone error, if any.
func (e *Error) Unwrap() error { return e.err }

// FaultKind returns the kind for lasting.KindOf. Lost packets can end a request at any point, so all their effects are one kind.
func (e *Error) FaultKind() lasting.Kind {
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](e.err); untrusted {
		return "certificate"
	}
	if e.Cause == Unreachable || e.Cause == Stalled || IsClosedByPeer(e.err) {
		return lasting.NoResponse
	}
	return lasting.Kind(fmt.Sprintf("cause %d, rcode %d", e.Cause, e.Rcode))
}

// WithoutRemedy drops an Error's remedy, which is about zone transfers.
func WithoutRemedy(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		bare := *e
		bare.Remedy = ""
		return &bare
	}
	return err
}

// CauseOf returns the cause of err, or Local if err is not an Error.
func CauseOf(err error) Cause {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Cause
	}
	return Local
}

// IsClosedByPeer reports whether the other server hung up before its response was complete.
func IsClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// fault returns an Error without request details; withRequest adds them later.
func fault(c Cause, remedy, format string, args ...any) *Error {
	return &Error{Cause: c, Problem: fmt.Sprintf(format, args...), Remedy: remedy}
}

const (
	seeLog     = "check the primary's log and try the same query with dig"
	seeSource  = "correct the zone on the primary"
	seeNetwork = "check that the primary is running and not blocked by a firewall"
	seeLimits  = "to allow larger zones, raise limits.transfer-zone in geodns.yaml"
	seeSpeed   = "check whether the primary or the network is overloaded"
)

// broken returns the Error for a protocol violation.
func broken(format string, args ...any) *Error { return fault(Broken, seeLog, format, args...) }

// withRequest adds the primary, zone and request type to an error.
func withRequest(err error, p *Primary, apex wire.Domain, asked string) error {
	e := asError(err)
	e.From = p.Addr
	e.Apex = apex
	e.Request = asked
	return e
}

// denied returns the Error for a response code.
func denied(code wire.Rcode) *Error {
	e := &Error{Cause: Denied, Rcode: code, Remedy: seeLog}
	switch code {
	case wire.RcodeFormErr:
		e.Problem = "the primary returned FORMERR: it does not understand the query"
	case wire.RcodeServFail:
		e.Problem, e.Remedy = "the primary returned SERVFAIL", "check that the zone is loaded on the primary and has not expired"
	case wire.RcodeNXDomain:
		e.Problem = "the primary returned NXDOMAIN: it does not have the zone"
		e.Remedy = "add the zone to the primary, or correct the primary address in geodns.yaml"
	case wire.RcodeNotImp:
		e.Problem = "the primary returned NOTIMP: it does not support this request"
	case wire.RcodeRefused:
		e.Problem = "the primary returned REFUSED"
		e.Remedy = "check that the primary serves the zone and allows transfers for this server's address or key"
	case wire.RcodeNotAuth:
		e.Problem = "the primary returned NOTAUTH: it is not authoritative for the zone, or does not accept the signature"
		e.Remedy = "check that the zone name and the key match on both sides"
	default:
		e.Problem = fmt.Sprintf("the primary returned error code %d", code)
	}
	return e
}

// asError converts err to an Error. Other error types come from package message and indicate a
// malformed response.
func asError(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return broken("%v", err)
}
