package releases

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// zoneWithPolicy returns a zone whose name www has one address and a policy of a version.
func zoneWithPolicy(version int, address string) string {
	policy := map[int]string{1: "v=steer1; policy=all", 2: "v=steer2; check=none"}[version]
	return fmt.Sprintf("%swww A %s\nwww._steer TXT %q\n", head, address, policy)
}

// startMembers starts a fleet of two with a zone file, and promotes the primary.
func startMembers(t *testing.T, secondary, zone string) *pair {
	both := newPair(t, target.Binary)
	both.secondary.Binary = secondary
	for _, s := range []*server{both.primary, both.secondary} {
		s.Write("fleet.key", secret+"\n")
		s.Write("zones/dyn.example.zone", zone)
		s.Write("template.yaml", fmt.Sprintf(`http: ""
store: geodns.db
control: control.sock
workers: 1
risky-changes: strict
identity: {id-server: %s}
keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]
zone: {dyn.example: {updates: [{key: %[2]s, steering: true}]}}
fleet:
  key-file: fleet.key
  servers:
    - {name: primary, address: "PRIMARY", site: a, fleet: 127.28.10.1}
    - {name: secondary, address: "SECONDARY", site: b, fleet: 127.28.10.2}
`, s.Name, keyName, secret))
		both.start(s)
	}
	both.primary.command("promote")
	return both
}

func (s *server) awaitAddress(want string) {
	s.t.Helper()
	s.until("www has the address "+want, func() bool { return s.addresses("www.dyn.example.") == want })
}

// upgradeNote returns what the status says that the secondaries lack.
func (s *server) upgradeNote() string {
	return strings.Join(decode[struct {
		Need []string `json:"secondaries-need"`
	}](s, "status").Need, "; ")
}

func TestVersion2InNewFleet(t *testing.T) {
	both := startMembers(t, target.Binary, zoneWithPolicy(2, "192.0.2.1"))
	both.secondary.awaitAddress("192.0.2.1")
	if note := both.primary.upgradeNote(); note != "" {
		t.Errorf("the status says that secondaries lack %q, want no note", note)
	}
}

func TestVersion2WaitsForUpgrade(t *testing.T) {
	previous := suite.Previous(t)
	if previous == "" || readsVersion2(t, previous) {
		t.Skip("needs a previous release that cannot read version 2; run make conformance PART=version1")
	}
	both := startMembers(t, previous, zoneWithPolicy(1, "192.0.2.1"))
	primary, secondary := both.primary, both.secondary
	restart := func(s *server, binary string) {
		s.Stop()
		s.Binary = binary
		both.start(s)
	}
	expectRefusal := func(when string) {
		primary.until("the file is refused "+when, func() bool { return strings.Contains(primary.get("status"), "upgrade geodns on secondary") })
		if got := primary.addresses("www.dyn.example."); got != "192.0.2.1" {
			t.Fatalf("%s, www has %q, want 192.0.2.1 from the last good version", when, got)
		}
	}
	secondary.awaitAddress("192.0.2.1")
	primary.Write("zones/dyn.example.zone", zoneWithPolicy(2, "192.0.2.2"))
	expectRefusal("after the edit")

	check, err := dns.NewRR(`web._check.dyn.example. 60 TXT "v=check2; type=http"`)
	must(t, err)
	update := new(dns.Msg).SetUpdate("dyn.example.").SetEdns0(1232, false)
	update.Insert([]dns.RR{check})
	res, err := primary.exchange(update.SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix()))
	if err != nil || res.Rcode != dns.RcodeRefused || !strings.Contains(res.String(), "the release on secondary") {
		t.Errorf("an update with version 2 got %v, %v; want REFUSED with the member's name", res, err)
	}
	if status := primary.get("status"); !strings.Contains(status, "then repeat the change") {
		t.Errorf("the status is %s, want a warning about the refused update", status)
	}
	restart(primary, target.Binary)
	expectRefusal("after a restart")

	restart(secondary, target.Binary)
	secondary.awaitAddress("192.0.2.2")

	// After a downgrade, version 2 stays in service.
	restart(secondary, previous)
	restart(primary, target.Binary)
	primary.awaitRole("primary 1 writing")
	primary.until("the status asks for the upgrade", func() bool { return strings.Contains(primary.upgradeNote(), "(upgrade secondary)") })
	primary.Write("zones/dyn.example.zone", zoneWithPolicy(2, "192.0.2.3"))
	secondary.awaitAddress("192.0.2.3")
	primary.update(check.String())
}

func readsVersion2(t *testing.T, binary string) bool {
	s := harness.NewMachine(t, "check", binary)
	s.Write("dyn.example.zone", zoneWithPolicy(2, "192.0.2.1"))
	return exec.Command(binary, "check", filepath.Join(s.Dir, "dyn.example.zone")).Run() == nil
}
