package wire

// Domain is a lower-case domain name in uncompressed wire form, including the root label, or "" if
// unset. It names a zone or a host outside the query path, and can be a map's key.
//
// Do not marshal a Domain: JSON would hold the wire form, and replace octets that are not valid UTF-8.
type Domain string

// String returns the name in presentation form, with a trailing dot. An unset name gives ".", like the root.
func (d Domain) String() string { return NameString([]byte(d)) }

// Parent returns the name without its first label, or "" if there is none.
func (d Domain) Parent() Domain {
	if len(d) <= 1 {
		return ""
	}
	return d[1+int(d[0]):]
}

// Compare orders two names canonically, like CompareNames. Neither the octets nor the text sort in that order.
func (d Domain) Compare(other Domain) int { return CompareNames([]byte(d), []byte(other)) }
