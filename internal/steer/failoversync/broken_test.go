package failoversync

import (
	"slices"
	"testing"
)

// These tests run the model on rules that are known to be wrong.

// oldRules restates the rules from before decisions were shared. They had no counters; here they
// count but never compare, so that the invariants know which decision is the newer one.
func oldRules(p policy) rules {
	follows := func(l Link) bool {
		return p != writable && (l == Connected || l == Connecting || l == Lost && p == manual)
	}
	return rules{
		merge: func(d, _ Decision) Decision { return d }, // secondaries did not report decisions
		follow: func(d, published Decision, l Link) Decision {
			if follows(l) {
				return published
			}
			return d
		},
		obeys: func(Link) bool { return true },
		command: func(d Decision, step string, forced bool, l Link) Decision {
			if follows(l) {
				return d // the transferred step overrode the command immediately
			}
			return d.Command(step, forced)
		},
		next: func(d Decision, o *Inputs) Decision {
			if follows(o.Link) {
				return d
			}
			return oldNext(d, o)
		},
	}
}

// oldNext uses only verdicts, even stale ones.
func oldNext(d Decision, o *Inputs) Decision {
	var ups []string
	for _, s := range o.Steps {
		if s.Health == Up || live(s.Health) && s.Name != d.Step {
			ups = append(ups, s.Name)
		}
	}
	switch {
	case slices.Contains(ups, d.Step):
		d.Forced = false
	case d.Forced:
	case len(ups) == 1, len(ups) > 1 && !o.Writer:
		return d.Move(ups[0], o.Link)
	case d.Step == "" && !o.Writer:
		return d.Move(o.Steps[0].Name, o.Link)
	}
	return d
}

// The model reproduces the failures that drills found in the old rules, using only the kinds of
// event that occurred in each drill.
func TestOldRules(t *testing.T) {
	var found [policies]symptoms
	for p := range policies {
		found[p] = (&model{servers: 2, steps: 2, policy: p, rules: oldRules(p)}).explore().found
	}
	for _, tt := range []struct {
		drill  string
		policy policy
		before []event
		only   []kind
		want   symptoms
	}{
		{"failback on a secondary after the primary's site died", manual, settled(), []kind{stepFails, dies, command}, commandLeavesDead},
		{"both databases lose power and return writable", writable, settled(), []kind{allFail, allReturn}, disagreement},
		{"the replica is seen to return first", writable, settled(), []kind{allFail, allReturn}, noTimeToReturn},
		{"the first step of a new failover answers late", manual, []event{{kind: stepSlows, step: 1}}, []kind{stepUp}, movesEarly},
		{"all steps fail at once", manual, settled(), []kind{allFail}, movesWhileAllDown},
		{"the primary's site loses power and returns", leadSelf, settled(), []kind{stepFails, stepUp, dies, restarts}, failsBack},
	} {
		t.Run(tt.drill, func(t *testing.T) {
			if found[tt.policy]&tt.want == 0 {
				t.Errorf("the exhaustive check misses that %v", tt.want)
			}
			m := model{servers: 2, steps: 2, faults: 2, policy: tt.policy, rules: oldRules(tt.policy), before: tt.before, only: tt.only, ignored: ^tt.want}
			states, trace := m.search(nil)
			if t.Logf("%d states; %s", states, trace); trace == "" {
				t.Errorf("no trace shows that %v", tt.want)
			}
		})
	}
}

// settled returns the events after which two servers know two steps and agree.
func settled() (list []event) {
	for i := range uint8(2) {
		list = append(list, event{kind: probes, server: i, step: 1}, event{kind: probes, server: i, step: 2})
	}
	return append(list, event{kind: transfers, server: 1})
}

// The exhaustive check notices when a single rule is missing.
func TestMissingRule(t *testing.T) {
	distort := func(change func(Decision, *Inputs)) func(*rules) {
		return func(r *rules) {
			r.next = func(d Decision, o *Inputs) Decision { change(d, o); return d.Next(o) }
		}
	}
	trust := func(active bool, verdict StepHealth) func(*rules) {
		return distort(func(d Decision, o *Inputs) {
			for i, s := range o.Steps {
				if s.Health == Stale && (s.Name == d.Step) == active {
					o.Steps[i].Health = verdict
				}
			}
		})
	}
	for _, tt := range []struct {
		rule   string
		remove func(*rules)
		want   symptoms
	}{
		{"a fresh probe of the new step", trust(false, Up), movesWhileAllDown},
		{"a fresh probe of an adopted step", trust(true, Down), leavesLiveStep},
		{"waiting for first results", distort(func(_ Decision, o *Inputs) { o.Waited = true }), movesEarly},
		{"time to return", distort(func(_ Decision, o *Inputs) { o.Returning = false }), noTimeToReturn},
		{"lead=self", distort(func(_ Decision, o *Inputs) { o.LeadSelf = false }), staysOnDead},
		{"following", distort(func(_ Decision, o *Inputs) { o.Link = Primary }), followerMoves},
		{"refusing commands", func(r *rules) { r.obeys = oldRules(leadSelf).obeys }, wrongRefusal},
		{"reports", func(r *rules) { r.merge = oldRules(leadSelf).merge }, disagreement},
	} {
		m := model{servers: 2, steps: 2, policy: leadSelf, rules: currentRules()}
		tt.remove(&m.rules)
		if found := m.explore().found; found&tt.want == 0 {
			t.Errorf("without %s: found %q, want %q", tt.rule, found, tt.want)
		}
	}
}
