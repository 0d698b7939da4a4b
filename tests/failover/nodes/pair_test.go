package nodes

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// twin returns an independent second server with the same zone and nodes.
func (c *cluster) twin() *cluster {
	c.t.Helper()
	other := *c
	other.dir = c.t.TempDir()
	file := filepath.Join("zones", "cluster.example.zone")
	text, err := os.ReadFile(filepath.Join(c.dir, file))
	if err != nil {
		c.t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(other.dir, "zones"), 0o755); err != nil {
		c.t.Fatal(err)
	}
	write(c.t, other.dir, file, string(text))
	other.serve()
	return &other
}

// Cluster 8 with two independent name servers. No answer has two addresses, and after any role
// change both servers return the same writer within the failover deadline. Neither switches while
// both databases are writable.
func TestWritersOfTwoServers(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestWriters has these changes of role, and TestTrioWriters has several servers
	t.Parallel()
	c := newCluster(t)
	files := emptyDatabase(t)
	one, two := c.database(c.addr(10), files), c.database(c.addr(20), files)
	two.readOnly(true)
	c.zone(`
db 30 A ADDR.10
db 30 A ADDR.20
one._node TXT "v=node2; addr=ADDR.10"
two._node TXT "v=node2; addr=ADDR.20"
db._check TXT "v=check2; type=mysql; port=PORT; use=db; role=writable; SLOWER"
db._steer TXT "v=steer2; policy=failover; order=one,two; failback=manual; check=db"
`)
	c.config = "checks: {db: {user: geodns, password: secret, networks: [127.0.0.0/8]}}\n"
	c.serve()
	servers := []*watcher{c.watch("db", dns.TypeA, ""), c.twin().watch("db", dns.TypeA, "")}
	// agree waits until both servers give the expected answer, then checks that it is stable.
	agree := func(why string, writer *database) {
		t.Helper()
		since := time.Now()
		for _, w := range servers {
			w.until("follows: "+why, since, only(writer.addr))
		}
		figure(t, why, time.Since(since), slowerPromise)
		servers[0].keeps(why, writer.addr) // both are judged at the end
	}
	agree("the first one alone takes writes", one)
	one.readOnly(true)
	agree("no database is writable: the answer is held", one)
	two.readOnly(false)
	agree("the second one has been promoted", two)
	one.readOnly(false)
	agree("both take writes: what was answered is held", two)
	two.kill()
	agree("the second one is dead, the first one takes writes", one)
	two.boot()
	two.readOnly(true)
	agree("the second one is back as a reader", one)

	for _, w := range servers {
		w.judge(nil, 0)
		w.named(one.addr, two.addr, one.addr)
	}
}
