package keymgr

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/outboundquery"
)

// evidence is what others answer about a zone's keys.
type evidence struct {
	// asked is when these questions were sent, and firstAsked when the gate sent its first.
	asked, firstAsked time.Time

	parent delegation
	// ds lists the DS records that the keys must match.
	ds []*dns.DS
	// copies lists the answers that have keys. unsigned is set if a name server has the zone without any.
	copies   []*witness
	unsigned bool
	// complete is set if no name server was silent, and heard if another has a copy that shows whether the domain has keys.
	complete, heard bool
	// elsewhere is yes if the zone is delegated only to other servers. It is asked only if the zone may be a rehearsal.
	elsewhere answer
	// atProvider is as in observation.
	atProvider answer
}

// witness is the apex of another server's copy: its SOA, DNSKEY and CDS records, with their signatures.
type witness struct {
	*zone.Zone
	from     string
	notified bool // the server is in transfer.notify
	source   source
}

// source is the kind of server that has a copy.
type source uint8

const (
	otherServer source = iota // it is only notified, or may transfer, so it may be a provider's
	ourServer                 // a member, or a server in the zone's NS records
	resolverCache
)

func (w *witness) isOurs() bool { return w.source == ourServer }

func (ev *evidence) signedOnOurs() bool { return slices.ContainsFunc(ev.copies, (*witness).isOurs) }

// secureOnOurs reports whether one of our servers has keys that s lacks, and that the DS names.
func (ev *evidence) secureOnOurs(s *state) bool {
	return len(ev.ds) > 0 && slices.ContainsFunc(ev.rivals(s), (*witness).isOurs)
}

// relaysOurServer reports whether the resolver's copy w stands for one of our servers that is silent, as after the restore
// of an old backup. A former provider's copy names another primary in its SOA record.
func (ev *evidence) relaysOurServer(w *witness, served *zone.Zone) bool {
	return !ev.complete && wire.EqualFold(primaryOf(w.Zone), primaryOf(served))
}

func primaryOf(z *zone.Zone) []byte {
	data, _, _ := wire.NextRecord(z.Set(z.Apex(), wire.TypeSOA).Records)
	soa, _ := wire.ParseSOA(data)
	return soa.Primary
}

func (ev *evidence) parentKnown() bool { return ev.parent.known && ev.parent.others.is != unknown }

// answered reports whether other keys would have shown.
func (ev *evidence) answered() bool { return ev.parentKnown() || (ev.complete && ev.heard) }

// wrongDS reports whether the parent has DS records, and none for the keys of s.
func (ev *evidence) wrongDS(s *state) bool {
	return len(ev.ds) > 0 && s.matches(ev.ds, key.signsKeys) == 0
}

// disputes reports whether the keys of s were put in use without answers, and the DS has turned out to name others.
func (ev *evidence) disputes(s *state) bool { return s.Doubt == unanswered && ev.wrongDS(s) }

// namesSeveralKeys reports whether the DS records are of more than one key, not only of several digests.
func (ev *evidence) namesSeveralKeys() bool {
	return slices.ContainsFunc(ev.ds, func(ds *dns.DS) bool { return ds.KeyTag != ev.ds[0].KeyTag })
}

// refutes reports whether the DS records show that a copy is bogus, and may be replaced.
func (ev *evidence) refutes(name string, z *zone.Zone) bool {
	return len(ev.ds) > 0 && !slices.ContainsFunc(keysOf(z), func(p public) bool { return p.namedByAny(name, ev.ds) })
}

// rightDS reports whether the parent has a DS record for the keys of s.
func (ev *evidence) rightDS(s *state) bool { return s.matches(ev.ds, key.signsKeys) > 0 }

// rivals returns the copies that may be valid, and that s does not account for.
func (ev *evidence) rivals(s *state) []*witness {
	return slices.DeleteFunc(slices.Clone(ev.copies), func(w *witness) bool {
		return !s.contradictedBy(w.Zone) || ev.refutes(s.Zone, w.Zone)
	})
}

// stale reports whether the DS and a newer copy both side with s against w.
func (ev *evidence) stale(s *state, w *witness) bool {
	return ev.rightDS(s) && slices.ContainsFunc(ev.copies, func(other *witness) bool {
		return wire.NewerSerial(other.Serial(), w.Serial()) && !s.contradictedBy(other.Zone)
	})
}

// newest returns the newest of the rivals that are not stale, or nil.
func (ev *evidence) newest(s *state) (best *witness) {
	for _, w := range ev.rivals(s) {
		if !ev.stale(s, w) && (best == nil || wire.NewerSerial(w.Serial(), best.Serial())) {
			best = w
		}
	}
	return best
}

