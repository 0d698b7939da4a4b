// Package metrics owns the Prometheus metrics, which package web serves.
//
// Invariant: all values are read on demand from their owners. Nothing here
// runs on the query path, client input never creates a time series, and the number of series stops
// growing at MaxZones zones.
package metrics
