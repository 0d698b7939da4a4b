package bind

import (
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/base/egress"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// This file finds a zone's name servers, and covers how "ns" in transfer.notify differs from BIND's NOTIFY to them.

// nameServers collects what the zone files say about name servers. Names are in lower-case wire form.
type nameServers struct {
	guard *egress.Guard
	// hosts holds the targets of each zone's NS records, and mname the primary in its SOA, by apex.
	hosts map[string][]string
	mname map[string]string
	// addresses holds the A and AAAA records, by owner.
	addresses map[string][]netip.Addr
}

func newNameServers() *nameServers {
	return &nameServers{guard: egress.New(nil), hosts: map[string][]string{}, mname: map[string]string{}, addresses: map[string][]netip.Addr{}}
}

// note records what matters of a record. Invalid data is reported when the result is checked.
func (n *nameServers) note(r *migrate.Record) {
	if len(r.Data) == 0 {
		return
	}
	owner := string(r.Owner)
	switch r.Type {
	case "A", "AAAA":
		if a, err := netip.ParseAddr(r.Data[0]); err == nil {
			n.addresses[owner] = append(n.addresses[owner], a)
		}
	case "NS":
		if host, err := zonefile.ParseNameLower(r.Data[0], r.Origin); err == nil {
			n.hosts[owner] = append(n.hosts[owner], string(host))
		}
	case "SOA":
		if host, err := zonefile.ParseNameLower(r.Data[0], r.Origin); err == nil {
			n.mname[owner] = string(host)
		}
	}
}

// nameServersOf returns the servers in a zone's NS records apart from one host, and the names of those
// whose addresses are not in the zone files.
func (p *peers) nameServersOf(z *zone, apartFrom string) (servers []remote, unknown []string) {
	list := &statement{at: z.at}
	for _, host := range p.nameServers.hosts[z.apex] {
		if host == apartFrom {
			continue
		}
		if p.nameServers.addresses[host] == nil && host != p.nameServers.mname[z.apex] {
			unknown = lists.AppendNew(unknown, wire.NameString([]byte(host)))
		}
		for _, a := range p.nameServers.addresses[host] {
			list.block = append(list.block, &statement{at: z.at, words: []string{a.String()}})
		}
	}
	return p.remotesOf(z, list), unknown
}

// notifyNameServers adds what "ns" needs to reach the same servers as BIND, and reports what it cannot do.
func (p *peers) notifyNameServers(zones []*zone) {
	allowed := map[string]bool{}
	for _, z := range zones {
		for _, host := range p.nameServers.hosts[z.apex] {
			if host != p.nameServers.mname[z.apex] {
				for _, a := range p.nameServers.addresses[host] {
					if p.nameServers.guard.CheckRange(a) != nil {
						allowed[a.String()] = true
					}
				}
			} else if s := z.scope.get("notify-to-soa"); s.value() == "yes" {
				p.im.Differs(s.at, "geodns does not notify %s, which the SOA of %s names; add its address to transfer.notify",
					wire.NameString([]byte(host)), z.name())
			}
		}
		for _, server := range slices.Concat(z.home.all("server"), p.servers) {
			if keys := server.get("keys"); keys != nil {
				p.im.Note(keys.at, `geodns signs a NOTIFY only for servers that transfer.notify lists with a key, and not for "ns"; `+
					"if %s is a secondary that requires the key, list it there", server.word(1))
			}
		}
	}
	if s := p.options.get("port"); len(zones) > 0 && port(s.word(1), 53) != 53 {
		p.im.Note(s.at, "geodns notifies the servers in NS records on port 53; for another port, list them in transfer.notify")
	}
	if len(allowed) > 0 {
		p.im.Settings.Comment("These name servers have private addresses, which geodns notifies only if they are listed.", "probe-allow")
		p.im.Settings.Set(migrate.List(slices.Sorted(maps.Keys(allowed))...), "probe-allow")
	}
}
