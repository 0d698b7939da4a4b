// Package zone owns a zone's DNS data in its served form: compiling, look-ups, changes and diffs
// between versions. It does not deal with steering, files or sockets.
//
// Invariant: a *Zone is immutable. Apply and Builder.Finish return new versions, which may share
// memory with old ones. Memory reachable from a version is never written again, so readers need no
// lock.
//
// A zone consists of an arena of nodes (node.go), a hash table of their positions (index.go) and,
// if signed, the canonical order of the names with NSEC or NSEC3 (order.go). No node points to
// another.
//
// The arena has chunks of 1 MiB, and the index 32-bit offsets in pages of 4 KiB. A look-up walks
// down from the apex, a label at a time; the first miss is the closest encloser. Glue and
// additional data are found on demand. Apply appends the nodes that changed and copies the pages
// that lead to them; when over a quarter of the arena is dead, the zone is copied. Nodes stay in
// the order of the file, so Diff reads two versions sequentially. A Builder can also build on an
// earlier version (base.go), and then ends like Apply.
package zone
