package wire

// Domain is a lower-case domain name in uncompressed wire form, including the root label, or "" if
// unset. It names a zone or a host outside the query path, and can be a map's key.
//
// Do not marshal a Domain: JSON would hold the wire form, and replace octets that are not valid UTF-8.
type Domain string

// String returns the name in presentation form, with a trailing dot.
func (d Domain) String() string { return NameString([]byte(d)) }
