package bind

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/tools/migrate"
)

// sharing holds who may transfer a zone and who is notified, as items of geodns.yaml.
type sharing struct {
	*zone
	allow, notify []string
}

// share imports who may transfer and update the zones, who is notified, and where they come from. What
// all zones have in common goes into the "transfer" section.
func (p *peers) share(zones []*zone) {
	var all []sharing
	var lists []*acl
	var withNS []*zone
	granted, reported := map[*acl][]*client{}, map[[2]*acl]bool{}
	for _, z := range zones {
		if z.secondary {
			p.secondary(z)
		} else {
			p.updates(z)
		}
		l := p.transferList(z)
		mode, also := cmp.Or(z.scope.get("notify").value(), "yes"), z.scope.get("also-notify")
		if z.stock() {
			continue
		}
		if _, known := granted[l]; !known {
			granted[l], lists = p.acls.common(l), append(lists, l)
		}
		for _, asked := range append([]*acl{l}, p.otherTransferLists(z)...) {
			if pair := [2]*acl{asked, l}; !reported[pair] {
				reported[pair] = true
				p.reportLost(asked, granted[l])
			}
		}
		s := sharing{zone: z, allow: p.allowItems(granted[l])}
		if mode != "no" && (!z.secondary || !strings.HasSuffix(mode, "-only")) {
			s.notify = p.notifyItems(z, also, mode != "explicit" && s.allow != nil)
		}
		if slices.Contains(s.notify, "ns") {
			withNS = append(withNS, z)
		}
		all = append(all, s)
	}
	p.notifyNameServers(withNS)
	if all == nil {
		return
	}
	common := sharing{allow: p.allowItems(p.acls.common(lists...)), notify: slices.Clone(all[0].notify)}
	for _, s := range all {
		common.notify = slices.DeleteFunc(common.notify, func(item string) bool { return !slices.Contains(s.notify, item) })
	}
	p.setSharing(common, sharing{}, "transfer")
	for _, s := range all {
		p.setSharing(s, common, "zone", s.name(), "transfer")
	}
}

// setSharing sets the items of s that common lacks.
func (p *peers) setSharing(s, common sharing, path ...string) {
	allow := slices.DeleteFunc(slices.Clone(s.allow), func(item string) bool { return slices.Contains(common.allow, item) })
	if len(allow) > 0 {
		p.im.Settings.Set(migrate.List(allow...), append(path, "allow")...)
	}
	for _, item := range s.notify {
		if !slices.Contains(common.notify, item) {
			p.im.Settings.Append(item, append(path, "notify")...)
		}
	}
}

// transferList returns who may transfer a zone.
func (p *peers) transferList(z *zone) *acl {
	allow := p.allowTransfer(z)
	switch {
	case z.stock():
		return nil
	case len(allow.words) > 1:
		p.im.Differs(allow.at, "geodns cannot limit transfers to a port or to TLS, so none are allowed; set transfer.allow")
		return &p.nobody
	case z.steered && p.acls.missing(p.acls.compile(allow), nil) != nil:
		p.im.Differs(z.at, "a transfer has the addresses of all views, and secondaries that are not geodns hand them all out; "+
			"move the secondaries to geodns too, or remove them from transfer.allow")
	}
	return p.acls.both(z.view.clients, p.acls.compile(allow))
}

// otherTransferLists returns who may transfer the versions of a zone that are not served.
func (p *peers) otherTransferLists(z *zone) (lists []*acl) {
	for _, o := range z.others {
		if l := p.acls.both(o.view.clients, p.acls.compile(o.scope.get("allow-transfer"))); l != nil {
			lists = append(lists, l)
		}
	}
	return lists
}

// allowTransfer returns a zone's allow-transfer, or else the default of BIND up to 9.18. A private zone's
// default is narrower, since its owner can't have meant that.
func (p *peers) allowTransfer(z *zone) *statement {
	if s := z.scope.get("allow-transfer"); s != nil || z.stock() {
		return s
	}
	if z.queryACL != nil {
		p.im.Note(z.at, "without allow-transfer, those who may query a private zone may transfer it; "+
			"list only your secondaries in its transfer.allow")
		return z.queryACL.statement("allow-transfer", z.at)
	}
	p.im.Note(z.at, "without allow-transfer, BIND up to 9.18 lets anyone transfer a zone, and so does the import; "+
		"list only your secondaries in transfer.allow, or nobody if you run 9.20, which refuses by default")
	if p.anyone == nil {
		p.anyone = &statement{at: z.at, words: []string{"allow-transfer"}, hasBlock: true}
		p.anyone.block = []*statement{{at: z.at, words: []string{"any"}}}
	}
	return p.anyone
}

func (p *peers) allowItems(granted []*client) (allow []string) {
	for _, c := range granted {
		if c.String() == "any" {
			allow = append(allow, "0.0.0.0/0", "::/0")
		} else if !slices.Contains(allow, c.String()) && (!c.isKey() || p.keys.use(c.selector[len("key="):], p.top.at)) {
			allow = append(allow, c.String())
		}
	}
	return allow
}

func (p *peers) notifyItems(z *zone, also *statement, ns bool) (items []string) {
	if ns {
		items = append(items, "ns")
	}
	list := p.remotesOf(z, also)
	for i, r := range list {
		if !slices.ContainsFunc(list[:i], func(o remote) bool { return o.addr == r.addr }) {
			items = append(items, p.format(r, "to"))
		}
	}
	return items
}

// reportLost reports the peers that a list allows, and that are not granted.
func (p *peers) reportLost(l *acl, granted []*client) {
	lost := p.acls.missing(l, granted)
	if lost != nil {
		p.im.Differs(l.at, "transfers are refused to %s: transfer.allow has no exceptions, conditions or views; "+
			"add those that may have the zone", humanize.List(lost, 10))
	}
	for _, name := range lost {
		if key, ok := strings.CutPrefix(name, "key:"); ok {
			p.keys.use(key, l.at)
		}
	}
}
