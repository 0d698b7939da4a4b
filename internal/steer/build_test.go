package steer_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
)

// fataler is what *testing.T, *testing.B and *rapid.T have in common.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

const top = "$ORIGIN example.\n$TTL 300\n@ SOA ns1 hostmaster 1 2 3 4 60\n@ NS ns1\nns1 A 192.0.2.53\n"

// zoneOf compiles the text of a master file, for the origin example.
func zoneOf(t fataler, text string) *zone.Zone {
	t.Helper()
	b := zone.NewBuilder()
	fail := func(f zonefile.Finding) {
		if f.Severity == zonefile.Error {
			t.Fatalf("parsing the zone: %s\n%s", f, text)
		}
	}
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil && !p.Warning {
			return p
		}
		return nil
	}, fail)
	if err != nil {
		t.Fatalf("reading the zone: %v\n%s", err, text)
	}
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("building the zone: %v\n%s", problems, text)
	}
	return z
}

// tableOf builds a location table from a networks file.
func tableOf(t fataler, dir, csv string) *geo.Table {
	t.Helper()
	file := filepath.Join(dir, "networks.csv")
	if err := os.WriteFile(file, []byte(csv), 0o600); err != nil {
		t.Fatalf("writing the networks file: %v", err)
	}
	table, err := geo.Load(geo.Options{Networks: file})
	if err != nil {
		t.Fatalf("loading the networks file: %v\n%s", err, csv)
	}
	return table
}

func rankings(table *geo.Table) *steer.Rankings {
	return steer.NewRankings(func() *geo.Table { return table })
}

// noWorld returns rankings without geolocation data.
func noWorld(t fataler) *steer.Rankings {
	t.Helper()
	table, err := geo.Load(geo.Options{})
	if err != nil {
		t.Fatalf("loading an empty location table: %v", err)
	}
	return rankings(table)
}

// cluster is a zone with its compiled steering and query state.
type cluster struct {
	zone    *zone.Zone
	program *steer.Program
	chooser *steer.Chooser
	moment  steer.Inputs
}

// serve compiles a zone and fails the test on error.
func serve(t fataler, text string, k *steer.Rankings) *cluster {
	t.Helper()
	z := zoneOf(t, text)
	p, problems := steer.Compile(z, steer.Options{Rankings: k})
	if p == nil {
		t.Fatalf("compiling the steering: %v\n%s", problems, text)
	}
	return &cluster{z, p, steer.NewChooser(), *p.AllUp()}
}

// relative converts a name below the apex to relative wire form; "" is the apex.
func relative(name string) (out []byte) {
	if name == "" {
		return nil
	}
	for label := range strings.SplitSeq(name, ".") {
		out = append(append(out, byte(len(label))), label...)
	}
	return out
}

func (c *cluster) rule(t fataler, name string, typ wire.Type) *steer.Rule {
	t.Helper()
	r := c.program.Find(c.zone.Hash(relative(name)), relative(name), typ)
	if r == nil {
		t.Fatalf("%s has no policy for the type %d", name, typ)
	}
	return r
}

// records returns the packed records of a name.
func (c *cluster) records(t fataler, name string, typ wire.Type) []byte {
	t.Helper()
	n, ok := c.zone.Find(append(relative(name), c.zone.Apex()...))
	if !ok {
		t.Fatalf("name %s not found in the zone", name)
	}
	s, _ := n.Set(typ)
	return s.Records
}

// data lists packed records.
func data(records []byte) (out [][]byte) {
	for {
		d, rest, ok := wire.NextRecord(records)
		if !ok {
			return out
		}
		out, records = append(out, d), rest
	}
}

func (c *cluster) addrs(t fataler, name string, f steer.Family) (out []netip.Addr) {
	t.Helper()
	for _, d := range data(c.records(t, name, typeOf(f))) {
		a, _ := netip.AddrFromSlice(d)
		out = append(out, a)
	}
	return out
}

func typeOf(f steer.Family) wire.Type {
	if f == steer.V6 {
		return wire.TypeAAAA
	}
	return wire.TypeA
}

