// Package check owns the validation of zones before they are served. It reads each zone file once,
// as the server would, then checks the zones individually and against each other.
//
// Invariant: a file that the server would refuse gets at least one Error finding with the same
// wording. Every finding from this package's rules has a record position and a rule listed in
// Rules. Running time is linear in the input, and memory use is about 100 bytes per record across
// all files.
package check
