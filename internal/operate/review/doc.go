// Package review owns geodns test and geodns diff: expectations about answers, and the comparison of
// two versions of the zones.
//
// Invariant: nothing here decides an answer. Each question passes through the resolver, and an Answer
// lists every record that its trace shows as possible, so no result depends on a random draw.
//
// The address space is cut into cells, in which all addresses have the same country, rank all sites
// alike and match the same net=. Cells with the same best sites form a group, and one question stands for the whole group.
package review
