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

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/outboundquery"
)

// maxNamed limits the hosts or zones that one message names.
const maxNamed = 3

const turnOff = `set "watch-delegation: false" for the zone`

// comparison holds a zone beside its parent's referral. Its methods do no I/O.
type comparison struct {
	name string
	zone *zone.Zone
	referral
	us           us
	providerKeys []*dns.DNSKEY
	// providerSilent is set if those keys are unknown.
	providerSilent bool
}

// judgeReferral decides whether the zone is delegated to us, and lists what the parent has wrong.
func (c *comparison) judgeReferral(was record) finding {
	// This alone proves little: a zone that was copied from the provider names the provider's servers.
	asInZone := slices.ContainsFunc(c.servers, c.matchesZone)
	wasProven := was.Delegated && was.Presumed == ""
	hosts := strings.Join(lists.Map(c.servers, func(s server) string { return s.host }), " ")
	sameAsPresumed := was.Presumed != "" && was.Presumed == hosts
	switch {
	case c.leadsToUs(), asInZone && wasProven:
		return finding{state: delegated, faults: c.findFaults()}
	case asInZone && (was.Delegated || c.us.mayBeHidden):
		return finding{state: delegated, faults: c.findFaults(), presumed: hosts}
	case sameAsPresumed && !slices.ContainsFunc(c.servers, c.zoneLists):
		// Only the zone has changed, so those servers were the provider's, and the move is yet to come.
	case was.Delegated:
		return finding{state: lost, faults: []fault{c.describeLoss()}}
	}
	for _, s := range c.servers {
		if s.err != nil && c.zoneLists(s) {
			return finding{why: fmt.Sprintf("cannot look up name server %s: %v", display(s.host), s.err)}
		}
	}
	return finding{state: undelegated, foreignDS: c.hasForeignDS(), foreignNS: asInZone}
}

func (c *comparison) leadsToUs() bool {
	return slices.ContainsFunc(c.servers, func(s server) bool { return slices.ContainsFunc(s.addrs, c.us.serves) })
}

func (c *comparison) findFaults() []fault {
	return slices.Concat(c.findForeignServers(), c.findWrongGlue(), c.findWrongDS())
}

func nameServersOf(z *zone.Zone) []string {
	return slices.Sorted(slices.Values(lists.Map(outboundquery.NameServers(z.Domain(), z), wire.NameString)))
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
	return outboundquery.AddressesIn(z, []byte(zonefile.Apex(host)))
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
	if c.hasDSFor(c.ownKeys()) {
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
	if !c.hasForeignDS() || c.providerSilent || c.hasDSFor(c.providerKeys) {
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

// hasForeignDS reports whether the parent's DS records make resolvers reject our version of the zone.
func (c *comparison) hasForeignDS() bool {
	return slices.ContainsFunc(c.ds, isUsable) && !c.hasDSFor(c.ownKeys())
}

// isUsable reports whether resolvers know a record's digest. They ignore the others (RFC 6840 5.2).
func isUsable(ds *dns.DS) bool {
	return slices.Contains([]uint8{dns.SHA1, dns.SHA256, dns.SHA384}, ds.DigestType)
}

func (c *comparison) hasDSFor(keys []*dns.DNSKEY) bool {
	for _, ds := range c.ds {
		for _, key := range keys {
			right := key.ToDS(ds.DigestType)
			namesKey := right != nil && right.KeyTag == ds.KeyTag && right.Algorithm == ds.Algorithm
			if isUsable(ds) && namesKey && strings.EqualFold(right.Digest, ds.Digest) {
				return true
			}
		}
	}
	return false
}

func (c *comparison) ownKeys() (keys []*dns.DNSKEY) {
	for data := range wire.Records(c.zone.Set(c.zone.Apex(), wire.TypeDNSKEY).Records) {
		if len(data) < 4 {
			continue
		}
		keys = append(keys, &dns.DNSKEY{ // RFC 4034 2.1
			Hdr: dns.RR_Header{Name: c.name}, Flags: binary.BigEndian.Uint16(data), Protocol: data[2], Algorithm: data[3],
			PublicKey: base64.StdEncoding.EncodeToString(data[4:]),
		})
	}
	return keys
}

// display returns a name as messages show it.
func display(name string) string { return cmp.Or(strings.TrimSuffix(name, "."), "the root zone") }

func joinAddresses(list []netip.Addr) string { return strings.Join(lists.Strings(list), " and ") }

func (s server) String() string { return display(s.host) + humanize.Aside(joinAddresses(s.addrs)) }

func listServers(list []server) string { return humanize.List(lists.Strings(list), maxNamed) }
