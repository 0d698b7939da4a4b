// Package change groups the ways in which this server changes a zone: files (zonedir and gitdir) and
// dynamic updates (update). Both end in publish, the only path to the Snapshot and the store, which
// transfers take too.
package change
