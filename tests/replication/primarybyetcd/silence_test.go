package primarybyetcd

import (
	"fmt"
	"time"

	"geodns/internal/base/problem"
)

// silentWithin is the limit of the measuring run, from a repair until no status has a problem.
const silentWithin = time.Minute

// awaitSilence waits until no status has a problem. The faults lose nothing that was acknowledged, so only the
// number of takeovers may remain to be reported.
func (c *cluster) awaitSilence(repaired time.Time) {
	c.Helper()
	c.await("no status has a problem", func() error {
		for _, s := range c.servers {
			status, err := s.status()
			if err != nil {
				return err
			}
			for _, p := range status.Problems {
				if p.Code != problem.ManyTakeovers {
					return fmt.Errorf("%s has %s: %s", s.Name, p.Code, p)
				}
			}
		}
		return nil
	})
	if took := time.Since(repaired); measuring && took > silentWithin {
		c.Errorf("the last problem ended %v after the repair, want at most %v", took, silentWithin)
	}
}
