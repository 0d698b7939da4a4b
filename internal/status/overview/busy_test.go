package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/steer"
)

func TestBusyNodesAreOneIncident(t *testing.T) {
	const shop = "shop A 10.0.1.5\nshop A 10.0.1.6\nshop A 10.0.2.7\nshop A 10.0.2.8\nshop._steer TXT \"v=steer2; policy=nearest; check=http\"\n"
	// Each letter is a node: up, busy or dead.
	for nodes, want := range map[string]string{
		"bbbu": "warning nodes-busy; ",
		"bbbb": "critical nodes-busy; ",
		"dbbb": "critical nodes-busy; warning nodes-down; ",
		"dbbu": "warning nodes-busy; warning nodes-down; ",
	} {
		list := scene{records: shop, after: time.Hour, edit: func(in *Input) { makeBusy(in, nodes) }}.overview(t).Incidents
		got := ""
		for _, x := range list {
			got += fmt.Sprintf("%s %s; ", x.Level, x.Kind)
		}
		if strings.Contains(fmt.Sprint(list), "no health check") || len(list[0].Failed) != strings.Count(nodes, "b") {
			t.Errorf("%s: got %v\nwant only the busy nodes as failed, and no claim that a check is missing", nodes, list)
		}
		text := fmt.Sprint(list[0])
		if got != want || !strings.Contains(text, "shop.example seem too busy") || !strings.Contains(text, "Spread the users") {
			t.Errorf("%s: the incidents are %q, want %q, with the cause and what geodns did:\n%v", nodes, got, want, list)
		}
	}
}

// A drain would keep the first site of a peak out, even after the other one has become too busy.
func TestSlowSiteIsNotToBeDrained(t *testing.T) {
	const shop = "shop A 10.0.3.5\nshop A 10.0.2.6\nsfo._site TXT \"v=site1; net=10.0.3.0/24; at=37,-122\"\n" +
		"shop._steer TXT \"v=steer2; policy=nearest; check=http\"\n"
	for nodes, want := range map[string]string{"bu": "Check the load.", "du": "Repair the site."} {
		x := scene{records: shop, after: time.Hour, edit: func(in *Input) { makeBusy(in, nodes) }}.overview(t).Incidents[0]
		if offersDrain := len(x.Next.Commands) > 0; x.Next.Short != want || offersDrain != (nodes == "du") {
			t.Errorf("%s: the next step is %v, want %q, with a drain only for a dead site", nodes, x.Next, want)
		}
	}
}

// Regression: during an overload, a name that was broken before paged as the loss of all nodes.
func TestBusyNamesShowThatAnotherIsBroken(t *testing.T) {
	const name = "NAME A 10.0.1.5\nNAME A 10.0.2.6\nNAME._steer TXT \"v=steer2; check=http\"\n"
	records := strings.ReplaceAll(name, "NAME", "shop") + strings.ReplaceAll(name, "NAME", "broken")
	list := scene{records: records, after: time.Hour, edit: func(in *Input) { makeBusy(in, "bb") }}.overview(t).Incidents
	if text := fmt.Sprint(list); len(list) != 2 || !strings.Contains(text, "broken.example is broken") || !strings.Contains(text, "too busy") {
		t.Errorf("got %v\nwant only the busy nodes and the broken name", list)
	}
}

func makeBusy(in *Input, nodes string) {
	b := in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering
	var table health.Table
	for slot, target := range b.Targets {
		is := ("uuuuu" + nodes)[target.Addr.As4()[3]]
		if b.Checks[target.Check].For == "broken.example" {
			is = 'd'
		}
		table.Set(health.StateOf(is == 'u'), false, health.AgentRequest{Slot: uint32(slot), Share: health.WholeShare})
		table.SetMark(health.Serving, uint32(slot), is == 'b')
		table.SetMark(health.Busy, uint32(slot), is == 'b')
	}
	in.Snapshot.Verdicts = table.Verdicts()
	in.Target = func(uint32) control.Target { return control.Target{Verdict: "down", Since: onset(), Reason: "timeout"} }
	b.States = b.States.Clone(len(b.Rules()))
	b.Now = b.Now.Clone(len(b.Rules()))
	for i, r := range b.Rules() {
		state, now, _ := r.Next(&steer.Inputs{LiveProgram: b, Verdicts: in.Snapshot.Verdicts}, nil, onset())
		b.States.Set(i, state)
		b.Now.Set(i, now)
	}
}
