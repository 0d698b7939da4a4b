// Package settings owns the configuration in force, and what follows from it: each zone's
// permissions, the keys, and how other servers are contacted.
package settings

import (
	"cmp"
	"crypto/tls"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"

	"geodns/internal/base/egress"
	"geodns/internal/base/localaddr"
	"geodns/internal/base/problem"
	"geodns/internal/change/gitdir"
	"geodns/internal/change/publish"
	"geodns/internal/change/update"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer"
	"geodns/internal/transfer/fetch"
)

// Current holds the settings in force. Its methods take no lock.
type Current struct {
	// Start is the configuration at startup.
	Start *config.Config
	// File is the path of the configuration. It is set before the services start.
	File string
	// Guard restricts the addresses that zones can make us contact.
	Guard *egress.Guard

	config atomic.Pointer[config.Config]
	zones  atomic.Pointer[Zones]
	keys   atomic.Pointer[tsig.Keyring]
	role   atomic.Pointer[standing]
	// connections holds the connections to primaries.
	connections fetch.Pool
	// unwanted holds the apexes of former secondary zones that no file provides.
	unwanted atomic.Pointer[map[wire.Domain]bool]
}

// New returns the settings in cfg. It changes nothing else, so it can also validate cfg.
func New(cfg *config.Config) (*Current, error) {
	c := &Current{Start: cfg, Guard: egress.New(cfg.ProbeAllow)}
	zones, err := NewZones(cfg, cfg.Secondaries())
	if err != nil {
		return nil, err
	}
	c.Set(cfg, zones)
	c.SetRole(role.State{})
	return c, c.SetKeys(cfg)
}

// Set replaces the configuration and the zones' settings.
func (c *Current) Set(cfg *config.Config, zones *Zones) {
	c.config.Store(cfg)
	c.zones.Store(zones)
}

// Workflows returns how edits reach this server. It reads the file system, because a running server can join a repository.
func (c *Current) Workflows() problem.Workflows { return gitdir.FindWorkflows(c.File, c.Start.Zones) }

// Config returns the current configuration.
func (c *Current) Config() *config.Config { return c.config.Load() }

// Zones returns the zones' current settings.
func (c *Current) Zones() *Zones { return c.zones.Load() }

// Secondary reports whether apex is a secondary zone.
func (c *Current) Secondary(apex wire.Domain) bool { return c.Zones().Secondary(apex) }

// Access implements transfer.Rules.
func (c *Current) Access(apex wire.Domain) *transfer.Zone { return &c.Zones().Zone(apex).Zone }

// UpdateRate implements transfer.Rules.
func (c *Current) UpdateRate() int { return c.Config().Limits.UpdateRate }

// ZoneSettings implements publish.Rules.
func (c *Current) ZoneSettings(apex wire.Domain) publish.ZoneSettings {
	s := c.Zones().Settings(apex)
	s.Leaving = c.IsUnwanted(apex)
	r := c.Role()
	s.Standing = publish.Standing{Writer: r.Writer, Exact: r.Exact, NoEdits: !r.Phase.Writes(), NoVersions: !r.MakesVersions()}
	s.Member = len(c.Config().Fleet.Servers) > 0
	s.FromMembers = c.FromMembers(apex)
	return s
}

// Lends implements publish.Rules.
func (c *Current) Lends(apex, to wire.Domain) bool { return c.Zones().lends(apex, to) }

// HasPrimary implements publish.Rules.
func (c *Current) HasPrimary(apex wire.Domain, addr string) bool {
	return slices.ContainsFunc(c.Zones().Primaries[apex], func(p config.Primary) bool { return p.Addr.String() == addr })
}

// SetUnwanted marks the former secondary zones that are still served, and must not be treated as local
// zones meanwhile. all must not be modified afterwards.
func (c *Current) SetUnwanted(all map[wire.Domain]bool) { c.unwanted.Store(&all) }

// IsUnwanted reports whether SetUnwanted has marked a zone. It does not allocate.
func (c *Current) IsUnwanted(apex wire.Domain) bool { return isUnwanted(c, apex) }

func isUnwanted[N zoneName](c *Current, apex N) bool {
	all := c.unwanted.Load()
	return all != nil && (*all)[wire.Domain(apex)]
}

// Keys returns the configured TSIG keys, or nil.
func (c *Current) Keys() *tsig.Keyring { return c.keys.Load() }

