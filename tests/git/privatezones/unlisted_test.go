package privatezones

import (
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// steerBoth adds a name with two nodes and a quick check.
func (f *fleet) steerBoth(name, first, second string) {
	f.Clone.Append(f.ZoneFile, name+" 30 A "+first, name+" 30 A "+second,
		name+`._check TXT "v=check2; type=http; every=1s; rise=2"`, name+`._steer TXT "v=steer2; policy=all; check=`+name+`"`)
}

// awaitVerdict waits until a member's status has a verdict on an address.
func (f *fleet) awaitVerdict(m *harness.Machine, address, verdict string) {
	f.t.Helper()
	var out string
	found := harness.Within(harness.Patience, 300*time.Millisecond, func() bool {
		out, _ = m.Run("status", "--all")
		for line := range strings.Lines(out) {
			if strings.HasPrefix(strings.TrimSpace(line), address+" ") && strings.Contains(line, " "+verdict) {
				return true
			}
		}
		return false
	})
	if !found {
		f.t.Fatalf("%s does not find %s %s:\n%s", m, address, verdict, out)
	}
}

func TestOwnPrivateNodesNeedNoSetting(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	live, dying, hidden := f.Address(1, 1), f.Address(2, 1), f.Address(3, 1)
	f.ServeWeb(live)
	kill := f.ServeWeb(dying)
	f.Clone.Set("probe-allow: []")
	f.steerBoth("intra", live, dying)
	f.steerBoth("walled", live, hidden) // no name server reaches its port
	firewalled := f.Members[2]
	firewalled.Site.IP("route add prohibit " + dying + "/32")
	f.start()
	for _, m := range f.Members {
		f.awaitVerdict(m, dying, "up")
	}
	f.awaitText(firewalled, "as the other name servers report; has never passed from here", "status", "--all")

	t.Log("an address that has never passed keeps its clients, and raises no alarm")
	for _, m := range f.Members {
		f.awaitText(m, "count as live, because they have never passed a probe: "+hidden, "status")
		f.awaitText(m, "has never passed, so it counts as live", "explain", "walled.example.org")
		f.awaitText(m, "All nodes that have ever passed a probe are up", "status", "--short")
	}
	f.AwaitAnswer("walled", live+" "+hidden)

	t.Log("a node that has passed dies")
	kill()
	f.AwaitAnswer("intra", live)

	t.Log("all members restart, and remember that it has passed")
	for _, m := range f.Members {
		m.Stop()
	}
	for _, m := range f.Members {
		m.Launch()
	}
	for _, m := range f.Members {
		m.AwaitStart()
		f.awaitVerdict(m, dying, "down")
	}
	f.AwaitAnswer("intra", live)
	f.AwaitAnswer("walled", live+" "+hidden)
}

func TestOthersCannotHaveUnlistedNodesProbed(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	node := f.Address(1, 1)
	f.ServeWeb(node)
	f.Clone.Set("probe-allow:", "transfer: {allow: [10.0.0.0/8]}")
	f.steerBoth("intra", node, f.Address(2, 1))
	f.start()
	primary := f.Members[0]
	f.awaitVerdict(primary, node, "up")

	newServer := func(number int, settings ...string) *harness.Machine {
		m := f.NewMachine(number)
		m.Write("geodns.yaml", "")
		m.Set(slices.Concat(m.LocalSettings(), []string{`listen: ["` + m.Addr + `:53"]`, `http: ""`, "zones: zones"}, settings)...)
		return m
	}
	secondary := newServer(4, "secondary: [{zone: example.org, primaries: ["+primary.Addr+"]}]")
	secondary.MustShell("mkdir -p zones")
	onlyZones := newServer(5)
	onlyZones.MustShell("git clone -q " + f.Origin + " repository")
	onlyZones.Set("zones: repository/zones", "zone-files: detect")
	for _, m := range []*harness.Machine{secondary, onlyZones} {
		m.Start()
		f.awaitText(m, "not probed: "+node+" is a private address", "status", "--all")
	}
}

func TestNodeOnTheNameServersMachine(t *testing.T) {
	t.Parallel()
	const own = "203.1.114.5" // public, but only inside the member's namespace
	f := newFleet(t, 1)
	m, other := f.Members[0], f.Address(1, 1)
	f.ServeWeb(other)
	m.Site.IP("address add " + own + "/32 dev lo")
	service := m.Site.Listen(own + ":80")
	defer service.Close()
	f.Clone.Set("probe-allow:")
	f.Clone.Append(f.ZoneFile, "intra 30 A "+own, "intra 30 A "+other,
		`port._check TXT "v=check2; type=tcp; port=80; every=1s"`, `intra._steer TXT "v=steer2; check=port"`)
	f.start()
	f.awaitVerdict(m, own, "up")
	service.Close()
	f.AwaitAnswer("intra", other)
}

func TestVersion1DropsABalancerThatHasPassed(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	dying, hidden, behind := f.Address(1, 1), f.Address(2, 1), f.Address(3, 1)
	kill := f.ServeWeb(dying)
	f.ServeWeb(behind)
	f.Clone.Set("probe-allow: [10.0.0.0/8]")
	f.Clone.Append(f.ZoneFile, "lb 30 A "+dying, "lb 30 A "+hidden,
		`a._node TXT "v=node1; addr=`+dying+`; probe=`+behind+`"`, `b._node TXT "v=node1; addr=`+hidden+`; probe=`+behind+`"`,
		`web._check TXT "v=check1; type=http; every=2s; fall=2"`, `lb._steer TXT "v=steer1; policy=failover; order=a,b; check=web"`)
	f.start()
	f.awaitVerdict(f.Members[0], dying, "up")
	kill()
	f.AwaitAnswer("lb", hidden)
}

func TestDeadNodeStaysOutUnderAnotherName(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	m, dying, hidden, live := f.Members[0], f.Address(1, 1), f.Address(2, 1), f.Address(3, 1)
	kill := f.ServeWeb(dying)
	f.ServeWeb(live)
	f.Clone.Set("probe-allow:")
	f.Clone.Append(f.ZoneFile, "db 30 A "+dying, "db 30 A "+hidden, "db 30 A "+live, `db._check TXT "v=check2; type=http; every=1s"`,
		`db._steer TXT "v=steer2; policy=failover; order=`+dying+","+hidden+","+live+`; check=db"`)
	f.start()
	f.awaitVerdict(m, dying, "up")
	f.awaitText(m, "never passed a probe: "+hidden, "status")

	t.Log("the failover skips the node that has never passed")
	kill()
	f.AwaitAnswer("db", live)

	t.Log("a new name with another check does not get the dead node")
	f.steerBoth("api", dying, live)
	f.Push()
	f.Pull()
	f.AwaitAnswer("api", live)
}

func TestStatusBlamesAnUpdateKey(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	node := f.Address(1, 1)
	f.Clone.Set("probe-allow:", "zone: {example.org: {updates: [{key: "+updateKey+"}]}}")
	f.steerBoth("intra", node, f.Address(2, 1))
	f.start()
	f.awaitText(f.Members[0], "an update key may change the records of these nodes, so they are not probed: "+node, "status", "--short")
}
