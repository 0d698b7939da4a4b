package keymgr

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/lists"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/outboundquery"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// observer asks a zone's name servers and its parent what they serve.
type observer struct {
	outboundquery.Asker
	served *snapshot.Current
	// held has the last version or the file of each zone that waits at the gate.
	held    *service.Notes[*zone.Zone]
	mirrors func(to netip.AddrPort, z *zone.Zone) bool // see TrustMirrors
}

func newObserver(s *settings.Current, served *snapshot.Current) observer {
	return observer{outboundquery.NewAsker(s), served, &service.Notes[*zone.Zone]{}, func(netip.AddrPort, *zone.Zone) bool { return false }}
}

// TrustMirrors saves the queries to servers that f knows to serve exactly the version z. Call it before Start.
func (k *KeyKeeper) TrustMirrors(f func(to netip.AddrPort, z *zone.Zone) bool) {
	k.observer.mirrors = f
}

// zone returns a zone that is served here or waits at the gate, or nil.
func (ob *observer) zone(apex wire.Domain) *zone.Zone {
	if s := ob.served.Load().Zones.Named(apex); s != nil && s.Zone != nil {
		return s.Zone
	}
	return ob.held.Get(apex)
}

// hold sets the version with which a zone waits at the gate, or nil.
func (ob *observer) hold(apex wire.Domain, z *zone.Zone) {
	ob.held.Edit(apex, func(held **zone.Zone) { *held = z })
}

// closest is like zone, for the closest zone at or above a name.
func (ob *observer) closest(name []byte) *zone.Zone {
	for ; ; name = wire.Parent(name) {
		if z := ob.zone(wire.Domain(name)); z != nil || len(name) == 1 || ob.served.Load().Zones.Get(name) != nil {
			return z
		}
	}
}

// delegating returns the zone here that delegates apex, or nil.
func (ob *observer) delegating(apex wire.Domain) *zone.Zone {
	var name wire.Name
	if len(apex) == 1 || !name.Set([]byte(apex)) {
		return nil
	}
	if z := ob.closest(wire.Parent([]byte(apex))); z != nil {
		if m := z.Lookup(&name); m.Kind == zone.Cut && m.Label == 0 {
			return z
		}
	}
	return nil
}

// parent returns a zone's DS records.
func (ob *observer) parent(ctx context.Context, name string) (p delegation) {
	apex := zonefile.Apex(name)
	z := ob.delegating(apex)
	if z != nil && ob.held.Get(z.Domain()) != nil && !z.Signed() {
		// The parent waits for its keys, so only its other servers can tell.
		if p = ob.localParent(ctx, z, name, false); len(p.ds) == 0 {
			// They have no DS, so the resolver is asked. A failed check of those servers still counts.
			others := p.others
			p = ob.resolvedParent(ctx, name)
			if others.is != yes {
				p.others = others
			}
		}
		p.local = true
		p.filed = dsRecords(z, apex)
		p.byFile = len(p.filed) > 0 && !slices.ContainsFunc(p.ds, func(ds *dns.DS) bool { return !hasDS(p.filed, ds) })
		return p
	} else if z != nil && z.Signed() {
		p = ob.localParent(ctx, z, name, true)
		if p.byFile = dnssec.Managed(z) && !dnssec.Generated(z, []byte(apex), wire.TypeDS); p.byFile {
			p.filed = dsRecords(z, apex)
		}
		return p
	}
	return ob.resolvedParent(ctx, name)
}

func (ob *observer) resolvedParent(ctx context.Context, name string) (p delegation) {
	r, err := ob.Resolve(ctx, name, dns.TypeDS, outboundquery.Recursive)
	if err != nil {
		return delegation{why: err.Error()}
	}
	for _, rr := range slices.Concat(r.Answer, r.Ns) {
		if owner, _ := zoneName(rr.Header().Name); owner != name {
			continue
		}
		switch rr := rr.(type) {
		case *dns.DS:
			p.ds = append(p.ds, rr)
			p.ttl = seconds(rr.Hdr.Ttl)
		case *dns.SOA:
			// Only the parent has the DS (RFC 4035 3.1.4.1), so the zone's own denial proves nothing.
			return delegation{why: "the resolver forwards the DS query to the zone itself; set dnssec.resolver to one that asks the parent"}
		}
	}
	p.known = true
	p.others = checkResult{is: yes}
	p.theirs = p.ds
	return p
}

func seconds(ttl uint32) time.Duration { return time.Duration(ttl) * time.Second }

