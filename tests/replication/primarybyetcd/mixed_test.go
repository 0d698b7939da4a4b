package primarybyetcd

import (
	"cmp"
	"testing"

	"geodns/tests/harness/suite"
)

// The takeover needs the votes of both survivors, of which one runs the previous release.
func TestTakeoverBesidePreviousRelease(t *testing.T) {
	previous := suite.Previous(t)
	suite.Extra.Case(t, previous != "") // TestNewFleet stays
	t.Parallel()
	for name, older := range map[string][]string{"old-standby": {"ns2"}, "old-primary": {"ns1", "ns3"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, builtIn)
			for _, member := range older {
				c.named(member).InstallBinary(cmp.Or(previous, target.Binary))
			}
			c.begin()
			c.loseVoter(c.startClients(), c.named("ns1"))
		})
	}
}
