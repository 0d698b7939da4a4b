// Package primarybyetcd tests the automatic takeover: on the fleet of the guide with its built-in etcd, and with
// real etcd members that the commands in docs/etcd.md set up. TestLayouts runs a fleet without etcd
// behind NAT, with only IPv6, and with anycast.
//
// Invariant: only the measuring run enforces a time limit. Any other waits for effects.
//
// The tests cause faults and outages, and lose a server whenever a status says "protected".
//
// A receiver judges notifications by the test's own record of outages. No message may say that an outage has ended
// while it lasts, and each lasting outage must have an open alert once the receiver works. TestNights keeps one name
// down through all its faults. TestOverlappingOutages loses two servers and a name in random order, and breaks the
// receiver for half a minute.
package primarybyetcd
