// Package xdp owns the AF_XDP sockets of a network interface, the kernel program that gives them
// queries, and the Ethernet, IP and UDP headers of their frames.
//
// Invariants: only descriptors keep the program attached, so it ends with the last process that
// holds them. At most one server uses the rings at a time, and it diverts addresses to them only
// while it does.
package xdp

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"geodns/internal/base/handover"
	"geodns/internal/base/lasting"
	"geodns/internal/base/osfile"
)

const (
	// handoverName names a Device's descriptors during an upgrade. It must change if their order, the
	// header, the sizes of the rings or the program's key do.
	handoverName = "xdp 2"
	// headerSize keeps the frames aligned for any page size.
	headerSize = 64 << 10
	// maxEndpoints limits the addresses that are diverted. The sockets serve the rest.
	maxEndpoints = 4096
)

// header starts the memory that a Device shares with the next process. The queues' frames follow.
type header struct {
	owner            atomic.Int32 // the process that uses the rings, or 0
	index, queues    int32
	native, loopback bool
	mac              [6]byte // the program diverts only frames for this address
}

// Device is a network interface with the program attached and a socket for each queue.
type Device struct {
	Queues []*Queue

	*header
	memory         []byte
	memoryFD, link int
	served         *ebpf.Map
}

// Open attaches the program to an interface, in native mode if the driver supports it. All packets
// still go to the kernel until Divert is called. Errors include a remedy.
func Open(name string) (*Device, error) {
	d := &Device{memoryFD: -1, link: -1}
	err := d.open(name)
	if err == nil {
		return d, nil
	}
	d.Close()
	var errno unix.Errno
	errors.As(err, &errno)
	switch errno {
	case unix.EPERM, unix.EACCES:
		return nil, fmt.Errorf("%s; restart with CAP_BPF, CAP_NET_ADMIN, CAP_NET_RAW and CAP_IPC_LOCK", errno)
	case unix.ENOBUFS:
		return nil, fmt.Errorf("%w; restart with CAP_IPC_LOCK", err)
	case unix.EAFNOSUPPORT:
		return nil, fmt.Errorf("%w; the kernel needs CONFIG_XDP_SOCKETS, and a systemd unit needs RestrictAddressFamilies=AF_XDP", err)
	case unix.EBUSY, unix.EEXIST:
		return nil, fmt.Errorf("%w; another program uses XDP on this interface: see ip link show %s", err, name)
	}
	return nil, err
}

func (d *Device) open(name string) error {
	nic, queues, err := inspect(name)
	if err != nil {
		return err
	}
	if d.memoryFD, err = unix.MemfdCreate("geodns-xdp", unix.MFD_CLOEXEC); err != nil {
		return err
	}
	if err := errors.Join(unix.Ftruncate(d.memoryFD, headerSize+int64(queues)*MemorySize), d.mmap()); err != nil {
		return fmt.Errorf("cannot allocate frames: %w", err)
	}
	d.index = int32(nic.Index)
	d.queues = int32(queues)
	d.loopback = routesLoopback(name)
	d.mac = [6]byte(nic.HardwareAddr)
	if d.served, err = ebpf.NewMap(&ebpf.MapSpec{
		Name: "geodns_served", Type: ebpf.Hash, KeySize: endpointSize, ValueSize: 1, MaxEntries: maxEndpoints,
	}); err != nil {
		return err
	}
	sockets, err := ebpf.NewMap(&ebpf.MapSpec{
		Name: "geodns_sockets", Type: ebpf.XSKMap, KeySize: 4, ValueSize: 4, MaxEntries: uint32(queues),
	})
	if err != nil {
		return err
	}
	defer sockets.Close() // the program holds its own reference
	if err := d.attach(nic, sockets); err != nil {
		return err
	}
	for id := range queues {
		q, err := OpenQueue(nic.Index, id, d.frames(id), !d.native)
		if err != nil {
			return err
		}
		d.Queues = append(d.Queues, q)
		for i := range uint64(Frames) {
			q.Refill(i * FrameSize)
		}
		q.Flush()
		if err := sockets.Put(uint32(id), uint32(q.fd)); err != nil {
			return err
		}
	}
	return nil
}

func (d *Device) attach(nic *net.Interface, sockets *ebpf.Map) error {
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "geodns", Type: ebpf.XDP, License: "Apache-2.0", Instructions: program(nic, d.loopback, d.served, sockets),
	})
	if err != nil {
		return fmt.Errorf("cannot load the XDP program: %w", err)
	}
	defer p.Close()
	attach := func(mode uint32) (*link.RawLink, error) {
		return link.AttachRawLink(link.RawLinkOptions{Target: nic.Index, Program: p, Attach: ebpf.AttachXDP, Flags: mode})
	}
	l, err := attach(unix.XDP_FLAGS_DRV_MODE)
	if d.native = err == nil; !d.native {
		if l, err = attach(unix.XDP_FLAGS_SKB_MODE); err != nil {
			return fmt.Errorf("cannot attach the XDP program: %w", err)
		}
	}
	defer l.Close()
	d.link, err = osfile.Dup(l.FD())
	return err
}

