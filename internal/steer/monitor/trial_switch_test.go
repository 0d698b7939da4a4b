package monitor

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/zone"
	"geodns/internal/geo/place"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// switchingZone has two private nodes, and the checks among which its policies switch.
const switchingZone = `$ORIGIN example.
$TTL 60
@ SOA ns1 hostmaster 1 2 3 4 60
@ NS ns1
ns1 A 192.0.2.53
www A 10.0.0.1
www AAAA fd00::2
shop A 10.0.0.1
shop AAAA fd00::2
app._check TXT "v=check2; type=http; port=8080"
typo._check TXT "v=check2; type=http; port=81"
other._check TXT "v=check2; type=tcp; port=81"
port._check TXT "v=check2; type=tcp; port=80"
`

// use compiles switchingZone with a policy for www, and more records.
func (e *edited) use(checks string, more string) *steer.Program {
	e.t.Helper()
	text := switchingZone + `www._steer TXT "v=steer2; check=` + checks + "\"\n" + more + "\n"
	o := steer.Options{Rankings: steer.NewRankings(func() *place.Table { return nil }), Revisable: true}
	p, problems := steer.Compile(parseZone(e.t, text), o)
	if p == nil {
		e.t.Fatalf("compiling the steering: %v", problems)
	}
	return p
}

// wantOf checks the verdicts of a check on the first and the second node. p must be the bound program.
func (e *edited) wantOf(p *steer.Program, check string, first, second health.State) {
	e.t.Helper()
	synctest.Sleep(time.Minute)
	found := false
	for i, t := range p.Targets {
		if p.Checks[t.Check].Name != check {
			continue
		}
		found = true
		want := second
		if t.Addr.Is4() {
			want = first
		}
		e.want(e.slots[i], want, check+" at "+t.Name())
	}
	if !found {
		e.t.Fatalf("no target has the check %s", check)
	}
}

// publishProgram puts the bound program into the Snapshot, if the monitor has one.
func (e *edited) publishProgram(p *steer.Program) {
	if e.m.o.Hosts == nil {
		return
	}
	s := snapshot.Steered(p)
	s.Steering.Slots = e.slots
	e.m.o.Hosts.served.Store(&snapshot.Snapshot{Zones: snapshot.NewTable().With(snapshot.Change{Put: []*snapshot.Served{s}})})
}

// stop empties the Snapshot, whose slots mean nothing to the next process.
func (e *edited) stop() *edited {
	e.m.o.Hosts.served.Store(snapshot.New())
	return e
}

func (e *edited) switchTo(p *steer.Program) *steer.Program {
	e.bind(p)
	return p
}

func (e *edited) wantTrials(want int) {
	e.t.Helper()
	if got := e.m.Trials(); len(got) != want {
		e.t.Errorf("got the trials %v, want %d", got, want)
	}
}

func TestPolicySwitchesItsCheck(t *testing.T) {
	const up, down = health.Up, health.Down
	const shop = `shop._steer TXT "v=steer2; check=port"`
	killFirst := func(e *edited) {
		e.set(true, netip.MustParseAddr("10.0.0.1"))
		synctest.Sleep(time.Minute)
	}
	for name, play := range map[string]func(*edited){
		"to a typo, to another and back": func(e *edited) {
			e.wantOf(e.switchTo(e.use("typo", "")), "typo", up, up)
			e.wantTrials(1)
			e.wantOf(e.switchTo(e.use("other", "")), "other", up, up)
			e.wantTrials(1)
			e.wantOf(e.switchTo(e.use("http", "")), "http", up, up)
			e.wantTrials(0)
		},
		"a node dies during the trial, and the server restarts": func(e *edited) {
			p := e.switchTo(e.use("typo", ""))
			killFirst(e)
			e.wantOf(p, "typo", down, up)
			next := e.stop().restart(p)
			next.wantOf(p, "typo", down, up)
			next.wantTrials(1)
		},
		"another name keeps the old check": func(e *edited) {
			e.bind(e.use("port", shop))
			e.wantOf(e.switchTo(e.use("other", shop)), "other", up, up)
			e.wantTrials(1)
		},
		"by a revision": func(e *edited) {
			const others = shop + "\nspare A 10.0.0.3\n" + `spare._steer TXT "v=steer2; check=other"`
			was, is := e.switchTo(e.use("port", others)), e.use("other", others)
			c := zone.Diff(was.Zone(), is.Zone())
			z, err := was.Zone().Apply(c)
			if err != nil {
				e.t.Fatal(err)
			}
			revised, problems := was.Revise(z, append(c.Del, c.Add...), steer.Options{Rankings: was.Rankings()})
			if revised == nil {
				e.t.Fatalf("no revision: %v", problems)
			}
			e.slots = e.m.Extend(e.slots, revised, nil)
			synctest.Sleep(time.Minute)
			for _, slot := range e.slots[len(was.Targets):] {
				e.want(slot, up, "the added target")
			}
			e.wantTrials(1)
		},
		"a second check is added": func(e *edited) {
			e.wantOf(e.switchTo(e.use("http,typo", "")), "typo", up, up)
			e.wantTrials(1)
			e.bind(e.use("http", ""))
			e.wantTrials(0)
		},
		"a new name has no previous check": func(e *edited) {
			e.wantOf(e.switchTo(e.use("http", `shop._steer TXT "v=steer2; check=typo"`)), "typo", down, down)
			e.wantTrials(0)
		},
		"through check=none": func(e *edited) {
			e.bind(e.use("none", ""))
			e.wantOf(e.switchTo(e.use("typo", "")), "typo", down, down)
		},
		"a dead node stays down": func(e *edited) {
			killFirst(e)
			e.wantOf(e.switchTo(e.use("app", "")), "app", down, up)
			e.wantTrials(0)
		},
		"a dead node stays down, in two steps": func(e *edited) {
			killFirst(e)
			e.bind(e.use("http,app", ""))
			e.wantOf(e.switchTo(e.use("app", "")), "app", down, up)
		},
		"all nodes stay down, after an edit while stopped": func(e *edited) {
			e.set(true, netip.MustParseAddr("fd00::2"))
			killFirst(e)
			p := e.use("app", "")
			e.stop().restart(p).wantOf(p, "app", down, down)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := &edited{bench: run(t, egress.New(nil).MayProbe, wrongServiceOn81)}
				e.bind(e.use("http", ""))
				play(e)
			})
		})
	}
}

// wrongServiceOn81 makes the nodes the operator's own, and lets them reply with an error on port 81.
func wrongServiceOn81(b *bench, o *options) {
	o.unlisted = netip.Addr.IsPrivate
	o.Hosts = NewHosts(snapshot.NewCurrent(), netip.AddrPort{})
	o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
		if c.Port == 81 {
			return probe.Result{Reason: "wrong reply", Connected: true}
		}
		return b.probe(ctx, k, c)
	}
}
