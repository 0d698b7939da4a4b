//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/tests/bench/everyday"
)

// bench holds what all runs share.
type bench struct {
	options
	dir       string
	client    *place
	serverCPU int
	lanes     []*lane            // reused by each group
	samples   map[string]*sample // by workload
}

// entrant is a running server, and the means to ask it.
type entrant struct {
	*result
	*process
	lane    *lane
	queries [][]byte
}

// compare starts a group's servers, overloads them in turns, and stops them.
func (b *bench) compare(ctx context.Context, group []*result) error {
	var entrants []*entrant
	for i, r := range group {
		l, err := b.lane(i)
		if err != nil {
			return err
		}
		p, err := b.start(l.server, r.server, r.workload)
		if err != nil {
			return err
		}
		defer p.stop()
		e := &entrant{r, p, l, frames(r.workload)}
		if err := b.prepare(ctx, e); err != nil {
			return cmp.Or(ctx.Err(), e.failed(err))
		}
		entrants = append(entrants, e)
	}
	for range b.rounds {
		for _, e := range entrants {
			if err := cmp.Or(ctx.Err(), b.takeTurn(ctx, e)); err != nil {
				return cmp.Or(ctx.Err(), e.failed(err))
			}
		}
		slices.Reverse(entrants) // so that no server always goes first
	}
	if comparesCPU(group[0].workload) {
		return nil
	}
	for _, e := range entrants {
		e.delay = median(b.load(e, b.rate, sustained, turn).delays)
		e.mib = e.memory()
	}
	return nil
}

func (e *entrant) failed(err error) error {
	return fmt.Errorf("%s, %s: %w; its log:\n%s", e.server, e.workload, err, e.log())
}

// prepare waits until a server is ready, and checks its answers.
func (b *bench) prepare(ctx context.Context, e *entrant) error {
	e.lane.generator.names = drawnNames(e.workload)
	e.lane.generator.burst = burst
	if e.workload == single {
		e.lane.generator.burst = 1
	}
	ready := func() bool {
		return b.load(e, 1000, 0, 50*time.Millisecond).positive > 0 && (e.server != geodnsXDP || strings.Contains(e.log(), "xdp-started"))
	}
	for end := time.Now().Add(patience); !ready(); {
		if ctx.Err() != nil || e.exited() || time.Now().After(end) || strings.Contains(e.log(), "xdp-unavailable") {
			return errors.New("the server did not start")
		}
	}
	e.settle(ctx)
	// Knot pins itself to CPU 0 when it starts.
	if err := e.pin(b.serverCPU); err != nil {
		return err
	}
	return b.check(e)
}

func (b *bench) takeTurn(ctx context.Context, e *entrant) error {
	if overStream(e.workload) {
		return b.askOverStream(ctx, e)
	}
	if e.workload == single {
		return b.askSingly(e)
	}
	return b.overload(e)
}

// askSingly gives a server one turn at an everyday rate.
func (b *bench) askSingly(e *entrant) error {
	before := e.cpuTime()
	t := b.load(e, everyday.Rate, 0, time.Second)
	if t.positive < t.sent*8/10 {
		return fmt.Errorf("only %d of %d queries got a complete answer", t.positive, t.sent)
	}
	e.rates = append(e.rates, float64(t.responses)/(e.cpuTime()-before).Seconds())
	return nil
}

// overload gives a server one turn over UDP.
func (b *bench) overload(e *entrant) error {
	t := b.load(e, b.rate, warmUp, turn)
	// Errors and truncated responses are cheaper than answers.
	if t.positive < t.responses*9/10 || t.responses == 0 {
		return fmt.Errorf("only %d of %d responses had a complete answer", t.positive, t.responses)
	}
	e.rates = append(e.rates, float64(t.responses)/turn.Seconds())
	if t.responses < t.sent*97/100 {
		e.saturated++
	}
	return nil
}

func (b *bench) load(e *entrant, rate int, uncounted, counted time.Duration) (t tally) {
	_ = b.client.do(func() error {
		e.lane.generator.run(e.queries, rate, uncounted)
		t = e.lane.generator.run(e.queries, rate, counted)
		return nil
	})
	return t
}
