// Package primarybyhand tests a primary that the operator moves: real servers that share one configuration file,
// each in a network namespace, with BIND and unbound beside them.
//
// Invariant: only the measuring run enforces a time limit. Any other waits for effects.
//
// The faults are switchovers, losses, stale checkouts and lost disks.
//
// # One history
//
// TestOneHistory keeps the zone files and geodns.yaml in git. It plays random commits that edit zones and grants, and
// add, remove and restore signed and unsigned zones. It also plays updates, rollbacks, edits by hand, late pulls,
// promotions, partitions, and damaged, wiped or restored stores, one fault at a time. After each act, every member must
// serve the records of a lone server that saw no fault. If a fork loses an acknowledged update, the primary's status
// must name the export that has it. Once all servers have pulled, no status may have a problem, unless the test's own
// record explains it; TestFaults and TestNights in primarybyetcd have the same rule. In the long run, one sequence in
// four has the built-in etcd. A failure prints the GEODNS_TEST_ACTS that replay it. TestMixedMembers moves the role
// between this build and the previous release.
//
// # Notifications
//
// TestEveryOutageIsNotified stops and starts nodes at random while one stays down. An observer that only sends queries
// and reads the receiver requires a message for each name that loses its last node, and an end for each message. The
// part "servers" adds three servers that also restart. TestOrdinaryDayIsQuiet in internal/status/overview plays a day
// of routine work on a fake clock, and TestMaintenanceIsQuiet in primarybyetcd switches off a real drained site in the
// part "outages". Neither may send a message.
package primarybyhand
