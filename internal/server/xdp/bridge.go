package xdp

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"geodns/internal/base/lasting"
)

// netLink is what the kernel reports about an interface.
type netLink struct {
	name, kind string
	mac        net.HardwareAddr
	master     int
	up         bool
}

// links returns the interfaces by index. It asks netlink, because /sys may belong to another network namespace.
func links() map[int]netLink {
	data, _ := syscall.NetlinkRIB(unix.RTM_GETLINK, unix.AF_UNSPEC) // Device.MTU reports a failure of the same request
	messages, _ := syscall.ParseNetlinkMessage(data)
	all := map[int]netLink{}
	for _, m := range messages {
		if m.Header.Type != unix.RTM_NEWLINK || len(m.Data) < unix.SizeofIfInfomsg {
			continue
		}
		a := attributes(m.Data[unix.SizeofIfInfomsg:])
		l := netLink{
			name: strings.TrimRight(string(a[unix.IFLA_IFNAME]), "\x00"),
			kind: strings.TrimRight(string(attributes(a[unix.IFLA_LINKINFO])[unix.IFLA_INFO_KIND]), "\x00"),
			mac:  a[unix.IFLA_ADDRESS],
			up:   binary.NativeEndian.Uint32(m.Data[8:])&unix.IFF_UP != 0, // struct ifinfomsg has the index at 4, and the flags at 8
		}
		if master := a[unix.IFLA_MASTER]; len(master) == 4 {
			l.master = int(binary.NativeEndian.Uint32(master))
		}
		all[int(binary.NativeEndian.Uint32(m.Data[4:]))] = l
	}
	return all
}

// attributes splits a list of netlink attributes.
func attributes(b []byte) map[uint16][]byte {
	all := map[uint16][]byte{}
	for len(b) >= unix.SizeofRtAttr {
		size := int(binary.NativeEndian.Uint16(b))
		if size < unix.SizeofRtAttr || size > len(b) {
			break
		}
		all[binary.NativeEndian.Uint16(b[2:])&^unix.NLA_F_NESTED] = b[unix.SizeofRtAttr:size]
		b = b[min(len(b), (size+3)&^3):]
	}
	return all
}

// Bypassed returns why no query can reach the program, or nil. It diverts only the frames for the card's
// own hardware address, and clients send to that of a bridge above it.
func (d *Device) Bypassed() error {
	all := links()
	card, known := all[d.Index()]
	if known && !card.up {
		return lasting.WithKind("down", fmt.Errorf("the interface is down; run ip link set %s up, or remove it from xdp.interfaces", card.name))
	}
	for l, steps := card, 0; l.master != 0 && steps < len(all); steps++ {
		if l = all[l.master]; l.kind == "bridge" && !slices.Equal(l.mac, card.mac) {
			return lasting.WithKind("bridged", fmt.Errorf(
				"queries arrive for the hardware address of the bridge %s; give it that of the card: ip link set %[1]s address %s",
				l.name, card.mac))
		}
	}
	return nil
}