func (d *Device) mmap() error {
	var stat unix.Stat_t
	err := unix.Fstat(d.memoryFD, &stat)
	if err == nil {
		d.memory, err = unix.Mmap(d.memoryFD, 0, int(stat.Size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err == nil {
		d.header = (*header)(unsafe.Pointer(&d.memory[0]))
	}
	return err
}

func (d *Device) frames(queue int) []byte { return d.memory[headerSize+queue*MemorySize:][:MemorySize] }

var errRemoved = lasting.WithKind("removed", errors.New("the interface was removed; restart when it is back"))

// MTU returns the interface's current MTU, or why the program can no longer serve the interface.
func (d *Device) MTU() (int, error) {
	all, err := net.Interfaces()
	if err != nil {
		return 0, fmt.Errorf("cannot list the interfaces: %w", err)
	}
	i := slices.IndexFunc(all, func(nic net.Interface) bool { return nic.Index == d.Index() })
	if i < 0 {
		return 0, errRemoved
	}
	if was := net.HardwareAddr(d.mac[:]); !slices.Equal(all[i].HardwareAddr, was) {
		err := fmt.Errorf("the hardware address changed from %s to %s; restart the server", was, all[i].HardwareAddr)
		return 0, lasting.WithKind("readdressed", err)
	}
	return all[i].MTU, nil
}

// Export adds the descriptors to a list for the next process. It leaves out those of a removed
// interface, because their rings cannot be mapped again and Inherit would fail.
func (d *Device) Export(to *handover.Sockets) {
	if _, err := d.MTU(); errors.Is(err, errRemoved) {
		return
	}
	for _, fd := range []int{d.memoryFD, d.link, d.served.FD()} {
		to.Add(handoverName, fd)
	}
	for _, q := range d.Queues {
		to.Add(handoverName, q.fd)
	}
}

// Inherit returns the devices that the previous process exported, by interface index. It needs no
// capability. After an error it returns none.
func Inherit(from *handover.Sockets) (map[int]*Device, error) {
	next := func() int {
		fd, _ := from.Take(handoverName)
		return fd
	}
	devices := map[int]*Device{}
	for fd := next(); fd >= 0; fd = next() {
		d := &Device{memoryFD: fd, link: next()}
		err := d.inherit(next)
		if err == nil {
			devices[d.Index()] = d
			continue
		}
		d.Close()
		for _, d := range devices {
			d.Close()
		}
		for fd := next(); fd >= 0; fd = next() {
			_ = unix.Close(fd)
		}
		return nil, fmt.Errorf("cannot take over the old process's AF_XDP sockets, which needs Linux 6.4: %w; restart the server", err)
	}
	return devices, nil
}

func (d *Device) inherit(next func() int) (err error) {
	if d.served, err = ebpf.NewMapFromFD(next()); err != nil {
		return err
	}
	if err := d.mmap(); err != nil {
		return err
	}
	for id := range int(d.queues) {
		d.Queues = append(d.Queues, &Queue{fd: next(), memory: d.frames(id)})
		if err := d.Queues[id].mmap(); err != nil {
			return err
		}
	}
	return nil
}

// Close detaches the program and frees the sockets, unless another process also holds them.
func (d *Device) Close() {
	_, _ = unix.Close(d.link), d.served.Close()
	for _, q := range d.Queues {
		q.Close()
	}
	_, _ = unix.Munmap(d.memory), unix.Close(d.memoryFD)
}

// Acquire reports whether the caller may now use the queues. It fails while a previous server that
// is still alive has not called Release.
func (d *Device) Acquire() bool {
	owner := d.owner.Load()
	ownerRuns := owner != 0 && !errors.Is(unix.Kill(int(owner), 0), unix.ESRCH)
	if ownerRuns || !d.owner.CompareAndSwap(owner, int32(os.Getpid())) {
		return false
	}
	for _, q := range d.Queues {
		q.resume()
	}
	return true
}

// Release leaves the queues to the next server. They must have been flushed.
func (d *Device) Release() { d.owner.Store(0) }

// Accepts reports whether an address may be diverted. The kernel must decide who can reach those that
// are private to this machine or to a link.
func (d *Device) Accepts(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() || (ip.IsLoopback() && ip.Is4() && d.loopback)
}

// Divert sets the addresses whose queries go to the queues instead of the kernel.
func (d *Device) Divert(addresses []netip.AddrPort) error {
	wanted := map[endpoint]bool{}
	for _, at := range addresses[:min(len(addresses), maxEndpoints)] {
		key := endpoint{Port: [2]byte{byte(at.Port() >> 8), byte(at.Port())}, Version: [2]byte{6}}
		if copy(key.IP[:], at.Addr().AsSlice()) == 4 {
			key.Version[0] = 4
		}
		wanted[key] = true
	}
	var stale []endpoint
	var key endpoint
	var value uint8
	entries := d.served.Iterate()
	for entries.Next(&key, &value) {
		if !wanted[key] {
			stale = append(stale, key)
		}
	}
	err := entries.Err()
	for _, key := range stale {
		// During an upgrade, both processes may delete it.
		if e := d.served.Delete(key); !errors.Is(e, ebpf.ErrKeyNotExist) {
			err = errors.Join(err, e)
		}
	}
	for key := range wanted {
		err = errors.Join(err, d.served.Put(key, value))
	}
	return err
}

// Index returns the interface's index.
func (d *Device) Index() int { return int(d.index) }

// Native reports whether the program runs in the driver.
func (d *Device) Native() bool { return d.native }

// ZeroCopy reports whether the card reads and writes the frames directly.
func (d *Device) ZeroCopy() bool {
	flags, _ := option[uint32](d.Queues[0].fd, unix.XDP_OPTIONS)
	return flags&unix.XDP_OPTIONS_ZEROCOPY != 0
}
