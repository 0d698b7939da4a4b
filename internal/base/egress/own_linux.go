package egress

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// isOwn reports whether an address is local, broadcast or multicast. It checks routes because whole
// prefixes can be local (anycast) without being assigned to an interface.
func isOwn(a netip.Addr) bool {
	kind, err := routeType(a)
	if err != nil {
		// Netlink is unavailable, so connect a UDP socket instead. If the destination is local, the
		// kernel also uses it as the source address.
		c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 9)))
		if err != nil {
			return false
		}
		defer c.Close()
		return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap() == a
	}
	return slices.Contains([]byte{unix.RTN_LOCAL, unix.RTN_BROADCAST, unix.RTN_ANYCAST, unix.RTN_MULTICAST}, kind)
}

// routeType returns the kernel's route type for an address, like ip route get, or RTN_UNREACHABLE
// if there is no route.
func routeType(a netip.Addr) (byte, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	to := a.AsSlice()
	family := byte(unix.AF_INET)
	if a.Is6() {
		family = unix.AF_INET6
	}
	size := unix.SizeofNlMsghdr + unix.SizeofRtMsg + unix.SizeofRtAttr + len(to)
	order := binary.NativeEndian
	msg := order.AppendUint32(nil, uint32(size))
	msg = order.AppendUint16(msg, unix.RTM_GETROUTE)
	msg = order.AppendUint16(msg, unix.NLM_F_REQUEST)
	msg = append(msg, make([]byte, 8)...) // netlink sequence number and port ID
	msg = append(msg, family, byte(8*len(to)), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)
	msg = order.AppendUint16(msg, uint16(unix.SizeofRtAttr+len(to)))
	msg = order.AppendUint16(msg, unix.RTA_DST)
	msg = append(msg, to...)
	if err := unix.Sendto(fd, msg, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, err
	}
	buf := make([]byte, 4096)
	n, _, err := unix.Recvfrom(fd, buf, 0)
	if err != nil {
		return 0, err
	}
	replies, err := syscall.ParseNetlinkMessage(buf[:n])
	if err != nil || len(replies) == 0 {
		return 0, unix.EBADMSG
	}
	if r := &replies[0]; r.Header.Type == unix.RTM_NEWROUTE && len(r.Data) >= unix.SizeofRtMsg {
		return r.Data[7], nil // rtm_type
	}
	return unix.RTN_UNREACHABLE, nil
}