// servers reports whether all name servers and notified servers answer the DNSKEY set of z. If serial
// is not nil, they must also have that version or a newer one.
func (ob *observer) servers(ctx context.Context, z *zone.Zone, serial *uint32) checkResult {
	return ob.each(ctx, z, func(to netip.AddrPort) checkResult {
		if ob.mirrors(to, z) {
			return checkResult{is: yes}
		}
		v := ob.server(ctx, z, serial, to)
		if v.is == unknown && v.remedy == "" {
			v.remedy = ob.memberRemedy(to)
		}
		return v
	})
}

// memberRemedy returns what to do about a silent server, or "" unless it is in fleet.servers.
func (ob *observer) memberRemedy(to netip.AddrPort) string {
	for _, m := range ob.Settings.Config().Fleet.Servers {
		if m.Address == to {
			return "wait for " + m.Name + " or, if it is retired, remove it from fleet.servers and the NS records"
		}
	}
	return ""
}

// each runs a check on all other name servers of z and on the notified servers, and returns the worst
// result. Resolvers follow the parent's NS records, so those count too if it is served here.
func (ob *observer) each(ctx context.Context, z *zone.Zone, check func(netip.AddrPort) checkResult) checkResult {
	peers := ob.Settings.Notified(z.Domain(), ob.served.Load().Zones.Named(z.Domain()))
	sources := []*zone.Zone{z}
	if above := ob.delegating(z.Domain()); above != nil {
		sources = append(sources, above)
	}
	hosts := outboundquery.NameServers(z.Domain(), sources...)
	if len(hosts) == 0 || len(hosts) > outboundquery.MaxServers {
		return checkResult{is: unknown, why: fmt.Sprintf("the zone must have 1 to %d NS records", outboundquery.MaxServers)}
	}
	results := make([]checkResult, len(hosts)+len(peers))
	var queries sync.WaitGroup
	for i, host := range hosts {
		queries.Go(func() { results[i] = ob.host(ctx, sources, host, check) })
	}
	for i, p := range peers {
		queries.Go(func() {
			v := check(p.Addr)
			if v.is == declined {
				v.is = yes // it does not answer resolvers for this zone
			}
			results[len(hosts)+i] = checkResult{v.is, fmt.Sprint("secondary ", p.Addr, " ", v.why), v.remedy}
		})
	}
	queries.Wait()
	return first(results, no, unknown, declined, yes)
}

// first returns the first result with the earliest of the given answers.
func first(list []checkResult, order ...answer) checkResult {
	for _, is := range order {
		if i := slices.IndexFunc(list, func(v checkResult) bool { return v.is == is }); i >= 0 {
			return list[i]
		}
	}
	return checkResult{}
}

// host checks one name server. One good address is enough if the others are silent, since this
// machine may lack IPv4 or IPv6.
func (ob *observer) host(ctx context.Context, sources []*zone.Zone, host []byte, check func(netip.AddrPort) checkResult) checkResult {
	name := wire.NameString(host)
	apex := sources[0].Domain()
	// Addresses in the zones here, including glue, save asking the resolver.
	var addrs []netip.Addr
	if z := ob.closest(host); z != nil {
		sources = append([]*zone.Zone{z}, sources...)
	}
	for _, z := range sources {
		for _, a := range outboundquery.AddressesIn(z, host) {
			addrs = lists.AppendNew(addrs, a)
		}
	}
	if len(addrs) == 0 {
		var err error
		if addrs, err = ob.LookUp(ctx, name); err != nil {
			return checkResult{is: unknown, why: fmt.Sprintf("cannot look up name server %s: %v", name, err)}
		}
	}
	results := make([]checkResult, min(len(addrs), outboundquery.MaxAddrs))
	var queries sync.WaitGroup
	for i := range results {
		queries.Go(func() {
			results[i] = ob.address(apex, addrs[i], check)
			results[i].why = fmt.Sprintf("%s (%s) %s", name, addrs[i], results[i].why)
		})
	}
	queries.Wait()
	return first(results, no, yes, unknown, declined)
}

func rdataText(rr dns.RR) string { return strings.TrimPrefix(rr.String(), rr.Header().String()) }

func (ob *observer) address(apex wire.Domain, a netip.Addr, check func(netip.AddrPort) checkResult) checkResult {
	if ob.Settings.OwnAddresses()(a) {
		return checkResult{is: yes}
	}
	if m := ob.Settings.Config().Fleet.MemberWith(a); m != nil {
		a = m.Address.Addr() // this server may lack the member's other family
	}
	to, _ := ob.portOf(apex, a)
	return check(to)
}

