package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/control"
	"geodns/tests/harness"
)

// awaitPeer waits until the only secondary is in the given state, and returns it.
func (s *site) awaitPeer(what string, ok func(*control.Peer) bool) (peer control.Peer) {
	s.t.Helper()
	await(s.t, "the secondary "+what, func() bool {
		var all control.Peers
		_, out, _ := s.geodns("status", "--peers", "-o", "json")
		if err := json.Unmarshal([]byte(out), &all); err != nil || len(all.Peers) != 1 {
			return false
		}
		peer = all.Peers[0]
		return ok(&peer)
	})
	return peer
}

func agrees(p *control.Peer) bool { return p.InSync == p.Zones && p.SerialOnly == 0 }

func follows(primary member) string {
	return fmt.Sprintf("secondary: [{zone: a.example, primaries: [%q]}]\n", primary.at)
}

// splitPair returns a primary and its secondary, which got the same serial from another primary.
func splitPair(t *testing.T) (primary, secondary member) {
	primary, secondary, other := newMember(t), newMember(t), newMember(t)
	other.write("zones/a.example.zone", pairText(10, "theirs A 192.0.2.7\n"))
	other.configure("")
	other.begin()
	secondary.configure(follows(other))
	secondary.begin()
	secondary.awaitSerial("a.example", 10)

	primary.http = harness.FreePort(t).String()
	primary.write("zones/a.example.zone", pairText(10, "ours A 192.0.2.8\n"))
	primary.configure("")
	primary.begin()
	primary.restart() // a new zone would get a higher serial
	primary.reconfigure(`http: ""`, fmt.Sprintf("http: %q", primary.http))
	secondary.configure(follows(primary))
	secondary.must("reload")
	primary.reconfigure("allow: [127.0.0.1]", fmt.Sprintf("allow: [127.0.0.1], notify: [%q]", secondary.at))
	return primary, secondary
}

// Regression: a secondary with the right serial but other records was reported as in sync.
func TestSameSerialOtherRecords(t *testing.T) {
	primary, secondary := splitPair(t)
	p := primary.awaitPeer("differs", func(p *control.Peer) bool { return p.Differs == 1 })
	if p.Zones != 1 || p.InSync != 0 || p.Behind != 1 || p.LagSeconds != 0 || p.List[0].State != control.PeerDiffers {
		t.Errorf("the secondary's status is %+v, want one zone that differs and counts as behind, without lag", p)
	}
	const repair = "zone retransfer --full a.example."
	code, out, _ := primary.geodns("status", "--peers")
	if code != cli.ExitFailure || !strings.Contains(out, " differs\n") || strings.Contains(out, "in sync") || !strings.Contains(out, repair) {
		t.Errorf("exit code %d\n%s", code, out)
	}
	primary.says(repair, "status")
	primary.awaitLog("secondary-differs")
	if _, body := primary.get("/metrics"); !strings.Contains(body, "geodns_peer_zones_differing 1\n") {
		t.Error("the metric does not count the copy")
	}

	secondary.must("zone", "retransfer", "--full", "a.example.")
	secondary.awaitLog("theirs.a.example. 60 IN A 192.0.2.7")
	secondary.restart()
	secondary.answers("ours", "192.0.2.8")
	secondary.answers("theirs", "NXDOMAIN")
	primary.awaitPeer("agrees", agrees)
	primary.says(" in sync\n", "status", "--peers")
}

// Regression: an IXFR applied to a copy that only shared its serial with the primary's old version,
// so the difference outlived every later change.
func TestChangesOnOtherBase(t *testing.T) {
	primary, secondary := splitPair(t)
	primary.edit("ours A 192.0.2.8\nnew A 192.0.2.9\n")
	secondary.awaitSerial("a.example", 11)
	secondary.answers("ours", "192.0.2.8")
	secondary.answers("theirs", "NXDOMAIN")
	secondary.awaitLog("geodns zone export a.example. --serial 10")
	secondary.says("theirs", "zone", "export", "a.example.", "--serial", "10")

	primary.edit("ours A 192.0.2.8\n")
	secondary.awaitZone("a.example", "changed by IXFR", func(z *control.Zone) bool { return z.Serial == 12 && z.Copy.Kind == "IXFR" })
	primary.awaitPeer("agrees", agrees)
}

// A copy without steering records is meant to differ.
func TestStrippedCopyDoesNotDiffer(t *testing.T) {
	primary, secondary := newMember(t), newMember(t)
	primary.write("zones/a.example.zone", pairText(10, sited))
	primary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", primary.at,
		strings.Replace(withStore, "[127.0.0.1]", fmt.Sprintf("[{peer: 127.0.0.1, strip: true}], notify: [%q]", secondary.at), 1)))
	primary.begin()
	secondary.configure(follows(primary))
	secondary.begin()
	secondary.awaitSerial("a.example", 10)
	primary.edit(sited + "new A 192.0.2.9\n")
	secondary.awaitZone("a.example", "changed by IXFR", func(z *control.Zone) bool { return z.Serial == 11 && z.Copy.Kind == "IXFR" })
	primary.awaitPeer("has the serial", func(p *control.Peer) bool { return p.InSync == 1 && p.SerialOnly == 1 })
	primary.says("in sync (only serials compared)", "status", "--peers")
}
