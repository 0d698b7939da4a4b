package bind

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// peers imports transfers, notifications and updates.
type peers struct {
	*config
	lists   map[string]*statement // named lists of servers
	servers []*statement
	// granted and reported cache listed and reportLost.
	granted  map[[2]*acl][]*client
	reported map[lostQuestion]bool
}

func newPeers(c *config) *peers {
	p := &peers{config: c, lists: map[string]*statement{}, servers: c.top.all("server")}
	p.granted, p.reported = map[[2]*acl][]*client{}, map[lostQuestion]bool{}
	for _, s := range c.top.all("primaries", "masters", "remote-servers") {
		p.lists[s.value()] = s
	}
	return p
}

// remote is a primary, or a server that is notified.
type remote struct {
	addr     netip.AddrPort
	key, tls string
}

// client returns the server as BIND sees its requests.
func (r remote) client() *client {
	if r.key == "" {
		return clientAt(r.addr.Addr())
	}
	return clientAt(r.addr.Addr()).signed("key=" + keyName(r.key))
}

// remotes returns the servers in a list. from holds what they inherit.
func (p *peers) remotes(s *statement, from remote, view *statement, seen map[*statement]bool) (list []remote) {
	if s == nil || seen[s] {
		return nil
	}
	seen[s] = true
	standard := port(s.after("port"), from.addr.Port())
	for _, e := range s.block {
		a, err := netip.ParseAddr(e.word(0))
		r := remote{
			netip.AddrPortFrom(a, port(e.after("port"), standard)), cmp.Or(e.after("key"), from.key), cmp.Or(e.after("tls"), from.tls),
		}
		if named := p.lists[strings.ToLower(e.word(0))]; named != nil {
			list = append(list, p.remotes(named, r, view, seen)...)
			continue
		} else if err != nil {
			p.im.Differs(e.at, "%q is neither an address nor a defined list of servers%s", e.word(0), because(e.word(0)))
			continue
		}
		for _, server := range slices.Concat(view.all("server"), p.servers) {
			if keys := server.get("keys"); r.key == "" && keys != nil && parsePrefix(server.word(1)).Contains(a) {
				r.key = keys.word(1)
				if len(keys.block) > 0 {
					r.key = keys.block[0].word(0)
				}
			}
		}
		if r.tls == "none" {
			r.tls = ""
		}
		if r.addr.Port() == 0 && r.tls != "" {
			r.addr = netip.AddrPortFrom(a, port(p.options.get("tls-port").word(1), 853))
		} else if r.addr.Port() == 0 {
			r.addr = netip.AddrPortFrom(a, port(p.options.get("port").word(1), 53))
		}
		if r.key == "" || p.keys.use(keyName(r.key), e.at) {
			list = append(list, r)
		}
	}
	return list
}

func (p *peers) remotesOf(z *zone, s *statement) []remote {
	return p.remotes(s, remote{}, z.home.statement, map[*statement]bool{})
}

// format returns a server for geodns.yaml, where field is the key of its address.
func (p *peers) format(r remote, field string) string {
	var more string
	if r.key != "" {
		more = ", key: " + migrate.Quote(keyName(r.key))
	}
	if r.tls != "" && field == "at" {
		mode := ", tls: on"
		for _, s := range p.top.all("tls") {
			if host := s.get("remote-hostname"); s.word(1) == r.tls && (host != nil || s.get("ca-file") != nil) {
				mode = ", tls: verify"
				if host != nil {
					mode += ", tls-name: " + migrate.Quote(host.word(1))
				}
				p.im.Note(s.at,
					"geodns verifies primaries with the system's CAs, and sends no client certificate; "+
						"for a private CA, see docs/replication.md")
			}
		}
		more += mode
	}
	if more == "" {
		return migrate.Quote(r.addr.String())
	}
	return "{" + field + ": " + migrate.Quote(r.addr.String()) + more + "}"
}

func (p *peers) secondary(z *zone) {
	z.all("file", "masterfile-format")
	from := lists.Map(p.remotesOf(z, z.get("primaries", "masters")), func(r remote) string { return p.format(r, "at") })
	if from == nil {
		p.im.Differs(z.at, "zone %s has no usable primary, and was not imported", z.name())
		return
	}
	path := []string{"secondary"}
	for _, s := range z.scope.get("catalog-zones").all("zone") {
		if keyName(s.word(1)) == keyName(z.name()) {
			path = []string{"catalog", "consume"}
			p.im.Note(s.at, "geodns transfers a catalog's members from the catalog's own primaries")
		}
	}
	p.im.Settings.Append("{zone: "+migrate.Quote(z.name())+", primaries: ["+
		strings.Join(from, ", ")+"]}"+migrate.Remark(z.comment), path...)
	if s := z.scope.get("allow-update-forwarding"); s != nil && p.acls.missing(p.acls.compile(s), nil) != nil {
		p.im.Differs(s.at, "geodns does not forward updates; send them to the primary")
	}
	if s := z.get("inline-signing"); s.value() == "yes" {
		p.im.Differs(s.at, "geodns does not sign secondary zones; sign %s on its primary", z.name())
	}
}

