package config

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/zonefile"
)

// UnsentPasswords reports the "checks" entries that are disabled because they don't specify where
// their password may be sent, or whose networks omit a node.
// cited maps each entry to the addresses probed with it.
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
			remedy = "if the following addresses are your database servers, add this line to the entry: networks: [" +
				strings.Join(list, ", ") + "]"
		}
		found = append(found, u.finding(zonefile.Error, "", remedy))
	}
	for _, u := range c.Limited {
		entry := c.Check(u.Name)
		var outside []string
		for _, a := range slices.Compact(slices.SortedFunc(slices.Values(cited[u.Name]), netip.Addr.Compare)) {
			if !slices.ContainsFunc(entry.Networks, func(p netip.Prefix) bool { return p.Contains(a) }) {
				outside = append(outside, a.String())
			}
		}
		if len(outside) > 0 {
			detail := `: "networks" omits ` + humanize.List(outside, 5) +
				", so checks that need the entry's secrets or command do not run there"
			found = append(found, u.finding(zonefile.Warning, detail, "add the addresses if they are your nodes, or correct the zone"))
		}
	}
	return found
}

func (u *Unsent) finding(severity zonefile.Severity, detail, remedy string) zonefile.Finding {
	at := zonefile.Pos{File: u.File, Line: max(u.Line, 1), Column: max(u.Column, 1)}
	return zonefile.Finding{Pos: at, Severity: severity, Rule: "configuration", Message: u.Message + detail, Remedy: remedy}
}
