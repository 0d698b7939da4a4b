// Package voting tests how a fleet agrees on health: real name servers in network namespaces, with firewalls
// between them.
//
// Invariant: only the measuring run enforces a time limit. Any other waits for effects, and survives a stall.
//
// The package runs the drills (tests/bench/README.md#how-fast-a-fleet-reacts), with one network namespace for each
// site. "make test" runs them all at once and only prints times. Where no answer may change, an attempt is repeated
// only after a measured stall, which lets votes lapse.
//
// In the part "timings" of make conformance, they run one at a time, at full size, with limits. With a previous release, TestMixedReleases
// upgrades it, and one server runs it while MariaDB and PostgreSQL switch their writers.
package voting