// portOf returns where a server answers, and whether it is in transfer.notify.
func (ob *observer) portOf(apex wire.Domain, a netip.Addr) (netip.AddrPort, bool) {
	for _, p := range ob.Settings.Zones().Zone(apex).Notify {
		if p.Addr.Addr() == a {
			return p.Addr, true
		}
	}
	return netip.AddrPortFrom(a, 53), false
}

// askServer asks a name server. The result is yes if the answer is authoritative.
func (ob *observer) askServer(ctx context.Context, to netip.AddrPort, name string, t uint16) (*dns.Msg, checkResult) {
	if refusal := ob.Settings.GuardFor(to).Check(to.Addr()); refusal != nil {
		return nil, checkResult{unknown, "is not asked: " + refusal.Error(), "add it to probe-allow"}
	}
	r, err := ob.Ask(ctx, to, name, t, outboundquery.Guarded)
	return r, served(r, err)
}

func served(r *dns.Msg, err error) checkResult {
	if r != nil && (r.Rcode == dns.RcodeRefused || (err == nil && !r.Authoritative)) {
		return checkResult{is: declined, why: "does not serve the zone"}
	} else if err != nil {
		return checkResult{is: unknown, why: "does not answer: " + err.Error()}
	}
	return checkResult{is: yes}
}

func (ob *observer) server(ctx context.Context, z *zone.Zone, serial *uint32, to netip.AddrPort) checkResult {
	r, v := ob.askServer(ctx, to, wire.NameString(z.Apex()), dns.TypeDNSKEY)
	if v.is != yes {
		return v
	}
	ours := keysOf(z)
	var theirs []public
	signed := false
	for _, rr := range r.Answer {
		if k, ok := rr.(*dns.DNSKEY); ok {
			theirs = append(theirs, public{k.Flags, k.Algorithm, k.PublicKey})
		}
		signed = signed || rr.Header().Rrtype == dns.TypeRRSIG
	}
	switch {
	case len(theirs) > 0 && !slices.ContainsFunc(theirs, func(p public) bool { return slices.Contains(ours, p) }):
		return checkResult{no, "answers with other keys: " + tagsText(theirs), "if it is a second primary, make it a secondary of this one"}
	case !sameSet(ours, theirs):
		return checkResult{no, "does not have the new keys", "check its zone transfers"}
	case !signed:
		return checkResult{no, "answers without signatures", "enable DNSSEC on it"}
	}
	return ob.version(ctx, z, serial, to)
}

// version checks that a server follows this one. The DNSKEY set does not show that.
func (ob *observer) version(ctx context.Context, z *zone.Zone, serial *uint32, to netip.AddrPort) checkResult {
	r, err := ob.Ask(ctx, to, wire.NameString(z.Apex()), dns.TypeSOA, outboundquery.Guarded)
	if err != nil {
		return checkResult{is: unknown, why: "does not answer: " + err.Error()}
	}
	if s := ob.served.Load().Zones.Get(z.Apex()); s != nil && s.Zone != nil {
		z = s.Zone // the server may have got a newer version meanwhile
	}
	v := checkResult{is: unknown, why: "answers without a SOA record"}
	for _, rr := range r.Answer {
		switch rr := rr.(type) {
		case *dns.SOA:
			v = checkResult{is: yes}
			if wire.NewerSerial(rr.Serial, z.Serial()) {
				return checkResult{no, fmt.Sprintf("has serial %d, so it ignores this server's versions and its signatures will expire",
					rr.Serial), "save its version with geodns zone export there, copy any dynamic records " +
					"into the zone file, and raise the serial above that"}
			} else if serial != nil && wire.NewerSerial(*serial, rr.Serial) {
				return checkResult{no, fmt.Sprintf("does not have serial %d", *serial), "check its zone transfers"}
			}
		case *dns.RRSIG:
			if !rr.ValidityPeriod(time.Now().Add(expiresSoon)) {
				return checkResult{
					no, "has signatures that expire on " + time.Unix(int64(rr.Expiration), 0).UTC().Format(time.DateOnly),
					"check its zone transfers",
				}
			}
		}
	}
	return v
}

func sameSet(a, b []public) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(p public) bool { return !slices.Contains(b, p) })
}

func tagsText(list []public) string {
	tags := lists.Map(list, func(p public) string { return fmt.Sprint(p.tag()) })
	slices.Sort(tags)
	return strings.Join(tags, ", ")
}