// gather asks the parent and the name servers about a zone, all at once. z has the NS records, or is nil.
func (ob *observer) gather(ctx context.Context, name string, z *zone.Zone) *evidence {
	now := time.Now()
	ev := &evidence{asked: now, firstAsked: now}
	var parent sync.WaitGroup
	parent.Go(func() { ev.parent = ob.parent(ctx, name) })
	var mu sync.Mutex
	if z != nil {
		filed := sync.OnceValue(func() []netip.Addr { return ob.filedAddresses(ctx, z) })
		worst := ob.each(ctx, z, func(to netip.AddrPort) checkResult {
			w, v := z, checkResult{is: yes} // a server that is known to serve z need not be asked
			if !z.Signed() || !ob.mirrors(to, z) {
				w, v = copyAt(name, func(t uint16) (*dns.Msg, checkResult) { return ob.askServer(ctx, to, name, t) })
			}
			isMember := ob.Settings.Config().Fleet.MemberWith(to.Addr()) != nil
			_, notified := ob.portOf(z.Domain(), to.Addr())
			from := ourServer
			if w != nil && notified && !isMember && !slices.Contains(filed(), to.Addr()) {
				from = otherServer
			}
			mu.Lock()
			defer mu.Unlock()
			if v.is == yes {
				mayBeRehearsed := w == nil && isMember && ob.hasPublicParent(name)
				ev.heard = ev.heard || !mayBeRehearsed
				ev.unsigned = ev.unsigned || w == nil
			}
			if w != nil {
				ev.copies = append(ev.copies, &witness{w, fmt.Sprint("name server ", to), notified, from})
			}
			return v
		})
		ev.complete = worst.is != unknown
	}
	parent.Wait()
	// What other servers answer counts for more than the DS records that this server has set itself.
	if ev.ds = ev.parent.theirs; len(ev.ds) == 0 {
		ev.ds = ev.parent.ds
	}
	// For a private zone, the resolver may show another view.
	if len(ev.ds) == 0 || ob.private(name) {
		return ev
	}
	if z != nil && z.Signed() && ev.refutes(name, z) {
		ev.atProvider = ob.secureElsewhere(ctx, z, ev.ds)
	}
	if ev.signedOnOurs() {
		return ev
	}
	// In a move, the zone's new NS records may not name the servers that have it now.
	if len(ev.copies) == 0 {
		if w := ob.resolvedCopy(ctx, name); w != nil {
			ev.copies = append(ev.copies, &witness{w, "the resolver", true, resolverCache})
		}
	}
	if z != nil && !z.Signed() {
		ev.elsewhere = ob.delegatedElsewhere(ctx, z)
	}
	return ev
}

// hasPublicParent reports whether the resolver is expected to know a zone's DS records.
func (ob *observer) hasPublicParent(name string) bool {
	return !ob.Settings.Config().DNSSEC.Resolver.Off && !ob.private(name)
}

func (ob *observer) private(name string) bool {
	access := ob.Settings.Zones().Zone(zonefile.Apex(name)).Access
	return !access.IsPublic() || !ob.served.Load().Zones.Named(zonefile.Apex(name)).Restriction().IsPublic()
}

// resolvedCopy returns the apex of a signed zone as the resolver has it, or nil.
func (ob *observer) resolvedCopy(ctx context.Context, name string) *zone.Zone {
	z, _ := copyAt(name, func(t uint16) (*dns.Msg, checkResult) {
		r, err := ob.Resolve(ctx, name, t, outboundquery.Recursive)
		if err != nil {
			return nil, checkResult{}
		}
		// Unless it validates, systemd-resolved passes signatures on only with CD. Other resolvers must still validate.
		if len(r.Answer) > 0 && !slices.ContainsFunc(r.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeRRSIG }) {
			if signed, err := ob.Resolve(ctx, name, t, outboundquery.Unchecked); err == nil {
				r = signed
			}
		}
		return r, checkResult{is: yes}
	})
	return z
}

// copyAt returns the apex of a zone as one server answers it, or nil if that has no keys. The result is
// yes if the server has the zone.
func copyAt(name string, ask func(t uint16) (*dns.Msg, checkResult)) (*zone.Zone, checkResult) {
	r, v := ask(dns.TypeDNSKEY)
	if v.is != yes || !slices.ContainsFunc(r.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeDNSKEY }) {
		return nil, v
	}
	records := append(r.Answer, &dns.NS{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeNS}, Ns: "."}) // a zone must have one
	for _, t := range []uint16{dns.TypeSOA, dns.TypeCDS} {
		if r, v := ask(t); v.is == yes {
			records = append(records, r.Answer...)
		}
	}
	z := apexZone(name, records)
	if z == nil {
		return nil, checkResult{is: unknown, why: "answers with invalid records"}
	}
	return z, v
}

// apexZone builds a zone from those records that are at its apex, or returns nil if they are invalid.
func apexZone(name string, records []dns.RR) *zone.Zone {
	// A zone begins with its only SOA record, so a placeholder stands in for a missing one.
	soa := dns.RR(&dns.SOA{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeSOA}, Ns: ".", Mbox: "."})
	isSOA := func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeSOA }
	if i := slices.IndexFunc(records, isSOA); i >= 0 {
		soa = records[i]
	}
	b, apex := zone.NewBuilder(), []byte(zonefile.Apex(name))
	for _, rr := range slices.Insert(slices.DeleteFunc(records, isSOA), 0, soa) {
		h, buf := rr.Header(), make([]byte, dns.Len(rr)+1)
		end, err := dns.PackRR(rr, buf, 0, nil, false)
		if sig, ok := rr.(*dns.RRSIG); ok {
			h.Ttl = min(sig.OrigTtl, maxFormerTTL) // a resolver shows only the time left in its cache
		}
		if owner, _ := zoneName(h.Name); err == nil && owner == name {
			b.Add(&wire.RR{Owner: apex, Type: h.Rrtype, TTL: h.Ttl, Data: buf[end-int(h.Rdlength) : end]})
		}
	}
	z, _ := b.Finish()
	return z
}
