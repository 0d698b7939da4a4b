package monitor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// hoster is one web server for many names, each with the default check.
type hoster struct {
	*bench
	slots  []uint32
	reply  func(name int) probe.Result // a silent result takes the whole timeout
	starts []time.Time
}

var (
	fine     = probe.Result{OK: true, Reason: "200 OK"}
	gateway  = probe.Result{Reason: "status 502", Status: 502}
	timedOut = probe.Result{Reason: "timeout", Silent: true}
	expired  = probe.Result{Reason: "the certificate expired", Expired: true}
)

func always(r probe.Result) func(int) probe.Result { return func(int) probe.Result { return r } }

// namesOf returns a program in which names from first on use a check at one address.
func namesOf(t *testing.T, tags string, first, names int) *steer.Program {
	check := program(t, "v=check2; type=http"+tags).Checks[0]
	p := &steer.Program{}
	for i := range names {
		k := check
		k.For = fmt.Sprintf("n%d.example", first+i)
		k.Host = k.For
		p.Checks = append(p.Checks, k)
		p.Targets = append(p.Targets, steer.Target{Addr: addr(1), Own: true, Check: i})
	}
	return p
}

// startHoster is like host, but does not wait for the first results.
func startHoster(t *testing.T, names int, reply func(int) probe.Result) *hoster {
	h := &hoster{reply: reply}
	h.bench = run(t, func(netip.Addr, bool) string { return "" }, func(_ *bench, o *options) {
		o.Probe = h.probe
		o.Changed = func() {}
	})
	h.slots = h.m.Bind(namesOf(t, "", 0, names), nil)
	return h
}

func host(t *testing.T, names int, reply func(int) probe.Result) *hoster {
	h := startHoster(t, names, reply)
	late := h.serve()
	allWork := true
	for name := range names {
		allWork = allWork && reply(name).OK
	}
	if late > 0 && allWork {
		t.Fatalf("%d names have no verdict after startup, want none", late)
	}
	return h
}

func (h *hoster) probe(ctx context.Context, _ Key, c *steertxt.Check) probe.Result {
	var name int
	fmt.Sscanf(c.Host, "n%d.", &name)
	h.mu.Lock()
	h.starts = append(h.starts, time.Now())
	r := h.reply(name)
	h.mu.Unlock()
	if c.Path == "/typo" || (c.Path == "/only-first" && name > 0) {
		return gateway
	}
	if r.Silent {
		<-ctx.Done()
	} else {
		time.Sleep(10 * time.Millisecond) // the round trip, on the test's clock
	}
	return r
}

func (h *hoster) change(reply func(int) probe.Result) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reply = reply
}

// in returns the names that are in a state.
func (h *hoster) in(s health.State) (names []int) {
	v := h.m.Verdicts()
	for name, slot := range h.slots {
		if v.State(slot) == s {
			names = append(names, name)
		}
	}
	return names
}

func (h *hoster) wantAll(s health.State, when string) {
	h.t.Helper()
	if got := len(h.in(s)); got != len(h.slots) {
		h.t.Errorf("%s, %d names are %s, want all %d", when, got, s, len(h.slots))
	}
}

// busiestSecond returns the most probes that began within one second.
func (h *hoster) busiestSecond() (most int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, start := range h.starts {
		n, _ := slices.BinarySearchFunc(h.starts[i:], start.Add(time.Second), time.Time.Compare)
		most = max(most, n)
	}
	return most
}

// However many names a machine has, it gets few probes, and its death reaches all of them in time.
func TestDeadMachineLeavesAllNames(t *testing.T) {
	for _, names := range []int{1, 4, 5, suite.Count(t, 40, 500)} {
		for _, fault := range []probe.Result{gateway, timedOut} {
			t.Run(fmt.Sprint(names, " ", fault.Reason), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := host(t, names, always(fine))
					synctest.Sleep(20 * time.Second)
					h.wantAll(health.Up, "while the machine works")
					h.change(always(fault))
					synctest.Sleep(8 * time.Second)
					h.wantAll(health.Down, "8 s after the machine failed")
					synctest.Sleep(10 * time.Second)
					h.change(always(fine))
					// Each name that got an error meanwhile needs a turn, and then 30 good results.
					synctest.Sleep(90 * time.Second)
					h.wantAll(health.Up, "90 s after the machine came back")
					if most := h.busiestSecond(); most > 10 {
						t.Errorf("the machine got %d probes in one second, want at most 10", most)
					}
				})
			})
		}
	}
}

