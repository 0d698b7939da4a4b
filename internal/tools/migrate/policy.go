package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// Policy describes how the source chooses among the addresses or the hosts of a name. Sites, nodes
// and maps are derived from all policies together.
type Policy struct {
	Pos Pos
	// Steer holds the tags that do not name a site, node or map: Policy, Pick, Check, Floor, Answers,
	// Empty and the like.
	Steer steertxt.Steer
	// Resource is the source's name for the policy, if names refer to it by one.
	Resource string
	// Flatten makes the name an ALIAS of its hosts, instead of a CNAME.
	Flatten bool
	// Groups holds the members, which are all addresses or all hosts, unless Flatten is set. An address may be in several
	// groups. A failover tries them in this order.
	Groups []Group
	// Map is the preferred name for the map of Routes, and Comment the source's comment on it. Without
	// routes, policy=nearest ranks by Group.At.
	Map, Comment string
	Routes       []Route
}

// Group is a set of members that clients get together, such as a data centre. It is not empty.
type Group struct {
	// Name is the preferred name of its site. It may be empty, except with policy=nearest.
	Name    string
	Members []Member
	// At holds the latitude and longitude, if they are known.
	At []float64
	// Down is set if the operator has disabled the group.
	Down bool
}

// Member is an address, or a host in lower-case wire form.
type Member struct {
	Addr netip.Addr
	Host wire.Domain
	// Label is the source's name for it, and Comment its comment.
	Label, Comment string
	// Weight is used with pick=weighted, and scaled down if it is too large.
	Weight int
	// Overrides replaces parts of the policy's checks for this member. Each must name its check.
	Overrides steertxt.Overrides
	// Down is set if the operator has disabled the member.
	Down bool
}

func (m *Member) String() string {
	if m.Host != "" {
		return m.Host.String()
	}
	return m.Addr.String()
}

// comment returns the end of the line of a member's record.
func (m *Member) comment() string {
	return cmp.Or(commentLines(" ;", strings.Join(strings.Fields(m.Label+" "+m.Comment), " ")), "\n")
}

// Route gives the clients that match a selector an order of groups.
type Route struct {
	// Selector is a tag of a map such as "country=DE", or "" for all other clients.
	Selector, Comment string
	// Order holds indexes of Policy.Groups, and is not empty.
	Order []int
	// Only is set if the other groups are never used.
	Only bool
}

type namedCheck struct{ label, comment, text string }

// Check declares a health check, and returns its label for Policy.Steer.Check.
func (im *Import) Check(name, comment string, c steertxt.Check) string {
	label := im.names.label(name, "._check")
	im.checks = append(im.checks, namedCheck{label, comment, c.String()})
	return label
}

// ReadsFile reports whether the check with a label has type=file.
func (im *Import) ReadsFile(label string) bool {
	return slices.ContainsFunc(im.checks, func(c namedCheck) bool { return c.label == label && strings.Contains(c.text, "; type=file") })
}

// Escape returns text as the value of a tag.
func Escape(text string) string { return strings.NewReplacer("%", "%25", ";", "%3B").Replace(text) }

// ParseCheck parses the text of a _check record, and returns its first error.
func ParseCheck(text string) (steertxt.Check, error) {
	c, problems := steertxt.ParseCheck([]byte(text), steertxt.Origin{})
	if i := slices.IndexFunc(problems, func(p steertxt.Problem) bool { return !p.Warning }); i >= 0 {
		return c, errors.New(problems[i].Text)
	}
	return c, nil
}

// Entry returns a new name for an entry under checks: in geodns.yaml.
func (im *Import) Entry(name string) string {
	return im.names.label(name, "._entry")
}

// members yields each member with its group.
func (p *Policy) members(yield func(*Group, *Member) bool) {
	for i := range p.Groups {
		for j := range p.Groups[i].Members {
			if !yield(&p.Groups[i], &p.Groups[i].Members[j]) {
				return
			}
		}
	}
}

