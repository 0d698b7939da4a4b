package remedies

import (
	"fmt"
	"strings"

	"geodns/internal/base/problem"
	"geodns/tests/dnstree"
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
}

// domain is a server with the zone shop.org, whose second name server is BIND.
type domain struct {
	*server
	tree     *dnstree.Tree
	provider *dnstree.Server
	records  string // the right delegation
}

// delegateDomain returns once the server has seen the right delegation.
func (l *lab) delegateDomain() *domain {
	d := &domain{tree: dnstree.Start(l, l.node(1))}
	d.provider = d.tree.AddProvider("provider", l.node(2))
	d.provider.Serve("shop.org")
	d.server = l.server("dnssec: {resolver: " + d.tree.StartResolver(l.node(3), 0).Addr + ":53}")
	d.records = fmt.Sprintf("shop.org. NS ns1.shop.org.\nshop.org. NS ns2.shop.org.\nns1.shop.org. A %s\nns2.shop.org. A %s\n",
		d.Addr, d.provider.Addr)
	d.Remove("zones/shop.example.zone")
	d.Write("zones/shop.org.zone", "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n"+d.records)
	d.tree.Delegate(d.records)
	d.start()
	l.await("the server has seen the delegation", func() error {
		status, err := d.status()
		if err == nil && status.Delegations.Delegated != 1 {
			return fmt.Errorf("its delegations are: %s", status.Delegations.Summary())
		}
		return err
	})
	return d
}

// enter replaces the delegation. The reload stands for the wait until the next check.
func (d *domain) enter(records ...string) {
	d.tree.Delegate(records...)
	d.reload()
}
