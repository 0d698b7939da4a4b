package primarybyhand

import (
	"fmt"
	"testing"
)

// Regression: after a promotion, every failover seemed to be an operator's choice, and lost its reason.
func TestPromotionKeepsTheReasonOfAFailover(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	awaitReason := func(want string) {
		c.await("the failover has its reason", func(s *server) error {
			status, err := s.status()
			if err != nil {
				return err
			}
			got := status.Nodes.Sides[0].Why
			return unless(got == want, fmt.Sprintf("got %q, want %q", got, want))
		}, ns2, ns3)
	}
	c.begin()
	ns1.MustRun("drain", "fra", "--for", "1h")
	const automatic = "chosen by ns1: fra was drained"
	awaitReason(automatic)
	ns2.MustRun("promote")
	c.awaitPrimary(ns2, 2)
	ns2.MustRun("undrain", "fra")
	c.awaitAnswer("www", "192.0.2.1 192.0.2.17") // this version has the new primary's decision
	awaitReason(automatic)
}
