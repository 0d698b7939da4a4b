// Package harness owns the infrastructure for black-box scenarios. It starts a server, queries it
// with dig and raw messages, and compares the replies with the scenario. The server is geodns, or
// Knot, NSD or BIND to validate the scenario itself.
//
// Invariant: every process is stopped by its PID before the test ends, and every reply is
// normalised to a Reply before comparison.
package harness
