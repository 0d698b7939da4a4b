package primarybyetcd

import (
	"fmt"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// A primary that is cut off from the fleet may still reach git. If it signed a new zone with a key of its own,
// it would never get its successor's version.
func TestZoneAddedDuringPartitionGetsOneKey(t *testing.T) {
	suite.Extra.Only(t) // TestCutOffPrimaryMayBeReplaced in package role stays
	t.Parallel()
	c := newCluster(t, builtIn)
	c.beginRounds()
	load := c.startClients()
	ranked := c.ranked(c.awaitProtected())
	former, others := ranked[0], ranked[1:]
	heal := former.disconnect(others...)
	load.awaitChanges(time.Now(), others)
	zone := c.addSignedZone(former)
	c.awaitOneKey(zone, others)
	if r, err := former.ask(zone, dns.TypeDNSKEY); err != nil || len(r.Answer) > 0 {
		t.Fatalf("the former primary answers %v, %v; want no key, because it cannot have its successor's", r, err)
	}
	heal()
	c.awaitOneKey(zone, c.servers)
	c.awaitProtected()
	load.finish()
}

func (c *cluster) awaitOneKey(zone string, servers []*machine) {
	c.Helper()
	c.await("the servers agree on the key of "+zone, func() error {
		holders := map[uint16][]string{}
		for _, s := range servers {
			r, err := s.ask(zone, dns.TypeDNSKEY)
			if err != nil || len(r.Answer) == 0 {
				return fmt.Errorf("%s answers %v, %v; want a key", s.Name, r, err)
			}
			tag := r.Answer[0].(*dns.DNSKEY).KeyTag()
			holders[tag] = append(holders[tag], s.Name)
		}
		if len(holders) > 1 {
			return fmt.Errorf("the servers have the keys %v, want one key", holders)
		}
		return nil
	})
}
