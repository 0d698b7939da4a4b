// Package dnssec owns signing (RFC 4034, RFC 4035 2): RRSIGs, the NSEC chain, and signature tables,
// which hold a signature for every answer that steering can give. It does no I/O, reads no clock and
// knows no key files. Queries only use tables that have been parsed.
//
// Invariant: Sign returns a zone in which every public RRset is signed by a published key and the
// chain is complete, or an error. Its cost follows the size of the change, unless a key is withdrawn,
// the negative TTL changes, or a delegation or DNAME is removed from above other names.
//
// Hidden names and the records of maps are not part of the public zone: they have no signature and no
// NSEC. The hidden subtree _sigs holds records of the private type 65300:
//
//	_sigs       the marker of a zone that geodns signed: octet 1, then the serial that was signed
//	_ds._sigs   one record for each child whose DS records are generated: its relative name
//	other names one Table each
package dnssec
