package config

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/dns/zonefile"
)

// UnsentPasswords reports the "checks" entries that are disabled because they don't specify where
// their password may be sent. cited maps each entry to the addresses probed with it.
func (c *Config) UnsentPasswords(cited map[string][]netip.Addr) (found []zonefile.Finding) {
	for _, u := range c.Unsent {
		remedy := `list the database networks in the entry, for example "networks: [10.0.0.0/8]"`
		if addrs := cited[u.Name]; len(addrs) > 0 {
			slices.SortFunc(addrs, netip.Addr.Compare)
			list := make([]string, 0, len(addrs))
			for _, a := range slices.Compact(addrs) {
				text := a.String()
				if a.Is6() {
					text = `"` + text + `"`
				}
				list = append(list, text)
			}
			remedy = "if the following addresses are your database servers, add this line to the entry: networks: [" + strings.Join(list, ", ") + "]"
		}
		at := zonefile.Pos{File: u.File, Line: max(u.Line, 1), Column: max(u.Column, 1)}
		found = append(found, zonefile.Finding{Pos: at, Severity: zonefile.Error, Rule: "configuration", Message: u.Message, Remedy: remedy})
	}
	return found
}
