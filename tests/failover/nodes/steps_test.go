package nodes

import (
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// With failback=DURATION, each failover step has its own timer. The first target waits for the
// whole duration, even if another preferred target has been up for longer.
func TestStepsWaitForThemselves(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestLead and TestLeadAgain in internal/steer have these timers
	t.Parallel()
	c := newCluster(t)
	const after, apart = 6 * time.Second, 4 * time.Second
	first, second, third := c.web(c.addr(10), nil), c.web(c.addr(11), nil), c.web(c.addr(12), nil)
	first.kill()
	second.kill()
	c.zone(`
www 30 A ADDR.10
www 30 A ADDR.11
www 30 A ADDR.12
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; policy=failover; order=ADDR.10,ADDR.11,ADDR.12; failback=6s; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	w.until("names the third", time.Now(), only(third.addr))
	secondUp := time.Now()
	second.boot()
	c.finds("up", second.addr)
	time.Sleep(apart) // each step has its own timer
	firstUp := time.Now()
	first.boot()
	two := w.until("names another one", firstUp, func(s *sighting) bool { return !s.has(third.addr) })
	t.Logf("%v after the return of the second step, %v after that of the first, %s is answered", two.asked.Sub(secondUp), two.asked.Sub(firstUp), two.String())
	if !two.has(second.addr) {
		t.Errorf("the first step took over %v after it recovered, want at least %v", two.asked.Sub(firstUp), after)
	}
	one := w.until("names the first", firstUp, only(first.addr))
	if took := one.got.Sub(firstUp); took < after {
		t.Errorf("the first step took over after %v, less than %v", took, after)
	} else {
		t.Logf("the first step took over after %v", took)
	}
	w.judge(nil, promise)
}
