package starter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/change/gitdir"
	"geodns/internal/config"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// Domain is a further zone of a fleet.
type Domain struct {
	// Main is the zone that supplied the mail servers, if any did.
	Main string
	// Shared is the zone or the include that supplied the web servers, if any did.
	Shared string
	// NameServers have no final dot.
	NameServers []string
	// Signed is true if the configuration now signs the zone.
	Signed bool
	// Edited is true if that took a new entry in the configuration, and Unsigned if the operator must add the entry.
	Edited, Unsigned bool
	// Parent is nil unless the fleet serves a zone above the new one.
	Parent *Parent
	// Broken lists the zone files that were skipped because they have errors.
	Broken []string
	// Added has the policies that the zone has got for the records of its include.
	Added []Advice
}

// Parent is the zone that must delegate a new one.
type Parent struct {
	Name, File string
	Signed     bool
}

// Alias gives a name of the new zone the nodes of Target.
type Alias struct {
	Name, Target string
	Type         string // ALIAS or CNAME
}

// AddDomain creates the files of a further zone for the fleet that c describes. ReadConfigured must have read its zones.
func (s *Setup) AddDomain(c *config.Config) (d Domain, err error) {
	s.isFurther = true
	s.settings = c.SettingsOf(s.Zone + ".")
	if err := RefuseJoined(c.Zones); err != nil {
		return d, err
	}
	served, parent := s.sortZones(c)
	d.Parent = parent
	s.servesParent = parent != nil
	s.Children = s.findChildren(served)
	s.Servers = c.Fleet.Servers
	main, err := s.findMain(served, c.Fleet.Servers)
	if err != nil {
		return d, err
	}
	// A subdomain, or a domain above our zones, is no customer like the others.
	isOrdinary := parent == nil && len(s.Children) == 0 && !s.IsSubdomain()
	if isOrdinary && len(s.Web) == 0 && s.Main == "" {
		s.Include = s.findInclude(served)
	}
	shared := cmp.Or(s.findWebSubzone(served), main)
	lendsNameServers := cmp.Or(main, findUsual(served))
	switch {
	case s.Include != nil:
		lendsNameServers = cmp.Or(s.Include.usual, lendsNameServers)
		d.Shared = s.Include.Path
		s.expectInclude(served)
	case len(s.Web) == 0 && shared != nil:
		d.Shared = hostName(shared.Apex())
		s.share(shared)
	}
	if lendsNameServers != nil {
		s.Servers = s.chooseNameServers(lendsNameServers, c.Fleet.Servers)
	}
	if main != nil && isOrdinary && s.Include == nil {
		d.Main = hostName(main.Apex())
		s.shareMail(main, served)
	}
	if s.Include != nil && s.Include.NameServers != nil {
		s.Servers = s.Include.NameServers
	}
	for _, r := range s.broken {
		if len(s.broken) >= len(served) || s.mayNeed(hostName([]byte(r.Apex))) {
			return d, fmt.Errorf("%s has errors, so nothing was written; to see them, run geodns check --no-secrets --config %s",
				r.File, s.ConfigFile())
		}
		d.Broken = append(d.Broken, r.File)
	}
	sharesWeb := len(s.Aliases) > 0 || s.Include != nil
	if sharesWeb && s.WebHost != "" {
		return d, fmt.Errorf("--host has no effect on the web servers of %s, so nothing was written; "+
			"list the zone's own, as in: geodns init %s 192.0.2.10 --host %s", d.Shared, s.Zone, s.WebHost)
	}
	if !sharesWeb {
		if len(s.Web) == 0 && !s.System { // only a server can stand in for the web servers
			return d, fmt.Errorf("found no web servers to share, so nothing was written; "+
				"list them, as in: geodns init %s 192.0.2.10, or name the domain that has them with --main", s.Zone)
		}
		s.setDefaults()
		s.expectWeb()
	}
	for _, x := range s.Servers {
		d.NameServers = append(d.NameServers, s.fullName(x))
	}
	files := []file{{s.ZoneFile(), 0o644, s.render("zone.tmpl")}, {s.ExpectFile(), 0o644, s.render("expect.tmpl")}}
	if err := createAll(files); err != nil {
		return d, err
	}

	someUnsigned := slices.ContainsFunc(served, func(z *zone.Zone) bool { return !c.Signs(wire.NameString(z.Apex())) })
	wanted := s.Sign || (len(served) > 0 && !someUnsigned)
	d.Signed = c.Signs(s.Zone + ".")
	if wanted && !d.Signed {
		// On a server, an edit would make the file differ from that of the other members, and from git's.
		d.Edited = !s.System && s.addSigning()
		d.Signed = d.Edited
		d.Unsigned = !d.Edited
	}
	if s.Include != nil {
		d.Added, err = s.steerLike(s.Include.neighbour)
	}
	return d, err
}

