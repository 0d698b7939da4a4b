// Package checkouts tests zones kept in git. A server watches a work tree and answers queries
// continuously while git checks out, pulls, reverts, rebases and stashes.
//
// Invariant: every answer is checked. It must be complete and come from a single version, and
// versions must appear in the order that git produced them.
package checkouts

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	shortEdits = 50
	longEdits  = 400
	// With fullEdits or more, which GEODNS_TEST_SIZE can ask for, the query load is the full one.
	fullEdits = 2000
)

// bound is the timeout for a commit to be served. The actual delay is only printed, since it
// depends on machine load.
const bound = time.Minute

// TestServe edits the zones of a server process.
func TestServe(t *testing.T) {
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	target, err := harness.NewTarget(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if target.Kind != harness.Geodns {
		return // Other servers need an explicit reload after each change.
	}
	n, rate := suite.Count(t, shortEdits, longEdits), 2_000
	switch {
	case n >= fullEdits:
		rate = 20_000
	case n >= longEdits:
		rate = 5_000
	}
	r := newRepository(t, suite.Rand(t, 0), 100+n/4, 1+n/20)
	const config = "listen: [\"127.0.0.1:@PORT@\"]\nstore: %[1]s/geodns.db\ncontrol: %[1]s/control.sock\nhttp: \"\"\n" +
		"risky-changes: warn # commits remove zones, and nobody confirms that\n"
	s, err := target.Start(harness.Spec{Dir: r.tree, Config: fmt.Sprintf(config, t.TempDir())})
	if err != nil {
		t.Fatal(err)
	}
	stopped := false
	stop := func() {
		if !stopped {
			stopped = true
			if err := s.Stop(); err != nil {
				t.Error(err)
			}
		}
	}
	t.Cleanup(stop)
	a := newAsker(t, r.history)
	ask := dial(t, s.Port)
	if _, err := a.await(ask, &r.now, bound); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	a.over(s.Port, 4, rate)
	work(t, r, a, ask, n)
	a.end()
	report(t, r, a, time.Since(start))
}

// TestWatch is like TestServe, but runs in-process without sockets so that the race detector covers
// watching, loading, publishing and answering. It reloads immediately, because consistency must not
// depend on waiting for changes to settle.
func TestWatch(t *testing.T) {
	r := newRepository(t, suite.Rand(t, 0), 40, 4)
	dir := zonedir.New(filepath.Join(r.tree, "zones"))
	dir.Quiet = time.Millisecond
	w := dir.Watch(zonedir.WatchOptions{Settle: time.Millisecond, Most: 2 * time.Millisecond})
	holder := snapshot.NewCurrent()
	p := publish.New(conditions.New(holder, conditions.Options{}), publish.Options{})
	follow := func(o zonedir.ScanOptions) {
		results, err := dir.Scan(o)
		if err != nil {
			t.Error(err)
		}
		var changes []publish.Change
		for i := range results {
			res := &results[i]
			for _, f := range res.Findings {
				if res.Broken() {
					t.Errorf("a zone failed to load: %s", f)
				}
			}
			if res.Zone != nil || res.Gone {
				changes = append(changes, publish.Change{Apex: res.Apex, Zone: res.Zone})
			}
		}
		p.Publish(changes)
	}
	follow(zonedir.ScanOptions{})
	a := newAsker(t, r.history)
	a.wg.Go(func() {
		for {
			select {
			case <-a.stop:
				return
			case b := <-w.Batches():
				follow(b)
			}
		}
	})
	for range 2 {
		a.wg.Go(func() { a.inProcess(holder) })
	}
	start := time.Now()
	work(t, r, a, resolving(holder), 40)
	a.end()
	w.Close()
	report(t, r, a, time.Since(start))
}

// maxRow is the maximum number of consecutive edits before waiting for the server.
const maxRow = 8

// work makes n edits, occasionally waiting for the latest to be served.
func work(t *testing.T, r *repository, a *asker, ask exchange, n int) {
	var took []time.Duration
	for r.edits < n {
		for range 1 + r.rng.IntN(maxRow) {
			if r.edits < n {
				r.edit()
			}
		}
		d, err := a.await(ask, &r.now, bound)
		if err != nil {
			a.fail("%v", err)
			break
		}
		took = append(took, d)
	}
	r.verify()
	a.whole(ask, &r.now)
	slices.Sort(took)
	at := func(share float64) time.Duration {
		return took[min(int(share*float64(len(took))), len(took)-1)].Round(time.Millisecond)
	}
	if len(took) > 0 {
		t.Logf("from the end of the last git command until all is served, %d times: median %v, 90%% %v, 99%% %v, most %v",
			len(took), at(.5), at(.9), at(.99), at(1))
	}
}

// report prints statistics, and fails the test if nothing was exercised.
func report(t *testing.T, r *repository, a *asker, took time.Duration) {
	asked, answered := a.asked.Load(), a.answered.Load()
	t.Logf("%d edits; %d questions, %d answers, %.0f a second; %d wrong", r.edits, asked, answered, float64(answered)/took.Seconds(), a.errors.Load())
	if answered < int64(10*r.edits) || answered < asked/2 {
		t.Errorf("got %d answers to %d queries, want at least half, and 10 for each edit", answered, asked)
	}
}

// resolving returns an exchange that calls the in-process resolver.
func resolving(holder *snapshot.Current) exchange {
	var q wire.Query
	var v resolver.Resolver
	var e wire.Encoder
	reply, x, out := wire.NewReply(), wire.Response{UDPSize: 1232}, make([]byte, 4096)
	draw := uint64(0)
	return func(query []byte) ([]byte, error) {
		if action := q.Parse(query, false); action == wire.Drop || action == wire.Reject {
			return nil, fmt.Errorf("the question is refused: %d", action)
		}
		draw++
		v.Resolve(holder.Load(), &q, resolver.Request{Draw: draw, Identity: &resolver.Identity{}}, reply)
		x.Limit = wire.UDPLimit(&q, 1232)
		return e.Append(out, query, &q, reply, &x), nil
	}
}

// inProcess queries the resolver directly.
func (a *asker) inProcess(holder *snapshot.Current) {
	ask, o := resolving(holder), &observer{h: a.history}
	rng := rand.New(rand.NewPCG(rand.Uint64(), 2))
	for n := 0; !a.stopped(); n++ {
		k, i := a.pick(rng)
		reply, err := ask(a.questions[k][i].packed)
		if err != nil {
			a.fail("%v", err)
			return
		}
		a.asked.Add(1)
		a.judge(o, k, i, reply)
		if n%20 == 0 {
			time.Sleep(time.Millisecond) // paces the queries
		}
	}
}
