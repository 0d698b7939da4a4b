package server

import "cmp"

// rcodeNames maps RCODEs to names (RFC 6895 2.3). RCODEs without a name are counted as "other".
var rcodeNames = [Rcodes]string{
	"NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET", "NOTAUTH", "NOTZONE",
	16: "BADVERS", 17: "BADKEY", 18: "BADTIME", 22: "BADTRUNC", 23: "BADCOOKIE",
}

// ByRcode returns the number of responses by the name of their RCODE.
func (c *Counters) ByRcode() map[string]uint64 {
	counts := map[string]uint64{}
	for i, name := range rcodeNames {
		counts[cmp.Or(name, "other")] += c.Rcode(i)
	}
	return counts
}
