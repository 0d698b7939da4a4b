package overview

import (
	"net/netip"
	"slices"
	"sync"

	"geodns/internal/base/lists"
	"geodns/internal/dns/zonefile"
	"geodns/internal/status/cacheexpiry"
)

// A provider often gets NOTIFY and transfers at an address that is in no NS record. The primary monitors only that
// address, so this file asks the provider's name servers themselves whether a drain has reached them.

const (
	dnsPort = 53
	// maxProviderHosts limits the name servers that one drain asks. The others stay in doubt.
	maxProviderHosts = 16
)

// askProviders takes the hosts out of e.unmonitored that answer for an ALIAS, and notes those that still point to the nodes.
func (tr *tracer) askProviders(e *exposure, nodes []*node, sites []*site) {
	if len(e.unmonitored) == 0 {
		return
	}
	hosts, questions := tr.chooseProviderQuestions(e)
	if len(hosts) == 0 {
		return
	}
	ctx, cancel := tr.poll.limitQueries()
	defer cancel()
	replies := make([][]*cacheexpiry.Reply, len(hosts)) // one for each address, or nil
	var queries sync.WaitGroup
	for i, host := range hosts {
		addrs := tr.poll.addressesOf([]byte(zonefile.Apex(host)))
		// One address of each family is enough, because this machine may lack the other.
		addrs = slices.Concat(first(where(addrs, netip.Addr.Is4), 1), first(where(addrs, netip.Addr.Is6), 1))
		replies[i] = make([]*cacheexpiry.Reply, len(addrs))
		for j, a := range addrs {
			queries.Go(func() {
				q := questions[host]
				if r, err := tr.Ask(ctx, netip.AddrPortFrom(a, dnsPort), netip.Addr{}, short(q.Name), q.Type); err == nil {
					replies[i][j] = &r
				}
			})
		}
	}
	queries.Wait()
	isDrained := func(a netip.Addr) bool {
		return slices.ContainsFunc(nodes, func(n *node) bool { return slices.Contains(n.addrs, a) }) ||
			slices.ContainsFunc(sites, func(x *site) bool { return tr.inside(x, a) })
	}
	for i, host := range hosts {
		q := questions[host]
		for _, r := range where(replies[i], func(r *cacheexpiry.Reply) bool { return r != nil }) {
			e.unmonitored = where(e.unmonitored, func(other string) bool { return other != host })
			for _, a := range where(r.Addrs, isDrained) {
				tr.Meter.CacheTracker.Seen(cacheexpiry.Offer{Key: cacheexpiry.Key{Addr: a, Zone: q.Zone, Name: q.Name, Type: q.Type}, TTL: r.TTL})
				e.doubts.add(secondaryLate, "The name server "+host+" still points "+short(q.Name)+" there.")
			}
		}
	}
	e.noteUnmonitored()
}

// chooseProviderQuestions returns the unmonitored hosts that can be asked, and for each the ALIAS that has changed last.
// Each zone of such a host must have an ALIAS, and a monitored secondary outside the fleet.
func (tr *tracer) chooseProviderQuestions(e *exposure) (hosts []string, questions map[string]cacheexpiry.Offer) {
	isLater := func(a, b cacheexpiry.Offer) bool { return b.Name == "" || a.Left.After(b.Left) }
	latest := map[string]cacheexpiry.Offer{} // by zone
	for _, o := range tr.offers {
		if o.Published && e.zones[o.Zone] && isLater(o, latest[o.Zone]) {
			latest[o.Zone] = o
		}
	}
	isOutside := func(at netip.AddrPort) bool { return tr.Status.Role.NameAt(at.String()) == "" }
	questions = map[string]cacheexpiry.Offer{}
	doubtful := map[string]bool{}
	for zone := range e.zones {
		o, hasAlias := latest[zone]
		for _, host := range tr.poll.unmonitored(tr.byName[zone]) {
			if !hasAlias || !slices.ContainsFunc(tr.Secondaries(zonefile.Apex(zone)), isOutside) {
				doubtful[host] = true
			} else if isLater(o, questions[host]) {
				questions[host] = o
			}
		}
	}
	for _, host := range where(e.unmonitored, func(host string) bool { return !doubtful[host] }) {
		hosts = lists.AppendNew(hosts, host)
	}
	return first(hosts, maxProviderHosts), questions
}
