// Package lab tests the samples and recipes with real clients behind real resolvers. It runs each
// scenario twice through the same faults: as it is, and without its steering records.
//
// Invariant: steering never does worse than plain DNS, unless the scenario states an exception.
//
// The rule holds for each client in each phase. Steering must do better where the scenario says so. An exception has a
// reason and a bound, and the manual states it at the recipe.
//
//	make conformance PART=lab    # all scenarios; it installs a JDK and WordPress (.ci/lab-packages)
//	GEODNS_TEST_LONG=lab go test -v -run WebFaults/eu ./tests/failover/lab    # prints the table of steered against plain
//
// To try another release with its samples and manual, set GEODNS_TEST_BINARY=FILE and GEODNS_TEST_TREE=DIR. "make test"
// runs only the scenarios marked "quick". The laboratory has these parts:
//
//   - a run: a process with its own network, mount and PID namespaces, and no route out
//   - zones: read from zones/, or from the block below a heading of the manual. For two families, each host also gets
//     an IPv6 address and a _node record
//   - name servers: geodns, below a signed root. So resolvers follow real referrals, and validate the signed variants
//   - resolvers: unbound, BIND, PowerDNS Recursor and Knot Resolver at each place; unbound and PowerDNS also with
//     client subnets
//   - clients: curl, HAProxy, Go, Java, MariaDB's client, and Postfix
//   - faults: a host, a site or all hosts are killed, slowed down or drained, and then repaired
//   - times: TTLs are 1 s, and probes are 400 ms apart; a built-in check gets a _check record for that. timing_test.go
//     has all changed times
//
// A new web sample or recipe needs one entry in samples_test.go:
//
//	{title: "eu", zones: of("eu"), name: "app", places: []place{berlin, newYork}, better: slowPhases, exceptions: []exception{oneSite}},
//
// That gives two scenarios, each signed and unsigned, with one family and two. The first makes requests in these phases:
//
//   - "just killed": at once, while the caches have the old answers
//   - "kill", "slow": after the verdict and the TTL. They may reach only hosts that "geodns explain" shows. A slow
//     response counts as failed
//   - "drain": after a drain and the TTL, with the hosts stopped. If all are drained, they keep running
//   - "repaired": after the verdict and the TTL
//
// The second compares each host's share of uncached requests with "geodns explain"; all comparisons together fail by
// chance less than once in a million runs. For other faults or clients, write a "scenario" with its own "play"
// function, as in promises_test.go.
//
// "make bench PART=half" measures the recommended settings (docs/health.md#recommended-settings) in real time, against nodes
// that half fail. It takes five minutes. Each figure is the mean of ten caches, whose ages are spread evenly over the
// TTL. For a release that lacks a tag, GEODNS_TEST_WITHOUT='flaky=out' removes it from the settings.
//
// Two more measurements give the figures behind the default timings (tests/bench/README.md#the-default-timings).
// defaults_test.go times the shortest policies against version 1's best recipes, with nginx and Postfix. It enforces
// its time limits only with GEODNS_TEST_LONG=lab,timings. loss_test.go probes through a link that loses packets.
//
// Two tests cover load, in real time. Each can fail if other work leaves it no free core.
//
//   - BusyNodes takes 5 minutes. It runs README's policy through a peak of 105 %, with nginx before three applications
//     of eight workers, and 45 copies of unbound. It requires at most 4 points behind plain DNS, and 98 % afterwards.
//   - ProbeCost takes 2 minutes. It runs check=http against Debian's WordPress, with the guide's three name servers,
//     both families and ALIAS. It requires at most a tenth of the CPU time that the baseline costs the node, and a twentieth of
//     the bytes.
//
// The baseline of ProbeCost is a second fleet with its own WordPress. Its check has every=1s and refuses compression,
// so it probes at the full rate. If that node cannot keep up, its cost is scaled to 12 pages a second.
// GEODNS_TEST_PREVIOUS=/absolute/path runs that fleet with another binary.
//
// The laboratory has no browser, and only ProbeCost has a fleet. The standard scenarios do not count requests between a
// slowdown and its verdict.
package lab
