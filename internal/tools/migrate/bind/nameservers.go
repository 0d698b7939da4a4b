package bind

import (
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/base/egress"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// This file covers how "ns" in transfer.notify differs from BIND's NOTIFY to a zone's name servers.

// nameServers collects what the zone files say about name servers. Names are in lower-case wire form.
type nameServers struct {
	guard *egress.Guard
	// hosts holds the targets of each zone's NS records, and mname the primary in its SOA, by apex.
	hosts map[string][]string
	mname map[string]string
	// special holds the addresses that geodns contacts only if the configuration lists them, by owner.
	special map[string][]netip.Addr
}

func newNameServers() *nameServers {
	return &nameServers{guard: egress.New(nil), hosts: map[string][]string{}, mname: map[string]string{}, special: map[string][]netip.Addr{}}
}

// note records what matters of a record. Invalid data is reported when the result is checked.
func (n *nameServers) note(r *migrate.Record) {
	if len(r.Data) == 0 {
		return
	}
	owner := string(r.Owner)
	switch r.Type {
	case "A", "AAAA":
		if a, err := netip.ParseAddr(r.Data[0]); err == nil && n.guard.CheckRange(a) != nil {
			n.special[owner] = append(n.special[owner], a)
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

// notifyNameServers adds what "ns" needs to reach the same servers as BIND, and reports what it cannot do.
func (p *peers) notifyNameServers(zones []*zone) {
	allowed := map[string]bool{}
	for _, z := range zones {
		for _, host := range p.nameServers.hosts[z.apex] {
			if host != p.nameServers.mname[z.apex] {
				for _, a := range p.nameServers.special[host] {
					allowed[a.String()] = true
				}
			} else if s := z.scope.get("notify-to-soa"); s.value() == "yes" {
				p.im.Differs(s.at, "geodns does not notify %s, which the SOA of %s names; add its address to transfer.notify",
					wire.NameString([]byte(host)), z.name())
			}
		}
		for _, server := range slices.Concat(z.view.all("server"), p.servers) {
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
