package config

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"geodns/internal/base/lists"
)

// Transfer holds the zone transfer settings in the "transfer" section.
type Transfer struct {
	// Allow lists the peers that may transfer zones, by address or key (allow: []).
	Allow []Peer
	// Notify lists the secondaries to notify of changes (notify: []).
	Notify []Target
	// NotifyNS also notifies the servers in a zone's NS records, except the one named in its SOA
	// (notify: [ns]).
	NotifyNS bool
	// Decisions lists the keys that secondaries may use to report failover decisions (decisions:
	// []).
	Decisions []string
	// Max is the maximum number of concurrent incoming transfers, 1 to 1,000 (max: 16).
	Max int
	// Source lists the addresses that other name servers are contacted from; without one that fits,
	// the listen addresses are used (source: []).
	Source Sources
}

// Peer identifies clients that may transfer zones. A client matches if its address is in Prefix or,
// when Prefix is zero, if its request is signed with Key.
type Peer struct {
	Prefix netip.Prefix
	// Key names a TSIG key in Config.Keys.
	Key string
	// Strip omits the steering records even if the peer asks for them (strip: true).
	Strip bool
	// unasked is unexported to keep it out of the Fingerprint, in which release 2.0.0 treats "strip: false" like no key.
	unasked bool
}

// GetsUnasked reports whether the peer gets the steering records even if it does not ask for them (strip: false).
func (p Peer) GetsUnasked() bool { return p.unasked }

// AllowsKey reports whether the named key may transfer zones with their steering records.
func (t *Transfer) AllowsKey(name string) bool {
	return slices.ContainsFunc(t.Allow, func(p Peer) bool { return p.Key != "" && p.Key == name && !p.Strip })
}

// keyPrefix marks a peer entry as a key name.
const keyPrefix = "key:"

// peers returns the field for transfer.allow.
func peers(name string, dst *[]Peer) field {
	peer := matching(`[0-9A-Fa-f:.]+(/[0-9]+)?|key:.+`, `an address, a prefix or "key:NAME"`)
	fields := peerFields(nil, nil, nil, nil)
	fields[0].shape = peer
	return listOf(name, dst, `[192.0.2.1, 192.0.2.0/24, "key:xfer."]`, (*reader).peer).as(aList(aMapping(fields, "peer").orText(peer)))
}

// String returns the peer in configuration syntax.
func (p Peer) String() string {
	if p.Key != "" {
		return keyPrefix + p.Key
	}
	return p.Prefix.String()
}

func (r *reader) peer(key string, n ast.Node) (p Peer, ok bool) {
	s, ok := n.(*ast.StringNode)
	if m, isMap := n.(*ast.MappingNode); isMap {
		return r.peerMapping(key, m)
	}
	if !ok {
		r.fail(key, n, "must be an address, a prefix, or \"key:NAME\", not %s", kindOf(n))
		return p, false
	}
	var err error
	name, isKey := strings.CutPrefix(s.Value, keyPrefix)
	switch {
	case !isKey:
		p.Prefix, err = parsePrefix(s.Value)
	case strings.Contains(name, ":"):
		// This looks like dig -y syntax, which includes the secret.
		err = errors.New("unexpected colon in the key name (not shown, it may be a secret); expected \"key:NAME\"")
	default:
		if p.Key, err = keyName(name); err == nil {
			r.cited = append(r.cited, keyRef{key[:strings.LastIndexByte(key, '[')], p.Key, placeOf(n)})
		}
	}
	if errors.Is(err, errNoPrefix) {
		err = fmt.Errorf(
			"%s is not an address, prefix or key; expected something like 192.0.2.1, 192.0.2.0/24, 2001:db8::/32 or \"key:xfer.\"",
			quote(s.Value))
	}
	if !r.valid(key, n, err) {
		return p, false
	}
	if p.Key == "" && p.Prefix.Bits() == 0 {
		r.warnKey(key, "%s allows zone transfers from any address; list only your secondaries", p.Prefix)
	}
	return p, true
}

// peerMapping parses the long form of a peer, such as {peer: 192.0.2.1, strip: true}.
func (r *reader) peerMapping(key string, m *ast.MappingNode) (p Peer, ok bool) {
	var strip, hasStrip bool
	fields := peerFields(&p, &ok, &strip, &hasStrip)
	if len(m.Values) == 1 && find(fields, m.Values[0].Key.String()) == nil {
		r.fail(key, m, "must be a string; put IPv6 addresses, IPv6 prefixes and \"key:NAME\" in quotes")
		return p, false
	}
	if valid := r.mapping(key, m, fields); valid && !ok {
		r.fail(key, m, "\"peer\" is missing; add it, as in {peer: 192.0.2.1, strip: true}")
	}
	p.Strip = strip
	p.unasked = hasStrip && !strip
	return p, ok
}

func peerFields(p *Peer, ok, strip, hasStrip *bool) []field {
	stripField := boolean("strip", strip)
	readStrip := stripField.read
	stripField.read = func(r *reader, key string, n ast.Node) {
		*hasStrip = true
		readStrip(r, key, n)
	}
	return []field{
		{name: "peer", read: func(r *reader, key string, n ast.Node) { *p, *ok = r.peer(key, n) }},
		stripField,
	}
}

var errNoPrefix = errors.New("not an address or prefix")

// parsePrefix parses a prefix or a single address.
func parsePrefix(s string) (netip.Prefix, error) {
	if addr, err := netip.ParseAddr(s); err == nil {
		switch {
		case addr.Zone() != "":
			return netip.Prefix{}, fmt.Errorf("%q has a scope (%%%s), which is not supported; remove it from the address", s, addr.Zone())
		case addr.Is4In6():
			return netip.Prefix{}, fmt.Errorf("%q is an IPv4 address in IPv6 form; use %s", s, addr.Unmap())
		}
		return netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	p, err := netip.ParsePrefix(s)
	switch {
	case err != nil:
		return p, errNoPrefix
	case p.Addr().Is4In6():
		return p, fmt.Errorf("%q is an IPv4 prefix in IPv6 form; use IPv4 notation", s)
	case p != p.Masked():
		return p, fmt.Errorf("%q has host bits set; use %s, or omit the prefix length", s, p.Masked())
	}
	return p, nil
}

// keyRef is a reference to a TSIG key.
type keyRef struct {
	by   string // path of the setting that names the key
	name string
	at   place
}

// knownKeys returns a hint that lists the configured keys.
func knownKeys(keys []Key) string {
	if len(keys) == 0 {
		return "define it in the \"keys\" section"
	}
	const most = 5
	names := lists.Map(keys[:min(len(keys), most)], func(k Key) string { return k.Name })
	if len(keys) > most {
		names = append(names, "..")
	}
	return "known keys: " + strings.Join(names, ", ")
}
