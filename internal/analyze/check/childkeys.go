package check

import (
	"bytes"
	"slices"

	"geodns/internal/dns/wire"
)

// childKeys checks CDS and CDNSKEY records, which signal the desired DS records to the parent zone
// (RFC 7344).
func (c *checker) childKeys(n *node) {
	if isSignal(n.owner) {
		return
	}
	for _, t := range []wire.Type{wire.TypeCDS, wire.TypeCDNSKEY} {
		name := wire.TypeString(t)
		for _, r := range n.get(t) {
			data := c.z.data(r)
			switch {
			case n.id != c.apexNode.id:
				// RFC 7344 4.1: these records are only valid at the apex.
				c.at("cds-no-key", r, "parent zones ignore a "+name+" record below the apex",
					"move the record to "+text(c.z.apex)+", or remove it")
			case !isDeleteRequest(t, data) && !c.fitsKey(t, data):
				c.at("cds-no-key", r, "the "+name+
					" record matches no DNSKEY in the zone: validation will fail if the parent zone accepts it",
					"regenerate the record from a DNSKEY at the apex, or remove it (RFC 7344 4.1)")
			}
		}
	}
}

// isSignal reports whether a name has the form _dsboot.CHILD._signal.HOST, at which a parent reads another
// zone's keys (RFC 9615 3.2).
func isSignal(name []byte) bool {
	return bytes.HasPrefix(name, []byte("\x07_dsboot")) && bytes.Contains(name, []byte("\x07_signal"))
}

// isDeleteRequest reports whether a CDS or CDNSKEY record has algorithm 0, which requests removal of
// the parent's DS records (RFC 8078 4).
func isDeleteRequest(t wire.Type, data []byte) bool {
	at := 2
	if t == wire.TypeCDNSKEY {
		at = 3
	}
	return len(data) > at && data[at] == 0
}

// fitsKey reports whether a DS, CDS or CDNSKEY matches a key at the apex.
func (c *checker) fitsKey(t wire.Type, data []byte) bool {
	return slices.ContainsFunc(c.apexNode.get(wire.TypeDNSKEY), func(key recID) bool {
		if t == wire.TypeCDNSKEY {
			return bytes.Equal(data, c.z.data(key))
		}
		return dsMatchesKey(data, c.z.apex, c.z.data(key))
	})
}
