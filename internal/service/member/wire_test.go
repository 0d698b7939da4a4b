package member

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/fleet/fleettest"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/changeguard"
)

// Members of different releases exchange these bytes, so they must not change.

func TestRoleOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	report := role.Report{
		Writer: lineage.Writer{Role: lineage.Role{Term: 2, Primary: "ns1"}, Run: 3}, Phase: role.Writing, Boot: 4, HearsPrimary: true,
		Asks: 5, Ready: true, HandsTo: 6, Process: 7, Fitness: role.Matches, Candidate: true, LastResort: true, InSync: true,
		Flaw: role.FlawQuorum, Stopping: true, Invites: 8,
	}
	send := func() { announcer{network{p.Sender}, func() string { return "catalog.example." }}.Announce(report) }
	p.ExpectBytes("role", send, map[string]string{
		"role": `{"term":2,"primary":"ns1","run":3,"phase":"writing","boot":4,"hears-primary":true,"asks":5,"ready":true,"hands-to":6,` +
			`"process":7,"fitness":3,"candidate":true,"last-resort":true,"in-sync":true,"flaw":"quorum","stopping":true,"invites":8,` +
			`"hides-steering":true,"catalog":"catalog.example."}`,
	})
	fleettest.ExpectRead(t, send, network{p.Receiver}.Heard, map[string]role.Report{"ns1": report})
}

func TestKeyReportOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	sg := &signers{Fleet: p.Sender}
	sg.own = keyReport{Boot: 1, Stored: map[string]uint64{"ns2": 2}, Lacks: true, Unsure: true, TakesStates: true, Sends: true, compared: true}
	p.ExpectBytes("keys", sg.shareKeyReport, map[string]string{
		"keys": `{"boot":1,"stored":{"ns2":2},"lacks":true,"unsure":true,"takes-states":true,"sends":true}`,
	})
}

func TestDigestOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	sender := &digests{Fleet: p.Sender}
	receiver := &digests{Fleet: p.Receiver}
	send := func() { sender.exchangeDigests(1<<64 - 1) }
	p.ExpectBytes("digest", send, map[string]string{"digest": "18446744073709551615"})
	read := func() map[string]uint64 { return receiver.exchangeDigests(1) }
	fleettest.ExpectRead(t, send, read, map[string]uint64{"ns1": 1<<64 - 1})
}

func TestNoticesOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	sender := &notices{Fleet: p.Sender}
	receiver := &notices{Fleet: p.Receiver, last: map[string][]changeguard.Notice{}}
	// The primary must name an export's file as its member does, or both would report it.
	short := changeguard.Notice{
		Problem: problem.Problem{Code: "c", Zone: "a.", Text: "<t>", Remedy: "r", File: "a.term-1.zone"},
		At:      1, Rollback: true, Removed: true, Needs: 2,
	}
	long := changeguard.Notice{Problem: problem.Problem{Text: strings.Repeat("ä", 400), Remedy: "undo it"}}
	clipped := long
	clipped.Text = strings.Repeat("ä", 351) + "..."
	send := func() { sender.share([]changeguard.Notice{short, long}) }
	p.ExpectBytes("notices", send, map[string]string{
		"count": "2",
		"0": `{"code":"c","zone":"a.","text":"\u003ct\u003e","remedy":"r","unready":false,` +
			`"at":1,"rollback":true,"removed":true,"needs":2,"export":"a.term-1.zone"}`,
		"1": `{"code":"","text":"` + clipped.Text + `","remedy":"undo it","unready":false}`,
	})
	read := func() []changeguard.Notice {
		receiver.collect(p.Receiver)
		return receiver.last["ns1"]
	}
	fleettest.ExpectRead(t, send, read, []changeguard.Notice{short, clipped})
	fleettest.ExpectRead(t, send, func() []string { return noticeSenders(p.Receiver) }, []string{"ns1"})

	// The second notice stays shared for a while, but the count withdraws it.
	fleettest.ExpectRead(t, func() { sender.share([]changeguard.Notice{short}) }, read, []changeguard.Notice{short})
}

func TestClockOnTheWire(t *testing.T) {
	jumped := publish.Clock{Jumped: true}
	trusted := publish.Clock{Now: time.Unix(1_800_000_000, 0)}
	p := fleettest.NewPair(t)
	p.ExpectBytes("clock", func() { exchangeClocks(p.Sender, jumped) }, map[string]string{"clock": `{"asks":true}`})
	ask := func() map[string]time.Time { return exchangeClocks(p.Receiver, jumped) }
	if got := ask(); len(got) > 0 {
		t.Errorf("two clocks have jumped, and one got the answers %v; want none", got)
	}
	answer := func() { exchangeClocks(p.Sender, trusted) }
	fleettest.ExpectRead(t, answer, ask, map[string]time.Time{"ns1": trusted.Now})
	p.ExpectBytes("clock", answer, map[string]string{"clock": `{"time":1800000000}`})
}

func TestDecisionsOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	record := wire.RR{Owner: []byte(zonefile.Apex("db._state.a.")), Type: wire.TypeTXT, Data: wire.AppendText(nil, "v=state1; active=nyc")}
	stuck := map[wire.Domain][]wire.RR{"\x01a\x00": {record}}
	send := func() { announceDecisions(p.Sender, listAnnouncements(stuck)) }
	p.ExpectBytes("decisions", send, map[string]string{"0": `{"zone":"a.","owner":"db._state.a.","text":"v=state1; active=nyc"}`})
	fleettest.ExpectRead(t, send, func() map[wire.Domain][]wire.RR { return hearDecisions(p.Receiver)["ns1"] }, stuck)
	if got := hearDecisions(p.Receiver)["ns3"]; len(got) > 0 {
		t.Errorf("got %v from a server that is not the primary, want nothing", got)
	}
}
