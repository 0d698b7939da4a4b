package health

// A flaky target fails many of its probes, but rarely enough in a row for Judge to notice. Its failures are
// counted until it passes several probes in a row, as in gdnsd (ok_thresh in gdnsd.config(5)).

// FlakyPatience is the number of failures in a row after which a flaky target that is down counts as dead.
const FlakyPatience = 8

// FlakyRule holds the thresholds for flaky targets. All are at least 1.
type FlakyRule struct {
	// Failures is the count at which a target is flaky.
	Failures int
	// Reset is the number of successes in a row that clears the count of a target that is not flaky yet.
	Reset int
	// Recover is the same for a flaky target.
	Recover int
}

// Flakiness is a target's recent history of failures. The zero value is that of a new target.
type Flakiness struct {
	// State is Down if the target is flaky, Up if it is steady, and Unknown until its probes have shown either.
	State State
	// Failed of the last Probes failed. They begin with the first failure that still counts.
	Failed, Probes int

	counted          int
	fails, successes int // in a row
}

// Flaky reports whether the target is flaky.
func (f *Flakiness) Flaky() bool { return f.State == Down }

// JudgeFlaky applies one result. fall is Rule.Fall.
func JudgeFlaky(f Flakiness, ok bool, r FlakyRule, fall int) Flakiness {
	if ok {
		return f.passed(r)
	}
	f.fails++
	f.successes = 0
	// A long outage says nothing about the machine that comes back from it.
	if f.fails >= max(r.Recover, fall) {
		return Flakiness{fails: f.fails}
	}
	f.Failed++
	f.Probes++
	if f.fails <= r.mostOfOneOutage(fall) {
		f.counted++
	}
	if f.counted >= r.Failures {
		f.State = Down
	}
	return f
}

func (f Flakiness) passed(r FlakyRule) Flakiness {
	f.fails = 0
	f.successes++
	needed := r.Reset
	if f.Flaky() {
		needed = r.Recover
	}
	if f.successes >= needed {
		return Flakiness{State: Up, successes: f.successes}
	}
	if f.Failed > 0 {
		f.Probes++
	}
	return f
}

// SuccessesToSettle returns how many more successes make the State of a target without failures Up. ok is false if it is Up.
func (f Flakiness) SuccessesToSettle(r FlakyRule) (left int, ok bool) {
	return r.Reset - f.successes, f.State != Up
}

// WithSuccesses is like n calls of JudgeFlaky with a success, for a target without failures.
func (f Flakiness) WithSuccesses(n int, r FlakyRule) Flakiness {
	f.successes += n - 1
	return f.passed(r)
}

// Excused returns f without the failures that count towards making a steady target flaky.
func (f Flakiness) Excused() Flakiness {
	if f.Flaky() {
		return f
	}
	return Flakiness{State: f.State}
}

// mostOfOneOutage returns how many failures in a row count. One outage is never enough, so that a restarted
// node returns after Rule.Rise probes. A run that is too short for Rule.Fall counts in full otherwise.
func (r FlakyRule) mostOfOneOutage(fall int) int {
	return min(max(r.Failures/2, fall-1), r.Failures-1)
}

// VoteFlaky reports whether answers treat a target as flaky. That takes a majority of sites: on a tie, the
// lossy link of one name server is the likelier cause.
func VoteFlaky(own State, t Tally) bool { return t.majority(own) == Down }
