package config

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/miekg/dns"

	"geodns/internal/dns/idn"
	"geodns/internal/dns/wire"
)

// Secondary is a zone transferred from other servers, listed in "secondary" or "catalog.consume".
type Secondary struct {
	// Zone is the zone name, in lower case with the trailing dot.
	Zone string
	// Primaries lists the servers to transfer from. It is never empty.
	Primaries []Primary
}

// Primary is a server that a zone is transferred from. Its JSON is stored.
type Primary struct {
	Addr netip.AddrPort `json:"address"`
	// Key names the entry of Config.Keys that signs requests, if any.
	Key string `json:"key"`
	// TLS is the TLS mode for transfers, RFC 9103 (tls: off). TLSName is the name expected in the
	// certificate; it defaults to the address.
	TLS     CheckTLS `json:"tls"`
	TLSName string   `json:"tls-name"`
}

// Catalog holds the catalog zone settings (RFC 9432) in the "catalog" section.
type Catalog struct {
	// Produce is the name of an optional catalog zone that lists the zones in the zones directory.
	Produce string
	// Consume lists the catalogs whose zones are served as secondary zones.
	Consume []Secondary
}

// TLS holds the settings in the "tls" section.
type TLS struct {
	// Listen lists the addresses for transfers over TLS (RFC 9103).
	Listen []netip.AddrPort
	// Certificate and Key are paths to PEM files.
	Certificate, Key string
	// ForAPI is true if api.listen uses the certificate.
	ForAPI bool
}

// InUse reports whether any listener needs the certificate.
func (t *TLS) InUse() bool { return len(t.Listen) > 0 || t.ForAPI }

// Target is a server that is notified of changes.
type Target struct {
	Addr netip.AddrPort
	// Key names the key that signs the notifications, if any.
	Key string
}

// canonicalName returns the form of a domain name used for comparison, and its wire length.
func canonicalName(s, example string) (name string, octets int, err error) {
	var packed [256]byte
	octets, err = dns.PackDomainName(dns.Fqdn(s), packed[:], 0, nil, false)
	if err == nil && s != "" && wire.NameLen(packed[:octets]) == octets {
		return strings.ToLower(wire.NameString(packed[:octets])), octets, nil
	}
	return "", 0, errors.New(quote(s) + " is not a valid domain name; expected something like " + example)
}

func zoneName(s string) (string, error) {
	name, _, err := canonicalName(idn.ToASCII(s), "example.org")
	return name, err
}

// domain returns a field for a zone name.
func domain(name string, dst *string, mayBeEmpty bool) field {
	return single(name, dst, parsed(func(s string) (string, error) {
		if s == "" && mayBeEmpty {
			return "", nil
		}
		return zoneName(s)
	}))
}

// citedKey reads the name of a TSIG key, which must be defined in the "keys" section.
func citedKey(r *reader, key string, n ast.Node) (string, bool) {
	name, ok := parsed(keyName)(r, key, n)
	if ok {
		r.cited = append(r.cited, keyRef{key, name, placeOf(n)})
	}
	return name, ok
}

// citedPeerKey is like citedKey, but also accepts "key:NAME", the spelling of transfer.allow.
func citedPeerKey(r *reader, key string, n ast.Node) (string, bool) {
	if s, ok := n.(*ast.StringNode); ok && strings.HasPrefix(s.Value, keyPrefix) {
		p, valid := r.peer(key, n)
		return p.Key, valid
	}
	return citedKey(r, key, n)
}

const secondaryExample = "[{zone: example.org, primaries: [\"192.0.2.53:53\"], key: xfer.}]"

func secondaryZones(name string, dst *[]Secondary) field {
	form := aList(aMapping(secondaryFields(&Secondary{}, nil, &Primary{}), "zone", "primaries"))
	return items(name, dst, form, secondaryExample, func(r *reader, key string, n ast.Node) {
		s, ok := r.secondary(key, n)
		if !ok {
			return
		}
		if slices.ContainsFunc(*dst, func(o Secondary) bool { return o.Zone == s.Zone }) {
			r.fail(key, n, "%s is listed twice; merge its primaries into one entry", s.Zone)
			return
		}
		*dst = append(*dst, s)
	})
}

func (r *reader) secondary(key string, n ast.Node) (s Secondary, ok bool) {
	before := len(r.errs)
	all := Primary{TLS: TLSOff}
	var own []Primary
	r.mapping(key, n, secondaryFields(&s, &own, &all))
	switch {
	case len(r.errs) > before:
		return s, false
	case s.Zone == "":
		r.fail(key, n, "zone name is missing; add it, as in {zone: example.org}")
	case len(own) == 0:
		r.fail(key, n, "no primaries listed; add at least one, as in {primaries: [\"192.0.2.53:53\"]}")
	}
	open := false
	for _, p := range own {
		p.Key = cmp.Or(p.Key, all.Key)
		p.TLS = cmp.Or(p.TLS, all.TLS)
		p.TLSName = cmp.Or(p.TLSName, all.TLSName)
		p.Addr = completePort(p.Addr, p.TLS != TLSOff)
		s.Primaries = append(s.Primaries, p)
		authenticated := p.Key != "" || p.TLS == TLSVerify
		if !authenticated && !p.Addr.Addr().IsLoopback() {
			open = true
		}
	}
	if open {
		r.warnKey(key,
			"transfers are not authenticated and can be altered in transit; "+
				"share a TSIG key with the primaries and set \"key\" to its name")
	}
	return s, len(r.errs) == before
}

