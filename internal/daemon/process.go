package daemon

import (
	"errors"
	"runtime/debug"
	"syscall"
	"unsafe"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"golang.org/x/sys/unix"
)

// limitMemory makes the garbage collector work harder before the kernel would kill the process.
func limitMemory(configured int64) {
	if configured > 0 {
		debug.SetMemoryLimit(configured)
		return
	}
	// This respects GOMEMLIMIT. If the available memory is unknown, there is no limit.
	_, _ = memlimit.SetGoMemLimitWithOpts(memlimit.WithRatio(0.9), memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)))
}

// neededCapabilities are those that a running server can still use.
const neededCapabilities = 1<<unix.CAP_NET_BIND_SERVICE | // new HTTP and TLS addresses
	1<<unix.CAP_NET_RAW | // ICMP probes
	1<<unix.CAP_NET_ADMIN | // restoring the receive buffer after an overload
	1<<unix.CAP_SYS_NICE | // loading zones at idle priority
	1<<unix.CAP_KILL | // ending exec checks
	1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_DAC_READ_SEARCH | 1<<unix.CAP_CHOWN | 1<<unix.CAP_FOWNER // other users' zone files

// dropCapabilities gives up CAP_BPF and all other capabilities that are not needed, in every thread.
// It empties the inheritable and ambient sets, so that exec checks get none.
func dropCapabilities() error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var have [2]unix.CapUserData
	if err := unix.Capget(&header, &have[0]); err != nil {
		return err
	}
	keep := [2]unix.CapUserData{{
		Effective: have[0].Effective & neededCapabilities, Permitted: have[0].Permitted & neededCapabilities,
	}}
	if keep == have {
		return nil
	}
	switch _, _, errno := syscall.AllThreadsSyscall(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&keep)), 0); errno {
	case 0:
		return nil
	case unix.ENOTSUP:
		return errors.New("this binary was built with cgo; build it with make")
	default:
		return errno
	}
}
