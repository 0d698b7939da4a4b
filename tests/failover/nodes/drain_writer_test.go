package nodes

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// The writer's site can be drained before a switchover without --force. The writer stays in the
// answers until the replica is promoted, and the replica is not reported as a failed node.
func TestDrainOfTheWriter(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	files := emptyDatabase(t)
	one, two := c.database(c.addr(10), files), c.database(c.addr(20), files)
	two.readOnly(true)
	c.zone(`
db 30 A ADDR.10
db 30 A ADDR.20
lon._site TXT "v=site1; net=ADDR.10/32; at=51.5,-0.1"
nyc._site TXT "v=site1; net=ADDR.20/32; at=40.7,-74"
db._check TXT "v=check2; type=mysql; port=PORT; use=db; role=writable; SLOWER"
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=db"
`)
	c.config = "checks: {db: {user: geodns, password: secret, networks: [127.0.0.0/8]}}\n"
	c.control = filepath.Join(c.dir, "control")
	c.serve()
	says := func(want string, command ...string) {
		t.Helper()
		out, err := exec.Command(target.Binary, append(command, "--socket", c.control)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("geodns %s: %v; want %q in\n%s", strings.Join(command, " "), err, want, out)
		}
	}
	w := c.watch("db", dns.TypeA, "")
	begin := time.Now()
	w.until("names the one that takes writes", begin, only(one.addr))
	says("1 up, 0 down, 0 unknown, 1 ineligible", "status")
	says("lon ("+one.addr.String()+") stays active until another node is writable", "drain", "lon")
	w.keeps("the writer left, and there was no other", one.addr)
	one.readOnly(true)
	two.readOnly(false)
	w.until("names the one that was promoted", time.Now(), only(two.addr))
}
