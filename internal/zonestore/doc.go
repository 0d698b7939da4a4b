// Package zonestore owns the file that holds everything that must survive a restart and is not in
// a zone file: verdicts, operators' commands, the contents and changes of zones, and the timers of
// secondary zones.
//
// The file is a bbolt database with these buckets. Each value is a checksummed blob (see seal):
//
//	meta      layout, zones        the layout version; the number of zones
//	verdicts  all                  every verdict
//	verdicts  memory               steering memory, such as the active failover steps
//	amendments snapshot, offset    changes to the two entries above (see AmendVerdicts)
//	state     all                  every active command
//	zones     apex                 references to the zone's data (see head)
//	contents  generation, number   256 KiB of records each (see packer)
//	changes   generation, number   a change, in blobs of 256 KiB (see entry)
//	timers    apex                 the timers of a zone
//
// There is no key per record and no bucket per zone. Contents are written under an unreferenced
// generation in transactions of 4 MiB, and the last one points the zone's head at them. Leftovers
// from a crash are dropped when the file is opened. Changes are appended, and those that arrive
// while the disk is busy share the next transaction; a large one takes several (see appendStaged).
// They survive compaction, for transfers and history, until they are trimmed to meet the limits.
//
// Invariant: reads see the state after a complete transaction: the last one acknowledged or, after
// a crash, possibly the next one. Open detects violations by walking the pages, since bbolt trusts
// its file (see verify), by verifying checksums, and by comparing serials with a separate file
// (see serialFile). A corrupt file is kept as NAME.corrupt-TIME and replaced by a new one with
// every intact blob (see salvageIndex). A zone whose newest version is lost keeps its serial and returns
// ErrCorrupt until it is stored again or forgotten. A failed write leaves the file unchanged.
//
// # Layouts
//
// The version is MAJOR.MINOR, currently 1.15. A release opens any file whose major version it
// knows. These rules make it always possible to downgrade by one release:
//
//   - Additions that can be ignored raise the minor version: a new bucket, a new key, or fields at
//     the end of an entry. Older releases preserve unknown buckets and keys, and the trailing
//     fields of commands and heads. They drop those of verdicts and timers, which they recompute.
//     They never lower the minor version.
//   - Any other change raises the major version. A release that reads it must ship before one
//     that writes it. Newer files are refused and left untouched.
//   - 1.1 added zones. 1.2 added their removal times and the steering memory.
//   - 1.3 added amendments. The server replaces them with a snapshot at shutdown, so older
//     releases miss them only after a crash.
//   - 1.4 added the catalog and label of member zones, at the end of their heads, and state
//     entries for recovered drains. Package cached keeps a file of its own beside the store.
//   - 1.5 changed no encoding. It added verdicts of host names, entries for drains of one name,
//     steering memory for pools and steps of several sites, and the records that signing generates.
//   - 1.6 changed no encoding. It added state entries for the role and for held files, the stamp
//     of package lineage as a record, and a flag for it in a version's source hash.
//   - 1.7 changed no encoding. A seed's version has its digest as the author, and notes a guess or a transfer.
//     A stamp can end with the seed's digest and a flag for a rollback. Package notification keeps a file beside the store.
//   - 1.8 changed no encoding. A stamp can end with flags for updates and uncommitted files, and a seed can note the
//     addresses that stand in for its own. A state entry marks a server that started unconfigured, and
//     another that acknowledged updates were lost. The file of package notification lists the parts of each incident.
//   - 1.9 changed no encoding. Package delegation keeps a file beside the store.
//   - 1.10 added two fields to that file: the resolver that has returned a zone, and since when its checks have failed.
//   - 1.11 added Privacy and the sizes of included files at the end of the heads.
//     A private zone's versions have their query-allow as a record beside the stamp,
//     and its hash in their source hash. Another record there can hold the serial of a strict zone's file.
//     The state entry of a diverged zone can begin with "moved ". Package persist keeps a file of sent versions beside the store.
//     State entries note which drained names a file has renamed or retired. Package keys numbers its states, and keeps spare ones.
//   - 1.12 changed no encoding. The file of sent versions has inode 0 if it only lists the secondaries that were missed.
//     The origin of a version that stands for a lost history says whether the zone had updates.
//   - 1.13 lets a long query-allow go on in further records at the stamp's name. An incomplete file of sent versions also
//     lists the secondaries that a new zone still awaits. Any such file says whether the store may have lost that zone.
//     State entries note which versions were replaced on secondaries.
//   - 1.14 lets such an entry have the same serial twice, if the replaced one is unknown. Another entry lists the secondaries
//     that have not answered since the store was created or restored.
//   - 1.15 ignores those two entries, and the absences in the file of sent versions. Each clean stop writes that file, with
//     the known secondaries, and the serials of those that have followed.
//     Package primary saves differing copies in exported/secondaries.
//   - The meta bucket, its layout key and that key's checksum format never change.
package zonestore
