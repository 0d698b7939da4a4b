// Package base groups small helpers that know nothing of DNS: atomic files, deadlines, limits, text
// for people, the rules for outgoing connections, the names of stored files, and passing sockets to the next process.
//
// They import no other group.
package base
