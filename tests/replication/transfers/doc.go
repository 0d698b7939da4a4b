// Package transfers tests zone replication between geodns and BIND, NSD, Knot or other geodns
// servers, in both directions. Each server has its own process, directory and loopback address.
//
// Invariant: the expected content comes from an independent model of the zone (model_test.go).
// Servers are checked only through their AXFR, IXFR and query responses.
//
// The package changes zones at random on BIND, NSD, Knot and geodns, as primaries and secondaries. A model predicts
// each server's AXFR, and logs confirm that the changes came by IXFR. Servers are killed during updates, transfers and
// reloads: no acknowledged update may be missing or partly applied. The full-disk test needs a mount namespace.
package transfers
