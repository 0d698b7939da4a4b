package rrl_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"geodns/internal/server/rrl"
)

const (
	tick = time.Millisecond
	// busy and quiet are rates of innocent responses, which two workers share.
	busy  = 30_000
	quiet = 2_000
	// begin is when all workers know how busy they are.
	begin = 3 * time.Second
)

// client receives similar responses, which are also counted exactly.
type client struct {
	key   uint64
	limit int
	// load returns the client's rate at a time, as a multiple of its limit.
	load func(at time.Duration) float64

	due       float64       // responses not yet sent
	debt      time.Duration // by exact accounting
	sent      int
	got, want outcome
}

type outcome struct {
	limited int
	cut     time.Duration // when the first response was limited
}

func (o *outcome) count(limited bool, at time.Duration) {
	if !limited {
		return
	}
	if o.limited == 0 {
		o.cut = at
	}
	o.limited++
}

func between(from, until time.Duration, load float64) func(time.Duration) float64 {
	return func(at time.Duration) float64 {
		if at < from || at >= until {
			return 0
		}
		return load
	}
}

// simulate sends the clients' responses through three workers, of which two also have the innocent
// traffic. It returns the share of the innocent responses that were charged after begin. The seeds
// are fixed, because a flood is noticed in time only with a high probability.
func simulate(t *testing.T, innocent int, length time.Duration, clients []*client) (share float64) {
	t.Helper()
	r := rand.New(rand.NewPCG(1, uint64(len(clients))))
	table := rrl.New()
	var workers [3]rrl.Sampler
	for i := range workers {
		workers[i].Init(table, [32]byte{byte(i), byte(r.Uint32())})
	}
	for _, c := range clients {
		c.key = r.Uint64()
	}
	var sent, charged float64
	for at := time.Duration(0); at < length; at += tick {
		now := int64(1e18 + at)
		for i := range innocent / int(time.Second/tick) {
			key := r.Uint64()
			exact := workers[i%2].MustCharge(key, rrl.Cost(2000), now)
			if exact {
				table.Charge(key, rrl.Cost(2000), now)
			}
			if at >= begin {
				sent++
			}
			if at >= begin && exact {
				charged++
			}
		}
		for _, c := range clients {
			c.debt = max(0, c.debt-tick)
			for c.due += c.load(at) * float64(c.limit) * tick.Seconds(); c.due >= 1; c.due-- {
				c.respond(t, table, &workers[r.IntN(len(workers))], at, now)
			}
		}
	}
	return charged / sent
}

func (c *client) respond(t *testing.T, table *rrl.Table, worker *rrl.Sampler, at time.Duration, now int64) {
	c.debt = min(c.debt+time.Second/time.Duration(c.limit), 2*time.Second)
	overLimit := c.debt > time.Second
	limited := false
	c.sent++
	if cost := rrl.Cost(c.limit); worker.MustCharge(c.key, cost, now) {
		limited = !table.Charge(c.key, cost, now)
	}
	if limited && !overLimit {
		t.Fatalf("at %v, a client with a debt of only %v was limited to %d a second", at, c.debt, c.limit)
	}
	c.got.count(limited, at)
	c.want.count(overLimit, at)
}

func TestFloodsAreCutAsByExactAccounting(t *testing.T) {
	for _, limit := range []int{1, 5, 200, 250, 2000, 20_000} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			var floods []*client
			for _, load := range []float64{1.1, 1.5, 2, 5, 20, 1e6 / float64(limit)} {
				for i := range 5 {
					from := begin + time.Duration(i)*230*time.Millisecond
					length := time.Duration(1.3*float64(time.Second)/(load-1)) + 150*time.Millisecond
					floods = append(floods, &client{limit: limit, load: between(from, from+length, load)})
				}
			}
			simulate(t, busy, begin+15*time.Second, floods)
			var latest time.Duration
			for i, c := range floods {
				if c.want.limited == 0 {
					t.Fatalf("flood %d stayed within its limit, so it tests nothing", i)
				}
				late := c.got.cut - c.want.cut
				latest = max(latest, late)
				if c.got.limited == 0 || late > 100*time.Millisecond {
					t.Errorf("flood %d was cut at %v, want within 0.1 s of %v", i, c.got.cut, c.want.cut)
				}
				if extra := c.want.limited - c.got.limited; extra > limit/8 {
					t.Errorf("flood %d got %d more responses than by exact accounting, want at most %d", i, extra, limit/8)
				}
			}
			t.Logf("the latest cut was %v late", latest)
		})
	}
}

