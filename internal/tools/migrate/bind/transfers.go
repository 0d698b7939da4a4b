package bind

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/tools/migrate"
)

// sharing holds who may transfer a zone and who is notified, as items of geodns.yaml.
type sharing struct {
	*zone
	allow, notify []string
}

// share imports who may transfer and update the zones, who is notified, and where they come from. What
// all zones have in common goes into the entry "*", which does not reach a private zone. Unlike the top-level
// "transfer", that entry lets the operator exempt a zone, such as one that only geodns may serve.
func (p *peers) share(zones []*zone) {
	var all []sharing
	var withNS []*zone
	for _, z := range zones {
		if z.secondary {
			p.secondary(z)
		} else {
			p.updates(z)
		}
		if z.stock() {
			z.ignoreSettings()
			continue
		}
		s := sharing{zone: z, allow: p.allowItems(z)}
		s.notify = p.notifyItems(s)
		if slices.Contains(s.notify, "ns") {
			withNS = append(withNS, z)
		}
		all = append(all, s)
	}
	p.notifyNameServers(withNS)
	if slices.ContainsFunc(all, func(s sharing) bool { return len(s.allow)+len(s.notify) > 0 }) {
		p.raiseSerials(zones)
	}
	common := findCommon(all)
	p.setSharing(common, sharing{}, "*")
	for _, s := range all {
		inherited := common
		if s.queryACL != nil {
			inherited = sharing{}
		}
		p.setSharing(s, inherited, s.name())
	}
}

// findCommon returns the peers that all zones have, if several zones are public.
func findCommon(all []sharing) (common sharing) {
	if len(slices.DeleteFunc(slices.Clone(all), func(s sharing) bool { return s.queryACL != nil })) < 2 {
		return common
	}
	common = sharing{allow: slices.Clone(all[0].allow), notify: slices.Clone(all[0].notify)}
	for _, s := range all {
		common.allow = slices.DeleteFunc(common.allow, func(item string) bool { return !slices.Contains(s.allow, item) })
		common.notify = slices.DeleteFunc(common.notify, func(item string) bool { return !slices.Contains(s.notify, item) })
	}
	return common
}

// setSharing writes the peers of s if it has more than it inherits. An entry's "transfer" replaces that of "*".
func (p *peers) setSharing(s, inherited sharing, entry string) {
	if len(s.allow) == len(inherited.allow) && len(s.notify) == len(inherited.notify) {
		return
	}
	if len(s.allow) > 0 {
		p.im.Settings.Set(migrate.List(s.allow...), "zone", entry, "transfer", "allow")
	}
	for _, item := range s.notify {
		p.im.Settings.Append(item, "zone", entry, "transfer", "notify")
	}
}

// allowItems returns who may transfer a zone: the peers that allow-transfer lists. If BIND allows everyone,
// the zone's own secondaries take the place of everyone.
func (p *peers) allowItems(z *zone) (items []string) {
	s := z.scope.get("allow-transfer")
	if s.word(1) != "" {
		p.im.Differs(s.at, "geodns cannot limit transfers to a port or to TLS, so none are allowed; set transfer.allow")
		return nil
	}
	allow, admitted := p.acls.compile(s), z.view.reach
	open := p.acls.everyone(allow)
	if open && z.queryACL != nil {
		admitted = p.acls.both(admitted, p.queryList(z.scope))
	}
	granted := p.listed(admitted, allow)
	if open {
		granted = slices.Concat(granted, p.ownSecondaries(z, admitted, allow))
		p.reportNarrowed(z, s)
	}
	p.reportLost(z, granted)
	for _, other := range z.others {
		p.reportLost(other, granted)
	}
	for _, c := range granted {
		if !c.isKey() || p.keys.use(c.selector[len("key="):], z.at) {
			items = lists.AppendNew(items, c.String())
		}
	}
	if z.steered && items != nil {
		p.im.Differs(z.at, "a transfer has the addresses of all public views, and secondaries that are not geodns hand them all out; "+
			"move the secondaries to geodns too, or remove them from transfer.allow")
	}
	return items
}

// listed returns the networks and keys that the lists name, and that both allow. It never returns everyone.
func (p *peers) listed(admitted, allow *acl) []*client {
	pair := [2]*acl{admitted, allow}
	if granted, ok := p.granted[pair]; ok {
		return granted
	}
	open := p.acls.everyone(allow)
	networks := p.acls.both(admitted, allow)
	if open {
		networks = p.acls.both(networks, namedNetworks(allow))
	}
	granted := slices.DeleteFunc(p.acls.common(networks), (*client).isKey)
	unconditional := p.acls.common(allow)
	for _, c := range clients(allow, admitted) {
		if !c.isKey() {
			continue
		}
		// geodns accepts a key from any address, so the key alone must lead to the view.
		holder := stranger().signed(c.selector)
		isListed := slices.ContainsFunc(unconditional, func(u *client) bool { return u.selector == c.selector })
		if p.acls.allows(admitted, holder) && (isListed || (open && p.acls.allows(allow, holder))) {
			granted = append(granted, c)
		}
	}
	p.granted[pair] = granted
	return granted
}

