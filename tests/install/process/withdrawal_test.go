package process

import (
	"cmp"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// A hidden primary of release 2.0.0 sends even a zone with its own list to every secondary. Its name server must not lose it unnoticed.
func TestUpgradeWithdrawsNoPrivateZoneSilently(t *testing.T) {
	previous := suite.Previous(t)
	suite.Extra.Case(t, previous != "") // TestMissedZones in package settings stays
	const refusal = "the secondary 127.0.0.9 gets no copy of "
	sendsAll := harness.OnlyRelease(t, cmp.Or(previous, target.Binary), "2.0.0") != ""
	const peer = "transfer: {allow: [127.0.0.9], notify: [127.0.0.9]}"
	const hidden = `zone: {"*": {query-allow: [127.0.0.1], ` + peer + "}, "
	for name, c := range map[string]struct {
		list, nameServer, flag string
		isRefused              bool
	}{
		"own":      {"10.0.0.0/8", "ns2", "--force=false", sendsAll},
		"forced":   {"10.0.0.0/8", "ns2", "--force", false},
		"listed":   {"10.0.0.0/8, 127.0.0.9", "ns2", "--force=false", false},
		"provider": {"10.0.0.0/8", "ns.example.com.", "--force=false", sendsAll},
		"office":   {"10.0.0.0/8", "ns.office.example.", "--force=false", false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newLoneServer(t, peer, hidden+"example.org: {query-allow: ["+c.list+"]}}")
			m.Write("zones/example.net.zone", harness.ZoneText(1, 3)+"@ NS ns.example.com.\n")
			m.Append("zones/example.org.zone", "@ NS "+c.nameServer, "ns2 A 127.0.0.9")
			m.InstallBinary(cmp.Or(previous, target.Binary))
			m.Start()
			m.InstallBinary(target.Binary)
			out, err := m.Run("upgrade", c.flag)
			if (err != nil) != c.isRefused || strings.Contains(out, refusal) != c.isRefused {
				t.Fatalf("geodns upgrade %s = %q, %v; want the refusal: %t", c.flag, out, err, c.isRefused)
			}
			if c.isRefused {
				m.Set(hidden + "example.org: {query-allow: [" + c.list + "], " + peer + "}}")
				m.MustRun("reload") // the old process still serves
				m.MustRun("upgrade")
			}
			must(t, m.AwaitExit())
			harness.Await(t, "the new process serves", func() bool { return strings.Count(m.Log(), "server-started") == 2 })
		})
	}
}
