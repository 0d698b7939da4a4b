package promotion

import (
	"bytes"
	"cmp"
	"os"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/server/control"
)

// corruptPrimary returns a cluster whose primary cannot read the last update of its zone. An earlier
// update deleted the name old, which is in the file.
func corruptPrimary(t *testing.T) (c *cluster, ns1, ns2 *server) {
	c, ns1, ns2, _ = newCluster(t)
	c.write(zoneFile, c.zone("old A 192.0.2.100"))
	c.begin()
	c.await("the deletion is acknowledged", func(s *server) error {
		m := new(dns.Msg).SetUpdate(origin)
		m.RemoveName([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: absolute("old")}}})
		return s.send(m)
	}, ns1)
	ns1.add("damaged")
	ns1.kill()
	stored, err := os.ReadFile(ns1.path("state/geodns.db"))
	c.must(err)
	ns1.write("state/geodns.db", string(bytes.ReplaceAll(stored, []byte("damaged"), []byte("damageD"))))
	ns1.start()
	c.awaitProblem(ns1, "updates-lost", true)
	c.await("the primary writes, and all hear it", func(s *server) error {
		status, err := s.status()
		return cmp.Or(err, unless(err == nil && status.Role.Heard && (s != ns1 || status.Role.Phase == "writing"), status.Role))
	})
	return c, ns1, ns2
}

// The other servers have the whole zone, so the remedy is to promote one of them.
func TestCorruptPrimaryHandsOver(t *testing.T) {
	c, ns1, ns2 := corruptPrimary(t)
	ns1.says("status", "The store has lost its latest version. Run geodns promote on another server")
	ns2.must("promote")
	c.awaitPrimary(ns2, 2)
	ns2.add("later")
	c.awaitAnswer("damaged", added)
	c.awaitAnswer("old", "NXDOMAIN")
	c.awaitProblem(ns1, "updates-lost", false)
}

// Regression: the restored zone's file was held, and accepting it brought back what updates had deleted.
func TestCorruptPrimaryIsRestored(t *testing.T) {
	c, ns1, _ := corruptPrimary(t)
	ns1.must("zone", "restore", origin)
	ns1.write(zoneFile, c.zone("old A 192.0.2.100", "edited A 192.0.2.101"))
	c.awaitAnswer("edited", "192.0.2.101")
	c.awaitAnswer("old", "NXDOMAIN")
	c.awaitProblem(ns1, control.CodeFileHeld, false)
}

// Regression: an edit of the file before the restore was never served.
func TestCorruptPrimaryMergesEdits(t *testing.T) {
	c, ns1, _ := corruptPrimary(t)
	c.write(zoneFile, c.zone("old A 192.0.2.100", "edited A 192.0.2.101"))
	ns1.must("zone", "restore", origin)
	c.awaitAnswer("edited", "192.0.2.101")
	c.awaitAnswer("old", "NXDOMAIN")
	c.awaitProblem(ns1, control.CodeFileHeld, false)
}
