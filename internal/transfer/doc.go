// Package transfer owns access control for zone transfers, NOTIFY and UPDATE, and dispatches them
// to transfer/send, transfer/refresh and update respectively.
//
// Invariant: no zone data is disclosed, accepted or changed until the sender is identified and
// authorised. Rules are immutable and are replaced as a whole.
//
// The files that need package server build only on Linux. geodns diff uses the rest on all systems.
package transfer
