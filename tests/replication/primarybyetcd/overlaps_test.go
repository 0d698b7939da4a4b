package primarybyetcd

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// The rules of pager hold while the outages of two servers and a name overlap, and the receiver fails for a while.
func TestOverlappingOutages(t *testing.T) {
	suite.Random.Only(t)
	t.Parallel()
	for i := range suite.Size(t, 2) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			newCluster(t, builtIn).overlapOutages(suite.Rand(t, uint64(i)))
		})
	}
}

// overlapOutages causes the outages in one random order, and repairs them in another.
func (c *cluster) overlapOutages(r *rand.Rand) {
	c.addPager()
	stopMail := c.fleet.ServeWeb(c.mailAddress())
	c.begin()
	faults := []func() (repair func()){func() func() {
		c.Logf("%s loss of %s", clock(time.Now()), mailName)
		stopMail()
		return c.pager.record(mailName, func() { c.fleet.ServeWeb(c.mailAddress()) })
	}}
	for _, i := range r.Perm(len(c.servers))[:2] {
		k := []kind{kill, freeze, cut}[r.IntN(3)]
		if len(faults) == 2 && k == cut {
			k = kill // two cuts would share a link, which the first repair would restore
		}
		faults = append(faults, func() func() {
			c.Logf("%s %s of %s", clock(time.Now()), k, c.servers[i])
			return c.servers[i].inject(k, nil)
		})
	}

	var repairs []func()
	unheard := r.IntN(len(faults))
	for _, i := range r.Perm(len(faults)) {
		c.pager.broken.Store(i == unheard)
		repairs = append(repairs, faults[i]())
		c.watchMessages()
	}
	for _, i := range r.Perm(len(repairs)) {
		c.Logf("%s repair of fault %d", clock(time.Now()), i+1)
		repairs[i]()
		c.watchMessages()
	}
}

// watchMessages lets the messages about a step arrive. A broken receiver refuses the first attempts, and then works again.
func (c *cluster) watchMessages() {
	c.Helper()
	time.Sleep(3 * pagerWait) // a false end would be due after pagerWait
	c.pager.broken.Store(false)
	c.pager.awaitAlerts()
}
