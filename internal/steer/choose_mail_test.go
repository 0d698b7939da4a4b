package steer_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// The first four nodes are in London, which is the client's site. A q stands for a node with a full queue.
func TestSendersGetASecondAddress(t *testing.T) {
	const nearest, failover = "policy=nearest; default=lon", "policy=failover; order=lon,nyc"
	for _, c := range []struct{ tags, nodes, want string }{
		{nearest, "qqqquuuu", "xxxxxxxx"},
		{nearest, "qqquuuuu", "xxxx...."},
		{nearest, "qdddquud", "x....xx."},
		{nearest, "qqqqqqqq", "xxxx...."},
		{nearest, "qqqqdddd", "xxxx...."},
		{nearest, "uuuuqqqq", "xxxx...."},
		{nearest + "; empty=203.0.113.9", "qddddddd", "x......."},
		{nearest + "; pick=weighted", "qdddduqq", "x....x.."},
		{failover, "qddduudd", "x...xx.."},
		{failover, "ddddqqqq", "....xxxx"},
		{failover + "; failback=manual", "qqqquuuu", "xxxx...."},
		{failover + "; failover=manual", "qqqquuuu", "xxxx...."},
		{"policy=all", "qqqquuuu", "xxxxxxxx"},
	} {
		cluster := serve(t, eightNodes()+`www._steer TXT "v=steer2; check=web; `+c.tags+`"`, noWorld(t))
		cluster.fillQueues(t, c.nodes)
		if got := cluster.marked(t, wire.TypeA); got != c.want {
			t.Errorf("%s with the nodes %s: got %s, want %s", c.tags, c.nodes, got, c.want)
		}
		r := cluster.rule(t, "www", wire.TypeA)
		none(t, c.tags, func() {
			cluster.ask(netip.AddrFrom4([4]byte{10, 0, 0, 1}), 1)
			cluster.chooser.Address(&cluster.moment, r, steer.V4, nil)
		})
	}
}

// fillQueues is like halfFail, with the letter q.
func (c *cluster) fillQueues(t *testing.T, letters string) {
	c.halfFail(t, letters)
	addrs := c.zoneAddrs()
	var table health.Table
	for local, target := range c.program.Targets {
		slot := c.moment.Slots[local]
		table.Copy(slot, c.moment.Verdicts, slot)
		table.SetMark(health.Deferring, slot, letters[slices.Index(addrs, target.Addr)] == 'q')
	}
	c.moment.Verdicts = table.Verdicts()
}

func TestSendersGetASecondHost(t *testing.T) {
	for nodes, sizes := range map[string][]int{"quuuuuuu": {1, 2}, "qqqqqqqu": {1, 2}, "qqqqqqqq": {1}, "qqdddddd": {1}, "uuuuuuuu": {1}} {
		c := serve(t, eightNodes()+`www._steer TXT "v=steer2; type=MX; check=web; answers=1"`, noWorld(t))
		c.fillQueues(t, nodes)
		r := c.rule(t, "www", wire.TypeMX)
		for n := range 100 {
			answer := c.answerOf(r, n)
			receivers := slices.DeleteFunc(slices.Clone(answer), func(i uint16) bool { return nodes[i] != 'u' })
			if len(receivers) != min(1, strings.Count(nodes, "u")) || !slices.Contains(sizes, len(answer)) {
				t.Fatalf("with the nodes %s: got the hosts %v, want %v hosts, and one that receives mail if there is any", nodes, answer, sizes)
			}
		}
		none(t, nodes, func() { c.answerOf(r, 1) })
	}
}
