package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func (s *site) failsUpdate() {
	s.t.Helper()
	m := new(dns.Msg).SetUpdate("a.example.")
	m.RemoveName([]dns.RR{&dns.A{Hdr: dns.RR_Header{Name: "www.a.example."}}})
	m.SetTsig("farm.", dns.HmacSHA256, 300, time.Now().Unix())
	c := dns.Client{Timeout: harness.Patience, TsigSecret: map[string]string{"farm.": farmSecret}}
	if r, _, err := c.Exchange(m, s.addr()); err != nil || r.Rcode != dns.RcodeServerFailure {
		s.t.Errorf("update: %v %v", r, err)
	}
}

// Regression: acknowledged updates were lost at the next start.
func TestStoreDeleted(t *testing.T) {
	s := updatedSite(t, "")
	s.remove("geodns.db", "geodns.db.serials")
	s.failsUpdate()
	s.says("the file was deleted", "status")
	s.write("geodns.db", "")
	s.failsUpdate()
	s.write("zones/a.example.zone", s.must("zone", "export", "a.example"))
	s.restart()
	s.answers("dyn", "192.0.2.77")
}

// rebuild restarts the server with a different zone file and an optional store backup.
func (s *site) rebuild(more string, backup []byte) {
	if err := s.end(); err != nil {
		s.t.Fatal(err)
	}
	if s.remove("geodns.db", "geodns.db.serials"); backup != nil {
		s.write("geodns.db", string(backup))
	}
	s.write("zones/a.example.zone", pairText(10, more))
	s.log = &harness.Output{}
	s.begin()
}

func (s *site) awaitReason(text string) {
	s.t.Helper()
	await(s.t, text, func() bool { return strings.Contains(strings.Join(s.status().Reasons, "\n"), text) })
}

// A rebuilt primary raised its serial, and wiped the only copy of the dynamic records.
func TestRebuiltPrimaryWaits(t *testing.T) {
	primary, secondary := pair(t)
	primary.reconfigure("transfer:", strings.TrimPrefix(takesUpdates, withStore)+"transfer:")
	primary.add("dyn.a.example. 60 A 192.0.2.77")
	secondary.awaitSerial("a.example", 11)
	primary.rebuild("", nil)
	primary.awaitReason("the only copy of the dynamic records")
	primary.edit("x A 192.0.2.1\n")
	primary.restart()
	primary.failsUpdate()
	if out := fmt.Sprint(primary.geodns("zone", "rollback", "a.example", "10")); !strings.Contains(out, "the only copy") {
		t.Errorf("a rollback gave %s, want the same refusal as an update", out)
	}
	primary.awaitSerial("a.example", 10)
	primary.write("zones/a.example.zone", strings.ReplaceAll(secondary.must("zone", "export", "a.example"), " 11 ", " 12 "))
	primary.geodns("reload")
	primary.add("more.a.example. 60 A 192.0.2.78")
	secondary.awaitSerial("a.example", 13)
	secondary.answers("dyn", "192.0.2.77")
	primary.says("replaced serial 11", "status")
	primary.must("zone", "reload", "a.example", "--force")
	primary.healthy()
}

// Regression: a secondary permanently kept different records under the same serial.
func TestOneSerialForTwoContents(t *testing.T) {
	primary, secondary := pair(t)
	secondary.awaitSerial("a.example", 10)
	primary.rebuild("x A 192.0.2.1\n", nil)
	secondary.awaitSerial("a.example", 11)
	secondary.answers("x", "192.0.2.1")

	_ = primary.end() // restart reports an error
	backup, err := os.ReadFile(filepath.Join(primary.dir, "geodns.db"))
	if err != nil {
		t.Fatal(err)
	}
	primary.restart()
	primary.edit("x A 192.0.2.2\n")
	secondary.awaitSerial("a.example", 12)
	primary.rebuild("x A 192.0.2.3\n", backup)
	primary.awaitReason("a secondary received serial 12")
	primary.restart()
	primary.edit("x A 192.0.2.3\ny A 192.0.2.4\n")
	secondary.awaitSerial("a.example", 13)
	secondary.answers("x", "192.0.2.3")
	primary.healthy()
}
