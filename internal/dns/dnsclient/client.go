// Package dnsclient sends single queries to resolvers and to other name servers.
//
// Health probes, NOTIFY and zone transfers have their own clients, because they limit what they
// read or sign what they send.
package dnsclient

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
)

const (
	// UDPSize is the EDNS payload size that avoids fragmentation (RFC 9715 3.2).
	UDPSize = 1232
	// ResolvConf is the file that lists the system's resolvers.
	ResolvConf = "/etc/resolv.conf"

	defaultTimeout = 2 * time.Second
	maxResolvers   = 3 // as in the C library
)

// ErrTimeout means that no response came before the timeout or the end of the context.
var ErrTimeout = errors.New("timed out")

// Client holds the settings of a query. The zero value is ready to use.
type Client struct {
	// Source is the local address. If it is zero, the system chooses.
	Source netip.Addr
	// Control can refuse a connection. Set it to a guard's if the address may come from zone data.
	Control func(network, address string, c syscall.RawConn) error
	// Timeout applies to UDP and to TCP separately. The default is 2 seconds.
	Timeout time.Duration
	// Resend is the interval at which an unanswered datagram is repeated. By default it is sent once.
	Resend time.Duration
	// OnlyTCP leaves out the query over UDP.
	OnlyTCP bool
}

// Exchange sends a query over UDP, and again over TCP if the response is truncated. Its errors omit
// the random local port, so that the same failure always has the same text.
func (c Client) Exchange(ctx context.Context, to netip.AddrPort, q *dns.Msg) (r *dns.Msg, err error) {
	from := netip.AddrPortFrom(c.Source, 0)
	if !c.OnlyTCP {
		r, err = c.exchange(ctx, net.UDPAddrFromAddrPort(from), to, q)
	}
	if c.OnlyTCP || (r != nil && r.Truncated) { // even with an error: the cut may be inside a record
		c.Resend = 0
		r, err = c.exchange(ctx, net.TCPAddrFromAddrPort(from), to, q)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Timeout() {
		return nil, ErrTimeout
	} else if errno, isErrno := errors.AsType[syscall.Errno](err); isErrno {
		return nil, errno
	} else if ok {
		return nil, op.Err
	}
	return r, err
}

// exchange sends a query over the network of from.
func (c Client) exchange(ctx context.Context, from net.Addr, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	timeout := cmp.Or(c.Timeout, defaultTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dialer := net.Dialer{LocalAddr: from, Control: c.Control}
	conn, err := dialer.DialContext(ctx, from.Network(), to.String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	client := dns.Client{Timeout: cmp.Or(c.Resend, timeout)}
	for {
		r, _, err := client.ExchangeWithConn(q, &dns.Conn{Conn: conn})
		if err != nil && ctx.Err() != nil {
			return nil, ErrTimeout
		}
		if c.Resend == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return r, err
		}
	}
}

// Resolvers returns the configured resolver or, if that is zero, those in a file like [ResolvConf].
func Resolvers(configured netip.AddrPort, path string) (list []netip.AddrPort, err error) {
	if configured.IsValid() {
		return []netip.AddrPort{configured}, nil
	}
	if conf, err := dns.ClientConfigFromFile(path); err == nil {
		for _, server := range conf.Servers {
			if a, err := netip.ParseAddr(server); err == nil && len(list) < maxResolvers {
				list = append(list, netip.AddrPortFrom(a, 53))
			}
		}
	}
	if list == nil {
		return nil, errors.New(path + " lists no resolver")
	}
	return list, nil
}

// Subnet returns the EDNS option that names a client's network (RFC 7871).
func Subnet(client netip.Prefix) *dns.EDNS0_SUBNET {
	family := uint16(wire.FamilyIPv4)
	if client.Addr().Is6() {
		family = wire.FamilyIPv6
	}
	return &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: family, SourceNetmask: uint8(client.Bits()), Address: client.Addr().AsSlice()}
}
