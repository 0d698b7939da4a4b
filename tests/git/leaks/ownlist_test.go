package leaks

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// A member that has not pulled takes a new zone for one of "*", whose peers the zone's own list excludes.
func TestLateMemberKeepsNewZoneFromPeers(t *testing.T) {
	needs.Programs(t, "dig")
	f := harness.NewFleetOf(t, target, "example.org", 3, "")
	const head = "@ 60 SOA ns1.example.org. hostmaster 1 3600 600 1209600 60\n@ 60 NS ns1.example.org.\n"
	list := fmt.Sprintf("query-allow: [%s, %s, %s", f.Members[0].Addr, f.Members[1].Addr, f.Members[2].Addr)
	entries := `zone: {example.org: {query-allow: [0.0.0.0/0, "::/0"]}, "*": {` + list + `], transfer: {allow: ["key:xfer."]}}`
	f.Clone.Set(entries+"}", "keys: [{name: xfer., algorithm: hmac-sha256, secret-file: ../transfer.secret}]")
	f.Clone.Write("zones/shop.example.zone", head)
	for _, m := range f.Members {
		m.Write("../transfer.secret", transferSecret)
	}
	primary := f.Start()
	late := f.Members[0]
	if late == primary {
		late = f.Members[1]
	}
	transfer := func(zone string) string {
		out, _ := f.Clone.Shell(fmt.Sprintf("dig +noall +answer -y hmac-sha256:xfer.:%s @%s %s AXFR", transferSecret, late.Addr, zone))
		return out
	}
	awaitTransfer := func(zone, want string) {
		t.Helper()
		harness.Await(t, "the peer gets "+zone, func() bool { return strings.Contains(transfer(zone), want) })
	}
	awaitTransfer("shop.example", "SOA")

	f.Clone.Set(entries + ", hr.example: {" + list + ", 172.16.0.0/12]}}")
	f.Clone.Write("zones/hr.example.zone", head+"payroll 60 A 172.16.0.5\n")
	f.Push()
	if out, err := primary.RunWithConfig("pull"); err != nil {
		t.Fatalf("geodns pull has failed: %v\n%s", err, out)
	}
	harness.Await(t, "the late member has the zone", func() bool {
		out, _ := late.Run("zone", "export", "hr.example")
		return strings.Contains(out, "payroll")
	})
	if out := transfer("hr.example"); strings.Contains(out, "payroll") {
		t.Errorf("before its pull, %v sends the zone, want a refusal:\n%s", late, out)
	}
	awaitTransfer("shop.example", "SOA")
	f.Pull()
	if out := transfer("hr.example"); strings.Contains(out, "payroll") {
		t.Errorf("after its pull, %v sends the zone, want a refusal:\n%s", late, out)
	}

	t.Log("A list that only changes keeps its peers.")
	f.Clone.Replace("geodns.yaml", "], transfer:", ", 192.168.0.0/16], transfer:")
	f.Push()
	f.Pull()
	awaitTransfer("shop.example", "SOA")
}

// Each member must know from the version which peers have the zone, because the settings no longer say it.
func TestMembersKeepRepeatedPeer(t *testing.T) {
	needs.Programs(t, "dig")
	f := harness.NewFleetOf(t, target, "example.org", 3, "")
	const peers = `, transfer: {allow: ["key:xfer."]}`
	list := fmt.Sprintf("query-allow: [%s, %s, %s]", f.Members[0].Addr, f.Members[1].Addr, f.Members[2].Addr)
	entries := `zone: {example.org: {query-allow: [0.0.0.0/0, "::/0"]}, "*": {` + list + peers + "}, shop.example: {" + list
	f.Clone.Set(entries+peers+"}}", "keys: [{name: xfer., algorithm: hmac-sha256, secret-file: ../transfer.secret}]")
	f.Clone.Write("zones/shop.example.zone", "@ 60 SOA ns1.example.org. hostmaster 1 3600 600 1209600 60\n@ 60 NS ns1.example.org.\n")
	for _, m := range f.Members {
		m.Write("../transfer.secret", transferSecret)
	}
	primary := f.Start()
	sends := func(m *harness.Machine) bool {
		out, _ := f.Clone.Shell(fmt.Sprintf("dig +noall +answer -y hmac-sha256:xfer.:%s @%s shop.example AXFR", transferSecret, m.Addr))
		return strings.Contains(out, "SOA")
	}
	for _, m := range f.Members {
		harness.Await(t, m.Name+" sends the zone", func() bool { return sends(m) })
	}

	f.Clone.Set(entries + "}}")
	f.Push()
	for _, m := range f.Members {
		out, _ := m.RunWithConfig("pull") // on the primary, the hold fails it
		if !sends(m) {
			t.Errorf("%v refuses the zone, want it sent until the confirmation; its pull has printed:\n%s", m, out)
		}
	}
	primary.MustRun("zone", "reload", "shop.example", "--force")
	for _, m := range f.Members {
		harness.Await(t, m.Name+" refuses the zone", func() bool { return !sends(m) })
	}
}
