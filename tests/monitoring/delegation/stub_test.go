package delegation

import (
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/suite"
)

// The members have the files of systemd-resolved. Nothing answers at its addresses, as with a stub that ignores "org"
// and has no proxy.
func TestWatchFindsParentBehindSystemdResolved(t *testing.T) {
	suite.Extra.Only(t) // TestReplaceStub in package outboundquery stays
	t.Parallel()
	c := &company{t: t, Fleet: harness.NewFleet(t, target, "example.org")}
	c.tree = dnstree.Start(t, c.Address(9, 1))
	c.tree.Delegate(c.listRecords("example")...)
	resolver := c.tree.StartResolver(c.Address(9, 3), 5*time.Second)
	c.Clone.Set("dnssec:", "probe-allow: [10.0.0.0/8]")
	for _, m := range c.Members {
		m.Launcher = []string{"unshare", "--mount", "bash", "-ec", `mount -t tmpfs none /run; mkdir -p /run/systemd/resolve
echo nameserver ` + resolver.Addr + ` > /run/systemd/resolve/resolv.conf
echo nameserver 127.0.0.53 > /run/systemd/resolve/stub-resolv.conf
mount --bind /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf; exec "$0" "$@"`}
	}
	c.Start()
	c.awaitStatus("sees the zone delegated", func(s control.Status) bool { return s.Delegations != nil && s.Delegations.Delegated == 1 })
}
