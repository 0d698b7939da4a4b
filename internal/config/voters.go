package config

import (
	"math"
	"net/netip"
	"slices"

	"geodns/internal/base/storelayout"
)

// The built-in etcd takes its members and its ports from fleet.servers.
const (
	// MinVoters can lose one site. More than MaxVoters would only slow etcd down.
	MinVoters = 3
	MaxVoters = 5
	// These are added to a member's fleet port.
	EtcdPeerOffset   = 1
	EtcdClientOffset = 2
)

// EtcdDirectory returns the directory of the built-in etcd.
func (c *Config) EtcdDirectory() string { return storelayout.Etcd.Path(c.Store) }

// Voters returns the members that run the built-in etcd: the first of each site, up to MaxVoters.
func (f *Fleet) Voters() (voters []Member) {
	for _, m := range f.Servers {
		if len(voters) < MaxVoters && !slices.ContainsFunc(voters, func(v Member) bool { return v.Site == m.Site }) {
			voters = append(voters, m)
		}
	}
	return voters
}

// Votes reports whether this server should run the built-in etcd.
func (f *Fleet) Votes() bool {
	return f.Etcd.BuiltIn && slices.ContainsFunc(f.Voters(), func(m Member) bool { return m.Name == f.Self })
}

// EtcdListen returns where this server's built-in etcd listens, or nil if this server is no voter.
func (f *Fleet) EtcdListen() []netip.AddrPort {
	if !f.Votes() {
		return nil
	}
	a, port := f.Listen.Addr(), f.Listen.Port()
	return []netip.AddrPort{netip.AddrPortFrom(a, port+EtcdPeerOffset), netip.AddrPortFrom(a, port+EtcdClientOffset)}
}

// checkBuiltIn reports what keeps the built-in etcd from working.
func checkBuiltIn(r *reader, f *Fleet) {
	const key = "fleet.etcd.built-in"
	e := &f.Etcd
	switch sites := len(f.Voters()); {
	case len(e.Servers) > 0 || e.CAFile+e.CertFile+e.KeyFile != "":
		r.failKey(key, "needs no servers or certificates; remove them, or remove this key to use your own etcd")
	case !f.Listed():
		r.failKey(key, "requires fleet.servers; see docs/servers.md")
	case sites < MinVoters:
		r.failKey(key, "automatic takeover needs servers at %d sites, but fleet.servers has %d; "+
			"add a small machine at a third site, or remove this key", MinVoters, sites)
	}
	for i, m := range f.Servers {
		if m.Fleet.Port() > math.MaxUint16-EtcdClientOffset {
			r.failKey(item("fleet.servers", i), "the built-in etcd needs the two ports after %s; choose a lower port", m.Fleet)
		}
		for _, other := range f.Servers {
			if slices.ContainsFunc(append(other.Addresses(), other.Fleet), m.usesForEtcd) {
				r.failKey(item("fleet.servers", i), "the built-in etcd needs the two ports after %s, but %s uses one of them; choose other ports",
					m.Fleet, other.Name)
			}
		}
	}
}

func (m Member) usesForEtcd(at netip.AddrPort) bool {
	offset := at.Port() - m.Fleet.Port()
	return at.Addr() == m.Fleet.Addr() && (offset == EtcdPeerOffset || offset == EtcdClientOffset)
}