// grant adds an entry to a zone's updates.
func (p *peers) grant(z *zone, at migrate.Pos, key string, names, types []string) {
	if !p.keys.use(key, at) {
		return
	}
	item := "{key: " + migrate.Quote(key)
	if names != nil {
		item += ", names: " + migrate.List(names...)
	}
	if types != nil {
		item += ", types: " + migrate.List(types...)
	}
	p.im.Settings.Append(item+"}", "zone", z.name(), "updates")
}

const apexTypes = "these keys cannot change the SOA or the apex's NS records; to allow that, add a grant with types: (see docs/update.md)"

func (p *peers) updates(z *zone) {
	policy := z.get("update-policy")
	if policy == nil {
		s := z.scope.get("allow-update")
		if s == nil || z.stock() {
			return
		}
		l := p.acls.compile(s)
		granted := slices.DeleteFunc(p.acls.common(l), func(c *client) bool { return !c.isKey() })
		for _, c := range granted {
			p.grant(z, s.at, c.selector[len("key="):], nil, nil)
			p.im.Note(s.at, apexTypes)
		}
		if lost := p.acls.missing(l, granted); lost != nil {
			p.im.Differs(s.at, "updates are refused to %s: geodns grants them to keys, regardless of the address; see docs/update.md",
				humanize.List(lost, 10))
		}
		return
	}
	if !policy.hasBlock {
		p.im.Differs(policy.at, "geodns has no session key for nsupdate -l; create a key, and grant it updates: see docs/update.md")
	}
	restricted := map[string]bool{} // keys that a deny rule has named
	for _, rule := range policy.block {
		identity := keyName(rule.word(1))
		keys := []string{identity}
		if suffix, ok := strings.CutPrefix(identity, "*."); ok {
			keys = slices.DeleteFunc(slices.Clone(p.keys.names), func(key string) bool { return !strings.HasSuffix(key, "."+suffix) })
		}
		for _, key := range keys {
			if rule.word(0) != "grant" {
				restricted[key] = true
			} else if restricted[key] {
				p.im.Differs(rule.at,
					"geodns has no deny rules, so this grant for %s was not imported; list the names that it may change under updates", key)
			} else {
				p.rule(z, rule, key)
			}
		}
		if len(keys) == 0 {
			p.im.Differs(rule.at, "the rule names no defined key, and was not imported")
		}
	}
}

// rule imports a grant of update-policy for one key.
func (p *peers) rule(z *zone, rule *statement, key string) {
	kind := strings.ToLower(rule.word(2))
	subject := keyName(rule.word(3))
	rest := rule.words[min(4, len(rule.words)):]
	itself, below := true, false
	switch kind {
	case "name":
	case "subdomain":
		below = true
	case "zonesub":
		subject = keyName(z.name())
		below = true
		rest = rule.words[3:]
	case "wildcard":
		subject, below = strings.CutPrefix(subject, "*.")
		itself = !below
	case "self", "selfsub", "selfwild":
		subject = key
		itself = kind != "selfwild"
		below = kind != "self"
	default:
		p.im.Differs(rule.at, "update rules of the type %s have no counterpart, so this one was not imported", kind)
		return
	}
	owner, err := zonefile.ParseNameLower(cmp.Or(subject, "."), nil)
	apex := []byte(z.apex)
	if err == nil && below && len(owner) < len(apex) && wire.HasSuffix(apex, owner) {
		owner, itself = apex, true
	}
	if err != nil || !wire.HasSuffix(owner, apex) {
		return // it grants nothing in this zone
	} else if owner[0] == 1 && owner[1] == '*' {
		p.im.Differs(rule.at, "geodns cannot grant a wildcard record without the names that it covers, so the rule was not imported")
		return
	}
	var names, types []string
	if itself {
		names = append(names, migrate.Relative(owner, apex))
	}
	if below {
		names = append(names, strings.TrimSuffix("*."+migrate.Relative(owner, apex), ".@"))
	}
	all := len(rest) == 0
	for _, word := range rest {
		text, _, counted := strings.Cut(strings.ToUpper(word), "(")
		if counted {
			p.im.Differs(rule.at, "geodns does not limit the number of records that a key adds")
		}
		if t, err := zonefile.ParseType(text); text == "ANY" {
			all = true
			p.im.Note(rule.at, apexTypes)
		} else if err == nil {
			types = append(types, wire.TypeString(t))
		}
	}
	if len(rest) == 0 && below {
		p.im.Differs(rule.at,
			"without types, geodns also lets %s add NS records below the apex, which BIND does not; list the types under updates", key)
	}
	if all {
		p.grant(z, rule.at, key, names, nil)
	} else if types != nil {
		p.grant(z, rule.at, key, names, types)
	}
}
