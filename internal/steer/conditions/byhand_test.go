package conditions

import (
	"fmt"
	"slices"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

const manualApex = "\x01a\x07example\x00"

// mailboxes is a primary with a failover among the nodes 1 and 2 in London, and 129 in New York.
type mailboxes struct {
	*SnapshotKeeper
	t      *testing.T
	states []health.State
	// published is a record below _state, which makes the server a secondary.
	published string
}

func newMailboxes(t *testing.T, tags string, down ...int) *mailboxes {
	m := &mailboxes{t: t}
	m.SnapshotKeeper = New(snapshot.NewCurrent(), Options{
		Health: fakeHealth{verdicts: func() *health.Verdicts { return healthtest.Verdicts(m.states, nil) }, ask: func([]uint32) {}},
	})
	m.setDown(down...)
	m.load(tags)
	m.started = true
	return m
}

func (m *mailboxes) load(tags string) {
	s := snapshot.Steered(programOf(m.t, "a.example.", `db A 192.0.2.1
db A 192.0.2.2
db A 192.0.2.129
lon._site TXT "v=site1; net=192.0.2.0/25"
nyc._site TXT "v=site1; net=192.0.2.128/25"
db._check TXT "v=check2; type=tcp; port=143"
db._steer TXT "v=steer2; policy=failover; check=db; `+tags+"\"\n"+m.published+"\n"))
	s.Steering.Copy = m.published != ""
	s.Steering.Slots = []uint32{0, 1, 2}
	m.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
}

func (m *mailboxes) setDown(slots ...int) {
	m.states = slices.Repeat([]health.State{health.Up}, 3)
	for _, slot := range slots {
		m.states[slot] = health.Down
	}
	m.ApplyVerdicts()
}

func (m *mailboxes) expect(when, want string) {
	m.t.Helper()
	snap := m.served.Load()
	p := snap.Zones.Get([]byte(manualApex)).Steering
	if _, got := report.Answers(p, p.Rule(0), steer.V4, snap.Verdicts, steer.NewChooser()); fmt.Sprint(got) != "["+want+"]" {
		m.t.Errorf("%s, the answer is %v, want %s", when, got, want)
	}
}

func TestManualFailoverChoosesOnlyNodes(t *testing.T) {
	m := newMailboxes(t, "order=lon,nyc; failover=manual", 0, 1)
	m.expect("after a start without London", "192.0.2.1 192.0.2.2")
	m.setDown(0)
	m.expect("with one node down", "192.0.2.2")
	if out, err := m.Drain(DrainOrder{Name: "192.0.2.2"}); err != nil || !out.Refused {
		t.Errorf("draining London's last live node: %+v, %v; want a refusal", out, err)
	}
	if out, err := m.Drain(DrainOrder{Name: "lon"}); err != nil || out.Refused || out.Effects[0].Standby != "nyc" {
		t.Errorf("draining London: %+v, %v; want it accepted, with the standby nyc", out, err)
	}
	m.expect("with London drained", "192.0.2.2")
}

func TestManualFailoverObeysEmpty(t *testing.T) {
	newMailboxes(t, "order=lon,nyc; failover=manual; empty=none", 0, 1).expect("without London", "")
}

func TestAddingManualFailoverMovesNobody(t *testing.T) {
	for _, failback := range []string{"auto", "10m", "manual"} {
		m := newMailboxes(t, "order=lon,nyc; failback="+failback, 0, 1)
		m.load("order=lon,nyc; failover=manual")
		m.setDown(2)
		m.expect("after failback="+failback, "192.0.2.129")
	}
}

func TestRebuiltServerYieldsToOlderChoice(t *testing.T) {
	m := newMailboxes(t, "order=lon,nyc; failover=manual")
	m.load("order=nyc,lon; failover=manual")
	m.expect("with a new order", "192.0.2.1 192.0.2.2")
	rebuilt := newMailboxes(t, "order=nyc,lon; failover=manual")
	if err := rebuilt.Adopt(wire.Domain(manualApex), m.Decisions(wire.Domain(manualApex)), "ns2"); err != nil {
		t.Fatal(err)
	}
	rebuilt.expect("on the rebuilt server", "192.0.2.1 192.0.2.2")
}

func TestSecondaryKeepsUnpublishedCommand(t *testing.T) {
	const tags = "order=lon,nyc; failover=manual"
	m := newMailboxes(t, tags)
	m.published = `db._state TXT "v=state1; active=lon; turns=1"`
	m.load(tags)
	if err := (&waiting{SnapshotKeeper: m.SnapshotKeeper}).report("active=nyc; commands=1"); err != nil {
		t.Fatal(err)
	}
	sent := m.Unreported()[manualApex]
	if len(sent) != 1 {
		t.Fatalf("the secondary reports %v, want its command", sent)
	}
	m.Yield(wire.Domain(manualApex), sent)
	m.expect("after the primary has failed to publish the command", "192.0.2.129")
}

func TestCommandOutranksFastClock(t *testing.T) {
	m := newMailboxes(t, "order=lon,nyc; failover=manual")
	hearPeer := func() {
		if err := (&waiting{SnapshotKeeper: m.SnapshotKeeper}).report("active=nyc; commands=1; since=2090-01-01T00:00:00Z"); err != nil {
			t.Fatal(err)
		}
	}
	hearPeer()
	m.expect("after the peer's command", "192.0.2.129")
	if _, err := m.Failback(FailbackOrder{Name: "db.a.example", To: "lon"}); err != nil {
		t.Fatal(err)
	}
	hearPeer()
	m.expect("after the next command", "192.0.2.1 192.0.2.2")
}
