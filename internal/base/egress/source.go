package egress

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"
)

// MissingSource is the error for a source address that this machine does not have.
type MissingSource netip.Addr

func (a MissingSource) Error() string {
	return fmt.Sprintf("source address %s is not an address of this machine; add it to an interface, or correct geodns.yaml", netip.Addr(a))
}

// NameSource returns MissingSource if err is a failure to bind to source, and otherwise err.
func NameSource(err error, source netip.Addr) error {
	if call, ok := errors.AsType[*os.SyscallError](err); ok && call.Syscall == "bind" && errors.Is(call, syscall.EADDRNOTAVAIL) {
		return MissingSource(source)
	}
	return err
}
