// Package send owns outgoing zone transfers, both full (AXFR, RFC 5936) and incremental (IXFR, RFC
// 1995). It builds the messages; the caller handles access control and sockets.
//
// Invariant: a transfer delivers one consistent version, even if others are published during it. A
// full transfer streams from a snapshot and buffers only one message. Changes come from the
// journal, never from comparing versions, and are condensed in bounded memory.
//
// Hidden records go only to a client that asks for them: see view.go.
package send
