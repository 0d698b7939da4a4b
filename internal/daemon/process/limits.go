// Package process owns what belongs to the operating system's process: signals, systemd, the log,
// capabilities and the runtime's limits.
package process

import (
	"context"
	"errors"
	"os"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"
	"unsafe"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"golang.org/x/sys/unix"

	"geodns/internal/base/due"
	"geodns/internal/base/garbage"
	"geodns/internal/server"
)

// LimitMemory sets the runtime's soft memory limit, to avoid being killed for running out of
// memory.
func LimitMemory(configured int64) {
	if configured > 0 {
		debug.SetMemoryLimit(configured)
		return
	}
	// GOMEMLIMIT takes precedence. No limit is set if the available memory is unknown.
	_, _ = memlimit.Set(memlimit.WithRatio(0.9),
		memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)))
}

// heapGrowth is the most that the heap may grow between two collections, in percent. Go's default of 100 suits
// programs that allocate as they serve, but queries allocate nothing.
const heapGrowth = 70

// LimitGarbage makes the collector run earlier than Go's default. It does nothing if GOGC is set.
func LimitGarbage() {
	if os.Getenv("GOGC") == "" {
		garbage.Adapt(heapGrowth)
	}
}

// NeededCapabilities is the set of Linux capabilities retained after startup.
const NeededCapabilities = 1<<unix.CAP_NET_BIND_SERVICE | // binding HTTP and TLS addresses on reload
	1<<unix.CAP_NET_RAW | // ICMP probes
	1<<unix.CAP_NET_ADMIN | // restoring the receive buffer after an overload
	1<<unix.CAP_SYS_NICE | // loading zones at idle priority
	1<<unix.CAP_KILL | // killing exec checks
	1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_DAC_READ_SEARCH | 1<<unix.CAP_CHOWN | 1<<unix.CAP_FOWNER // accessing other users' zone files

// KeepCapabilities gives up all capabilities that are not in mask, in every thread. It empties the
// inheritable and ambient sets, so that exec checks get none.
func KeepCapabilities(mask uint64) error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var have [2]unix.CapUserData
	if err := unix.Capget(&header, &have[0]); err != nil {
		return err
	}
	var keep [2]unix.CapUserData
	for i, h := range have {
		m := uint32(mask >> (32 * i))
		keep[i] = unix.CapUserData{Effective: h.Effective & m, Permitted: h.Permitted & m}
	}
	if keep == have {
		return nil
	}
	switch _, _, errno := syscall.AllThreadsSyscall(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)),
		uintptr(unsafe.Pointer(&keep)), 0); errno {
	case 0:
		return nil
	case unix.ENOTSUP:
		return errors.New("not supported in a cgo build; rebuild with make or CGO_ENABLED=0")
	default:
		return errno
	}
}

// ReleaseStartupMemory returns garbage to the OS once the zones are stored and announced.
func ReleaseStartupMemory() {
	if garbage.Metric("/gc/scan/total:bytes") < garbage.CostlyScan {
		runtime.GC() // sync.Pool buffers take two collections to free, and matter only in a small heap
	}
	debug.FreeOSMemory()
}

// ReleaseMemorySoon returns garbage to the OS once the work that follows a start has settled. Loading
// a city database needs several times the memory that it keeps, and so does the first scan of all zones,
// whose end closes scanned.
func ReleaseMemorySoon(ctx context.Context, scanned <-chan struct{}) {
	select {
	case <-ctx.Done():
		return
	case <-scanned:
	}
	if due.Sleep(ctx, time.Second) {
		ReleaseStartupMemory()
	}
}

// ReleaseMemoryAfter runs work, and returns its garbage to the OS if that is large beside the live heap. A
// collection of a large heap delays queries, so a little garbage is left to the next regular one.
func ReleaseMemoryAfter(work func()) {
	const allocatedBytes, liveBytes = "/gc/heap/allocs:bytes", "/gc/heap/live:bytes"
	before := garbage.Metric(allocatedBytes)
	work()
	allocated := garbage.Metric(allocatedBytes) - before
	if allocated > garbage.Metric(liveBytes)/4 {
		debug.FreeOSMemory()
	}
}

// SetMaxProcs sets GOMAXPROCS to one P per CPU plus one per socket. Otherwise sysmon would
// needlessly retake the P from each thread that waits for datagrams, 50,000 times a second, and
// zone loading would have to wait for a free P.
func SetMaxProcs(sockets int) {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(server.CPUs() + sockets)
	}
}