// SetKeys installs the keys in cfg.
func (c *Current) SetKeys(cfg *config.Config) error {
	var keys []tsig.Key
	for _, k := range cfg.Keys {
		keys = append(keys, tsig.Key{Name: k.Name, Algorithm: k.Algorithm, Secret: k.Secret.Reveal(), Sees: c.keyVisibility(cfg, k.Name)})
	}
	ring, err := tsig.NewKeyring(keys)
	if keys == nil {
		c.keys.Store(nil)
	} else if err == nil {
		c.keys.Store(ring)
	}
	return err
}

// keyVisibility returns a function that reports which records the named key may see. A transfer key sees
// everything in its zones. An update key sees its zone's stored records, so that a client can read back its
// changes, but sees steering records only if it may change them.
func (c *Current) keyVisibility(cfg *config.Config, name string) func(apex []byte) (stored, steering bool) {
	if cfg.Transfer.AllowsKey(name) {
		return func([]byte) (stored, steering bool) { return true, true }
	}
	return func(apex []byte) (stored, steering bool) {
		z := findZone(c.Zones(), apex)
		if allowed, strip := z.Allows(netip.Addr{}, name); allowed && !strip {
			return true, true
		}
		grants := z.Updates[name]
		if fromMembers(c, apex) {
			grants = z.Granted[name] // also on a member that relays the key's updates
		}
		if isUnwanted(c, apex) {
			return false, false // wildcard grants don't extend to a former secondary zone
		}
		return len(grants) > 0, slices.ContainsFunc(grants, func(g update.Grant) bool { return g.Steering })
	}
}

// GuardFor returns the address filter for contacting a server. It returns nil (unrestricted) for a
// configured peer.
func (c *Current) GuardFor(to netip.AddrPort) *egress.Guard {
	if c.Zones().Any.Notifies(to) {
		return nil
	}
	return c.Guard
}

// SourceFor returns the source address for contacting a server: one from transfer.source, or else a
// listen address, because peers may identify us by address. The zero Addr lets the system choose.
func (c *Current) SourceFor(to netip.Addr) netip.Addr {
	if a := c.Config().Transfer.Source.For(to); a.IsValid() {
		return a
	}
	return c.Start.ListenSources(c.Config().Fleet.MemberWith(to) != nil).For(to)
}

// FleetAddresses is like OwnAddresses, and also counts the members of fleet.servers.
func (c *Current) FleetAddresses() func(netip.Addr) bool {
	isOwn := c.OwnAddresses()
	fleet := &c.Config().Fleet
	return func(a netip.Addr) bool { return isOwn(a) || fleet.MemberWith(a) != nil }
}

// OwnAddresses returns a function that reports whether an address belongs to this server.
func (c *Current) OwnAddresses() func(netip.Addr) bool {
	var own []netip.Addr
	everywhere := false
	for _, at := range c.Start.Listen {
		own = append(own, at.Addr())
		everywhere = everywhere || at.Addr().IsUnspecified()
	}
	if everywhere {
		own = append(own, localaddr.Addresses()...)
	}
	own = slices.AppendSeq(own, maps.Keys(c.Start.Fleet.Placement)) // these may be behind NAT
	return func(a netip.Addr) bool { return slices.Contains(own, a) }
}

// Server returns how to contact a secondary.
func (c *Current) Server(at netip.AddrPort, key string) fetch.Primary {
	return fetch.Primary{Addr: at, Key: key, Source: c.SourceFor(at.Addr()), Control: c.GuardFor(at).Control}
}

// Primary returns how to contact a configured primary.
func (c *Current) Primary(p config.Primary) fetch.Primary {
	return fetch.Primary{Addr: p.Addr, Key: p.Key, TLS: tlsOf(&p), Source: c.SourceFor(p.Addr.Addr()), Pool: &c.connections}
}

// tlsOf returns the TLS configuration for a primary (RFC 9103 9.3), or nil if TLS is off.
func tlsOf(p *config.Primary) *tls.Config {
	if p.TLS != config.TLSOn && p.TLS != config.TLSVerify {
		return nil
	}
	return &tls.Config{
		NextProtos: []string{"dot"}, MinVersion: tls.VersionTLS13, ServerName: cmp.Or(p.TLSName, p.Addr.Addr().String()),
		InsecureSkipVerify: p.TLS == config.TLSOn,
	}
}
