package config

import (
	"cmp"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/base/lists"
)

// fleet.servers and the role stand for settings that could also be written by hand. Join derives those
// that depend on the server, and As those that depend on who the primary is.

// MembersCatalog is the catalog of the members' zones, unless catalog.produce names one.
const MembersCatalog = "catalog.geodns.invalid."

// Membership is what Join, Place and As derive, beside the ordinary settings.
type Membership struct {
	// Self is this server's name in Servers, or "" without the list.
	Self string
	// Catalog lists the members' zones. OwnCatalog is its name in this server's file, which counts only on the primary.
	Catalog, OwnCatalog string
	// MemberKeys names the TSIG keys that follow from Keys. The first one signs.
	MemberKeys []string
	// Primary and Leads are the arguments of As.
	Primary string
	Leads   bool

	// Placement is set by Place. Awaited lists the listen addresses that this machine does not have, but may get.
	Placement Placement
	Awaited   []netip.AddrPort
	// Unplaced holds the addresses before Place.
	Unplaced Sockets

	// OwnListen is true if the file sets "listen".
	OwnListen bool
	// OutsideNotify and OutsideConsume hold what the file says, for servers outside the list.
	OutsideNotify  []Target
	OutsideConsume []Secondary
}

// Follows reports whether this server has copies of the members' zones.
func (m *Membership) Follows() bool { return m.Self != "" && !m.Leads }

// IsInternal reports whether a zone is the catalog that exists only for the members.
func (m *Membership) IsInternal(zone string) bool { return zone == MembersCatalog && zone == m.Catalog }

// IsMemberKey reports whether a TSIG key is one that members use among themselves.
func (m *Membership) IsMemberKey(name string) bool { return slices.Contains(m.MemberKeys, name) }

// Join makes c the configuration of one server in fleet.servers. name is as for OwnEntry.
func (c *Config) Join(name string) error {
	f := &c.Fleet
	if !f.Listed() {
		if name != "" {
			return fmt.Errorf("the configuration has no fleet.servers, so it has no entry for %q; add the list, or omit --name", name)
		}
		return nil
	}
	self, err := c.OwnEntry(name)
	if err != nil {
		return err
	}
	f.Self, c.Site = self.Name, self.Site
	if !f.OwnListen {
		c.Listen = self.Addresses()
	}
	if f.Listen = cmp.Or(f.Listen, self.Fleet); f.Listen != self.Fleet {
		f.Advertise = self.Fleet
	}
	for _, m := range f.Others() {
		f.Join = lists.AppendNew(f.Join, m.Fleet.String())
	}
	for _, secret := range f.Keys {
		key := memberKey(secret)
		c.Keys, f.MemberKeys = append(c.Keys, key), append(f.MemberKeys, key.Name)
		c.Transfer.Allow = append(c.Transfer.Allow, Peer{Key: key.Name})
		c.Transfer.Decisions = append(c.Transfer.Decisions, key.Name)
	}
	f.OwnCatalog = cmp.Or(c.Catalog.Produce, MembersCatalog)
	f.Catalog = f.OwnCatalog
	f.OutsideNotify, f.OutsideConsume = c.Transfer.Notify, c.Catalog.Consume
	*c = *c.As("", false)
	return nil
}

// Rejoin is like Join for a reload. The server keeps the name and the role that it has in running.
func (c *Config) Rejoin(running *Config) error {
	was := &running.Fleet
	switch {
	case c.Fleet.Listed() != (was.Self != ""):
		return errors.New("fleet.servers was added or removed; restart the server")
	case was.Self == "":
		return nil
	case c.Fleet.Member(was.Self) == nil:
		return fmt.Errorf("fleet.servers no longer lists this server, %s; add it again, or stop the server", was.Self)
	}
	if err := c.Join(was.Self); err != nil {
		return err
	}
	c.Fleet.Catalog = was.Catalog
	*c = *c.As(was.Primary, was.Leads)
	return nil
}

// memberKey derives a TSIG key from a key of the fleet. Its name differs for each key, for rotations.
func memberKey(fleetKey Secret) Key {
	derived, _ := hkdf.Key(sha256.New, fleetKey.Reveal(), nil, "geodns members' TSIG key", 36) // the length is valid
	return Key{Name: fmt.Sprintf("fleet-%x.geodns.invalid.", derived[32:]), Algorithm: "hmac-sha256", Secret: newSecret(derived[:32])}
}

// As returns a copy of c in which the named server is the primary. leads is true once this server has
// taken over the zones. c must have passed Join.
func (c *Config) As(primary string, leads bool) *Config {
	c = new(*c)
	f := &c.Fleet
	f.Primary = primary
	f.Leads = leads
	if leads {
		f.Catalog = f.OwnCatalog
	}
	c.Relay = netip.AddrPort{}
	c.Transfer.Notify = slices.Clone(f.OutsideNotify)
	c.Catalog = Catalog{Produce: f.Catalog, Consume: f.OutsideConsume}
	if leads {
		for _, m := range f.Others() {
			// An entry in transfer.notify wins, for a server that does not have the list yet.
			if !slices.ContainsFunc(f.OutsideNotify, func(t Target) bool { return t.Addr == m.Address }) {
				c.Transfer.Notify = append(c.Transfer.Notify, Target{Addr: m.Address, Key: f.MemberKeys[0]})
			}
		}
		return c
	}
	c.Transfer.Notify = slices.DeleteFunc(c.Transfer.Notify, func(t Target) bool { return f.IsMember(t.Addr) })
	from := f.Member(primary)
	if from == nil || primary == f.Self {
		from = f.Member(f.Self) // a secondary zone needs a primary, but nothing is transferred from this one
	} else {
		c.Relay = from.Address
	}
	own := Secondary{Zone: f.Catalog, Primaries: []Primary{{Addr: from.Address, Key: f.MemberKeys[0], TLS: TLSOff}}}
	c.Catalog = Catalog{Consume: append([]Secondary{own}, f.OutsideConsume...)}
	return c
}
