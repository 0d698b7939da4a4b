package live

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
)

// The names that are tried in every zone.
const (
	usualHosts = `www mail smtp imap pop pop3 mx webmail email autodiscover autoconfig mta-sts openpgpkey sip lyncdiscover msoid
		enterpriseregistration enterpriseenrollment bounce bounces pm-bounces mg send ftp vpn remote api app admin blog shop
		cdn static dev test staging status support docs git m`
	usualTexts = `_dmarc _mta-sts _smtp._tls default._bimi _domainkey _spf _amazonses _acme-challenge _domainconnect _atproto _kerberos`
	// dkimSelectors are below _domainkey.
	dkimSelectors = `default dkim mail email smtp mx google selector1 selector2 s1 s2 k1 k2 k3 key1 key2 fm1 fm2 fm3 sig1
		protonmail protonmail2 protonmail3 zoho zmail mandrill mailjet resend zendesk1 zendesk2 cm`
	usualServices = `_autodiscover._tcp _submission._tcp _submissions._tcp _imap._tcp _imaps._tcp _pop3._tcp _pop3s._tcp _jmap._tcp
		_caldav._tcp _caldavs._tcp _carddav._tcp _carddavs._tcp _sip._tcp _sip._udp _sip._tls _sips._tcp _sipfederationtls._tcp
		_xmpp-client._tcp _xmpp-server._tcp _matrix._tcp _matrix-fed._tcp _ldap._tcp _kerberos._tcp _kerberos._udp _minecraft._tcp`
)

// maxRounds limits how far answers lead to further names, which a server could invent without end.
const maxRounds = 10

// usualTypes returns the types that are tried at each name that exists. Any of them shows a CNAME.
func usualTypes() []wire.Type {
	return []wire.Type{
		dns.TypeA, dns.TypeAAAA, dns.TypeMX, dns.TypeTXT, dns.TypeNS, dns.TypeSRV, dns.TypeCAA, dns.TypeHTTPS,
		dns.TypeSVCB, dns.TypeTLSA, dns.TypeSSHFP, dns.TypeNAPTR, dns.TypePTR, dns.TypeDNAME,
	}
}

// questions holds the types to ask for, by name in lower-case wire form.
type questions map[string][]wire.Type

func (q questions) add(name string, types ...wire.Type) {
	for _, t := range types {
		q[name] = lists.AppendNew(q[name], t)
	}
}

// addBelow adds names that are relative to origin, and separated by white space.
func (q questions) addBelow(origin, names string, types ...wire.Type) {
	for text := range strings.FieldsSeq(names) {
		if name, err := zonefile.ParseNameLower(text, []byte(origin)); err == nil { // a name that is too long cannot exist
			q.add(string(name), types...)
		}
	}
}

// isCompared reports whether a record of z should survive a move. Each server makes or needs the others for itself.
func isCompared(z *zone.Zone, rr *wire.RR) bool {
	rel := z.Relative(rr.Owner)
	switch rr.Type {
	case wire.TypeSOA, wire.TypeRRSIG, wire.TypeNSEC, wire.TypeNSEC3, wire.TypeNSEC3PARAM, wire.TypeDNSKEY,
		wire.TypeCDS, wire.TypeCDNSKEY, wire.TypeZONEMD, alias.TypePlaceholder:
		return false
	case wire.TypeNS, wire.TypeDS:
		return len(rel) > 0
	}
	return !steer.HiddenRecord(rel, rr.Type, rr.Data)
}

// askServer fills in c.listed and c.replies.
func (c *comparison) askServer(ctx context.Context, server *client) {
	c.listNames()
	c.replies = map[string]*reply{}
	wanted := c.guessNames()
	for name, types := range c.listed {
		wanted.add(name, slices.Concat(types, usualTypes())...)
	}
	asked, total := 0, 0
	countName := func() {
		asked++
		if c.Progress != nil {
			c.Progress(wire.NameString(c.zone.Apex()), asked, total)
		}
	}
	for range maxRounds {
		open := c.openQuestions(wanted)
		if len(open) == 0 {
			return
		}
		total += len(open)
		replies := server.askAll(ctx, c.zone.Apex(), open, countName)
		maps.Copy(c.replies, replies)
		for name, r := range replies {
			c.followReply(name, r, wanted)
		}
	}
	c.diff.Gaps.Add(humanize.Cut, "the answers for %s keep leading to more names; specify an export with --export", wire.NameString(c.zone.Apex()))
}

