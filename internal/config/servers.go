package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// maxMembers matches the limit of the fleet.
const maxMembers = 256

// Member is an entry of fleet.servers.
type Member struct {
	Name string
	// Address is where the other members reach it for queries and transfers, and Fleet where they send
	// reports (fleet: ADDRESS:7946).
	Address, Fleet netip.AddrPort
	// Second is its address in the other family, or zero. Only clients use it.
	Second netip.AddrPort
	Site   string
	// Signer is true if it gets the DNSSEC keys (signer: false).
	Signer bool
}

// Addresses returns Address, and Second if it is set.
func (m Member) Addresses() []netip.AddrPort {
	if m.Second.IsValid() {
		return []netip.AddrPort{m.Address, m.Second}
	}
	return []netip.AddrPort{m.Address}
}

// Has reports whether a is one of the member's addresses.
func (m Member) Has(a netip.Addr) bool {
	return a.IsValid() && (m.Address.Addr() == a || m.Second.Addr() == a)
}

func (m Member) answersAt(at netip.AddrPort) bool {
	return at.IsValid() && (m.Address == at || m.Second == at)
}

// ShareFamily orders the addresses of each member so that Address is of a family that all members have. If both
// families qualify, the first address of the first member decides, so that adding a second address changes nothing
// among the members. It returns false, and changes nothing, if there is no such family.
func ShareFamily(all []Member) bool {
	for _, first := range all[0].Addresses() {
		inFamily := func(at netip.AddrPort) bool { return at.Addr().Is4() == first.Addr().Is4() }
		if slices.ContainsFunc(all, func(m Member) bool { return !slices.ContainsFunc(m.Addresses(), inFamily) }) {
			continue
		}
		for i := range all {
			if m := &all[i]; !inFamily(m.Address) {
				m.Address, m.Second = m.Second, m.Address
			}
		}
		return true
	}
	return false
}

// Listed reports whether the configuration has fleet.servers.
func (f *Fleet) Listed() bool { return len(f.Servers) > 0 }

// Member returns the named entry of fleet.servers, or nil.
func (f *Fleet) Member(name string) *Member {
	if i := slices.IndexFunc(f.Servers, func(m Member) bool { return m.Name == name }); i >= 0 {
		return &f.Servers[i]
	}
	return nil
}

// Others returns the entries of fleet.servers apart from this server's.
func (f *Fleet) Others() []Member {
	return slices.DeleteFunc(slices.Clone(f.Servers), func(m Member) bool { return m.Name == f.Self })
}

// IsMember reports whether a server in fleet.servers answers at an address.
func (f *Fleet) IsMember(at netip.AddrPort) bool {
	return slices.ContainsFunc(f.Servers, func(m Member) bool { return m.answersAt(at) })
}

// MemberWith returns the first entry of fleet.servers that has an address, or nil.
func (f *Fleet) MemberWith(a netip.Addr) *Member {
	if i := slices.IndexFunc(f.Servers, func(m Member) bool { return m.Has(a) }); i >= 0 {
		return &f.Servers[i]
	}
	return nil
}

const (
	memberExample = "{name: ns1, address: 192.0.2.53, site: fra}"
	bothFamilies  = `[192.0.2.53, "2001:db8::53"]`
)

func members(name string, dst *[]Member) field {
	form := aList(aMapping(memberFields(&Member{}), "name", "address", "site"))
	return items(name, dst, form, "["+memberExample+"]", func(r *reader, key string, n ast.Node) {
		if m, ok := r.member(key, n); ok && r.distinct(key, n, m, *dst) {
			*dst = append(*dst, m)
		}
	}).then(func(r *reader, key string, _ ast.Node) {
		if len(*dst) > 0 {
			ShareFamily(*dst) // without one, the entries may still share the family of their "fleet"
			r.completeFleetAddresses(key, *dst)
		}
	})
}

// completeFleetAddresses fills in the default of "fleet", and reports the first entry that cannot talk to an earlier one.
func (r *reader) completeFleetAddresses(key string, all []Member) {
	for i := range all {
		m := &all[i]
		m.Fleet = cmp.Or(m.Fleet, netip.AddrPortFrom(m.Address.Addr(), fleetPort))
		for _, other := range all[:i] {
			switch {
			case other.Fleet == m.Fleet:
				r.failKey(item(key, i), "%s and %s both report at %s; give one of them another port, as in fleet: \"%s\"",
					other.Name, m.Name, m.Fleet, netip.AddrPortFrom(m.Fleet.Addr(), m.Fleet.Port()+10)) // the built-in etcd takes the next two
			case other.Fleet.Addr().Is4() != m.Fleet.Addr().Is4():
				r.failKey(item(key, i), "%s cannot be in a fleet with %s; all servers must share either IPv4 or IPv6, "+
					"so add the missing addresses, as in address: %s", m.Fleet, other.Fleet, bothFamilies)
			default:
				continue
			}
			return
		}
	}
}

