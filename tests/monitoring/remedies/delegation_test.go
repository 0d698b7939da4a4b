package remedies

import (
	"fmt"
	"strings"

	"geodns/internal/base/problem"
	"geodns/tests/harness/dnstree"
)

var delegationCases = []remedy{
	{code: problem.DelegationLost, quick: true, play: func(l *lab) {
		d := l.delegateDomain()
		d.enter()
		d.reports().says("restore its NS records at the parent")
		d.enter(d.records)
	}},
	{code: problem.DelegationLost, variant: "moving away", play: func(l *lab) {
		d := l.delegateDomain()
		d.enter("shop NS provider")
		d.reload("zone: {shop.org: {" + d.reports().find(`set "(.*)" for the zone`) + "}}")
	}},
	{code: problem.DelegationForeignServer, play: func(l *lab) {
		d := l.delegateDomain()
		d.enter(d.records, "shop NS registry")
		d.reports().says("remove each former name server at the parent")
		d.enter(d.records)
	}},
	{code: problem.DelegationGlueWrong, play: func(l *lab) {
		d := l.delegateDomain()
		d.enter(strings.ReplaceAll(d.records, d.provider.Addr, l.node(9)))
		d.reports().says("correct the name server's address at the parent")
		d.enter(d.records)
	}},
	{code: problem.DelegationServerSilent, play: func(l *lab) {
		d := l.delegateDomain()
		d.provider.Stop()
		d.reload()
		d.reports().says("check that it runs")
		d.provider.Start()
		d.reload()
	}},
	{code: problem.DelegationDSWrong, play: func(l *lab) {
		d := l.delegateDomain()
		d.enter(d.records, "shop DS 1 13 2 "+strings.Repeat("ab", 32))
		d.reports().says("remove the DS record at the parent")
		d.enter(d.records)
	}},
	{code: problem.NameServersFailing, play: func(l *lab) {
		d := l.delegateDomain()
		d.Remove("zones/shop.org.zone")
		d.Stop()
		d.Remove("state")
		d.tree.Delegate(d.host("customer.org"))
		d.start()
		d.awaitSound(1)
		d.serveHosts()
		d.reports().says("the domain of their names")
		d.serveHosts("ns A " + d.Addr)
	}},
	{code: problem.ZoneUnresolvable, play: func(l *lab) {
		d := l.delegateDomain()
		d.Stop()
		d.provider.ServeCopy("shop.org", "$ORIGIN shop.org.\n"+d.Read("zones/shop.org.zone"))
		d.tree.Delegate(d.records, d.host("customer.org"))
		d.start()
		d.awaitSound(2)
		d.serveHosts()
		d.reports().says("the domain of its name servers")
		d.serveHosts("ns A " + d.Addr)
	}},
	{code: problem.DelegationUnknown, play: func(l *lab) {
		d := l.delegateDomain()
		d.Stop()
		d.resolver.Stop()
		d.sh(`sed -i 's/"delegated":true/&,"blind":"2020-01-01T00:00:00Z"/' state/*.delegations`) // stands for a day's wait
		d.start().reports().says("check that this server reaches its resolver")
		d.resolver.Start()
		d.reload()
	}},
}

// domain is a server with the zone shop.org, whose second name server is BIND.
type domain struct {
	*server
	tree     *dnstree.Tree
	resolver *dnstree.Resolver
	provider *dnstree.Server
	records  string // the right delegation
}

// delegateDomain returns once the server has seen the right delegation.
func (l *lab) delegateDomain() *domain {
	d := &domain{tree: dnstree.Start(l, l.node(1))}
	d.provider = d.tree.AddProvider("provider", l.node(2))
	d.provider.Serve("shop.org")
	d.resolver = d.tree.StartResolver(l.node(3), 0)
	d.server = l.server("dnssec: {resolver: " + d.resolver.Addr + ":53}")
	d.records = fmt.Sprintf("shop.org. NS ns1.shop.org.\nshop.org. NS ns2.shop.org.\nns1.shop.org. A %s\nns2.shop.org. A %s\n",
		d.Addr, d.provider.Addr)
	d.Remove("zones/shop.example.zone")
	d.Write("zones/shop.org.zone", "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n"+d.records)
	d.tree.Delegate(d.records)
	d.start()
	d.awaitSound(1)
	return d
}

// host adds a zone whose name server has its name in hosts.org, and returns the delegations of both.
func (d *domain) host(zone string) string {
	d.provider.Serve("hosts.org", "ns A "+d.Addr)
	d.Write("zones/"+zone+".zone", "$TTL 60\n@ SOA ns.hosts.org. hostmaster 1 3600 600 604800 60\n@ NS ns.hosts.org.\n")
	return "hosts NS provider\n" + zone + ". NS ns.hosts.org.\n"
}

// serveHosts replaces the records of hosts.org, and empties the resolver's cache.
func (d *domain) serveHosts(records ...string) {
	d.provider.Serve("hosts.org", records...)
	d.resolver.Stop()
	d.resolver.Start()
	d.reload()
}

func (d *domain) awaitSound(zones int) {
	d.lab.await("the server has seen the delegation", func() error {
		status, err := d.status()
		if err == nil && status.Delegations.Delegated != zones {
			return fmt.Errorf("its delegations are: %s", status.Delegations.Summary())
		}
		return err
	})
}

// enter replaces the delegation. The reload stands for the wait until the next check.
func (d *domain) enter(records ...string) {
	d.tree.Delegate(records...)
	d.reload()
}