// Names that fail do not take the others with them, and do not delay the news of a dead machine.
func TestBrokenNamesLeaveAlone(t *testing.T) {
	const names = 40
	for _, c := range []struct {
		broken    int
		fromOnset bool
	}{{2, false}, {36, false}, {36, true}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				partly := func(name int) probe.Result {
					if name >= names-c.broken {
						return gateway
					}
					return fine
				}
				first := always(fine)
				if c.fromOnset {
					first = partly
				}
				h := host(t, names, first)
				synctest.Sleep(20 * time.Second)
				h.change(partly)
				synctest.Sleep(100 * time.Second)
				for range 20 {
					synctest.Sleep(time.Second)
					if up, down := h.in(health.Up), h.in(health.Down); len(down) != c.broken || len(up) != names-c.broken || down[0] != len(up) {
						t.Fatalf("the names %v are up and %v are down, want the last %d down and the others up", up, down, c.broken)
					}
				}
				if stale := h.m.Counts().Stale; stale > 0 {
					t.Errorf("%d verdicts are stale, want none", stale)
				}
				h.change(always(timedOut))
				synctest.Sleep(8 * time.Second)
				h.wantAll(health.Down, "8 s after the machine failed")
				h.change(always(fine))
				synctest.Sleep(3 * time.Minute)
				h.wantAll(health.Up, "after the repair")
			})
		})
	}
}

// A machine that times out now and then is flaky for names that were hardly probed themselves.
func TestFlakyMachineIsFlakyForAllNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 40, always(fine))
		probes := 0
		h.change(func(int) probe.Result {
			if probes++; probes%13 < 6 {
				return timedOut
			}
			return fine
		})
		synctest.Sleep(2 * time.Minute)
		v := h.m.Verdicts()
		for name, slot := range h.slots {
			if !v.Flaky(slot) && v.State(slot) != health.Down {
				t.Fatalf("name %d is %s and not flaky, want it left out", name, v.State(slot))
			}
		}
	})
}

// Another name's result neither proves nor refutes an edit, so a typo in the check of many names takes none down.
func TestEditOfManyNamesIsOnTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 40, always(fine))
		synctest.Sleep(5 * time.Second)
		h.edit(namesOf(t, "; path=/typo", 0, 40))
		for range 30 {
			synctest.Sleep(time.Second)
			if down := h.in(health.Down); down != nil {
				t.Fatalf("the names %v are down, want none", down)
			}
		}
		if trials := h.m.Trials(); len(trials) != 1 || !strings.Contains(trials[0].Edit, "path=") {
			t.Errorf("the trials are %v, want one for the path", trials)
		}
		if most := h.busiestSecond(); most > 20 {
			t.Errorf("the machine got %d probes in one second, want at most 10 for each of the two checks", most)
		}
		h.change(always(timedOut))
		synctest.Sleep(8 * time.Second)
		h.wantAll(health.Down, "8 s after the machine failed")
	})
}

// A new name is not an edit of another name's check.
func TestNewNameHasItsOwnVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 1, only(0, gateway))
		added := h.m.Bind(namesOf(t, "", 1, 1), nil)
		synctest.Sleep(time.Second)
		h.want(h.slots[0], health.Down, "the broken name")
		h.want(added[0], health.Up, "the new name")
	})
}

// A node that works apart from its certificate, or that works again, is down but better than a dead one.
func TestBetterThanDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 1, always(fine))
		for _, step := range []struct {
			reply   probe.Result
			state   health.State
			reached bool
		}{
			{expired, health.Down, true},
			{fine, health.Up, false}, // a renewed certificate needs no rise=
			{expired, health.Down, true},
			{gateway, health.Down, false},
			{fine, health.Down, true},
		} {
			h.change(always(step.reply))
			synctest.Sleep(11 * time.Second)
			v, slot := h.m.Verdicts(), h.slots[0]
			if v.State(slot) != step.state || v.Reached(slot) != step.reached {
				t.Fatalf("after 11 s of %q, the node is %s, reached %t; want %s, %t",
					step.reply.Reason, v.State(slot), v.Reached(slot), step.state, step.reached)
			}
			if _, outcome := h.m.LastProbe(slot); step.reached && outcome == health.Failed {
				t.Errorf("after %q, the last probe counts as failed, so no failover would move to the node", step.reply.Reason)
			}
		}
	})
}