// A sender cannot stay unnoticed by pausing between bursts.
func TestPulsedFloodsAreCut(t *testing.T) {
	var floods []*client
	for _, period := range []time.Duration{10 * tick, 100 * tick, time.Second, 2500 * tick} {
		floods = append(floods, &client{limit: 2000, load: func(at time.Duration) float64 {
			return between(0, period/10, 15)(at % period)
		}})
	}
	simulate(t, busy, 20*time.Second, floods)
	for i, c := range floods {
		if c.got.limited < c.want.limited*99/100 || c.got.limited == 0 {
			t.Errorf("flood %d had %d responses limited, want nearly %d", i, c.got.limited, c.want.limited)
		}
	}
}

func TestGoodClientsAreNeverLimited(t *testing.T) {
	var clients []*client
	for _, limit := range []int{5, 200, 250, 2000, 20_000} {
		for _, load := range []float64{0.01, 0.1, 0.5, 0.9, 0.999} {
			steady := between(0, time.Hour, load)
			eachSecond := func(at time.Duration) float64 { return between(0, tick, 1000*load)(at % time.Second) }
			clients = append(clients, &client{limit: limit, load: steady}, &client{limit: limit, load: eachSecond})
		}
	}
	simulate(t, busy, 10*time.Second, clients)
	for i, c := range clients {
		if c.got.limited > 0 {
			t.Errorf("client %d had %d of %d responses limited, want none", i, c.got.limited, c.sent)
		}
	}
}

func TestQuietServerCountsExactly(t *testing.T) {
	var clients []*client
	for _, limit := range []int{1, 200, 2000} {
		for _, load := range []float64{0.01, 1.5, 5} {
			clients = append(clients, &client{limit: limit, load: between(begin, time.Hour, load)})
		}
	}
	if share := simulate(t, quiet, begin+5*time.Second, clients); share != 1 {
		t.Errorf("%.3f of the innocent responses were charged, want all", share)
	}
	for i, c := range clients {
		if c.got != c.want {
			t.Errorf("client %d: got %+v, want %+v", i, c.got, c.want)
		}
	}
}

// The flood itself makes the workers busy, and they must not lose count when it does.
func TestFloodOnQuietServerIsCutExactly(t *testing.T) {
	flood := &client{limit: 20_000, load: between(begin, time.Hour, 3)}
	simulate(t, quiet, begin+3*time.Second, []*client{flood})
	if flood.got != flood.want {
		t.Errorf("got %+v, want %+v", flood.got, flood.want)
	}
}

func TestOnlyBusyAccountsAreCharged(t *testing.T) {
	resolver := &client{limit: 2000, load: between(0, time.Hour, 0.99)}
	flood := &client{limit: 2000, load: between(0, time.Hour, 3)}
	if share := simulate(t, busy, begin+3*time.Second, []*client{resolver, flood}); share > 0.01 {
		t.Errorf("%.3f of the innocent responses were charged, want at most 0.01", share)
	}
}

func TestWatchEnds(t *testing.T) {
	table := rrl.New()
	var worker rrl.Sampler
	worker.Init(table, [32]byte{})
	r := rand.New(rand.NewPCG(1, 2))
	const resolver = 1 << 50
	now := int64(1e18)
	// run passes some time, and reports whether the resolver's next response is charged.
	run := func(length time.Duration, resolverPerTick int) bool {
		for range length / tick {
			now += int64(tick)
			for range 20 {
				worker.MustCharge(r.Uint64(), rrl.Cost(2000), now)
			}
			for range resolverPerTick {
				worker.MustCharge(resolver, rrl.Cost(2000), now)
			}
		}
		return worker.MustCharge(resolver, rrl.Cost(2000), now)
	}
	if !run(begin, 2) {
		t.Error("a resolver at its limit is not charged")
	}
	if run(2100*time.Millisecond, 0) {
		t.Error("the resolver is still charged after a pause of two seconds")
	}
	now -= int64(time.Hour)
	if run(begin, 0) {
		t.Error("the resolver is charged again after the clock was set back")
	}
	if !run(100*time.Millisecond, 2) {
		t.Error("a resolver at its limit is not charged after the clock was set back")
	}
}
