package keys

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/owners/outside"
)

// evidence is what others answer about a zone's keys.
type evidence struct {
	parent delegation
	// ds lists the DS records that the keys must match.
	ds []*dns.DS
	// copies lists the answers that have keys. unsigned is set if a name server has the zone without any.
	copies   []*witness
	unsigned bool
	// complete is set if no name server was silent, and heard if one besides this server has the zone.
	complete, heard bool
	// elsewhere is yes if the zone is delegated only to other servers. It is asked only if the zone may be a rehearsal.
	elsewhere answer
	// signedOnOurs is set if one of the zone's own servers has keys, as opposed to the resolver.
	signedOnOurs bool
}

// witness is the apex of another server's copy: its SOA, DNSKEY and CDS records, with their signatures.
type witness struct {
	*zone.Zone
	from     string
	notified bool // the server is in transfer.notify
}

func (ev *evidence) parentKnown() bool { return ev.parent.known && ev.parent.others.is != unknown }

// answered reports whether other keys would have shown.
func (ev *evidence) answered() bool { return ev.parentKnown() || (ev.complete && ev.heard) }

// wrongDS reports whether the parent has DS records, and none for the keys of s.
func (ev *evidence) wrongDS(s *state) bool {
	return len(ev.ds) > 0 && s.matches(ev.ds, key.signsKeys) == 0
}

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
	ev := &evidence{}
	var parent sync.WaitGroup
	parent.Go(func() { ev.parent = ob.parent(ctx, name) })
	var mu sync.Mutex
	if z != nil {
		worst := ob.each(ctx, z, func(to netip.AddrPort) verdict {
			w, v := z, verdict{is: yes} // a server that is known to serve z need not be asked
			if !z.Signed() || !ob.mirrors(to, z) {
				w, v = copyAt(name, func(t uint16) (*dns.Msg, verdict) { return ob.askServer(ctx, to, name, t) })
			}
			mu.Lock()
			defer mu.Unlock()
			if v.is == yes {
				ev.heard = true
				ev.unsigned = ev.unsigned || w == nil
			}
			if w != nil {
				_, notified := ob.portOf(z.Apex(), to.Addr())
				ev.copies = append(ev.copies, &witness{w, fmt.Sprint("name server ", to), notified})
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
	ev.signedOnOurs = len(ev.copies) > 0
	if !ev.signedOnOurs && len(ev.ds) > 0 && !ob.private(name) {
		// In a move, the zone's new NS records may not name the servers that have it now. For a private
		// zone, the resolver may show another view.
		if w := ob.resolvedCopy(ctx, name); w != nil {
			ev.copies = append(ev.copies, &witness{w, "the resolver", true})
		}
		if z != nil && !z.Signed() {
			ev.elsewhere = ob.delegatedElsewhere(ctx, z)
		}
	}
	return ev
}

func (ob *observer) private(name string) bool {
	access := ob.Settings.Zones().Zone(apexOf(name)).Access
	return access != nil && access.Private
}

// resolvedCopy returns the apex of a signed zone as the resolver has it, or nil.
func (ob *observer) resolvedCopy(ctx context.Context, name string) *zone.Zone {
	z, _ := copyAt(name, func(t uint16) (*dns.Msg, verdict) {
		r, err := ob.Resolve(ctx, name, t, outside.Recursive)
		if err != nil {
			return nil, verdict{}
		}
		// Unless it validates, systemd-resolved passes signatures on only with CD. Other resolvers must still validate.
		if len(r.Answer) > 0 && !slices.ContainsFunc(r.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeRRSIG }) {
			if signed, err := ob.Resolve(ctx, name, t, outside.Unchecked); err == nil {
				r = signed
			}
		}
		return r, verdict{is: yes}
	})
	return z
}

// copyAt returns the apex of a zone as one server answers it, or nil if that has no keys. The verdict is
// yes if the server has the zone.
func copyAt(name string, ask func(t uint16) (*dns.Msg, verdict)) (*zone.Zone, verdict) {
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
		return nil, verdict{is: unknown, why: "answers with invalid records"}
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
	b, apex := zone.NewBuilder(), apexOf(name)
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
