package probe

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"

	"geodns/internal/base/egress"
	"geodns/internal/base/humanize"
	"geodns/internal/base/limit"
	"geodns/internal/base/trust"
)

// maxReason is the maximum length of Result.Reason, in bytes.
const maxReason = 200

// clean reduces untrusted text to one printable line of bounded length, because reasons appear in
// terminals, web pages and logs.
func clean(s string) string {
	var b strings.Builder
	blank := false // white space has been skipped, and one blank is due before the next character
	for _, c := range s[:min(len(s), 4*maxReason)] {
		switch {
		case unicode.IsSpace(c):
			blank = b.Len() > 0
			continue
		case c == utf8.RuneError || !unicode.IsPrint(c):
			c = '?'
		}
		if blank {
			b.WriteByte(' ')
			blank = false
		}
		b.WriteRune(c)
		if b.Len() > maxReason {
			break
		}
	}
	out := b.String()
	if len(out) > maxReason {
		return humanize.Clip(out, maxReason-len("…"), "…")
	}
	return cmp.Or(out, "no reason given")
}

// sizeLimitError is returned when a target sends too much data. Its value is the limit in bytes.
type sizeLimitError int64

func (n sizeLimitError) Error() string { return fmt.Sprintf("received more than %d KiB", int64(n)>>10) }

// failed describes a network error in plain words. doing names the step that failed.
func (r *attempt) failed(doing string, err error) error {
	var tooLarge sizeLimitError
	var invalid *tls.CertificateVerificationError
	var refusal *egress.Refusal
	var missing egress.MissingSource
	var text string
	switch {
	case errors.As(err, &refusal):
		return refusal
	case errors.As(egress.NameSource(err, r.t.Source), &missing):
		return &describedError{missing.Error(), errLocal}
	case errors.As(err, &tooLarge):
		r.t.Reached.Add(limit.ProbeData)
		return fmt.Errorf("%w while %s", tooLarge, doing)
	case trust.IsUnknownCA(err):
		text = trust.UnknownCA + "; " + r.t.unknownCARemedy()
	case errors.As(err, &invalid):
		text = fmt.Sprintf("the certificate is not valid: %v", invalid.Err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return errClosed
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return &describedError{"connection reset while " + doing, errShed}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return &describedError{"connection closed while " + doing, errShed}
	case errors.Is(err, syscall.EHOSTUNREACH):
		text = "no route to host"
	// A server without IPv6 must not conclude that IPv6 nodes are down.
	case mayLackFamily(err) && !r.routed(r.addrPort()) && !r.routed(internet(r.t.Addr)):
		return fmt.Errorf("%w for %s", errNoRoute, family(r.t.Addr))
	case errors.Is(err, syscall.ENETUNREACH):
		text = "network is unreachable"
	// Linux reports the ICMPv6 codes "administratively prohibited", "failed policy" and "reject
	// route" (RFC 4443 3.1) as EACCES, like a prohibit route of its own.
	case errors.Is(err, syscall.EACCES) && r.t.Addr.Is6() && r.routed(r.addrPort()):
		text = "rejected by a firewall or router (administratively prohibited)"
	case timedOut(err) && r.wasDelayedHere(err):
		return &describedError{"the probe was not sent in time; this name server may be short of CPU", errors.Join(errLocal, os.ErrDeadlineExceeded)}
	case r.ctx.Err() != nil || timedOut(err):
		return &describedError{fmt.Sprintf("timeout after %s while %s", r.elapsed(), doing), os.ErrDeadlineExceeded}
	case isLocalErrno(err):
		return &describedError{fmt.Sprintf("%v on this machine while %s", bare(err), doing), errLocal}
	// The check does not ask for a valid certificate, so the node is not at fault if Go cannot parse it.
	case !r.verifies() && unreadableCertificate(err):
		return local("cannot probe a server with this certificate; reissue it: %v", err)
	case strings.Contains(err.Error(), "remote error: tls: handshake failure"):
		text = "TLS handshake failure: the server requires a client certificate, or a cipher (such as DHE) or key type that geodns lacks"
	// An HTTP library's error may quote the node, which could repeat a secret; see attempt.sentPath.
	case r.sentPath.Load() && !errors.As(err, new(*net.OpError)):
		text = "malformed HTTP or a protocol error while " + doing
	default:
		text = fmt.Sprintf("%v while %s", bare(err), doing)
	}
	return errors.New(text + r.serverNameHint(err))
}

// wasDelayedHere reports whether a timeout proves nothing about the target, because this process has used up the time.
func (r *attempt) wasDelayedHere(timeout error) bool {
	// Requests are small, so a write never waits for the target.
	if op, ok := errors.AsType[*net.OpError](timeout); ok && op.Op == "write" && op.Net == "tcp" {
		return true
	}
	f := flightOf(r.ctx)
	return f != nil && r.start.Sub(f.began) > f.task.Timeout/lateness
}

// describedError wraps an error and replaces its message.
type describedError struct {
	text string
	err  error
}

func (t *describedError) Error() string { return t.text }
func (t *describedError) Unwrap() error { return t.err }

// elapsed returns the probe's duration so far, rounded for display.
func (r *attempt) elapsed() time.Duration {
	d := time.Since(r.start)
	if at, ok := r.ctx.Deadline(); ok {
		d = min(d, at.Sub(r.start))
	}
	return max(d.Round(time.Millisecond), time.Millisecond)
}

func timedOut(err error) bool {
	var ne net.Error
	return errors.Is(err, os.ErrDeadlineExceeded) || (errors.As(err, &ne) && ne.Timeout())
}

// isLocalErrno reports whether err is caused by local resources or permissions rather than by the
// target.
func isLocalErrno(err error) bool {
	return slices.ContainsFunc([]syscall.Errno{
		syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL,
		syscall.EACCES, syscall.EPERM, syscall.EAFNOSUPPORT,
	}, func(e syscall.Errno) bool { return errors.Is(err, e) })
}

// bare strips the redundant address and operation that package net adds to an error.
func bare(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

// mayLackFamily reports whether err is what a machine gives without a route, without an address, or without IPv6 in its kernel.
func mayLackFamily(err error) bool {
	return errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)
}

func isLocal(err error) bool { return errors.Is(err, errLocal) }

func family(a netip.Addr) string {
	if a.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// internet returns an address on the Internet in a's family. It is a root server's, which is
// routable even on routers without a default route.
func internet(a netip.Addr) netip.AddrPort {
	if a.Is4() {
		return netip.MustParseAddrPort("198.41.0.4:53")
	}
	return netip.MustParseAddrPort("[2001:503:ba3e::2:30]:53")
}

// hasRoute reports whether this machine can send to an address. Connecting a UDP socket only
// consults the routing table; no packet is sent.
func hasRoute(to netip.AddrPort) bool {
	c, err := net.Dial("udp", to.String())
	if err != nil {
		return false
	}
	c.Close()
	return true
}
