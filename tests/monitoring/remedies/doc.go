// Package remedies owns the test of the status's advice. For each problem code, a case causes the problem on real
// servers and follows the printed remedy.
//
// Invariant: a case passes only if no running server reports any problem afterwards.
//
// The package has a case for each problem code (docs/problems.md) except fleet-roster-full. The case causes the problem
// on real servers, reads it from the status, and follows the printed remedy. It passes only if no server reports any
// problem afterwards.
//
//	{code: problem.RouteWithdrawn, quick: true, play: func(l *lab) {
//		s := l.server().start()
//		s.sh("geodns route out")
//		s.reports().run("geodns route in")
//	}},
//
// "run" takes the beginning of a command, and runs it with the arguments that the status prints. If the remedy is not a
// command, "says" checks its words, and the case repairs the cause. In moot_test.go, a case calls "ignore", and removes
// the cause in another way, such as by removing the zone. An alternative comes from "runbook", and wording_test.go has the rules
// for every remedy's length and command. Mark a case "quick" only if it has one server and waits for
// no timer.
//
// A case that edits a file fails unless its row in base/problem/codes.go says so. TestRemediesWithGit follows such remedies
// on the guide's fleet, which must still pull afterwards.
//
// "make conformance PART=remedies" runs all cases, and "GEODNS_TEST_LONG=remedies go test -run TestRemedies/store" those
// whose code matches. Two cases wait ten minutes for their problem. A full disk is a limit on the size of files, a
// future release is a bare gossip member, and a quiet hour is an edit of the times in etcd.
package remedies
