package verified

import (
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

var errNoCapability = errors.New("the process does not have CAP_BPF")

// shared is the layout of the kernel's map. It includes the seeds, so that the next process computes the same hashes.
type shared struct {
	slots [1 << slotBits]atomic.Uint64
	seeds [3]uint64
}

// NewShared returns an empty Set in memory that the kernel can read. It needs CAP_BPF and Linux 5.5.
func NewShared() (*Set, error) {
	m, err := ebpf.NewMap(&ebpf.MapSpec{
		Name: "geodns_verified", Type: ebpf.Array, KeySize: 4, ValueSize: 8,
		MaxEntries: uint32(unsafe.Sizeof(shared{}) / 8), Flags: unix.BPF_F_MMAPABLE,
	})
	if errors.Is(err, unix.EPERM) {
		return nil, errNoCapability
	} else if err != nil {
		return nil, err
	}
	defer m.Close()
	fd, err := unix.FcntlInt(uintptr(m.FD()), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return Adopt(fd)
}

// Adopt returns the Set in the map from another Set's FD. It takes ownership of fd, and needs no capability.
func Adopt(fd int) (*Set, error) {
	memory, err := unix.Mmap(fd, 0, int(unsafe.Sizeof(shared{})), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	m := (*shared)(unsafe.Pointer(&memory[0]))
	if m.seeds == [3]uint64{} {
		m.seeds = newSeeds()
	}
	s := &Set{kernel: fd, seeds: m.seeds, slots: &m.slots}
	// Workers use the mapping without synchronisation, but only while their server holds the Set.
	runtime.AddCleanup(s, func(fd int) { _, _ = unix.Munmap(memory), unix.Close(fd) }, fd)
	return s, nil
}

// FD returns the descriptor of the kernel's map, if there is one.
func (s *Set) FD() (fd int, ok bool) { return s.kernel, s.kernel >= 0 }

// Attach divides the SO_REUSEPORT group of a UDP socket. The group must have 2*n sockets: the n that
// were bound last get the datagrams of verified clients, and the others get the rest.
func (s *Set) Attach(fd int, v4 bool, n int) error {
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "geodns_verified", Type: ebpf.SocketFilter, License: "Apache-2.0", Instructions: s.program(v4, int32(n)),
	})
	if errors.Is(err, unix.EPERM) {
		return errNoCapability
	} else if err != nil {
		return err
	}
	defer p.Close() // the group holds its own reference
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_EBPF, p.FD())
}

// program returns the code that chooses a socket's index for a datagram.
func (s *Set) program(v4 bool, n int32) asm.Instructions {
	// Offsets in the IP packet. Options would move the port, but it only spreads the load.
	var sourceAt, sourceLen, portAt, family int32 = 8, 7, 40, 6
	if v4 {
		sourceAt, sourceLen, portAt, family = 12, 4, 20, 4
	}
	const packet, hash, index = asm.R6, asm.R7, asm.R8
	const client, port, slot = -8, -10, -16 // on the stack
	load := func(to, from, size int32) asm.Instructions {
		return asm.Instructions{
			asm.Mov.Reg(asm.R1, packet), asm.Mov.Imm(asm.R2, from), asm.Mov.Reg(asm.R3, asm.RFP), asm.Add.Imm(asm.R3, to),
			asm.Mov.Imm(asm.R4, size), asm.Mov.Imm(asm.R5, unix.BPF_HDR_START_NET), asm.FnSkbLoadBytesRelative.Call(),
		}
	}
	seed := func(i int) asm.Instruction { return asm.LoadImm(asm.R1, int64(s.seeds[i]), asm.DWord) }
	return slices.Concat(asm.Instructions{
		asm.Mov.Reg(packet, asm.R1),
		// Without CAP_PERFMON, the verifier rejects passing uninitialised memory to a helper.
		asm.StoreImm(asm.RFP, port, 0, asm.Half),
		asm.StoreImm(asm.RFP, client, 0, asm.Word),
		asm.StoreImm(asm.RFP, client+4, 0, asm.Word),
		asm.StoreImm(asm.RFP, client+7, int64(family), asm.Byte),
	}, load(client, sourceAt, sourceLen), load(port, portAt, 2), asm.Instructions{
		// Hash the client as Set.find does.
		asm.LoadMem(hash, asm.RFP, client, asm.DWord),
		seed(0), asm.Xor.Reg(hash, asm.R1),
		seed(1), asm.Mul.Reg(hash, asm.R1),
		asm.Mov.Reg(asm.R1, hash), asm.RSh.Imm(asm.R1, 32), asm.Xor.Reg(hash, asm.R1),
		seed(2), asm.Mul.Reg(hash, asm.R1),

		// Choose one of n sockets by client and port.
		asm.LoadMem(index, asm.RFP, port, asm.Half),
		asm.Xor.Reg(index, hash), asm.Mul.Reg(index, asm.R1), asm.RSh.Imm(index, 32), asm.Mod.Imm32(index, n),

		// Add n if the client's slot holds its hash.
		asm.Mov.Reg(asm.R1, hash), asm.RSh.Imm(asm.R1, 64-slotBits), asm.StoreMem(asm.RFP, slot, asm.R1, asm.Word),
		asm.LoadMapPtr(asm.R1, s.kernel), asm.Mov.Reg(asm.R2, asm.RFP), asm.Add.Imm(asm.R2, slot), asm.FnMapLookupElem.Call(),
		asm.JEq.Imm(asm.R0, 0, "done"),
		asm.LoadMem(asm.R1, asm.R0, 0, asm.DWord), asm.Xor.Reg(asm.R1, hash), asm.JGT.Imm(asm.R1, lifeMask, "done"),
		asm.Add.Imm(index, n),
		asm.Mov.Reg(asm.R0, index).WithSymbol("done"),
		asm.Return(),
	})
}
