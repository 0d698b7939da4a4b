package delegation

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/owners/outside"
)

// maxNamed limits the hosts or zones that one message names.
const maxNamed = 3

const turnOff = `set "watch-delegation: false" for the zone`

// comparison holds a zone beside its parent's referral. Its methods do no I/O.
type comparison struct {
	name string
	zone *zone.Zone
	referral
	us us
}

// judgeReferral decides whether the zone is delegated to us, and lists what the parent has wrong.
func (c *comparison) judgeReferral(wasDelegated bool) finding {
	toUs := slices.ContainsFunc(c.servers, func(s server) bool { return slices.ContainsFunc(s.addrs, c.us.serves) })
	// This alone proves little: a zone that was copied from the provider names the provider's servers.
	asInZone := slices.ContainsFunc(c.servers, c.matchesZone)
	switch {
	case toUs, asInZone && (wasDelegated || c.us.mayBeHidden):
		return finding{state: delegated, faults: slices.Concat(c.findForeignServers(), c.findWrongGlue(), c.findWrongDS())}
	case wasDelegated:
		return finding{state: lost, faults: []fault{c.describeLoss()}}
	}
	for _, s := range c.servers {
		if s.err != nil && c.zoneLists(s) {
			return finding{why: fmt.Sprintf("cannot look up name server %s: %v", display(s.host), s.err)}
		}
	}
	return finding{state: undelegated, foreignDS: c.findWrongDS() != nil, foreignNS: asInZone}
}

func nameServersOf(z *zone.Zone) []string {
	return slices.Sorted(slices.Values(lists.Map(outside.NameServers(z.Apex(), z), wire.NameString)))
}

func (c *comparison) zoneLists(s server) bool { return slices.Contains(nameServersOf(c.zone), s.host) }

// matchesZone reports whether a listed server leads to one of the zone's own.
func (c *comparison) matchesZone(s server) bool {
	return c.zoneLists(s) && (c.neededGlue(s) == nil || len(c.rightAddresses(s)) > 0)
}

// neededGlue returns the addresses that the parent must have for a server, or nil if there is nothing to compare.
func (c *comparison) neededGlue(s server) []netip.Addr { return glueOf(c.zone, s.host) }

func glueOf(z *zone.Zone, host string) []netip.Addr {
	if !dns.IsSubDomain(wire.NameString(z.Apex()), host) {
		return nil
	}
	return outside.AddressesIn(z, []byte(zonefile.Apex(host)))
}

// rightAddresses returns a server's addresses without any wrong glue.
func (c *comparison) rightAddresses(s server) []netip.Addr {
	needed := c.neededGlue(s)
	return slices.DeleteFunc(slices.Clone(s.addrs), func(a netip.Addr) bool { return needed != nil && !slices.Contains(needed, a) })
}

func (c *comparison) describeLoss() fault {
	f := fault{
		Code:   problem.DelegationLost,
		Text:   fmt.Sprintf("%s no longer delegates %s", display(c.parent.name), display(c.name)),
		Remedy: "check whether the domain has expired, and restore its NS records at the parent; if you are moving away, " + turnOff,
	}
	if len(c.servers) > 0 {
		f.Text = fmt.Sprintf("%s now delegates %s to %s", display(c.parent.name), display(c.name), listServers(c.servers))
	}
	if len(c.ds) > 0 && c.findWrongDS() == nil {
		f.Text += ", and still has our DS record, so validating resolvers reject answers that lack our signatures"
	}
	return f
}

func (c *comparison) findForeignServers() []fault {
	foreign := slices.DeleteFunc(slices.Clone(c.servers), c.zoneLists)
	if len(foreign) == 0 {
		return nil
	}
	return []fault{{
		Code: problem.DelegationForeignServer,
		Text: fmt.Sprintf("%s delegates %s to %s, which the zone's NS records do not list",
			display(c.parent.name), display(c.name), listServers(foreign)),
		Remedy: "remove each former name server at the parent, or add it to the NS records if it transfers the zone from geodns",
	}}
}

func (c *comparison) findWrongGlue() (faults []fault) {
	for _, s := range c.servers {
		needed := c.neededGlue(s)
		if needed == nil || c.fromChild || !c.zoneLists(s) {
			continue
		}
		// Glue for only one family is enough, because resolvers learn the rest from the zone.
		if len(s.addrs) > 0 && len(c.rightAddresses(s)) == len(s.addrs) {
			continue
		}
		faults = append(faults, fault{
			Code: problem.DelegationGlueWrong, Host: s.host,
			Text: fmt.Sprintf("%s has %s as glue for %s, but the zone has %s",
				display(c.parent.name), cmp.Or(joinAddresses(s.addrs), "no address"), display(s.host), joinAddresses(needed)),
			Remedy: "correct the name server's address at the parent",
		})
	}
	return faults
}

func (c *comparison) findWrongDS() []fault {
	// Resolvers ignore the digests that they do not know (RFC 6840 5.2).
	usable := slices.DeleteFunc(slices.Clone(c.ds), func(ds *dns.DS) bool {
		return !slices.Contains([]uint8{dns.SHA1, dns.SHA256, dns.SHA384}, ds.DigestType)
	})
	if len(usable) == 0 || slices.ContainsFunc(usable, c.hasKeyFor) {
		return nil
	}
	f := fault{
		Code: problem.DelegationDSWrong,
		Text: fmt.Sprintf("the DS record in %s matches no key of %s, so validating resolvers reject the zone",
			display(c.parent.name), display(c.name)),
		Remedy: "remove the DS record at the parent",
	}
	if c.zone.Signed() {
		f.Remedy += ", or replace it with that of the zone's key"
	}
	return []fault{f}
}

func (c *comparison) hasKeyFor(ds *dns.DS) bool {
	for data := range wire.Records(c.zone.Set(c.zone.Apex(), wire.TypeDNSKEY).Records) {
		if len(data) < 4 {
			continue
		}
		key := dns.DNSKEY{ // RFC 4034 2.1
			Hdr: ds.Hdr, Flags: binary.BigEndian.Uint16(data), Protocol: data[2], Algorithm: data[3],
			PublicKey: base64.StdEncoding.EncodeToString(data[4:]),
		}
		own := key.ToDS(ds.DigestType)
		namesKey := own != nil && own.KeyTag == ds.KeyTag && own.Algorithm == ds.Algorithm
		if namesKey && strings.EqualFold(own.Digest, ds.Digest) {
			return true
		}
	}
	return false
}

// display returns a name as messages show it.
func display(name string) string { return cmp.Or(strings.TrimSuffix(name, "."), "the root zone") }

func joinAddresses(list []netip.Addr) string { return strings.Join(lists.Strings(list), " and ") }

func (s server) String() string { return display(s.host) + plain.Aside(joinAddresses(s.addrs)) }

func listServers(list []server) string { return plain.List(lists.Strings(list), maxNamed) }
