// Package lab tests the samples and recipes with real clients behind real resolvers. It runs each
// scenario twice through the same faults: as it is, and without its steering records.
//
// Invariant: steering never does worse than plain DNS, unless the scenario states an exception.
package lab
