package health_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/tests/harness/suite"
)

// starter is a check with every=1s; fall=4; flaky=out.
var (
	starter      = health.Rule{Fall: 4, Rise: 2, Every: time.Second, Timeout: time.Second}
	starterFlaky = health.FlakyRule(steertxt.Flaky{}.Thresholds())
)

// probed is a target that gets one probe a second.
type probed struct {
	target health.Target
	flaky  health.Flakiness
	at     time.Time
}

func steadyTarget() *probed {
	p := &probed{at: time.Unix(1_700_000_000, 0)}
	for range 100 {
		p.probe(true)
	}
	return p
}

// probe applies a result, and reports whether the target is in the answers afterwards.
func (p *probed) probe(ok bool) bool {
	p.at = p.at.Add(time.Second)
	p.target, _ = health.Judge(p.target, ok, starter, p.at)
	p.flaky = health.JudgeFlaky(p.flaky, ok, starterFlaky, starter.Fall)
	return p.target.State == health.Up && !p.flaky.Flaky()
}

func TestFlakyNodeIsOutSoonAndStaysOut(t *testing.T) {
	const runs, hour = 5000, 3600
	random := rand.New(rand.NewPCG(1, 1))
	soon, returned := 0, 0
	for run := range runs {
		p := steadyTarget()
		for range 30 {
			p.probe(random.Float64() >= 0.4)
		}
		if !p.flaky.Flaky() {
			continue
		}
		soon++
		for i := 0; i < hour && run < 500; i++ {
			if p.probe(random.Float64() >= 0.4) {
				returned++
				break
			}
		}
	}
	t.Logf("out within 30 probes in %.1f %% of %d runs; %d of about 450 returned within an hour", 100*float64(soon)/runs, runs, returned)
	if soon < runs*9/10 || returned > 0 {
		t.Errorf("a node that fails 40 %% was out in %d of %d runs and returned in %d, want nine of ten and none", soon, runs, returned)
	}
}

func TestRareFailuresAreNotFlaky(t *testing.T) {
	const day = 24 * 60 * 60
	weeks := suite.Count(t, 50, 2000)
	for _, c := range []struct {
		loss       float64
		days, most int
	}{{loss: 0.01, days: 100, most: 0}, {loss: 0.03, days: 7 * weeks, most: weeks - 1}} {
		random := suite.Rand(t, 2)
		var f health.Flakiness
		ejected := 0
		for range c.days * day {
			was := f.Flaky()
			if f = health.JudgeFlaky(f, random.Float64() >= c.loss, starterFlaky, starter.Fall); f.Flaky() && !was {
				ejected++
			}
		}
		t.Logf("a node that fails %g %% was flaky %d times in %d days", 100*c.loss, ejected, c.days)
		if ejected > c.most {
			t.Errorf("a node that fails %g %% was flaky %d times in %d days, want at most %d", 100*c.loss, ejected, c.days, c.most)
		}
	}
}

func TestShareOfTwoMinutesInAnswers(t *testing.T) {
	const runs, seconds = 2000, 120
	random := rand.New(rand.NewPCG(1, 3))
	for _, c := range []struct {
		name  string
		fails func(second int) bool
		most  float64
	}{
		{"fails 40 %", func(int) bool { return random.Float64() < 0.4 }, 0.25},
		{"fails 25 %", func(int) bool { return random.Float64() < 0.25 }, 0.40},
		{"is dead for 2 s of every 5", func(second int) bool { return second%5 < 2 }, 0.25},
	} {
		in := 0
		for range runs {
			p := steadyTarget()
			for second := range seconds {
				if p.probe(!c.fails(second)) {
					in++
				}
			}
		}
		share := float64(in) / (runs * seconds)
		t.Logf("a node that %s is in the answers for %.1f %% of two minutes", c.name, 100*share)
		if share > c.most {
			t.Errorf("a node that %s is in the answers for a share of %.3f, want at most %.2f", c.name, share, c.most)
		}
	}
}

// A node returns from one outage of any length after rise= probes, with any fall=.
func TestOneOutageIsNotFlaky(t *testing.T) {
	for fall := 1; fall <= 100; fall++ {
		var f health.Flakiness
		for length := 1; length <= 200; length++ {
			if f = health.JudgeFlaky(f, false, starterFlaky, fall); f.Flaky() {
				t.Fatalf("with fall=%d, %d failures in a row made the node flaky, want it only down", fall, length)
			}
		}
	}
}

// With the thresholds that geodns import gdnsd writes, a node is out exactly while gdnsd has it down.
func TestFlakyAsInGdnsd(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 4))
	for range 300 {
		down, okay, up := 2+random.IntN(10), 1+random.IntN(12), 1+random.IntN(20)
		okay = min(okay, up) // otherwise an outage is still counted when the node returns
		rule := health.FlakyRule{Failures: down, Reset: okay, Recover: up}
		var f health.Flakiness
		// theirs follows gdnsd.config(5), and ours is the verdict of fall= and rise= without damping.
		theirs, ours := thresholds{}, thresholds{}
		loss := random.Float64() * 0.7
		for i := range 2000 {
			ok := random.Float64() >= loss
			f = health.JudgeFlaky(f, ok, rule, down)
			theirs.apply(ok, down, okay, up)
			ours.apply(ok, down, 1, up)
			if got := f.Flaky() || ours.down; got != theirs.down {
				t.Fatalf("thresholds %+v, probe %d: out is %t, want %t", rule, i, got, theirs.down)
			}
		}
	}
}

type thresholds struct {
	down                bool
	failures, successes int
}

func (s *thresholds) apply(ok bool, down, okay, up int) {
	if !ok {
		s.successes = 0
		s.failures++
		s.down = s.down || s.failures >= down
		return
	}
	s.successes++
	if (s.down && s.successes >= up) || (!s.down && s.successes >= okay) {
		s.down = false
		s.failures = 0
	}
}
