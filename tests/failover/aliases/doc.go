// Package aliases tests that an ALIAS to a steered name follows that name on every server: on the members of a pair or
// a fleet, and on BIND, NSD and Knot. Each estate has a signed and an unsigned domain.
//
// Invariant: a server is judged only by its answers, compared with the nodes that the test keeps running and the
// commands that it has given. watch_test.go has the rules for every moment, and settle_test.go those for settled answers.
//
// A history logs its acts. To repeat one with 30 acts:
//
//	GEODNS_TEST_LONG=random GEODNS_TEST_SEED=7 GEODNS_TEST_SIZE=30 go test -v -run RandomHistory/pair ./tests/failover/aliases
package aliases
