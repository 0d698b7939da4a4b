package config

import (
	"net/netip"
	"slices"

	"github.com/goccy/go-yaml/ast"
	"github.com/miekg/dns"
)

// DNSSEC holds the "dnssec" section.
type DNSSEC struct {
	// Keys is the key directory; "" selects "keys" beside the store (keys: ""). See KeyDirectory.
	Keys     string
	Resolver Resolver
}

// Resolver selects the resolver that is asked for DS records and the addresses of name servers. The
// zero value selects the system's (resolver: "").
type Resolver struct {
	Addr netip.AddrPort
	Off  bool
}

// Signing is a zone's "dnssec" setting.
type Signing struct {
	On bool
	// Algorithm is the number of the DNSSEC algorithm, or 0 if the entry names none.
	Algorithm uint8
	// entry names the entry that has the setting, which may be a wildcard. at is its key path.
	entry, at string
}

// SigningOf returns the "dnssec" setting of a zone, from its own entry or the closest wildcard. name
// must be in lower case with the trailing dot.
func (c *Config) SigningOf(name string) Signing {
	if name == c.Catalog.Produce {
		return Signing{}
	}
	return c.SettingsOf(name).DNSSEC
}

// Signs reports whether a zone has "dnssec: on".
func (c *Config) Signs(name string) bool { return c.SigningOf(name).On }

func dnssecSection(d *DNSSEC) field {
	resolver := aNameServer("|off|").or("boolean")
	return section("dnssec",
		atStart(path("keys", &d.Keys, true)),
		field{name: "resolver", value: &d.Resolver, shape: resolver, read: func(r *reader, key string, n ast.Node) {
			if on, ok := onOff(n); ok && !on {
				d.Resolver.Off = true
				return
			}
			optionalResolver("", &d.Resolver.Addr).read(r, key, n)
		}},
	)
}

// onOff reads on or off. It also accepts true and false, which YAML 1.1 tools write in their place.
func onOff(n ast.Node) (on, ok bool) {
	switch n := n.(type) {
	case *ast.BoolNode:
		return n.Value, true
	case *ast.StringNode:
		return n.Value == "on", n.Value == "on" || n.Value == "off"
	}
	return false, false
}

// signing returns the field for a zone's "dnssec" setting.
func signing(name, entry string, dst *Signing) field {
	fields := []field{choice("algorithm", &dst.Algorithm, "ecdsap256sha256, ed25519", dns.ECDSAP256SHA256, dns.ED25519)}
	form := aMapping(fields).or("boolean").orText(matching("on|off", "on, off or {algorithm: ed25519}"))
	return field{name: name, shape: form, read: func(r *reader, key string, n ast.Node) {
		on, ok := onOff(n)
		*dst = Signing{On: on, entry: entry, at: key}
		if _, mapping := n.(*ast.MappingNode); mapping {
			dst.On = true
			r.mapping(key, n, fields)
		} else if !ok {
			r.fail(key, n, "must be on, off or {algorithm: ed25519}, not %s", kindOf(n))
		}
	}}
}

// checkSigning reports the "dnssec" settings that cannot work.
func checkSigning(r *reader, c *Config) {
	copies := c.Secondaries()
	for i := range c.ZoneList {
		switch z := &c.ZoneList[i]; {
		case !z.DNSSEC.On || z.DNSSEC.entry != z.Name:
		case slices.ContainsFunc(copies, func(s Secondary) bool { return s.Zone == z.Name }):
			r.warnKey(z.DNSSEC.at,
				"has no effect on a secondary zone, which is served with its primary's signatures; set it on the primary")
		case z.Name == c.Catalog.Produce:
			r.warnKey(z.DNSSEC.at, "has no effect on the generated catalog zone; remove it")
		case c.Store == "":
			r.failKey(z.DNSSEC.at, "signing requires a store, which keeps signatures and serials across restarts; set \"store\" to a path")
		}
	}
}
