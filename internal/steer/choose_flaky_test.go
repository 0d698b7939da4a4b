package steer_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// zoneAddrs returns the addresses of www, whichever type is steered.
func (c *cluster) zoneAddrs() []netip.Addr {
	node, _ := c.zone.Find(slices.Concat(relative("www"), c.zone.Apex()))
	return node.Addresses()
}

// halfFail sets the verdicts of eightNodes from one letter for each node: up, flaky or down.
func (c *cluster) halfFail(t *testing.T, letters string) {
	c.down()
	addrs := c.zoneAddrs()
	var table health.Table
	for local, target := range c.program.Targets {
		slot, letter := c.moment.Slots[local], letters[slices.Index(addrs, target.Addr)]
		state := health.Up
		if letter == 'd' {
			state = health.Down
		}
		table.Set(state, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
		table.SetMark(health.Flaky, slot, letter == 'f')
	}
	c.moment.Verdicts = table.Verdicts()
}

// marked returns an x for each node of eightNodes that is in the answer, and a dot for the others.
func (c *cluster) marked(t *testing.T, typ wire.Type) string {
	r := c.rule(t, "www", typ)
	c.ask(netip.MustParseAddr("10.0.0.1"), 1)
	res := c.chooser.Address(&c.moment, r, steer.V4, nil)
	if typ == wire.TypeMX {
		res = c.chooser.FilterHosts(&c.moment, r, nil)
	}
	if !res.Stage.IsLive() {
		return res.Stage.String()
	}
	marks := []byte("........")
	for _, i := range res.Pick {
		marks[i] = 'x'
	}
	if res.Pick == nil {
		return strings.Repeat("x", len(marks))
	}
	return string(marks)
}

// The first four nodes are in London, which is the client's site.
func TestFlakyNodeIsLeftOutOnlyForBetterOnes(t *testing.T) {
	const nearest, failover = "policy=nearest; default=lon", "policy=failover; order=lon,nyc"
	for _, c := range []struct{ tags, nodes, want string }{
		{"empty=none", "fuuuuuuu", ".xxxxxxx"},
		{"empty=none", "ffffffff", "xxxxxxxx"},
		{"empty=203.0.113.9", "fddddddd", "x......."},
		{"type=MX", "ffffuuuf", "....xxx."},
		{"type=MX; backup=delivers; empty=none", "ffdddddd", "xx......"},
		{nearest, "fuuuuuuu", ".xxx...."},
		{nearest, "ffffuuuu", "....xxxx"},
		{nearest, "ffffffff", "xxxx...."},
		{nearest + "; floor=2", "ffuuuuuu", "..xx...."},
		{nearest + "; floor=2", "fffuuuuu", "xxxx...."},
		{nearest + "; floor=2", "ffffuuuu", "....xxxx"},
		{nearest + "; floor=2", "ffffuddd", "xxxx...."},
		{nearest + "; floor=3", "fudduddd", "xx......"},
		{failover, "fuuuuuuu", ".xxx...."},
		{failover, "ffffuuuu", "....xxxx"},
		{failover, "ffffffff", "xxxx...."},
		{failover + "; floor=2", "fffuuuuu", "xxxx...."},
	} {
		cluster := serve(t, eightNodes()+`www._steer TXT "v=steer2; check=web; `+c.tags+`"`, noWorld(t))
		cluster.halfFail(t, c.nodes)
		typ := wire.TypeA
		if strings.Contains(c.tags, "MX") {
			typ = wire.TypeMX
		}
		if got := cluster.marked(t, typ); got != c.want {
			t.Errorf("%s with the nodes %s: got %s, want %s", c.tags, c.nodes, got, c.want)
		}
	}
}

// A flaky step counts as down while another is steady, and failback= then applies as after an outage.
func TestFailoverLeavesFlakyStep(t *testing.T) {
	const london, newYork = "xxxx....", "....xxxx"
	for failback, last := range map[string]string{"auto": london, "10m": newYork, "manual": newYork} {
		c := serve(t, eightNodes()+`www._steer TXT "v=steer2; check=web; policy=failover; order=lon,nyc; failback=`+failback+`"`, noWorld(t))
		var remembered []*steer.RuleState
		now := time.Unix(1_700_000_000, 0)
		for _, step := range []struct{ nodes, want string }{
			{"uuuuuuuu", london}, {"ffffffff", london}, {"ffffuuuu", newYork}, {"ffffffff", last}, {"uuuuuuuu", last},
		} {
			c.halfFail(t, step.nodes)
			for range 2 {
				now = now.Add(time.Minute)
				remembered, _ = c.follow(c.program.Inherit(remembered), now)
			}
			if got := c.marked(t, wire.TypeA); got != step.want {
				t.Fatalf("failback=%s with the nodes %s: got %s, want %s", failback, step.nodes, got, step.want)
			}
		}
	}
}
