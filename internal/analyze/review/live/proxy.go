package live

import (
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// For a proxied name, Cloudflare answers with its own addresses and HTTPS record. Those work only with the proxy,
// so this file puts the exported records in their place.

func isReplacedByProxy(rr wire.RR) bool {
	return slices.Contains([]wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME, dns.TypeHTTPS}, rr.Type)
}

// undoProxy changes the replies to what the server would answer without its proxy.
func (c *comparison) undoProxy() {
	for _, name := range sortedNames(c.replies) {
		r := c.replies[name]
		showsCNAME := len(ofType(r.records, wire.TypeCNAME)) > 0
		if r.cut != "" || showsCNAME || !c.exported.isProxied(name) {
			continue
		}
		r.records = slices.DeleteFunc(r.records, isReplacedByProxy)
		source := c.exported.findOwner(name)
		for _, rr := range c.exported.records[source] {
			if isReplacedByProxy(rr) && r.covers(rr.Type) {
				rr.Owner = []byte(name)
				r.records = append(r.records, rr)
			}
		}
		if source == name {
			c.diff.notef("%s is proxied by Cloudflare, so the export is compared instead of the proxy's A, AAAA and HTTPS records", nameText(name))
		}
	}
}

// needsProxy reports whether a record has no origin: the CNAME of a tunnel, or the placeholder of a Worker or a redirect.
func needsProxy(rr wire.RR) bool {
	if rr.Type == wire.TypeCNAME {
		return dns.IsSubDomain("cfargotunnel.com.", wire.NameString(rr.Data))
	}
	isDiscarded := netip.MustParsePrefix("100::/64").Contains(addressOf(rr)) // RFC 6666
	return isDiscarded || netip.MustParsePrefix("192.0.2.0/31").Contains(addressOf(rr))
}

// reportProxyOnly notes and returns a name's exported records that a move loses, even if the files have them.
func (c *comparison) reportProxyOnly(name string) (lost []wire.RR) {
	if !c.exported.proxied[name] || c.childAt(name) != nil {
		return nil
	}
	for _, rr := range c.exported.records[name] {
		if needsProxy(rr) {
			lost = append(lost, rr)
			note := "the " + wire.TypeString(rr.Type) + " record of " + nameText(name) +
				" works only at Cloudflare, so do not copy it; point the name to your own server, in the files and the export"
			c.diff.Server.Notes = slices.Insert(c.diff.Server.Notes, 0, note) // only the first notes are printed
		}
	}
	return lost
}

// isProxied reports whether a name, or one that its CNAME leads to, has a proxied record.
func (e *exports) isProxied(name string) bool {
	for range steer.MaxAliases {
		owner := e.findOwner(name)
		cnames := ofType(e.records[owner], wire.TypeCNAME)
		if e.proxied[owner] || len(cnames) == 0 {
			return e.proxied[owner]
		}
		name = string(wire.AppendLower(nil, cnames[0].Data))
	}
	return false
}

// findOwner returns a name if the exports have it, and otherwise the wildcard that would match it (RFC 4592 3.3.1).
func (e *exports) findOwner(name string) string {
	if e.existing[name] {
		return name
	}
	for len(name) > 1 && !e.existing[name] {
		name = parentOf(name)
	}
	return wildcard + name
}
