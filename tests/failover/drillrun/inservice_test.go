package drillrun

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/thirdparty"
)

const balancedZone = `$TTL 300
@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60
@ NS ns1.example.org.
@ NS ns2.example.org.
lon._site TXT "v=site1; net=%[1]s/32"
nyc._site TXT "v=site1; net=%[2]s/32"
web._check TXT "v=check2; type=tcp; port=80; every=800ms; timeout=800ms; fall=3"
both A %[1]s
both A %[2]s
both._steer TXT "v=steer2; check=web"
first A %[1]s
first A %[2]s
first._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=web"
`

// provided is a fleet with a primary in London, and Knot as an outside secondary. The apex and shop follow names in a subzone.
type provided struct {
	*fleet
	knot       *harness.Machine
	stopLondon func() // stops its web server
}

func startPair(t *testing.T) *provided { return startWithKnot(t, 2) }

func startWithKnot(t *testing.T, members int) *provided {
	f := harness.NewFleetOf(t, target, "example.org", members, "")
	p := &provided{fleet: &fleet{Fleet: f, t: t, lon: f.Web[0], nyc: f.Web[1]}, knot: f.NewMachine(members + 1)}
	p.stopLondon = f.ServeWeb(p.lon)
	p.stopNYC = f.ServeWeb(p.nyc)
	f.Clone.Write("zones/lb.example.org.zone", fmt.Sprintf(balancedZone, p.lon, p.nyc))
	f.Clone.Replace(f.ZoneFile, `www._steer`, `; www._steer`)
	f.Clone.Append(f.ZoneFile, "lb NS ns1", "lb NS ns2", "@ ALIAS both.lb", "shop ALIAS first.lb")
	f.Clone.Set(fmt.Sprintf("zone: {example.org: {alias: in-service, transfer: {allow: [%s], notify: [%[1]s]}}}", p.knot.Addr))
	f.Push()
	f.Install(f.Members...)
	for _, m := range f.Members {
		m.Launch()
	}
	for _, m := range f.Members {
		m.AwaitStart()
	}
	harness.Await(t, "ns1 is promoted", func() bool {
		_, err := f.Members[0].Run("promote")
		return err == nil
	})
	f.AwaitPrimary()
	f.AwaitAnswer("shop", p.lon)
	p.knot.LaunchServer(thirdparty.Knot{Dir: p.knot.Dir, Listen: []string{p.knot.Addr}, Config: fmt.Sprintf(`remote:
  - id: ns1
    address: %s
  - id: ns2
    address: %s
acl:
  - id: members
    address: [%[1]s, %[2]s]
    action: notify
zone:
  - domain: example.org
    master: [ns1, ns2]
    acl: members
    storage: %[3]s
`, f.Members[0].Addr, f.Members[1].Addr, p.knot.Dir)})
	p.knot.AwaitLog("server started")
	p.awaitAtKnot("example.org", p.lon+" "+p.nyc)
	return p
}

func (p *provided) awaitAtKnot(name, want string) {
	p.t.Helper()
	p.awaitAnswer(p.knot, name, want)
}

func (p *provided) awaitAnswer(m *harness.Machine, name, want string) {
	p.t.Helper()
	var err error
	harness.Await(p.t, m.Name+" has the answer", func() bool {
		err = m.Expect(name, want)
		return err == nil
	}, func() string { return fmt.Sprint(err) })
}

// startDrillOn drills London until the drill is stopped or ends itself.
func startDrillOn(m *harness.Machine, flags ...string) (wait func() (string, error)) {
	var text string
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = m.Run(append([]string{"drill", "run", "--lose", "lon", "--for", "5m"}, flags...)...)
		done <- err
	}()
	return func() (string, error) {
		err := <-done
		return text, err
	}
}

func wantLines(t *testing.T, what, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
			t.Errorf("%s printed\n%s\nwant a match for %q", what, text, pattern)
		}
	}
}

var frozenLines = []string{
	`^! example.org. A: frozen at outside secondaries until geodns promote`,
	`^! shop.example.org. A: frozen at outside secondaries until geodns promote`,
}

func TestDrillFailsIfAnAliasWouldFreeze(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	primary := p.Members[0]
	for _, m := range p.Members {
		text, _ := m.Run("drill", "plan", "--lose", "lon")
		wantLines(t, "the plan on "+m.Name, text, frozenLines...)
	}

	wait := startDrillOn(p.Members[1], "--fleet")
	p.awaitAtKnot("example.org", p.nyc)
	p.awaitAtKnot("shop.example.org", p.nyc)
	p.AwaitAnswer("shop", p.nyc)
	primary.MustRun("drill", "stop")
	text, err := wait()
	if err == nil {
		t.Errorf("the drill passed, want exit code 1:\n%s", text)
	}
	wantLines(t, "the drill", text, frozenLines...)
	wantLines(t, "the drill", text, `^example.org. +A +\d+ms `, `^shop.example.org. +A +\d+ms `)
	p.awaitAtKnot("example.org", p.lon+" "+p.nyc)
}

func TestDrillOnThePrimaryMovesOutsideSecondaries(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	wait := startDrillOn(p.Members[0])
	p.awaitAtKnot("example.org", p.nyc)
	p.awaitAtKnot("shop.example.org", p.nyc)
	p.stopNYC()
	p.awaitAtKnot("example.org", p.lon)
	p.awaitAtKnot("shop.example.org", p.lon)
	text, _ := wait()
	opening, _, _ := strings.Cut(text, "elapsed")
	wantLines(t, "before its progress, the drill", opening, `also moves the clients of example.org., shop.example.org. at all secondaries`)
	wantLines(t, "the drill", text, `^the drill ended itself`, `left out 1 other name server, but moved example.org., shop.example.org. there too`)
}

func TestDrillPassesIfAPrimaryRemains(t *testing.T) {
	suite.Timings.Only(t)
	drillLondon := func(t *testing.T, m *harness.Machine) {
		text := m.MustRun("drill", "run", "--fleet", "--lose", "lon", "--for", "15s")
		wantLines(t, "the drill", text, `^example.org. .* in time$`, `^shop.example.org. .* in time$`, `recovered\n\z`)
	}
	t.Run("primary elsewhere", func(t *testing.T) {
		p := startPair(t)
		p.Members[1].MustRun("promote")
		p.AwaitPrimary()
		drillLondon(t, p.Members[0])
	})
	t.Run("takeover", func(t *testing.T) {
		p := startWithKnot(t, 3)
		drillLondon(t, p.AwaitProtected())
	})
}

func TestRealOutageFreezesAnAlias(t *testing.T) {
	suite.Extra.Only(t)
	t.Parallel()
	p := startPair(t)
	p.awaitAtKnot("shop.example.org", p.lon)
	p.Members[0].Kill()
	p.stopLondon()
	p.AwaitAnswer("both.lb", p.nyc)
	survivor := p.Members[1]
	p.awaitAnswer(survivor, "example.org", p.nyc)
	survivor.MustRun("failback", "first.lb.example.org", "--to", "nyc", "--local")
	p.AwaitAnswer("first.lb", p.nyc)
	p.awaitAnswer(survivor, "shop.example.org", p.nyc) // geodns needs no primary for that
	if err := errors.Join(p.knot.Expect("shop.example.org", p.lon), p.knot.Expect("example.org", p.lon+" "+p.nyc)); err != nil {
		t.Errorf("the names are not frozen as the plan says: %v", err)
	}
	survivor.MustRun("promote", "--force")
	p.awaitAtKnot("shop.example.org", p.nyc)
	p.awaitAtKnot("example.org", p.nyc)
}
