package monitor

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
)

var (
	portClosed   = probe.Result{Reason: "connection refused", Closed: true}
	unauthorized = probe.Result{Reason: "status 401", Status: 401, Connected: true}
	unavailable  = probe.Result{Reason: "status 503", Status: 503, Connected: true}
	throttled    = probe.Result{Reason: "status 429", Status: 429, Connected: true}
)

func (b *bench) signsOf(slot uint32) (list []health.Mark) {
	for _, sign := range signs {
		if b.m.Verdicts().Has(sign.mark, slot) {
			list = append(list, sign.mark)
		}
	}
	return list
}

func TestSignsSayHowANodeFails(t *testing.T) {
	type marks = []health.Mark
	for _, c := range []struct {
		name, tags string
		replies    []probe.Result // each for five seconds
		want       marks
	}{
		{"dead", "", []probe.Result{portClosed}, nil},
		{"a login page", "", []probe.Result{unauthorized}, marks{health.Accepting}},
		{"a login page dies", "", []probe.Result{unauthorized, portClosed}, nil},
		{"a restart", "", []probe.Result{portClosed, fine}, marks{health.Serving, health.Restarted}},
		{"a restart with rise=", "; rise=30", []probe.Result{portClosed, fine}, marks{health.Serving}},
		{"two restarts", "", []probe.Result{portClosed, fine, portClosed, fine}, marks{health.Serving}},
		{"a deploy behind a proxy", "", []probe.Result{unavailable, fine}, marks{health.Serving, health.Restarted, health.Accepting}},
		{"a repair", "", []probe.Result{unauthorized, fine}, marks{health.Serving, health.Accepting}},
		{"two outages", "", []probe.Result{unavailable, fine, fine, fine, unavailable, fine}, marks{health.Serving, health.Accepting}},
		{"errors come and go", "", []probe.Result{unavailable, fine, unavailable}, marks{health.Serving, health.Busy, health.Accepting}},
		{"and then stay", "", []probe.Result{unavailable, fine, unavailable, unavailable}, marks{health.Accepting}},
		{"and then the certificate expires", "", []probe.Result{timedOut, fine, timedOut, expired}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := host(t, 1, always(fine))
			h.m.Bind(namesOf(t, c.tags, 0, 1), nil)
			for _, r := range c.replies {
				h.change(always(r))
				synctest.Sleep(5 * time.Second)
			}
			if got := h.signsOf(h.slots[0]); !slices.Equal(got, c.want) {
				t.Errorf("%s: the marks are %v, want %v", c.name, got, c.want)
			}
		})
	}
}

// The server's own probes pass, so it knows only from its peers why the node is down.
func TestSignsTravelInTheFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		slot := b.m.Bind(namesOf(t, "", 0, 1), nil)[0]
		b.serve()
		target := b.m.Target(slot)
		for question, ballot := range map[string]health.State{"": health.Down, " serving?": health.Up, " busy?": health.Up, " restarted?": health.Down} {
			site := health.Count{}.With(ballot)
			tally := health.Tally{}.WithSite(site, false).WithSite(site, false)
			b.m.SetTallies([]health.TargetID{health.IdentifyTarget(target.Addr, target.Check+question)}, []health.Tally{tally})
		}
		if got, want := b.signsOf(slot), []health.Mark{health.Serving, health.Busy}; !slices.Equal(got, want) {
			t.Errorf("the marks are %v, want %v", got, want)
		}
	})
}

// oneASecond returns replies from behind a rate limit for each client address.
func oneASecond(admitted probe.Result) func(int) probe.Result {
	var last time.Time
	return func(int) probe.Result {
		if time.Since(last) < time.Second {
			return throttled
		}
		last = time.Now()
		return admitted
	}
}

func TestRateLimitOnProbesIsNoFailure(t *testing.T) {
	for _, names := range []int{1, 2, 60} {
		synctest.Test(t, func(t *testing.T) {
			h := host(t, names, always(fine))
			h.change(oneASecond(fine))
			for range 30 {
				synctest.Sleep(5 * time.Second)
				h.wantAll(health.Up, "while one probe a second gets through")
			}
			h.change(always(throttled))
			synctest.Sleep(10 * time.Second)
			h.wantAll(health.Down, "while no probe gets through")
		})
	}
}

// The node works first, because a random number of names has passed a probe at the start, and probeGroup.weigh needs
// three of them to find the machine down. After the short time some names have passed, and after the long time all have.
func TestRateLimitHidesNoFailure(t *testing.T) {
	for _, names := range []int{1, 2, 60} {
		for _, worksFor := range []time.Duration{2 * time.Second, time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				h := host(t, names, always(fine))
				synctest.Sleep(worksFor)
				h.change(oneASecond(unavailable))
				synctest.Sleep(20 * time.Second)
				h.wantAll(health.Down, "while the probes that get through fail after "+worksFor.String())
			})
		}
	}
}

// inTurn returns replies that go through the results, and then repeat the last one.
func inTurn(results ...probe.Result) func(int) probe.Result {
	return func(int) probe.Result {
		r := results[0]
		if len(results) > 1 {
			results = results[1:]
		}
		return r
	}
}

func TestRateLimitConfirmsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 1, always(fine))
		h.change(inTurn(timedOut, throttled, throttled, fine))
		synctest.Sleep(20 * time.Second)
		h.wantAll(health.Up, "after one lost probe, whose repeats were throttled")
	})
}

func TestLocalFailureDoesNotWaitForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 4, always(fine))
		synctest.Sleep(5 * time.Second)
		stall := probe.Result{Reason: "stalled", Local: true}
		stalls := 3
		h.change(func(name int) probe.Result {
			if name > 0 || stalls == 0 {
				return fine
			}
			stalls--
			return stall
		})
		synctest.Sleep(20 * time.Second)
		h.wantAll(health.Up, "after three failures on this machine")
	})
}

func TestWrittenIntervalHoldsWhileItsZoneIsBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 2, always(fine))
		written := h.m.Bind(namesOf(t, "; every=1s", 0, 2), nil)
		h.m.Bind(namesOf(t, "", 0, 2), nil)
		expectRate := func(want int) {
			synctest.Sleep(5 * time.Second)
			before := h.m.Stats().Types[0].OK
			synctest.Sleep(10 * time.Second)
			if got := int(h.m.Stats().Types[0].OK-before+5) / 10; got != want {
				t.Errorf("the node gets %d probes a second, want %d", got, want)
			}
		}
		expectRate(2)
		h.m.Unbind(written)
		expectRate(1)
	})
}

func TestAnotherCheckExcusesNoRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 1, always(fine))
		h.m.Bind(namesOf(t, "; path=/exempt", 1, 1), nil)
		h.change(func(name int) probe.Result { return []probe.Result{throttled, fine}[name] })
		synctest.Sleep(10 * time.Second)
		h.wantAll(health.Down, "while only another check's probes get through")
	})
}
