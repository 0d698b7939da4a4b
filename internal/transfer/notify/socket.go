package notify

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"time"

	"geodns/internal/base/egress"
)

// Conn is a UDP socket.
type Conn interface {
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	ReadFromUDPAddrPort(b []byte) (n int, from netip.AddrPort, err error)
	Close() error
}

func listen(network string, source netip.AddrPort) (Conn, error) {
	return net.ListenUDP(network, net.UDPAddrFromAddrPort(source))
}

// post sends a message. A failure is recorded in the status and retried like a timeout.
func (n *Notifier) post(l *outgoing) {
	err := n.o.Settings.GuardFor(l.to.addr).Control("", l.to.addr.String(), nil)
	var c Conn
	if err == nil {
		c, err = n.conn(l.to.addr.Addr())
	}
	if err == nil {
		_, err = c.WriteToUDPAddrPort(l.msg, l.to.addr)
	}
	if err == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if t := n.asked[l.to]; t != nil {
		t.err = "cannot send NOTIFY: " + err.Error()
	}
}

// conn returns the socket for a destination. Sockets are opened on demand, so that hosts without
// IPv6 work too.
func (n *Notifier) conn(to netip.Addr) (Conn, error) {
	network, unspecified := "udp4", netip.IPv4Unspecified()
	if !to.Is4() {
		network, unspecified = "udp6", netip.IPv6Unspecified()
	}
	source := cmp.Or(n.o.Settings.SourceFor(to), unspecified)
	if c := n.conns[source]; c != nil {
		return c, nil
	}
	c, err := n.o.listen(network, netip.AddrPortFrom(source, 0))
	if err != nil {
		return nil, egress.NameSource(err, source)
	}
	n.conns[source] = c
	n.readers.Go(func() { n.read(c) })
	return c, nil
}

// read handles incoming datagrams until the socket is closed.
func (n *Notifier) read(c Conn) {
	// The extra octet detects oversized datagrams.
	buf := make([]byte, maxAnswer+1)
	for {
		size, from, err := c.ReadFromUDPAddrPort(buf)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			// Retry after a transient failure, such as an ICMP error.
			time.Sleep(pause)
		case size <= maxAnswer:
			from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
			n.receive(buf[:size], from, time.Now())
			n.logFailures()
		}
	}
}

// maxAnswer is the maximum accepted response size, in octets.
const maxAnswer = 4096

// close closes the sockets and waits for their readers.
func (n *Notifier) close() {
	for _, c := range n.conns {
		_ = c.Close()
	}
	n.readers.Wait()
}
