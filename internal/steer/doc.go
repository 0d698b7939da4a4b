// Package steer owns steering: which of a name's records a client gets, and why. It compiles a
// zone's steering records into a Program and uses that to choose records.
//
// Selection is a chain of filters. It drops drained and down records, chooses sites by policy and
// floor, then picks, limits and orders the remaining records. Answers and explanations use the same
// pure function of the Program, the verdicts, the client and a random number.
//
// The order of preference, from steady records down to drained ones, is written once, in choose_ladder.go. spec_test.go
// states what clients need from an answer.
//
// Invariant: a Program is immutable. Choosing does not allocate or read the clock, and its work is
// bounded by the size of the RRset.
//
// A file's prefix names its stage. Packages report, advice and sigtables use only the read-only view in view*.go, so
// a new report or warning needs no change here.
//
// # Rules
//
// Each _steer record becomes a Rule for the RRsets that it steers: members by index, with their
// site, weight, drains and verdict slots. The resolver finds the rule by reusing the hash from the
// name look-up, so an unsteered name costs one hash table look-up, and a zone without steering
// nothing. A policy is data: a rule has a site ranking per place, a list of steps, or neither. The
// Chooser uses only that data, never the policy's name. Trace runs the same chain and records each
// stage.
//
// Rule.Next takes a RuleState (the active step, the last live records, ramps), the verdicts and the
// time. It returns the next RuleState, a QueryState for choosing, and the time of the next
// evaluation. failover.follow merges the decision from a copy, and failover.decide changes step if the link
// to the primary allows it.
//
// # Signed zones
//
// Package sigtables lists every answer that a program can give, in groups of at most eight records, for the signer
// to sign ahead. The signatures are records below _sigs, from which Compile, Revise and Signed build
// Signatures: a group and a bit for each record, so that a choice finds its signature by its mask.
// A larger MX or SRV set is signed without each of its machines and sites instead (signed_parts.go).
//
// # Errors
//
// Files are compiled strictly: a zone with an error keeps its last good version. Copies are
// compiled leniently (compile_lenient.go): an invalid policy is replaced by the previous one; failing that,
// all records are returned, or SERVFAIL for a failover. If a zone named in with= loses something
// that a policy needs, the policy keeps using the version that had it. Such a FallbackPolicy is
// stored with the steering state, so a restart does not change it.
//
// A tag without effect is a warning: steertxt finds those that the text rules out, compile_ignoredtags.go
// those that depend on a policy's records, and advice.IdleDeclarations those of sites and nodes.
//
// # Revisions
//
// After an update or IXFR, Program.Revise recompiles only the names whose records, policies or
// hosts changed. The compiler keeps reference counts of what the policies use, and retracts an old policy
// by compiling it again within refCounts.retract. Compiler code that reads another name, or adds
// anything that rules share, must therefore record it in refCounts. A test compares revisions with
// full compilation after random changes. The whole zone is compiled in these cases:
//
//   - a file or AXFR, and the first change to a zone with fewer than 32 policies;
//   - a steering error, in this version or in the previous attempt;
//   - a change below _site, _node, _check, _map or _state, or a delegation above a steered name;
//   - the first or last use of a site, node, check, map, capacity or with= zone, of probes, ramps or
//     rule state, or of a probed address of a node that has several;
//   - retired targets outnumber those in use by 1,024.
package steer