func (r *reader) member(key string, n ast.Node) (m Member, ok bool) {
	switch valid := r.mapping(key, n, memberFields(&m)); {
	case !valid:
	case m.Name == "", !m.Address.IsValid(), m.Site == "":
		r.fail(key, n, "needs a name, an address and a site, as in %s", memberExample)
	case strings.ContainsFunc(m.Name, func(c rune) bool { return c != '.' && !isLabelRune(c) }):
		r.fail(key, n, "%s is not a valid name; use letters, digits, hyphens and dots", quote(m.Name))
	default:
		return m, true
	}
	return m, false
}

func memberFields(m *Member) []field {
	return []field{
		text("name", &m.Name, maxFleetName),
		memberAddresses("address", m),
		label("site", &m.Site),
		boolean("signer", &m.Signer),
		memberAddress("fleet", &m.Fleet, fleetPort),
	}
}

// memberAddresses returns a field for one address, or for a list with one of each family.
func memberAddresses(name string, m *Member) field {
	first, second := memberAddress(name, &m.Address, 53), memberAddress(name, &m.Second, 53)
	return field{name: name, value: &m.Address, shape: aList(first.shape).orText(first.shape), read: func(r *reader, key string, n ast.Node) {
		list, isList := n.(*ast.SequenceNode)
		if !isList {
			first.read(r, key, n)
			return
		}
		for i, f := range []field{first, second}[:min(len(list.Values), 2)] {
			f.read(r, key, list.Values[i])
		}
		oneFamily := m.Address.IsValid() && m.Second.IsValid() && m.Address.Addr().Is4() == m.Second.Addr().Is4()
		if oneFamily || len(list.Values) > 2 {
			r.fail(key, n, `can hold only one IPv4 and one IPv6 address, as in %s; put further addresses into "listen"`, bothFamilies)
		}
	}}
}

// memberAddress returns a field for an address whose port is optional.
func memberAddress(name string, dst *netip.AddrPort, port uint16) field {
	return single(name, dst, parsed(func(s string) (at netip.AddrPort, err error) {
		if full := AddMissingPort(s, port); full != s {
			s = full
		} else if isPeerName(s) {
			return at, fmt.Errorf("%s is a host name; use the server's IP address, which also works while DNS does not", quote(s))
		}
		if at, err = parseAddress(s, port); at.Addr().IsUnspecified() {
			err = fmt.Errorf("other servers cannot reach %s; use the server's own address", at.Addr())
		}
		return at, err
	})).as(aNameServer(""))
}

// distinct reports an error and returns false if m cannot be in one list with the earlier entries.
func (r *reader) distinct(key string, n ast.Node, m Member, earlier []Member) bool {
	if len(earlier) >= maxMembers {
		r.fail(key, n, "there are more than %d servers; make the others secondaries of these", maxMembers)
		return false
	}
	for _, other := range earlier {
		switch {
		case strings.EqualFold(other.Name, m.Name):
			r.fail(key, n, "%s is listed twice; give each server its own name", m.Name)
		case slices.ContainsFunc(m.Addresses(), other.answersAt):
			r.fail(key, n, "%s has the same address as %s; give each server its own", m.Name, other.Name)
		default:
			continue
		}
		return false
	}
	return true
}

// checkServers reports the settings that fleet.servers needs, or replaces.
func checkServers(r *reader, c *Config) {
	f := &c.Fleet
	_, f.OwnListen = r.places["listen"]
	if c.Store == "" && !r.failed["store"] {
		r.failKey("fleet.servers", `requires a store, which keeps the term across restarts; set "store" to a path`)
	}
	if c.Site != "" {
		r.failKey("site", "each entry of fleet.servers has its own site; remove this key")
	}
	if f.Advertise.IsValid() {
		r.failKey("fleet.advertise",
			`each entry of fleet.servers has its own address; remove this key, or move it into the entry as "fleet"`)
	}
	signs := slices.ContainsFunc(c.ZoneList, func(z Zone) bool { return z.DNSSEC.On })
	if signs && len(f.Servers) > 1 && !slices.ContainsFunc(f.Servers, func(m Member) bool { return m.Signer }) {
		r.warnKey("fleet.servers",
			`no server is a signer, so the DNSSEC keys are lost with the primary; add "signer: true" to at least two entries`)
	}
	for key, list := range map[string][]Secondary{"secondary": c.Secondary, "catalog.consume": c.Catalog.Consume} {
		for i, s := range list {
			if slices.ContainsFunc(s.Primaries, func(p Primary) bool { return f.IsMember(p.Addr) }) {
				r.failKey(item(key, i), "its primary is in fleet.servers, whose zones reach every member; remove this entry")
			}
		}
	}
}
