// Package chaos owns the test that injects random faults into a fleet of three name servers, their
// disks, their links and their nodes, while zones are changed and every server is queried.
//
// Invariant: answers are judged by what was submitted, acknowledged and observed before them. The
// only deadline is patience.
//
// The package runs a fleet of a primary and two secondaries, while updates, edits and drains keep arriving. In each
// round, an outage (a signal, a lost or damaged store) happens during another fault (packet loss, a partition, a
// failing node, a full disk, a clock step, a damaged zone file; in a long run also a blinded server, a key rotation or a
// stuck log). Between rounds, the primary is rebuilt from a secondary's export. A second test moves the primary.
// Half of its long runs have the built-in etcd, and then no link fails.
//
// "make test" runs the first rounds, and "make conformance PART=servers" runs more. A seed repeats a run's faults, but
// not their timing. For a run of any length:
//
//	GEODNS_TEST_LONG=random GEODNS_TEST_SEED=7 GEODNS_TEST_FOR=1h go test -v -timeout 0 -run TestChaos ./tests/replication/chaos
//
// The checker requires that:
//
//   - each answer is a whole submitted version, no older than what that server has answered or acknowledged;
//   - serials never go back, and never stand for two versions;
//   - a dead node is left out after 10 probe intervals, and a healthy one is back after 23, counting only probes that
//     are on time and that a second server has made too;
//   - within 90 seconds after each round, all servers are ready, hear each other (in the short run, only at its end),
//     and agree on zones, drains and the failover's step;
//   - goroutines, descriptors and memory don't grow beyond "slack". The short run finds only big leaks.
//
// faults_test.go lists the deviations that each fault excuses, and planted_test.go tests the checker. Clocks are
// stepped by patching time.now in the running process, on amd64 only; file times don't move. A kill is not a power cut:
// unsynced writes survive.
package chaos