// Regression: after a renewal, the status counted towards rise=, although three good probes bring the node back.
func TestProbesNeededAfterRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 1, always(fine))
		for _, step := range []struct {
			reply probe.Result
			want  int
		}{{expired, 3}, {gateway, 30}} {
			h.change(always(step.reply))
			synctest.Sleep(11 * time.Second)
			h.change(always(fine))
			synctest.Sleep(1500 * time.Millisecond)
			if got := h.m.Target(h.slots[0]); !got.Judged.Dead() || got.SuccessesNeeded != step.want {
				t.Errorf("after %q, the node is %s and needs %d good probes, want down and %d",
					step.reply.Reason, got.Judged.State, got.SuccessesNeeded, step.want)
			}
			synctest.Sleep(health.DampingWindow + time.Minute)
		}
	})
}

// Each name finds the check that it had before an edit, also after a restart.
func TestEditOfSeveralNamesWhileStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saved := host(t, 2, always(fine)).m.Export()
		h := restarted(t, saved, namesOf(t, "; path=/typo", 0, 2), always(fine))
		synctest.Sleep(10 * time.Second)
		h.wantAll(health.Up, "during the trial")
		trials := h.m.Trials()
		before := wire.RR{
			Owner: []byte("\x03web\x06_check\x07example\x00"), Type: wire.TypeTXT, Data: wire.AppendText(nil, "v=check2; type=http"),
		}
		if len(trials) != 1 || !trials[0].IsPrevious(before) {
			t.Errorf("the trials are %+v, want one that recognises the record before the edit", trials)
		}
	})
}

// An edit that suits one name stays on trial for the others.
func TestEachNamePassesAnEditItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 3, always(fine))
		h.edit(namesOf(t, "; path=/only-first", 0, 3))
		synctest.Sleep(10 * time.Second)
		h.wantAll(health.Up, "during the trial")
		if trials := h.m.Trials(); len(trials) != 1 || !strings.Contains(trials[0].Problem().Text, "for n1.example") {
			t.Errorf("the trials are %+v, want one that names n1.example", trials)
		}
	})
}

// A failover that asks about a name gets that name's own result, and soon.
func TestAskProbesTheNameItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 40, always(fine))
		synctest.Sleep(20 * time.Second)
		for _, broken := range []int{7, 21} {
			h.change(only(broken, gateway))
			asked := time.Now()
			h.m.Ask(h.slots[broken : broken+1])
			synctest.Sleep(1500 * time.Millisecond)
			if began, outcome := h.m.LastProbe(h.slots[broken]); began.Before(asked) || outcome != health.Failed {
				t.Errorf("the last probe of name %d began %s after the question with outcome %d, want a new failure", broken, began.Sub(asked), outcome)
			}
		}
	})
}

// only returns replies that are fine except for one name.
func only(name int, r probe.Result) func(int) probe.Result {
	return func(asked int) probe.Result {
		if asked == name {
			return r
		}
		return fine
	}
}

// A name that half fails stays out, although its machine works for the others.
func TestFlakyNameStaysOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 40, always(fine))
		probes := 0
		h.change(func(name int) probe.Result {
			if name != 1 {
				return fine
			}
			probes++
			return [...]probe.Result{fine, gateway}[probes%2]
		})
		synctest.Sleep(time.Minute)
		for range 60 {
			synctest.Sleep(time.Second)
			v := h.m.Verdicts()
			if !v.Flaky(h.slots[1]) || v.Flaky(h.slots[2]) {
				t.Fatalf("the failing name is flaky: %t, and another: %t; want true and false", v.Flaky(h.slots[1]), v.Flaky(h.slots[2]))
			}
		}
	})
}

// Regression: a name that adopted the failures of its siblings kept the time of its first good probe.
func TestTurnedAtFollowsEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 3, always(fine))
		for _, r := range []probe.Result{fine, gateway, fine, timedOut} {
			changed := time.Now()
			h.change(always(r))
			synctest.Sleep(time.Minute)
			for name, slot := range h.slots {
				if after := h.m.Target(slot).TurnedAt.Sub(changed); after.Abs() > 10*time.Second {
					t.Errorf("name %d turned %v after the change to %q, want within 10 s", name, after, r.Reason)
				}
			}
		}
	})
}
