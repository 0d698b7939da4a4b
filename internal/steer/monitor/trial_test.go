package monitor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// ports makes all nodes listen on port 80, and only the second on port 82.
func ports(b *bench, o *options) {
	o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
		if c.Port == 80 || c.Port == 82 && k.Addr == addr(2) {
			return b.probe(ctx, k, c)
		}
		return probe.Result{Reason: "connection refused"}
	}
}

func onPort(port string) string { return strings.Replace(webCheck, "80", port, 1) }

// edited is a zone with two nodes and one check.
type edited struct {
	*bench
	slots []uint32
}

func (e *edited) edit(check string) { e.bind(program(e.t, check, addr(1), addr(2))) }

func (e *edited) bind(p *steer.Program) {
	old := e.slots
	e.slots = e.m.Bind(p, nil)
	e.publishProgram(p)
	e.m.Unbind(old)
	e.serve()
	synctest.Sleep(10 * time.Second)
}

// expect checks both verdicts, and the text of the trial; "" means that none is reported.
func (e *edited) expect(when string, first, second health.State, trial string) {
	e.t.Helper()
	e.want(e.slots[0], first, when)
	e.want(e.slots[1], second, when)
	got := ""
	for _, tr := range e.m.Trials() {
		got += tr.Problem().Text
	}
	if !strings.Contains(got, trial) || trial == "" && got != "" {
		e.t.Errorf("%s: reported %q, want %q", when, got, trial)
	}
}

func TestTrial(t *testing.T) {
	const up, down = health.Up, health.Down
	for name, play := range map[string]func(*edited){
		"lasts": func(e *edited) {
			e.edit(onPort("81"))
			synctest.Sleep(time.Hour)
			e.expect("after an hour", up, up, "(port=81, was port=80): 192.0.2.1: connection refused; the edit is not in force")
			if _, outcome := e.m.LastProbe(e.slots[0]); outcome != health.Passed || !e.m.Verdicts().Quiet() {
				e.t.Errorf("failovers or TTLs see the failures: outcome %v", outcome)
			}
			e.edit(onPort("82"))
			e.expect("after the correction", down, up, "")
		},
		"all nodes are replaced": func(e *edited) {
			e.edit(onPort("81"))
			e.bind(program(e.t, onPort("81"), addr(3), addr(4)))
			e.expect("with the new nodes", up, up, "port=81, was port=80")
		},
		"an update adds a node": func(e *edited) {
			e.edit(onPort("81"))
			e.slots = e.m.Extend(e.slots, program(e.t, onPort("81"), addr(1), addr(2), addr(3)), nil)
			synctest.Sleep(10 * time.Second)
			e.want(e.slots[2], up, "the new node")
		},
		"second edit and undo": func(e *edited) {
			e.edit(onPort("81"))
			e.edit("v=check2; type=http; port=83; path=/secret; every=1h; fall=1")
			e.expect("after the second edit", up, up, "path=..., was type=tcp port=80")
			e.edit(webCheck)
			e.expect("after the undo", up, up, "")
			if n := e.m.Stats().Down; n > 0 || len(e.m.trials.byCheck) > 0 {
				e.t.Errorf("%d nodes went down and %d trials are left, want none", n, len(e.m.trials.byCheck))
			}
		},
		"a node dies and returns": func(e *edited) {
			e.edit("v=check2; type=tcp; port=81; every=1h; fall=50")
			e.set(true, addr(1))
			synctest.Sleep(4 * time.Second)
			e.expect("after the death", down, up, "port=81")
			e.set(false, addr(1))
			synctest.Sleep(4 * time.Second)
			e.expect("after the return", up, up, "port=81")
		},
		"one node passes": func(e *edited) {
			e.edit(onPort("82"))
			e.expect("after the edit", down, up, "")
		},
		"a node passes that another zone probed first": func(e *edited) {
			other := program(e.t, onPort("82"), addr(2))
			other.Checks[0].Zone = "other.example."
			e.m.Bind(other, nil)
			e.edit(onPort("82"))
			e.expect("after the edit", down, up, "")
		},
		"all die at the edit": func(e *edited) {
			e.set(true, addr(1), addr(2))
			e.edit(onPort("82"))
			e.expect("after the edit", down, down, "")
		},
		"writers": func(e *edited) {
			e.edit("v=check2; type=mysql; use=db; role=writable; every=1s; port=80")
			e.edit("v=check2; type=mysql; use=db; role=writable; every=1s; port=81")
			e.expect("after the edit", down, down, "")
		},
		"a variant is not an edit": func(e *edited) {
			p := program(e.t, webCheck, addr(1))
			p.Checks = append(p.Checks, program(e.t, onPort("81")).Checks...)
			p.Targets = append(p.Targets, steer.Target{Addr: addr(1), Check: 1, Own: true})
			e.slots = e.m.Bind(p, nil)
			synctest.Sleep(10 * time.Second)
			e.expect("with both", up, down, "")
		},
		"restart": func(e *edited) {
			store := map[Key]SavedVerdict{}
			saved := e.m.Export()
			e.edit(onPort("81"))
			for _, v := range append(saved, e.m.ExportChanged()...) {
				store[v.Key] = v
			}
			for when, list := range map[string][]SavedVerdict{
				"edited while stopped": saved, "amended store": slices.Collect(maps.Values(store)), "rewritten store": e.m.Export(),
			} {
				next := edited{bench: &bench{t: e.t, asked: map[Key]int{}}}
				o := options{Options: e.m.o}
				o.Changed = func() {}
				ports(next.bench, &o)
				next.m = o.monitor()
				next.m.Restore(list)
				next.slots = next.m.Bind(program(e.t, onPort("81"), addr(1), addr(2)), nil)
				go next.m.Run(e.t.Context())
				synctest.Sleep(10 * time.Second)
				next.expect(when, up, up, "port=81, was port=80")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := &edited{bench: run(t, nil, ports)}
				e.edit(webCheck)
				play(e)
			})
		})
	}
}