// withAgents returns v with the requests of some agents.
func (c *cluster) withAgents(v *health.Verdicts, requests []health.AgentRequest) *health.Verdicts {
	var table health.Table
	for _, slot := range c.moment.Slots {
		table.Set(v.State(slot), v.Troubled(slot), health.AgentRequest{Slot: slot, Share: health.WholeShare})
	}
	for _, a := range requests {
		table.Set(v.State(a.Slot), v.Troubled(a.Slot), a)
	}
	return table.Verdicts()
}

// reach marks the targets that some name server reaches although they are down.
func (c *cluster) reach(reached func(a netip.Addr, check string) bool) {
	var table health.Table
	v := c.moment.Verdicts
	for i, slot := range c.moment.Slots {
		target := c.program.Targets[i]
		table.Set(v.State(slot), v.Troubled(slot), health.AgentRequest{Slot: slot, Drain: v.Drained(slot), Share: v.Share(slot)})
		table.SetMark(health.Reached, slot, reached(addrOf(target), c.program.Checks[target.Check].Name))
	}
	c.moment.Verdicts = table.Verdicts()
}

// judge gives each target its own slot and a verdict.
func (c *cluster) judge(verdict func(a netip.Addr, check string) health.State) {
	states := make([]health.State, len(c.program.Targets)+1)
	b := *c.moment.LiveProgram
	b.Slots = make([]uint32, len(c.program.Targets))
	for i, target := range c.program.Targets {
		// Reverse the order, to catch confusion between local and global slots.
		slot := len(states) - 1 - i
		b.Slots[i], states[slot] = uint32(slot), verdict(addrOf(target), c.program.Checks[target.Check].Name)
	}
	c.moment.LiveProgram, c.moment.Verdicts = &b, healthtest.Verdicts(states, nil)
}

// down marks the given addresses down and all others up.
func (c *cluster) down(addrs ...string) {
	c.judge(func(a netip.Addr, _ string) health.State {
		for _, d := range addrs {
			if a.String() == d {
				return health.Down
			}
		}
		return health.Up
	})
}

// drain drains sites and nodes by command.
func (c *cluster) drain(drained func(name string, node bool) bool) {
	b := *c.moment.LiveProgram
	p := c.program
	b.Drained = make([]uint64, (len(p.Nodes)+len(p.Sites)+63)/64)
	set := func(unit uint32) { b.Drained[unit/64] |= 1 << (unit % 64) }
	for i, n := range p.Nodes {
		if drained(n.Name, true) {
			set(p.NodeUnit(i))
		}
	}
	for i, s := range p.Sites {
		if drained(s.Name, false) {
			set(p.SiteUnit(i))
		}
	}
	c.moment.LiveProgram = &b
}

func clientOf(a netip.Addr) steer.Client {
	if a.Is4() {
		b := a.As4()
		return steer.Client{V4: true, Lo: uint64(b[0])<<24 | uint64(b[1])<<16 | uint64(b[2])<<8 | uint64(b[3])}
	}
	b := a.As16()
	c := steer.Client{}
	for i := range 8 {
		c.Hi, c.Lo = c.Hi<<8|uint64(b[i]), c.Lo<<8|uint64(b[8+i])
	}
	return c
}

// picked returns the chosen addresses in answer order.
func picked(addrs []netip.Addr, res steer.Result) (out []netip.Addr) {
	if !res.Stage.HasOwnRecords() {
		return nil
	}
	if res.Pick == nil {
		return append(append(out, addrs[res.First:]...), addrs[:res.First]...)
	}
	for _, i := range res.Pick {
		out = append(out, addrs[i])
	}
	return out
}

// pool returns zone text for a name with n addresses, starting at 192.0.2.1.
func pool(name string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "%s A 192.0.2.%d\n", name, i+1)
	}
	return b.String()
}

// orCheckNone adds check=none to the tags of a policy that names no check.
func orCheckNone(tags string) string {
	if strings.Contains(tags, "check=") {
		return tags
	}
	return tags + "; check=none"
}
