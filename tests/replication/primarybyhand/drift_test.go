package primarybyhand

import (
	"cmp"
	"fmt"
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
	ns2.MustRun("promote")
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
	conn, err := dns.DialTimeout("tcp", s.Addr+":53", harness.Patience)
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
	c.must(os.Remove(ns1.Path(zoneFile)))
	ns1.Write("geodns.yaml", c.bare()+"listen: [\"127.0.0.1:53\"]\n")
	ns1.Start()
	ns1.Write(zoneFile, c.zone())
	ns1.MustRun("reload")
	ns1.MustRun("zone", "history", origin) // waits for the store
	ns1.Kill()
	ns1.Write("geodns.yaml", c.common()+c.list())
	for range 2 {
		ns1.Start()
		c.must(ns1.expect("www", "REFUSED"))
		ns1.Kill()
	}
	ns1.Start()
	ns1.MustRun("promote", "--force")
	c.awaitAnswer("www", "192.0.2.1 192.0.2.17", ns1)
}

// A pull after a promotion removes the zones that git has deleted, but no more at once than shrink-limit allows.
func TestPullRemovesDeletedZones(t *testing.T) {
	c, _, ns2, _ := newCluster(t)
	for i := range 12 {
		c.write(fmt.Sprintf("zones/z%d.example.zone", i), plainZone)
	}
	c.begin()
	c.awaitAnswer("ns1.z11.example.", "192.0.2.53")
	const commit = "git add -A zones; git commit -qm change; git push -qu origin main; "
	ns2.MustShell("git init -qb main; git init -q --bare ~/remote; git remote add origin ~/remote; " + commit + "rm zones/z*; " + commit)
	ns2.MustRun("promote")
	ns2.MustShell(`geodns pull --config geodns.yaml`)
	for i := range 12 {
		c.note(ns2.expect(fmt.Sprintf("ns1.z%d.example.", i), "192.0.2.53"))
	}
	ns2.MustRun("reload", "--force")
	c.must(ns2.expect("ns1.z0.example.", "REFUSED"))
}

// If the configuration of a promoted server's commit is invalid, its files wait, and are then still held like any others.
func TestPromotionWithInvalidCommit(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	c.begin()
	valid := c.common() + c.list()
	breakCommit := func() {
		ns2.Write("geodns.yaml", valid+"typo: 1\n")
		ns2.MustShell("git init -qb main; git add geodns.yaml")
	}
	ns2.Write("zones/removed.example.zone", plainZone)
	breakCommit()
	ns2.MustRun("promote")
	c.awaitProblem(ns2, problem.ReloadFailed, true)
	c.awaitProblem(ns2, problem.FileMissing, false)
	ns2.Write("geodns.yaml", valid)
	ns2.reload()
	c.must(ns2.expect("ns1.removed.example.", "REFUSED"))

	// The failure must not outlast its cause on a server that no longer reads files.
	breakCommit()
	ns2.Write(zoneFile, c.zone("new A "+added))
	c.awaitProblem(ns2, problem.ReloadFailed, true)
	ns1.MustRun("promote")
	ns2.Write("geodns.yaml", valid)
	ns2.reload()
	c.awaitProblem(ns2, problem.ReloadFailed, false)
}
