package publish

import (
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/failoversync"
	"geodns/internal/zonestore"
)

const (
	dbApex   = "\x01a\x07example\x00"
	dbManual = dbRecords + dbPolicy + "; failback=manual\"\n"
)

// pair is a primary and a secondary of a.example.
type pair struct {
	t                  *testing.T
	primary, secondary *server
	link               failoversync.Link
	unsettled          int // calls to Verify
}

func newPair(t *testing.T, f *stored) *pair {
	p := &pair{t: t, secondary: newServer(t), link: failoversync.Connected}
	p.startPrimary(f)
	s := p.secondary
	s.SnapshotKeeper = conditions.New(s.live, conditions.Options{Health: judged(s.watch.Verdicts), Links: p})
	s.Publisher = New(s.SnapshotKeeper, s.o)
	s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
	return p
}

func (p *pair) Link(wire.Domain) failoversync.Link { return p.link }
func (p *pair) Verify(wire.Domain)                 { p.unsettled++ }

func (p *pair) startPrimary(f *stored) {
	s := newServerOf(p.t, f)
	s.o.Rules = transferable
	p.primary = s
}

func (p *pair) edit(text string) { p.primary.put(zoneOf(p.t, "a.example.", text)) }

func (p *pair) transfer() {
	p.secondary.Install(p.primary.served("a.example.").Zone, nil, zonestore.FromTransfer, "", nil)
}

func (p *pair) adopt(records []wire.RR) {
	p.t.Helper()
	if err := p.primary.Adopt(wire.Domain(dbApex), records, "ns2"); err != nil {
		p.t.Fatal(err)
	}
}

// settle publishes the primary's decisions and lets the secondary report its own.
func (p *pair) settle() {
	p.primary.State.All()
	p.transfer()
	p.adopt(p.secondary.Unreported()[dbApex])
}

func (p *pair) command(o conditions.FailbackOrder) {
	p.t.Helper()
	o.Name = "db.a.example"
	if out, err := p.primary.Failback(o); err != nil || out.Refused {
		p.t.Fatalf("Failback = %+v, %v; want it accepted", out, err)
	}
}

// A secondary asks for a check of its link once, when the active step fails.
func TestUnsettledIsReported(t *testing.T) {
	p := newPair(t, &stored{})
	p.edit(dbManual)
	p.settle()
	p.secondary.turn("192.0.2.2")
	if p.unsettled != 0 {
		t.Fatal("unsettled although the active step is up")
	}
	p.secondary.turn("192.0.2.1")
	if p.transfer(); p.unsettled != 1 {
		t.Errorf("reported %d times", p.unsettled)
	}
}

// A failover is forced to a target that the secondary's probes can reach but the primary's can't.
func TestForceSurvivesGathering(t *testing.T) {
	p := newPair(t, &stored{})
	p.edit(dbManual)
	p.primary.turn("192.0.2.2")
	p.command(conditions.FailbackOrder{To: "192.0.2.2", Force: true})
	p.settle()
	p.primary.want("a.example.", "db", "192.0.2.2")
	p.adopt(p.secondary.Decisions(wire.Domain(dbApex))) // happens at every startup
	p.primary.want("a.example.", "db", "192.0.2.2")
}

// The version that removes the active failover step still names it in _state.
func TestSecondaryFollowsWhenActiveStepIsRemoved(t *testing.T) {
	three := "db A 192.0.2.3\n" + strings.Replace(dbManual, "192.0.2.2;", "192.0.2.2,192.0.2.3;", 1)
	p := newPair(t, &stored{})
	p.edit(three)
	p.settle()
	p.secondary.turn("192.0.2.2")
	p.edit(strings.Replace(three, "order=192.0.2.1,", "order=", 1))
	p.primary.want("a.example.", "db", "192.0.2.2")
	p.transfer()
	p.settle()
	p.primary.want("a.example.", "db", "192.0.2.2")
}

// A secondary misses the versions with failback=auto. Its old decision must not undo a command.
func TestRankSurvivesFailbackAuto(t *testing.T) {
	p := newPair(t, &stored{})
	p.edit(dbManual)
	p.command(conditions.FailbackOrder{To: "192.0.2.2"})
	p.settle()
	p.edit(dbRecords + dbPolicy + "\"\n")
	p.edit(dbManual)
	p.command(conditions.FailbackOrder{To: "192.0.2.1"})
	p.settle()
	p.primary.want("a.example.", "db", "192.0.2.1")
}

