package zonefile

import (
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

const movingFromGdnsd = "convert the zones with geodns import gdnsd (docs/moving.md)"

// foreignSyntax explains the types and directives of other servers.
var foreignSyntax = map[string]struct{ what, remedy string }{
	"DYNA":           {"a steering record of gdnsd", movingFromGdnsd},
	"DYNC":           {"a steering record of gdnsd", movingFromGdnsd},
	"$ADDR_LIMIT_V4": {"a directive of gdnsd", "use answers= in a _steer record (docs/moving.md)"},
	"$ADDR_LIMIT_V6": {"a directive of gdnsd", "use answers= in a _steer record (docs/moving.md)"},
	"AWS":            {"an extension for Route 53", "convert the zone with geodns import route53 (docs/moving.md)"},
	"LUA":            {"a scripted record of PowerDNS", "use address records with a _steer record (docs/moving.md)"},
}

// failForeign reports t and returns true if it is another server's type or directive.
func failForeign(p *parser, t *token, rule string) bool {
	f, found := foreignSyntax[strings.ToUpper(string(p.text(t)))]
	if found {
		p.fail(t, 0, rule, quote(p.text(t))+" is "+f.what+", which geodns does not support", f.remedy)
	}
	return found
}

// failForeignEntry is like failForeign for the type of the current entry, whose TTL may be foreign
// too, such as gdnsd's 300/10.
func failForeignEntry(p *parser) bool {
	head := p.lx.toks[1:min(len(p.lx.toks), 4)]
	return slices.ContainsFunc(head, func(t token) bool { return failForeign(p, &t, "type") })
}

// failWindowsAge reports t and returns true if it is the timestamp that Windows exports with a dynamic record.
func failWindowsAge(p *parser, t *token) bool {
	found := strings.HasPrefix(string(p.text(t)), "[AGE:")
	if found {
		p.fail(t, 0, "type", quote(p.text(t))+" is a timestamp of Windows DNS, which geodns does not support",
			`remove all of them, for example with: sed -i 's/\[AGE:[0-9]*\]//' FILE`)
	}
	return found
}

// warnPrivateType warns of the types in which PowerDNS transfers its own kinds of records. Anyone may use
// those numbers, so the data must fit too.
func warnPrivateType(p *parser, t *token, typ wire.Type) {
	const alias, lua = 65401, 65402
	switch {
	case typ == alias && wire.CheckData(wire.TypeCNAME, p.data) == "" && wire.Labels(p.data) > 1:
		p.warn(t, "foreign", "this is an ALIAS as PowerDNS transfers it, which gives the name no addresses here",
			"replace the type and data with: ALIAS "+wire.NameString(p.data))
	case typ == lua && len(p.data) > 2 && wire.CheckData(wire.TypeTXT, p.data[2:]) == "": // a type, and then the script
		p.warn(t, "foreign", "this looks like a LUA record of PowerDNS, which geodns does not run", foreignSyntax["LUA"].remedy)
	}
}

// addMissingDot makes the owner of an SOA absolute if it repeats the origin. A single label may be meant, as in co.co.
func addMissingDot(p *parser) {
	t := &p.lx.toks[0]
	if !p.lx.blank && relative(p.text(t)) && wire.Labels(p.owner) > 2 && Apex(string(p.text(t))) == wire.Domain(p.originLower) {
		p.owner = append(p.owner[:0], p.originLower...)
		p.warn(t, "foreign", "the owner of the SOA lacks its final dot, and is read as "+wire.NameString(p.owner),
			"add the dot; in an export from Cloudflare, also review TTLs of 1 and proxied records (docs/moving.md)")
	}
}
