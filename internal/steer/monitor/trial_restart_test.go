package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// restart returns the next process, which starts with what e has saved, and with a program.
func (e *edited) restart(p *steer.Program) *edited {
	next := &edited{bench: e.bench.successor()}
	saved := e.m.Export()
	for i := range saved {
		saved[i].Key = saved[i].stored()
	}
	next.m.Restore(saved)
	next.m.RestoreTrials(e.m.ExportTrials())
	next.slots = next.m.Bind(p, nil)
	go next.m.Run(e.t.Context())
	next.serve()
	synctest.Sleep(10 * time.Second)
	return next
}

// successor returns a bench for the same nodes, whose monitor does not run yet.
func (b *bench) successor() *bench {
	o := b.m.o
	o.Changed = func() {}
	return &bench{t: b.t, m: New(o)}
}

// withCheck adds a check under another name to a program, for the same two nodes.
func withCheck(t *testing.T, p *steer.Program, name, check string) *steer.Program {
	added := program(t, check).Checks[0]
	added.Name = name
	p.Checks = append(p.Checks, added)
	for _, n := range []int{1, 2} {
		p.Targets = append(p.Targets, steer.Target{Addr: addr(n), Check: len(p.Checks) - 1, Own: true})
	}
	return p
}

// forName makes a program's check send a steered name.
func forName(p *steer.Program, name string) *steer.Program {
	k := &p.Checks[0]
	k.Check = k.Overridden(k.Name, name)
	k.For = name
	return p
}

func TestTrialSurvivesRestarts(t *testing.T) {
	const up, down = health.Up, health.Down
	const (
		page     = "v=check2; type=http; every=1s; rise=2"
		pageTypo = page + "; port=81"
	)
	both := func(e *edited, check string) *steer.Program { return program(e.t, check, addr(1), addr(2)) }
	for name, play := range map[string]func(*edited){
		"a second typo, and two restarts": func(e *edited) {
			e.edit(onPort("81"))
			e.edit(onPort("83"))
			e = e.restart(both(e, onPort("83"))).restart(both(e, onPort("84")))
			e.expect("after the restarts", up, up, "port=84, was port=80")
			e.restart(both(e, webCheck)).expect("after the undo", up, up, "")
		},
		"two checks of one node": func(e *edited) {
			e.bind(withCheck(e.t, both(e, webCheck), "banner", webCheck+"; expect=hello"))
			typos := withCheck(e.t, both(e, onPort("81")), "banner", onPort("81")+"; expect=hello")
			whileStopped := e.restart(typos)
			e.bind(typos)
			for _, next := range []*edited{whileStopped, e.restart(typos)} {
				next.expect("after the restart", up, up, "web in example. (port=81, was port=80)")
				next.want(next.slots[2], up, "the second check")
			}
		},
		"another check equals the previous one": func(e *edited) {
			e.bind(withCheck(e.t, both(e, webCheck), "twin", webCheck))
			typo := withCheck(e.t, both(e, onPort("81")), "twin", webCheck)
			e.bind(typo)
			e.expect("before the restart", up, up, "port=81")
			e.restart(typo).expect("after the restart", up, up, "port=81")
		},
		"two checks get the same typo, and one is undone": func(e *edited) {
			e.bind(withCheck(e.t, both(e, webCheck), "twin", webCheck))
			e.bind(withCheck(e.t, both(e, onPort("81")), "twin", onPort("81")))
			typo := withCheck(e.t, both(e, onPort("81")), "twin", webCheck)
			e.bind(typo)
			for _, next := range []*edited{e, e.restart(typo)} {
				next.expect("after the undo", up, up, "edited check web")
			}
		},
		"the check is renamed": func(e *edited) {
			e.edit(onPort("81"))
			e.restart(renamed(both(e, onPort("81")))).expect("renamed while stopped", up, up, "check web2 in")
			e.bind(renamed(both(e, onPort("81"))))
			e.expect("renamed", up, up, "check web2 in")
			e.restart(renamed(both(e, onPort("81")))).expect("renamed, and restarted", up, up, "check web2 in")
		},
		"all nodes are down": func(e *edited) {
			e.edit(onPort("81"))
			e.set(true, addr(1), addr(2))
			synctest.Sleep(10 * time.Second)
			next := e.restart(both(e, onPort("81")))
			next.expect("after the restart", down, down, "")
			e.set(false, addr(1), addr(2))
			synctest.Sleep(10 * time.Second)
			next.expect("after the repair", up, up, "port=81")
		},
		"host= is removed": func(e *edited) {
			e.edit(page + "; host=origin.example")
			typo := forName(both(e, pageTypo), "www.example")
			e.bind(typo)
			e.restart(typo).expect("after the restart", up, up, "port=81")
		},
		"a node is added while the server is stopped": func(e *edited) {
			e.edit(onPort("81"))
			next := e.restart(program(e.t, onPort("81"), addr(1), addr(2), addr(3)))
			next.want(next.slots[2], up, "the new node")
		},
		"a name is added": func(e *edited) {
			e.bind(forName(both(e, page), "www.example"))
			e.bind(forName(both(e, pageTypo), "www.example"))
			slots := e.m.Bind(forName(both(e, pageTypo), "shop.example"), nil)
			synctest.Sleep(10 * time.Second)
			e.want(slots[0], up, "the new name")
			previous := forName(both(e, page), "shop.example").Checks[0].String()
			if e.count(Key{Addr: addr(1), Check: previous}) == 0 {
				e.t.Errorf("no probe had the check %q", previous)
			}
		},
		"a check of a status file": func(e *edited) {
			ofNode := func(entry string) *steer.Program {
				p := both(e, "v=check2; type=file; use="+entry)
				p.Checks[0].Node = "web1"
				return p
			}
			e.bind(ofNode("state"))
			e.bind(ofNode("typo"))
			e.restart(ofNode("typo")).expect("after the restart", up, up, "use=typo")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := &edited{bench: run(t, nil, ports, statusFile)}
				e.edit(webCheck)
				play(e)
			})
		})
	}
}

// statusFile makes the entry "state" report all nodes as up.
func statusFile(_ *bench, o *options) {
	other := o.Probe
	o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
		if c.Use == "state" {
			return probe.Result{OK: true, Reason: "up"}
		}
		return other(ctx, k, c)
	}
}