// mayNeed reports whether the new zone might differ if another zone could be read: its parent, its child, or the main domain.
func (s *Setup) mayNeed(other string) bool {
	hasNameServer := slices.ContainsFunc(s.Servers, func(x Server) bool { return isBelow(x.Name, other) })
	return isBelow(s.Zone, other) || isBelow(other, s.Zone) || (hasNameServer && s.Include == nil)
}

// RefuseJoined returns an error if dir is in a checkout that geodns join has made. Its key cannot push, and a
// local change would stop the server's pulls.
func RefuseJoined(dir string) error {
	if top, git := gitdir.Locate(dir); git != "" && gitdir.MadeByJoin(git) {
		return fmt.Errorf("%s only follows the git repository, so nothing was written; run this in your own clone, and push", top)
	}
	return nil
}

// sortZones returns the fleet's zones in the order of their files, and the nearest one above the new zone, if any.
func (s *Setup) sortZones(c *config.Config) (served []*zone.Zone, parent *Parent) {
	s.includers = map[string][]*zone.Zone{}
	for _, r := range s.existing {
		switch {
		case r.Zone != nil && has(r.Zone, r.Zone.Apex(), wire.TypeNS):
			served = append(served, r.Zone)
			for _, file := range slices.Compact(slices.Sorted(slices.Values(r.Stats.Files))) {
				s.includers[file] = append(s.includers[file], r.Zone)
			}
			name := hostName(r.Zone.Apex())
			isNearer := parent == nil || len(name) > len(parent.Name)
			if isBelow(s.Zone, name) && isNearer {
				parent = &Parent{Name: name, File: r.File, Signed: c.Signs(name + ".")}
			}
		case !s.System:
			s.broken = append(s.broken, r)
		}
	}
	return served, parent
}

// findWebSubzone returns the zone below the new one that geodns init --host has written for its www, or nil.
func (s *Setup) findWebSubzone(served []*zone.Zone) *zone.Zone {
	for _, z := range served {
		if !isBelow(hostName(z.Apex()), s.Zone) {
			continue
		}
		for data := range wire.Records(z.Set(nameIn(z, "web._check"), wire.TypeTXT).Records) {
			text, _ := wire.JoinText(data)
			check, _ := steertxt.ParseCheck(text, steertxt.Origin{Apex: z.Apex()}) // geodns check reports any errors
			if check.Host == s.WebName() {
				return z
			}
		}
	}
	return nil
}

// share points the apex and www at those of another zone. An ALIAS inherits their policy, and is allowed at the apex.
func (s *Setup) share(z *zone.Zone) {
	www := "www"
	if isWWW(hostName(z.Apex())) {
		www = "@"
	}
	if s.WebLabel() != "@" {
		s.addAlias("@", z, "@")
	}
	s.addAlias(s.WebLabel(), z, www)
}

// addAlias points a name at a target in another zone, if that may have addresses. Both names are relative.
func (s *Setup) addAlias(name string, z *zone.Zone, target string) {
	owner := nameIn(z, target)
	if hostName(owner) == s.Zone { // the new zone hides the target
		return
	}
	types := addressTypes(z, owner)
	isAlias := has(z, nameIn(z, strings.TrimPrefix(target+"._alias._steer", "@.")), wire.TypeTXT)
	isCNAME := has(z, owner, wire.TypeCNAME)
	isDelegated := target != "@" && has(z, owner, wire.TypeNS)
	if len(types) > 0 || isAlias || isCNAME || isDelegated {
		s.Aliases = append(s.Aliases, Alias{name, wire.NameString(owner), s.chooseAliasType(name, z)})
	}
	for _, t := range types {
		s.Expected = append(s.Expected, Expectation{name, t})
	}
}

// chooseAliasType prefers a CNAME into a subzone. A secondary with other software would give all addresses of an ALIAS,
// but a CNAME leads resolvers to the subzone's own name servers.
func (s *Setup) chooseAliasType(name string, target *zone.Zone) string {
	if name != "@" && isBelow(hostName(target.Apex()), s.Zone) {
		return "CNAME"
	}
	return "ALIAS"
}

func has(z *zone.Zone, owner []byte, t wire.Type) bool {
	set := z.Set(owner, t)
	return set.Count() > 0
}

func addressTypes(z *zone.Zone, owner []byte) (types []string) {
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA} {
		if has(z, owner, t) {
			types = append(types, wire.TypeString(t))
		}
	}
	return types
}

// nameIn completes a relative name. It returns the apex's parent, which has no records here, if the result is too long.
func nameIn(z *zone.Zone, relative string) []byte {
	name, err := zonefile.ParseNameLower(relative, z.Apex())
	if err != nil {
		return wire.Parent(z.Apex())
	}
	return name
}

func hostName(name []byte) string { return strings.TrimSuffix(wire.NameString(name), ".") }

// fullName returns the name that a server's NS record points to.
func (s *Setup) fullName(x Server) string {
	if strings.Contains(x.Name, ".") {
		return x.Name
	}
	return x.Name + "." + s.Zone
}
