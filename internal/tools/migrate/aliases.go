package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
)

// resourceLabel is the subtree of the names that an import adds as targets of aliases.
const resourceLabel = "\x09_resource"

// newResource returns an unused name in that subtree of a zone.
func (d *declared) newResource(z *Zone, name string) []byte {
	suffix := "._resource." + z.Name()
	return below(d.labels.label(name, suffix), []byte(resourceLabel+string(z.Apex)))
}

func below(label string, name []byte) []byte {
	return slices.Concat([]byte{byte(len(label))}, []byte(label), name)
}

func aliasLine(owner []byte, ttl uint32, target, origin []byte) string {
	return fmt.Sprintf("%-23s %d ALIAS %s", Relative(owner, origin), ttl, Relative(target, origin))
}

// flattened writes the records of a name whose hosts cannot be a CNAME: an ALIAS for each host, and one to
// a new name with its addresses.
func (d *declared) flattened(b *strings.Builder, z *Zone, s *Steered, origin []byte) {
	var addresses []Member
	written := map[wire.Domain]bool{}
	for _, p := range s.Policies {
		for _, m := range p.members {
			if m.Host == "" {
				addresses = append(addresses, *m)
			} else if !written[m.Host] {
				written[m.Host] = true
				fmt.Fprintf(b, "%-23s %d ALIAS %s%s", Relative(s.Owner, origin), s.TTL, m.Host, m.comment())
			}
		}
	}
	if addresses != nil {
		own := d.newResource(z, nameFor(z, s))
		b.WriteString(aliasLine(s.Owner, s.TTL, own, origin) + "\n")
		plainRecords(b, &Steered{Owner: own, TTL: s.TTL, Policies: []*Policy{{Groups: []Group{{Members: addresses}}}}}, origin)
	}
}

// localLastResort gives an outside host in empty= a name in the zone, which a policy for addresses needs.
func (d *declared) localLastResort(b *strings.Builder, z *Zone, s *Steered, host wire.Domain, origin []byte) wire.Domain {
	key := [2]string{string(z.Apex), string(host)}
	if d.lastResorts[key] == "" {
		name := d.newResource(z, nameFor(z, s)+"-last")
		d.lastResorts[key] = wire.Domain(name)
		fmt.Fprintf(b, "%-23s %d ALIAS %s\n", Relative(name, origin), s.TTL, host)
	}
	return d.lastResorts[key]
}

func nameFor(z *Zone, s *Steered) string {
	return cmp.Or(strings.Trim(Relative(s.Owner, z.Apex), "@*."), "apex")
}

// Flattens reports whether an ALIAS can stand for the members of the policies.
func Flattens(policies []*Policy) bool {
	targets, addresses := map[wire.Domain]bool{}, map[bool]int{}
	for _, p := range policies {
		for _, m := range p.members {
			targets[m.Host] = true
			if m.Host == "" {
				addresses[m.Addr.Is4()]++
			}
		}
	}
	return len(targets) <= alias.MaxTargets && max(addresses[false], addresses[true]) <= alias.MaxAddresses
}