// listNames sets c.listed.
func (c *comparison) listNames() {
	apex := c.zone.Apex()
	c.listed = questions{string(apex): nil}
	c.zone.Each(func(owner []byte, s *zone.RRset) bool {
		for _, rr := range s.AppendTo(nil, owner) {
			if isCompared(c.zone, &rr) {
				c.listed.add(string(owner), s.Type)
			} else if s.Type == alias.TypePlaceholder {
				c.listed.add(string(owner), wire.TypeA)
			}
		}
		return true
	})
	for name, types := range c.exported.questions {
		if c.zone.Contains([]byte(name)) {
			c.listed.add(name, types...)
		}
	}
	for _, child := range c.Zones {
		if c.zone.Contains(child.Apex()) {
			c.listed.add(string(child.Apex()), wire.TypeNS)
		}
	}
}

// guessNames returns the names that are often forgotten.
func (c *comparison) guessNames() questions {
	q := questions{}
	apex := string(c.zone.Apex())
	hostTypes := []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeMX, wire.TypeTXT}
	q.addBelow(apex, "*", usualTypes()...)
	q.addBelow(apex, usualHosts, hostTypes...)
	q.addBelow(apex, usualTexts, wire.TypeTXT)
	q.addBelow(apex, usualServices, wire.TypeSRV)
	q.addBelow(apex, "_443._tcp _443._tcp.www", wire.TypeTLSA)
	for selector := range strings.FieldsSeq(dkimSelectors) {
		q.addBelow(apex, selector+"._domainkey", wire.TypeTXT)
	}
	for name, types := range c.listed {
		if slices.Contains(types, wire.TypeMX) && !strings.HasPrefix(name, wildcard) {
			q.addBelow(name, "_dmarc", wire.TypeTXT)
		}
		// The names between a listed name and the apex may have records too.
		for ; name != apex; name = parentOf(name) {
			if isHost := name[1] != '_' && name[1] != '*'; isHost && !c.isNameServer(name) {
				q.addBelow(name, "@ *", hostTypes...)
				q.addBelow(name, "_acme-challenge", wire.TypeCNAME)
			}
		}
	}
	return q
}

// followReply adds the questions that a reply leads to.
func (c *comparison) followReply(name string, r *reply, wanted questions) {
	if r.cut != "" {
		wanted.add(r.cut, wire.TypeNS, wire.TypeDS)
	} else if !c.looksAbsent(name) {
		wanted.add(name, usualTypes()...)
	}
	for _, rr := range r.records {
		pointsToHost := slices.Contains([]wire.Type{wire.TypeCNAME, wire.TypeNS, wire.TypeMX, wire.TypeSRV}, rr.Type)
		if !pointsToHost || !isCompared(c.zone, &rr) {
			continue
		}
		from, to := wire.FoldedNames(rr.Type, rr.Data)
		host := string(wire.AppendLower(nil, rr.Data[from:to]))
		wanted.add(host, usualTypes()...)
		if rr.Type == wire.TypeMX {
			wanted.addBelow(host, "_25._tcp", wire.TypeTLSA)
		}
	}
}

// openQuestions returns the wanted names that belong to the zone, and have not been asked with all their types.
func (c *comparison) openQuestions(wanted questions) questions {
	open := questions{}
	for name, types := range wanted {
		types = c.limitTypes(name, types)
		r := c.replies[name]
		if len(types) > 0 && (r == nil || (r.err == nil && len(r.types) < len(types))) {
			open[name] = types
		}
	}
	return open
}

// limitTypes returns the types for which this zone's file is responsible at a name, which may be none.
func (c *comparison) limitTypes(name string, wanted []wire.Type) []wire.Type {
	var n wire.Name
	if !n.Set([]byte(name)) || !c.zone.Contains(n.Bytes()) || steer.Hidden(c.zone.Relative(n.Bytes())) {
		return nil
	}
	m := c.zone.Lookup(&n)
	child := c.childAt(name)
	switch {
	case child != nil && c.childAt(parentOf(name)) != nil, m.Kind == zone.Redirected:
		return nil
	case child != nil, m.Kind == zone.Cut && m.Label == 0:
		return []wire.Type{wire.TypeNS, wire.TypeDS}
	case m.Kind != zone.Cut:
		return wanted
	}
	if servers, _ := m.Node.Set(wire.TypeNS); namesHost(servers, name) {
		return []wire.Type{wire.TypeA, wire.TypeAAAA} // glue
	}
	return nil
}

// childAt returns the zone of the files that has a name, if that is below the zone being compared.
func (c *comparison) childAt(name string) *zone.Zone {
	if s := c.Files.ZoneOf(name); s.Zone != c.zone {
		return s.Zone
	}
	return nil
}

func (c *comparison) isNameServer(name string) bool {
	return namesHost(c.zone.Set(c.zone.Apex(), wire.TypeNS), name)
}

func namesHost(servers zone.RRset, name string) bool {
	return slices.ContainsFunc(servers.AppendTo(nil, nil), func(rr wire.RR) bool { return wire.EqualFold(rr.Data, []byte(name)) })
}

func parentOf(name string) string { return string(wire.Parent([]byte(name))) }
