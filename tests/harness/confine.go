package harness

import (
	"fmt"
	"net"
	"os"

	"geodns/tests/harness/needs"
)

// Confine is like Isolate, but runs no test on a machine's own network. A server probes the private addresses in its
// zones, and those of the tests may belong to real machines.
func Confine() (code int, done bool) {
	if code, done := Isolate(0); done {
		return code, true
	}
	why := os.Getenv(envInside)
	if why == ownNamespace || hasOnlyLoopback() {
		return 0, false
	}
	return needs.UnmetByPackage("a network namespace (" + why + "); run the tests as root, or in a container without a network"), true
}

func hasOnlyLoopback() bool {
	all, err := net.Interfaces()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot list the network interfaces:", err)
		return false
	}
	for _, i := range all {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			return false
		}
	}
	return true
}
