// Package differential owns the comparison of geodns with NSD, Knot and BIND on random zones and
// queries. See README.md.
//
// Invariant: every difference is either removed by a named rule or fails the test.
//
// The package serves random zones, signed and unsigned, on geodns, NSD, Knot and BIND. It also plants faults in
// responses, and must find them all. GEODNS_TEST_SIZE sets the number of queries. From 2,000,000 on, the test also
// fails if an accepted difference never occurs.
//
//   - Over TCP, the servers must agree on the RCODE, flags, question, EDNS header and every record. The case of names
//     in records is ignored, and so is order, except among aliases.
//   - Over UDP, geodns must agree with its own TCP response and echo the cookie. It must set TC exactly when required
//     records do not fit, and never when another server fits them, unless that takes BIND's optional pointers into
//     RDATA.
//
// An unexplained difference is shrunk and printed as a scenario; GEODNS_TEST_WRITE=1 saves it in tests/dig/bugs. Find
// the RFC clause that decides. Then fix the bug, or add a rule to rules_test.go and the accepted differences
// (tests/dig/differential/README.md).
//
// No server gets zones that it rejects: BIND none with NS at a wildcard, NSD and Knot none with records below a DNAME.
// The reference resolver in internal/resolver checks what all three omit, such as the end of a long DNAME chain. The
// test has no steering, nested zones, root zone, malformed messages, other classes, NSEC3 queries or obsolete types.
package differential