// static reports whether ordinary records give the same answers.
func (p *Policy) static() bool {
	if len(p.Groups) != 1 || len(p.Steer.Check) > 0 {
		return len(p.Groups) == 0
	}
	list := p.Groups[0].Members
	if len(list) == 1 {
		return true
	}
	sendsAll := p.Steer.Answers == 0 && p.Steer.Pick == steertxt.PickRotate
	return sendsAll && list[0].Host == "" && !slices.ContainsFunc(list, func(m Member) bool { return m.Down })
}

// declares reports whether the policy needs a site, node or check.
func (p *Policy) declares() bool {
	return len(p.Steer.Check) > 0 || len(p.Groups) > 1 ||
		slices.ContainsFunc(p.Groups[0].Members, func(m Member) bool { return m.Down || m.Host != "" })
}

// fallback returns the order of the groups for a client of unknown location, or nil if no route has one.
func (p *Policy) fallback() []int {
	if i := slices.IndexFunc(p.Routes, func(r Route) bool { return r.Selector == "" }); i >= 0 {
		return p.Routes[i].Order
	}
	return nil
}

// preferred returns the host for the ordinary CNAME, which plain secondaries give to everyone: the
// heaviest one in the first group that is in use.
func (p *Policy) preferred() *Member {
	groups := lists.Map(p.fallback(), func(i int) Group { return p.Groups[i] })
	if groups == nil {
		groups = p.Groups
	}
	for _, g := range groups {
		if list := slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return g.Down || m.Down }); len(list) > 0 {
			return new(slices.MaxFunc(list, func(a, b Member) int { return a.Weight - b.Weight }))
		}
	}
	return &groups[0].Members[0]
}

// records writes a name's policies, followed by its ordinary records.
func (d *declared) records(b *strings.Builder, z *Zone, s *Steered) {
	origin := s.Origin
	if origin == nil {
		origin = z.Apex
	}
	if s.shared() {
		d.alias(b, s, origin)
		return
	}
	d.policies(b, z, s, origin)
	if slices.ContainsFunc(s.Policies, func(p *Policy) bool { return p.Flatten }) {
		d.flattened(b, z, s, origin)
	} else {
		plainRecords(b, s, origin)
	}
}

// policies writes the _steer records of a name.
func (d *declared) policies(b *strings.Builder, z *Zone, s *Steered, origin []byte) {
	var policies []steertxt.Steer
	for _, p := range s.Policies {
		if p.static() {
			continue
		}
		spec := d.specs[p]
		if len(spec.Check) > 0 && s.MinTTL > 0 && s.MinTTL < s.TTL {
			spec.TTLLow, spec.TTLHigh = s.MinTTL, s.TTL
		}
		if z != d.home && p.declares() {
			spec.With = wire.Domain(d.home.Apex)
		}
		if len(s.Policies) > 1 && spec.Types == nil {
			spec.Types = []wire.Type{addressType(p.Groups[0].Members[0].Addr)}
		}
		if p.Flatten && spec.EmptyHost != "" {
			spec.EmptyHost = d.localLastResort(b, z, s, spec.EmptyHost, origin)
		}
		policies = append(policies, spec)
	}
	if len(policies) == 2 {
		v4, v6 := policies[0], policies[1]
		v4.Types, v6.Types = nil, nil
		if v4.String() == v6.String() {
			policies = []steertxt.Steer{v4}
		}
	}
	name := string(s.Owner[:len(s.Owner)-len(z.Apex)]) + "\x06_steer" + string(z.Apex)
	for _, spec := range policies {
		b.WriteString(txt(Relative([]byte(name), origin), spec.String()))
	}
}

// plainRecords writes the addresses or the CNAME of a name.
func plainRecords(b *strings.Builder, s *Steered, origin []byte) {
	written := map[string]bool{}
	for _, p := range s.Policies {
		preferred := p.preferred()
		for _, m := range p.members {
			kind := wire.TypeString(addressType(m.Addr))
			if m.Host != "" {
				kind, m = "CNAME", preferred
			}
			if !written[m.String()] {
				written[m.String()] = true
				fmt.Fprintf(b, "%-23s %d %s %s%s", Relative(s.Owner, origin), s.TTL, kind, m, m.comment())
			}
		}
	}
}

func addressType(a netip.Addr) wire.Type {
	if a.Is4() {
		return wire.TypeA
	}
	return wire.TypeAAAA
}