func secondaryFields(s *Secondary, own *[]Primary, all *Primary) []field {
	primary := aMapping(primaryFields(&Primary{}), "at").orText(aNameServer(""))
	const example = `["192.0.2.53:53", {at: "192.0.2.54:853", tls: verify}]`
	return append([]field{
		domain("zone", &s.Zone, false),
		items("primaries", nil, aList(primary), example, func(r *reader, key string, n ast.Node) {
			var p Primary
			r.server(key, n, &p.Addr, primaryFields(&p), "192.0.2.53:53")
			*own = append(*own, p)
		}),
	}, connectionFields(all)...)
}

// connectionFields returns the fields for a primary's TSIG key and TLS settings.
func connectionFields(p *Primary) []field {
	return []field{
		single("key", &p.Key, citedKey),
		choice("tls", &p.TLS, "off, on, verify", TLSOff, TLSOn, TLSVerify),
		text("tls-name", &p.TLSName, maxString),
	}
}

// server reads an entry that is either an address, or a mapping of fields whose first one sets addr.
func (r *reader) server(key string, n ast.Node, addr *netip.AddrPort, fields []field, example string) {
	if _, ok := n.(*ast.MappingNode); !ok {
		*addr, _ = r.readPeerAddress(key, n)
		return
	}
	r.mapping(key, n, fields)
	if !addr.IsValid() && !r.failed[join(key, fields[0].name)] {
		r.fail(key, n, "address is missing; add it, as in {%s: %q}", fields[0].name, example)
	}
}

func primaryFields(p *Primary) []field {
	return append([]field{oneAddress("at", &p.Addr)}, connectionFields(p)...)
}

func oneAddress(name string, dst *netip.AddrPort) field {
	return single(name, dst, (*reader).readPeerAddress).as(aNameServer(""))
}

// readPeerAddress leaves a missing port 0 for completePort, because "tls" may follow later in the file.
func (r *reader) readPeerAddress(key string, n ast.Node) (netip.AddrPort, bool) {
	at, valid := r.readNameServer(key, n)
	if s, ok := n.(*ast.StringNode); ok && AddMissingPort(s.Value, DNSPort) != s.Value {
		at = netip.AddrPortFrom(at.Addr(), 0)
	}
	return at, valid
}

// completePort replaces port 0 with the standard port.
func completePort(at netip.AddrPort, overTLS bool) netip.AddrPort {
	if overTLS {
		return netip.AddrPortFrom(at.Addr(), cmp.Or(at.Port(), tlsPort))
	}
	return netip.AddrPortFrom(at.Addr(), cmp.Or(at.Port(), DNSPort))
}

// notifyTargets returns the field for transfer.notify. The special entry "ns" sets *ns.
func notifyTargets(name string, dst *[]Target, ns *bool) field {
	form := aList(aMapping(targetFields(&Target{}), "to").orText(aNameServer("|ns")))
	const example = `["192.0.2.1:53", {to: "192.0.2.2:53", key: xfer.}]`
	return items(name, []any{dst, ns}, form, example, func(r *reader, key string, n ast.Node) {
		var t Target
		if s, ok := n.(*ast.StringNode); ok && s.Value == "ns" {
			*ns = true
			return
		}
		r.server(key, n, &t.Addr, targetFields(&t), "192.0.2.1:53")
		t.Addr = completePort(t.Addr, false)
		switch {
		case !t.Addr.IsValid():
		case t.Addr.Addr().IsUnspecified():
			r.fail(key, n, "%s is the unspecified address; use the address of a secondary", t.Addr)
		case slices.ContainsFunc(*dst, func(o Target) bool { return o.Addr == t.Addr }):
			r.fail(key, n, "%s is specified twice", t.Addr)
		default:
			*dst = append(*dst, t)
		}
	})
}

func targetFields(t *Target) []field {
	return []field{oneAddress("to", &t.Addr), single("key", &t.Key, citedKey)}
}

// checkSync reports conflicts among the transfer, catalog and update settings.
func (r *reader) checkSync(c *Config) {
	checkSigning(r, c)
	checkAPI(r, c)
	for i := range c.Catalog.Consume {
		name := c.Catalog.Consume[i].Zone
		if name == c.Catalog.Produce || slices.ContainsFunc(c.Secondary, func(s Secondary) bool { return s.Zone == name }) {
			r.failKey(item("catalog.consume", i),
				"%s is also listed in \"secondary\" or catalog.produce; rename or remove one of the entries", name)
		}
	}
	if slices.ContainsFunc(c.Secondary, func(s Secondary) bool { return s.Zone == c.Catalog.Produce }) {
		r.failKey("catalog.produce", "%s is also configured as a secondary zone; rename the catalog, or remove the secondary zone",
			c.Catalog.Produce)
	}
	for _, z := range c.ZoneList {
		if len(z.Updates) > 0 && c.Store == "" {
			r.failKey("store", "zone %s accepts dynamic updates, which require a store; specify a database file", z.Name)
		}
	}
	if l := &c.Limits; l.TransferZone > l.TransferMemory/2 {
		key := "limits.transfer-zone"
		if _, given := r.places[key]; !given {
			key = "limits.transfer-memory"
		}
		r.warnKey(key,
			"a single transfer may use %s, more than half of the total transfer memory (%s), "+
				"which could block transfers from other primaries; raise limits.transfer-memory or lower limits.transfer-zone",
			sizeText(l.TransferZone), sizeText(l.TransferMemory))
	}
	if len(c.TLS.Listen) > 0 && (c.TLS.Certificate == "" || c.TLS.Key == "") {
		r.failKey("tls.listen", "requires a certificate and a key; set tls.certificate and tls.key")
	}
}
