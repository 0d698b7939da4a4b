// Package server owns the listening sockets (batched UDP, pipelined TCP and TLS), the limits that
// protect them, and the workers that answer requests. It targets Linux.
//
// Invariant: a request is answered from the socket and address it was sent to, by exactly one
// goroutine, using one worker's buffers. Reading, answering and sending a batch of datagrams
// doesn't allocate. No client can stop a worker, or tie up memory or a connection without limit, by
// sending data or failing to read it.
//
// A UDP socket owns its buffers for 64 datagrams and a worker: a query, reply, encoder, random
// state and counters. Two system calls serve a batch. TCP connections borrow a worker while they
// are busy, and take turns on at most half the CPUs.
//
// Transfers, NOTIFY and updates leave the query path at the worker, once their signature is
// verified. Over TCP and TLS the connection waits for the response; over UDP one of a bounded
// number of goroutines does.
//
// Another transport belongs beside udpSocket, and passes each message to worker.respond. The
// subpackages hold the flood defences and the control socket.
package server
