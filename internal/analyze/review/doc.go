// Package review owns geodns test and geodns diff: expectations about answers, and the comparison of
// two versions of the zones.
//
// Invariant: every answer and every share comes from package forecast.
package review
