// Package role decides which of the servers in fleet.servers is the primary. A person decides, with
// geodns promote, and a number fences: the higher term wins, and of equal terms the name that sorts
// first. Nothing is elected or counted here, so two servers suffice.
//
// A RoleKeeper only sends reports and gives orders to a Host, so a simulation can run it as it ships.
//
//	following ──promote──► catching-up ──the primary hands over──► gathering ──► writing
//	    │                                                              ▲          │  ▲
//	    └──────────────────promote, and the primary is lost────────────┤          ▼  │
//	a start as the primary ──► starting ──a member is ahead────────────┘      handing-over
//	                              └──────► writing
//
// A server in any phase that hears of a higher role follows it.
//
// Invariant: a server that may be out of date compares its versions with those of the members that it
// hears, before it accepts an update or a file.
//
// With fleet.etcd, an Auto replaces a lost primary, and no acknowledged update is lost. etcd holds the term and the
// in-sync set, which is the primary and one standby. TestEachRuleIsNeeded finds a loss without any of these rules:
//
//  1. An update is answered only once the whole set has stored it, and after that still has this primary's role.
//  2. Only the primary changes the set. It waits for a member before it asks etcd to add it, and until etcd replies
//     that it wrote a set without it.
//  3. A new term is first written to etcd, with the set unchanged. A witness from the set stores the role and then
//     lists its versions, and the new primary takes exactly the newest.
//  4. A term makes no version before that, and answers no update before it has claimed the zone and written its own
//     set. A primary that starts again needs a new term.
//  5. No member replaces a zone by an older copy, or takes over from a record that is absent or below its role.
package role