// A secondary fails over while its primary is down for an upgrade to a release that ranks
// decisions.
func TestMoveOutranksUpgradedPrimary(t *testing.T) {
	const text = dbRecords + dbPolicy + "; failback=manual; lead=self\"\n"
	f := &stored{}
	f.side("db", "192.0.2.2")
	p := newPair(t, f)
	p.link = failoversync.Lost
	p.secondary.Install(zoneOf(t, "a.example.", text+"db._state TXT \"v=state1; active=192.0.2.2\"\n"), nil, zonestore.FromTransfer, "", nil)
	p.secondary.turn("192.0.2.2")
	p.secondary.turn()
	p.secondary.want("a.example.", "db", "192.0.2.1")
	p.edit(text)
	p.adopt(p.secondary.Decisions(wire.Domain(dbApex)))
	p.primary.want("a.example.", "db", "192.0.2.1")
}

// A failover that switched under an older release is ranked like an initial decision.
func TestUpgradedDecisionOutlivesItsPolicy(t *testing.T) {
	f := &stored{}
	f.side("db", "192.0.2.2")
	p := newPair(t, f)
	p.edit(dbManual)
	p.primary.want("a.example.", "db", "192.0.2.2")
	p.edit(dbRecords)
	p.edit(dbManual)
	p.primary.want("a.example.", "db", "192.0.2.2")
}

func TestDecisionOutlivesAnotherPolicy(t *testing.T) {
	for _, tags := range []string{"check=db", "check=db; empty=hold"} {
		t.Run(tags, func(t *testing.T) {
			p := newPair(t, &stored{})
			p.edit(dbManual)
			p.command(conditions.FailbackOrder{To: "192.0.2.2"})
			p.edit(dbRecords + "db._steer TXT \"v=steer2; " + tags + "\"\n")
			p.edit(dbManual)
			p.primary.want("a.example.", "db", "192.0.2.2")
		})
	}
}

func TestDecisionOfOneFamilyOutlivesItsPolicy(t *testing.T) {
	const six = "db AAAA 2001:db8::1\ndb AAAA 2001:db8::2\n" +
		"db._steer TXT \"v=steer2; type=AAAA; policy=failover; order=2001:db8::1,2001:db8::2; failback=manual; check=db\"\n"
	const both = dbRecords + dbPolicy + "; type=A; failback=manual\"\n" + six
	p := newPair(t, &stored{})
	p.edit(both)
	p.primary.turn("192.0.2.1", "2001:db8::1")
	p.primary.turn()
	p.edit(dbRecords + six)
	p.edit(both)
	for _, x := range activeSteps(p.primary) {
		if x.First {
			t.Errorf("%s went back to %s", x.Types, x.Step)
		}
	}
}

func TestDecisionTravelsWithAnyReason(t *testing.T) {
	for _, reason := range []string{"a; b=c", "50% \"x\" \\", "a\nb\x00\x1b", "größer\xff", strings.Repeat(";", conditions.MaxReason)} {
		p := newPair(t, &stored{})
		p.edit(dbManual)
		p.command(conditions.FailbackOrder{To: "192.0.2.2", Reason: reason})
		p.settle()
		if got := activeSteps(p.secondary)[0].Step; got != "192.0.2.2" {
			t.Errorf("reason %q: the secondary answers %s", reason, got)
		}
	}
}

// The primary restarts without its store and can't fetch the secondary's decisions. Its initial
// choice must not count as a switch.
func TestUpgradedDecisionOutranksFreshPrimary(t *testing.T) {
	text := strings.Replace(dbManual, "192.0.2.1,192.0.2.2", "192.0.2.2,192.0.2.1", 1)
	f := &stored{}
	f.side("db", "192.0.2.1")
	p := newPair(t, f)
	p.edit(text)
	p.settle()
	p.secondary.want("a.example.", "db", "192.0.2.1")
	p.startPrimary(&stored{})
	p.edit(text)
	p.settle()
	p.secondary.want("a.example.", "db", "192.0.2.1")
}
