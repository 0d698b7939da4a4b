// Package steer owns steering: which of a name's records a client gets, and why. It compiles a
// zone's steering records into a Program and uses that to choose records.
//
// Selection is a chain of filters. It drops drained and down records, chooses sites by policy and
// floor, then picks, limits and orders the remaining records. Answers and explanations use the same
// pure function of the Program, the verdicts, the client and a random number.
//
// Invariant: a Program is immutable. Choosing does not allocate or read the clock, and its work is
// bounded by the size of the RRset.
package steer
