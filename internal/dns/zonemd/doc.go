// Package zonemd owns zone digests (RFC 8976): it computes them, and builds and verifies ZONEMD
// records.
//
// Invariant: a digest depends only on the zone's records, not on their order, their memory layout
// or the case of case-insensitive names. The package does not modify zones, do I/O or validate
// signatures. Without DNSSEC, a matching digest shows that the zone is intact but does not
// authenticate it (RFC 8976 6.1).
//
// A digest covers the whole zone, including subtrees such as _state and _steer, so a copy without them needs
// RecordsForPart. In a zone that geodns signed, the digest covers only the public records.
package zonemd
