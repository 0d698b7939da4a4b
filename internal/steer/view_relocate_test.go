package steer_test

import (
	"net/netip"
	"runtime"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// Programs compiled before, during and after SetTable choose like those compiled with the new table.
func TestSetTableEqualsCompile(t *testing.T) {
	random := suite.Rand(t, 2)
	k := noWorld(t)
	list := []*near{newNear(t, nil, k, 20)}
	for step := range 4 {
		table := tableOf(t, t.TempDir(), randomWorld(1+random.IntN(200)))
		k.SetTable(table, func(f func()) {
			f()
			list = append(list, newNear(t, nil, k, 2+step))
		})
		list = append(list, newNear(t, nil, k, 10+step))
		fresh := rankings(table)
		for _, got := range list {
			want := newNear(t, nil, fresh, len(got.at))
			for i := range 200 {
				client, live := randomClient(random, 200), byte(random.IntN(len(got.at)))
				choose := func(n *near) (string, int) {
					n.judge(func(a netip.Addr, _ string) health.State {
						if i%2 == 0 && a.Is4() && a.As4()[1] != live {
							return health.Down
						}
						return health.Up
					})
					return n.choose(n.rule(t, "www", wire.TypeA), client, nil)
				}
				site, scope := choose(got)
				if wantSite, wantScope := choose(want); site != wantSite || scope != wantScope {
					t.Fatalf("step %d, %d sites: %v gets %s/%d, want %s/%d", step, len(got.at), client, site, scope, wantSite, wantScope)
				}
			}
		}
	}
}

func TestSetTableIgnoresZoneCount(t *testing.T) {
	cost := func(zones int) float64 {
		k := noWorld(t)
		var programs []*steer.Program
		for range zones {
			programs = append(programs, newNear(t, nil, k, 2).program)
		}
		defer runtime.KeepAlive(programs)
		return testing.AllocsPerRun(5, func() { k.SetTable(k.Table(), func(f func()) { f() }) })
	}
	if one, many := cost(1), cost(100); many > 2*one {
		t.Errorf("%v allocations with 100 zones, %v with one", many, one)
	}
}
