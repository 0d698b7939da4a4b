package overview

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
)

func TestMessagesFollowParts(t *testing.T) {
	type problems = []problem.Problem
	type step struct {
		problems problems
		want     []string
	}
	inZones := func(code problem.Code, zones ...string) (list problems) {
		for _, zone := range zones {
			list = append(list, problem.Problem{Code: code, Zone: zone, Text: string(code)})
		}
		return list
	}
	differs := func(zones ...string) problems { return inZones(problem.RecordsMissing, zones...) }
	refusedInB := inZones(problem.RiskyRefused, "b.")
	expiring := func(node string) problem.Problem {
		return problem.Problem{Code: problem.CertificateExpiring, Node: node}
	}
	export := func(file string) problem.Problem { return problem.Problem{Code: problem.Exported, File: file} }
	for name, steps := range map[string][]step{
		"a cause ends no part": {
			{differs("a."), []string{"does not serve"}},
			{slices.Concat(differs("a."), inZones(problem.RiskyChange, "b.")), []string{"looks like a mistake"}},
			{differs("a."), []string{"ENDED"}},
		},
		"a full disk is one fault": {
			{inZones(problem.StoreRefusesChanges, "a."), []string{"cannot write"}},
			{inZones(problem.StoreRefusesChanges, "b."), nil},
		},
		"an old export hides no other": {
			{problems{export("a.term-1.zone")}, []string{"the primary lacks"}},
			{problems{export("a.term-1.zone"), export("a.term-2.zone")}, []string{"New: a.term-2.zone"}},
		},
		"another fault of a zone hides no second failure": {
			{refusedInB, []string{"was refused"}},
			{slices.Concat(refusedInB, differs("a.", "b.")), []string{"does not serve"}},
			{slices.Concat(refusedInB, differs("a.")), []string{"Ended for b."}},
			{slices.Concat(refusedInB, differs("a.", "b.")), []string{"New: b."}},
		},
		"a fault that gets worse has not ended": {
			{problems{expiring("web1"), expiring("web2")}, []string{"about to expire"}},
			{problems{expiring("web1"), {Code: problem.CertificateExpired, Node: "web2"}}, []string{"has expired"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorkplace(t)
				for _, step := range steps {
					w.after(0, func(s *siteState) { s.problems = step.problems })
					time.Sleep(5 * time.Minute)
					w.expect(name, step.want...)
				}
			})
		})
	}
}

// Regression: the end of an incident that a larger one had absorbed read like a recovery.
func TestEndNamesPartsThatStillFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkplace(t)
		w.after(0, stopNodes("10.0.1.1"))
		time.Sleep(10 * time.Minute)
		w.expect("after a node failed", "web1 is down.")

		w.after(0, stopNodes("10.0.1."))
		time.Sleep(10 * time.Minute)
		w.expect("after its site failed", "Another incident still affects web1 (10.0.1.1).\n", "London is down.")
	})
}
