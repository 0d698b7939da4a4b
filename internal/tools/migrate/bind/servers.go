package bind

import (
	"cmp"
	"net/netip"
	"slices"

	"geodns/internal/base/egress"
	"geodns/internal/dns/wire"
	"geodns/internal/tools/migrate"
)

// This file divides the views among servers. geodns has one version of each zone, and a map keeps nothing
// secret. So the views that the public reaches share one server, and every other view gets its own.

// servers returns the views of each server that has zones. The first server belongs in the output directory itself.
func (c *config) servers() (servers []*views) {
	c.hideViews()
	c.findPublicViews()
	public := &views{}
	for _, v := range c.views {
		v.reach = c.reachOf(v)
		if v.public {
			public.list = append(public.list, v)
		} else if v.hasOwnZones() {
			servers = append(servers, &views{list: []*view{v}})
		} else {
			v.ignoreZones()
		}
	}
	if servers == nil || slices.ContainsFunc(public.list, (*view).hasOwnZones) {
		return append([]*views{public}, servers...)
	}
	for _, v := range public.list {
		v.ignoreZones()
	}
	first := servers[0].list[0]
	c.im.Note(first.at, "no public view has zones, so %s holds view %s, and its zones are private", migrate.ConfigFile, first.name)
	return servers
}

// hasOwnZones reports whether the view has other zones than those that distributions ship.
func (v *view) hasOwnZones() bool {
	return slices.ContainsFunc(v.apexes, func(apex string) bool { return !v.zones[apex].stock() })
}

// ignoreZones keeps the settings of the view's zones out of the report.
func (v *view) ignoreZones() {
	for _, z := range v.zones {
		z.ignoreSettings()
	}
}

// findPublicViews marks the view of a stranger, and those that answer a whole continent, country or region.
// A list of networks or autonomous systems may be an office, so it makes no view public.
func (c *config) findPublicViews() {
	visible := slices.DeleteFunc(slices.Clone(c.views), func(v *view) bool { return v.hidden })
	for i, from := range clientsOf(visible) {
		v := c.firstView(visible, from)
		if v == nil {
			c.refuses = true
			continue
		}
		answered := func(apex string) bool { return !v.zones[apex].stock() && c.answers(v.zones[apex], from) }
		if !v.public && (i == 0 || (from.isPlace() && slices.ContainsFunc(v.apexes, answered))) {
			v.public, v.sample = true, from
		}
		v.sample = cmp.Or(v.sample, from)
	}
}

// clientsOf returns the stranger, followed by the clients without a key that the views tell apart.
func clientsOf(views []*view) []*client {
	var lists []*acl
	for _, v := range views {
		lists = append(lists, v.clients)
	}
	return slices.DeleteFunc(clients(lists...), (*client).isKey)
}

// firstView returns the first view that matches a client, or nil.
func (c *config) firstView(views []*view, from *client) *view {
	if i := slices.IndexFunc(views, func(v *view) bool { return c.acls.allows(v.clients, from) }); i >= 0 {
		return views[i]
	}
	return nil
}

// hideViews marks the views that are not served on the public address. If the public view is in doubt, it marks all.
func (c *config) hideViews() {
	address, ok := c.publicAddress()
	if !ok {
		c.im.Differs(c.views[0].at,
			"the public view is unknown, so all views were imported as private; in a copy of the configuration, define every ACL, "+
				"list only the public addresses in listen-on, and import again")
	}
	for _, v := range c.views {
		v.hidden = !ok || !c.acls.allows(v.destinations, address)
	}
}

// publicAddress returns the server's address that the public uses, or false if that leaves the public view in doubt.
// A firewall may hide any address, so the zones' content settles a doubt: the public view has no private addresses.
func (c *config) publicAddress() (*client, bool) {
	addresses := c.ownAddresses()
	reached := map[*view]bool{}
	candidates := map[*view]*client{}
	for _, address := range addresses {
		served := slices.DeleteFunc(slices.Clone(c.views), func(v *view) bool { return !c.acls.allows(v.destinations, address) })
		if v := c.firstView(served, stranger()); v != nil {
			reached[v] = true
			if address.isPublic() || !address.prefix.IsValid() {
				candidates[v] = address
			}
		}
	}
	if len(candidates) == 0 {
		return stranger(), true
	}
	var found []*client
	for v, address := range candidates {
		earlier := c.views[:slices.Index(c.views, v)]
		undefined := slices.ContainsFunc(earlier, func(e *view) bool { return e.clients.isIncomplete() })
		rivalled := len(candidates) > 1 || (len(reached) > 1 && !address.isPublic())
		if (!undefined && !rivalled) || !c.hasPrivateAddresses(v) {
			found = append(found, address)
		}
	}
	if len(found) != 1 {
		return nil, false
	}
	return found[0], true
}

