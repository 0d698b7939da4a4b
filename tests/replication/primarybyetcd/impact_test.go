package primarybyetcd

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// siteZone has a node on each name server's machine, and a manual failover, which only a primary can move.
const siteZone = `$TTL 5
@ SOA ns1 hostmaster 1 3600 600 604800 60
web._check TXT "v=check2; type=tcp; port=8080; every=1s; timeout=1s; fall=3; rise=2"
www._steer TXT "v=steer2; check=web"
imap._steer TXT "v=steer2; policy=failover; order=lon,nyc,fra; failback=manual; check=web"
`

// serveSites gives each site a node, and lets the name servers probe it.
func (c *cluster) serveSites() {
	zone := siteZone + fixedRecord + "\n"
	for _, s := range c.servers {
		zone += fmt.Sprintf("@ NS %[1]s\n%[1]s A %[2]s\nwww A %[2]s\nimap A %[2]s\n", s.Name, s.Addr)
		zone += fmt.Sprintf("%s._site TXT \"v=site1; net=%s/32\"\n", s.listedSite, s.Addr)
		harness.AcceptProbes(c, s.Site.Listen(s.Addr+":8080"))
	}
	c.clone.Write(zoneFile, zone)
	c.clone.Set("probe-allow: [10.0.0.0/8]")
	c.deliver(c.servers...)
}

// awaitImpact waits until all the servers have an incident of a kind and level, with the same answer about users.
func (c *cluster) awaitImpact(servers []*machine, kind string, level control.Level, users string) {
	c.Helper()
	c.await(fmt.Sprintf("%v report %s as %s, with %q", servers, kind, level, users), func() error {
		for _, s := range servers {
			o, err := s.status()
			if err != nil {
				return err
			}
			if !slices.ContainsFunc(o.Incidents, func(x control.Incident) bool {
				return x.Kind == kind && x.Level == level && x.Answer(control.UsersQuestion).Short == users
			}) {
				return fmt.Errorf("%s reports %+v", s.Name, o.Incidents)
			}
		}
		return nil
	})
}

// Regression: after the loss of the primary's site, the old answers never expired on the remaining secondary.
func TestServersAgreeOnImpact(t *testing.T) {
	suite.Waits(t, time.Minute)
	suite.Extra.Only(t)
	t.Parallel()
	c := newCluster(t, builtIn)
	c.serveSites()
	lost := c.named(c.begin().Primary)
	rest := without(c.servers, lost)
	heal := lost.disconnect(rest...)
	c.awaitImpact(rest, "site-down", control.LevelWarning, "Not any more.")

	c.await("the new primary drains the site", func() error {
		status, err := rest[0].status()
		if err == nil {
			_, err = c.named(status.Role.Primary).RunWithConfig("drain", lost.listedSite)
		}
		return err
	})
	c.awaitImpact(rest, "drain", control.LevelPlanned, "No.")
	heal()
	c.awaitProtected()
	c.awaitImpact(c.servers, "drain", control.LevelPlanned, "No.")
}
