// Package faultyzones pushes the commits of a hosting firm, some of which have a mistake in one zone. The primary must hold
// that zone and those that it would break, and no other. No faulty version may be served, and no name may be emptied.
//
// GEODNS_TEST_ACTS='typo:hub rename restart mend' replaces the drawn acts.
//
// The tests in outside_test.go have no model of the holds. They ask a validating unbound and pyspf what clients get, and have
// acts of their own, so choose one test with -run.
package faultyzones

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

// perform runs acts. Those joined by "+" make one commit. FAULT:ZONE puts a fault into the hub, a customer or a new customer.
func (f *firm) perform(acts string) {
	for act := range strings.FieldsSeq(cmp.Or(os.Getenv("GEODNS_TEST_ACTS"), acts)) {
		f.t.Log("act: " + act)
		if chore := listChores()[act]; chore != nil {
			chore(f)
		} else {
			for part := range strings.SplitSeq(act, "+") {
				f.edit(part)
			}
			f.push()
		}
		f.judge()
	}
}

func TestOneZoneIsHeld(t *testing.T) {
	t.Parallel()
	startFirm(t, suite.Rand(t, 0), 1, "").perform("typo:customer+edit edit restart rename add add mend " +
		"lost-site:hub+edit edit+add restart mend no-host:new+edit+config restart rename mend " +
		"wrong-line:customer+edit edit restart mend")
}

func TestHoldSurvivesInPair(t *testing.T) {
	t.Parallel()
	startFirm(t, suite.Rand(t, 0), 2, "--dnssec").perform("wrong-address:customer+edit no-host:new promote edit " +
		"rebuild rename promote no-host:new promote withdraw mend rename-and-promote")
}

func TestRandomHistory(t *testing.T) {
	if !suite.Random.Chosen() {
		t.Skip("make conformance runs this test; TestOneZoneIsHeld stays")
	}
	t.Parallel()
	random := suite.Rand(t, 0)
	var acts []string
	for range suite.Size(t, 40) {
		act := pick(random, "edit", "edit", "edit+add", "edit+config", "rename", "mend", "mend+rename", "withdraw")
		if random.IntN(5) == 0 {
			act += "+" + pick(random, slices.Sorted(maps.Keys(faults))...) + pick(random, ":hub", ":customer", ":customer", ":new")
		}
		acts = append(acts, act)
		if random.IntN(6) == 0 {
			acts = append(acts, pick(random, slices.Sorted(maps.Keys(listChores()))...))
		}
	}
	f := startFirm(t, random, pick(random, 1, 2, 2), pick(random, "", "--dnssec"))
	f.perform(strings.Join(acts, " "))
}