// ownAddresses returns the server's addresses that match-destinations can tell apart. The stranger comes
// first, and stands for those that the configuration does not name, such as an address in front of a NAT.
func (c *config) ownAddresses() []*client {
	var listened []*client
	wildcard := false
	for _, a := range c.im.Settings.Listen {
		listened = append(listened, clientAt(a.Addr()))
		wildcard = wildcard || a.Addr() == netip.IPv4Unspecified()
	}
	if !wildcard && slices.ContainsFunc(listened, (*client).isPublic) {
		return listened
	}
	var lists []*acl
	for _, v := range c.views {
		lists = append(lists, v.destinations)
	}
	return clients(lists...)
}

// hasPrivateAddresses reports whether one of a view's zone files has a private address.
func (c *config) hasPrivateAddresses(v *view) (found bool) {
	for _, apex := range v.apexes {
		z := v.zones[apex]
		if z.secondary || z.stock() {
			continue
		}
		text, err := c.im.Rewrite([]byte(apex), c.file(z), &dialect{loader: c.loader}, 0)
		if err != nil {
			continue // it is reported when the zone is imported
		}
		text.Records(func(rr *wire.RR) {
			a, _ := netip.AddrFromSlice(rr.Data)
			found = found || ((rr.Type == wire.TypeA || rr.Type == wire.TypeAAAA) && egress.IsInternal(a))
		})
	}
	return found
}

// reachOf returns the clients that a view matches, without those that an earlier view takes to another server.
func (c *config) reachOf(v *view) *acl {
	reach := v.clients
	for _, earlier := range c.views[:slices.Index(c.views, v)] {
		takesClients := earlier.destinations == nil || earlier.destinations == v.destinations
		if v.public {
			takesClients = !earlier.public && !earlier.hidden
		}
		if takesClients {
			reach = c.acls.both(except(earlier.clients), reach)
		}
	}
	if v.public || !v.hasOwnZones() || !c.acls.everyone(reach) {
		return reach
	}
	c.im.Differs(v.at, "view %s is not public, but match-clients does not limit it, so only private networks may query or transfer its zones; "+
		"correct their query-allow and transfer.allow", v.name)
	return c.acls.both(c.acls.privateNetworks(), reach)
}

// sparePort is the first port for servers whose address the operator must still choose.
const sparePort = 5302

// addServer returns the Import of an internal view's server, which takes the view's own addresses from the first server.
func (c *config) addServer(v *view, number int) *migrate.Import {
	im, dir := c.im.AddServer("views", v.name)
	main := &c.im.Settings
	if v.destinations != nil && v.hidden {
		for _, own := range c.acls.common(v.destinations) {
			if own.prefix.IsSingleIP() {
				im.Settings.Listen = append(im.Settings.Listen, netip.AddrPortFrom(own.prefix.Addr(), main.Listen[0].Port()))
			}
		}
		others := slices.DeleteFunc(slices.Clone(main.Listen), func(a netip.AddrPort) bool { return slices.Contains(im.Settings.Listen, a) })
		if len(others) > 0 {
			main.Listen = others
		}
	}
	im.Settings.ListenOrLoopback(uint16(sparePort + number))
	c.im.Differs(v.at, "view %s is not public, and needs a server of its own, because geodns has no views; "+
		"set listen in %s/%s, start that server, and send the view's clients and secondaries to it", v.name, dir, migrate.ConfigFile)
	return im
}

// reportShared reports the primary zones that in-view shares between servers.
func (c *config) reportShared(v *view) {
	for _, apex := range v.apexes {
		z := v.zones[apex]
		if z.secondary || z.stock() || z.home == v || (v.public && z.home.public) {
			continue
		}
		report := c.im.Note
		if s := cmp.Or(z.get("update-policy"), z.scope.get("allow-update")); s != nil && !s.isNone() {
			report = c.im.Differs
		}
		report(z.at, "views %s and %s share the zone %s, but their servers each have a copy, and a change of one does not reach the other; "+
			"make one server a secondary of the other", z.home.name, v.name, z.name())
	}
}
