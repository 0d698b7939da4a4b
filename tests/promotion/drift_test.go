package promotion

import (
	"cmp"
	"os"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
)

// The next primary knows what updates have deleted, and does not apply a copy of one of them again.
func TestUpdatesAcrossPromotion(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.write(zoneFile, c.zone("app A 192.0.2.101"))
	c.begin()
	addition := new(dns.Msg).SetUpdate(origin)
	addition.Insert(c.parse(origin, "old 0 A "+added))
	signed := time.Now().Unix()
	packet, _, err := dns.TsigGenerate(addition.SetTsig(keyName, dns.HmacSHA256, 300, signed), secret(-1), "", false)
	c.must(err)
	c.must(unless(ns1.sendPacket(packet) == dns.RcodeSuccess, "the first copy of the update failed"))
	deletion := new(dns.Msg).SetUpdate(origin)
	deletion.RemoveName(c.parse(origin, "old 0 A "+added+"\napp 0 A "+added))
	c.apply(deletion, ns1)
	c.awaitProblem(ns3, problem.RecordsMissing, true)

	c.await("the second of the signature is over", func(*server) error { return unless(time.Now().Unix() > signed, "it is not") }, ns2)
	ns2.must("promote")
	if rcode := ns2.sendPacket(packet); rcode != dns.RcodeServerFailure {
		t.Errorf("the new primary answered a copy of an applied update with %s, want SERVFAIL", dns.RcodeToString[rcode])
	}
	c.must(ns2.expect("old", "NXDOMAIN"))

	c.awaitProblem(ns2, problem.RecordsMissing, true)
	ns2.says("zone revert "+origin, "put back 1 record")
	c.awaitAnswer("app", "192.0.2.101")
	c.awaitProblem(ns3, problem.RecordsMissing, false)
}

// sendPacket sends a message as it is, and returns the response code.
func (s *server) sendPacket(packet []byte) int {
	s.c.Helper()
	conn, err := dns.DialTimeout("tcp", s.addr+":53", harness.Patience)
	s.c.must(err)
	defer conn.Close()
	_, err = conn.Write(packet)
	s.c.must(cmp.Or(err, conn.SetReadDeadline(time.Now().Add(patience))))
	response, err := conn.ReadMsgHeader(nil)
	s.c.must(err)
	return int(response[3] & 0xf)
}

// Regression: a new member answered from the unsigned version that the package's first process had loaded.
func TestNewMemberWaitsForTheFleet(t *testing.T) {
	c, ns1, _, _ := newCluster(t)
	c.must(os.Remove(ns1.path(zoneFile)))
	ns1.write("geodns.yaml", "listen: [\"127.0.0.1:53\"]\nhttp: \"\"\nstore: state/geodns.db\ncontrol: socket\ngeo: {database: world.mmdb}\n")
	ns1.start()
	ns1.write(zoneFile, c.zone())
	ns1.must("reload")
	ns1.must("zone", "history", origin) // waits for the store
	ns1.kill()
	ns1.write("geodns.yaml", c.common()+c.list())
	for range 2 {
		ns1.start()
		c.must(ns1.expect("www", "REFUSED"))
		ns1.kill()
	}
	ns1.start()
	ns1.must("promote", "--force")
	c.awaitAnswer("www", "192.0.2.1 192.0.2.17", ns1)
}