// ownSecondaries returns the zone's name servers and the servers in its also-notify, if both lists allow them.
func (p *peers) ownSecondaries(z *zone, admitted, allow *acl) (granted []*client) {
	servers, unknown := p.nameServersOf(z, "")
	if unknown != nil {
		p.im.Differs(z.at, "transfers are refused to %s: the zone files have no address for them; "+
			"add the addresses that your secondaries transfer from to transfer.allow", humanize.List(unknown, 10))
	}
	primary := p.nameServers.addresses[p.nameServers.mname[z.apex]]
	for _, r := range append(servers, p.remotesOf(z, z.scope.get("also-notify"))...) {
		switch c := clientAt(r.addr.Addr()); {
		case !p.acls.allows(allow, c) || !p.acls.allows(z.view.reach, c):
		case p.acls.allows(admitted, c):
			granted = append(granted, c)
		case !slices.Contains(primary, r.addr.Addr()):
			p.im.Differs(z.at, "transfers of the private zone %s are refused to %s, which may not query it; "+
				"if that server should have the zone, add it to the zone's transfer.allow", z.name(), c)
		}
	}
	return granted
}

// reportNarrowed reports that not everyone may transfer a zone any more. allow may be nil.
func (p *peers) reportNarrowed(z *zone, allow *statement) {
	const result = "the import allows only the servers in NS records and also-notify; add any other secondary to transfer.allow"
	if allow == nil {
		p.im.Note(z.at, "without allow-transfer, BIND up to 9.18 lets anyone transfer a zone, but "+result)
	} else {
		p.im.Differs(allow.at, "allow-transfer lets anyone transfer a zone, but "+result)
	}
}

// reportLost reports the peers that may transfer a version of a zone in BIND, and that are not granted.
func (p *peers) reportLost(z *zone, granted []*client) {
	s := z.scope.get("allow-transfer")
	allow := p.acls.compile(s)
	l := p.acls.both(z.view.reach, allow)
	asked := lostQuestion{l, strings.Join(lists.Strings(granted), " ")}
	if l == nil || p.reported[asked] {
		return
	}
	p.reported[asked] = true
	at := cmp.Or(s, z.statement).at
	open := p.acls.everyone(allow)
	var lost []string
	for _, name := range p.acls.missing(l, granted) {
		key, isKey := strings.CutPrefix(name, "key:")
		if isKey {
			p.keys.use(key, at)
		}
		if isKey || !open { // reportNarrowed covers the addresses of an open list
			lost = append(lost, name)
		}
	}
	if lost != nil {
		p.im.Differs(at, "transfers are refused to %s: transfer.allow has no exceptions, conditions or views; "+
			"add those that may have the zone", humanize.List(lost, 10))
	}
}

// lostQuestion identifies a call of reportLost, which many zones repeat.
type lostQuestion struct {
	allowed *acl
	granted string
}

// notifyItems returns who is notified of a zone's changes.
func (p *peers) notifyItems(s sharing) (items []string) {
	z := s.zone
	mode, also := cmp.Or(z.scope.get("notify").value(), "yes"), z.scope.get("also-notify")
	if mode == "no" || (z.secondary && strings.HasSuffix(mode, "-only")) {
		return nil
	}
	list := p.remotesOf(z, also)
	// With an open list, the operator may still have to add the secondaries to transfer.allow.
	hasSecondaries := s.allow != nil || (z.queryACL == nil && p.acls.everyone(p.acls.compile(z.scope.get("allow-transfer"))))
	switch {
	case mode == "explicit" || !hasSecondaries:
	case z.view.public:
		items = append(items, "ns")
	default: // "ns" would include the name servers that have the public version
		servers, unknown := p.nameServersOf(z, p.nameServers.mname[z.apex])
		list = append(list, servers...)
		if unknown != nil {
			p.im.Note(z.at, "%s get no NOTIFY for view %s: its zone files have no address for them; add the view's secondaries to transfer.notify",
				humanize.List(unknown, 10), z.view.name)
		}
	}
	for i, r := range list {
		switch {
		case slices.ContainsFunc(list[:i], func(o remote) bool { return o.addr == r.addr }):
		case !z.view.public && !p.acls.allows(z.view.reach, r.client()):
			p.im.Note(z.view.at, "%s is not a client of view %s, so that view's server does not notify it", r.addr.Addr(), z.view.name)
		default:
			items = append(items, p.format(r, "to"))
		}
	}
	return items
}
