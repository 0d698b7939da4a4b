package keymgr

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/miekg/dns"

	"geodns/internal/base/humanize"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
)

// This file handles a parent and a child zone that are both served here.

// enclosing returns the closest served zone above apex, or nil, and what it has for that name.
func enclosing(snap *snapshot.Snapshot, apex wire.Domain) (*zone.Zone, zone.Match) {
	var name wire.Name
	if len(apex) == 1 || !name.Set(wire.Parent([]byte(apex))) {
		return nil, zone.Match{}
	}
	s, _ := snap.Zones.Find(&name, false)
	if s == nil || s.Zone == nil || !name.Set([]byte(apex)) {
		return nil, zone.Match{}
	}
	return s.Zone, s.Zone.Lookup(&name)
}

// childFaults finds the children that resolvers reject once their parent is secure.
type childFaults struct {
	mu       sync.Mutex
	byParent map[wire.Domain][]string
	stale    time.Time
	// zones and cfg are what byParent was made from.
	zones weak.Pointer[snapshot.Table]
	cfg   *config.Config
}

// of returns what is wrong with a zone's children. With many zones, the result may lag.
func (f *childFaults) of(parent wire.Domain, snap *snapshot.Snapshot, cfg *config.Config) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	upToDate := f.zones.Value() == snap.Zones && f.cfg == cfg
	if upToDate || time.Now().Before(f.stale) {
		return f.byParent[parent]
	}
	f.byParent = map[wire.Domain][]string{}
	f.zones = weak.Make(snap.Zones)
	f.cfg = cfg
	for s := range snap.Zones.Each {
		z, m := enclosing(snap, s.Domain())
		if !dnssec.Managed(z) || s.Zone == nil {
			continue
		}
		above, name := z.Domain(), wire.NameString(s.Apex())
		switch {
		case name == cfg.Catalog.Produce, cfg.Consumes(name):
			// Resolvers never ask for a catalog zone.
		case m.Kind != zone.Cut:
			f.byParent[above] = append(f.byParent[above],
				fmt.Sprintf("zone %s is served here but not delegated, which validating resolvers reject; add its NS records to %s",
					name, above))
		case m.Label == 0 && !s.Zone.Signed() && z.Set(s.Apex(), wire.TypeDS).Records != nil:
			f.byParent[above] = append(f.byParent[above],
				fmt.Sprintf("zone %s has a DS but is not signed, which validating resolvers reject; remove the DS from %s", name, above))
		}
	}
	for above, list := range f.byParent {
		f.byParent[above] = humanize.Top(list)
	}
	// The search visits every zone, so its result is kept longer the more zones there are.
	const perZone, few = 100 * time.Microsecond, 100
	f.stale = time.Now().Add(time.Duration(snap.Zones.Len()-few) * perZone)
	return f.byParent[parent]
}

func dsRecords(z *zone.Zone, child wire.Domain) (list []*dns.DS) {
	for data := range wire.Records(z.Set([]byte(child), wire.TypeDS).Records) {
		list = append(list, &dns.DS{
			KeyTag: binary.BigEndian.Uint16(data), Algorithm: data[2], DigestType: data[3],
			Digest: fmt.Sprintf("%X", data[4:]),
		})
	}
	return list
}

func hasDS(list []*dns.DS, ds *dns.DS) bool {
	return slices.ContainsFunc(list, func(x *dns.DS) bool { return strings.EqualFold(rdataText(x), rdataText(ds)) })
}

// localParent returns the DS records that the name servers of z answer for a child. Those in z itself
// count if it is served.
func (ob *observer) localParent(ctx context.Context, z *zone.Zone, name string, served bool) delegation {
	p := delegation{known: true, local: true}
	var own []*dns.DS
	if served {
		own = dsRecords(z, zonefile.Apex(name))
		p.ttl = seconds(z.Set([]byte(zonefile.Apex(name)), wire.TypeDS).TTL)
	}
	var mu sync.Mutex
	p.others = ob.each(ctx, z, func(to netip.AddrPort) checkResult {
		r, v := ob.askServer(ctx, to, name, dns.TypeDS)
		if v.is != yes {
			return v
		}
		mu.Lock()
		defer mu.Unlock()
		count, shared := 0, 0 // the DS records in the answer, and those of them that are in own
		for _, rr := range r.Answer {
			if ds, ok := rr.(*dns.DS); ok {
				count++
				if hasDS(own, ds) {
					shared++
				}
				p.ttl = max(p.ttl, seconds(ds.Hdr.Ttl))
				if !hasDS(p.theirs, ds) {
					p.theirs = append(p.theirs, ds)
				}
			}
		}
		if served && (shared != count || count != len(own)) {
			return checkResult{no, "answers other DS records than this server", "check its transfers of " + wire.NameString(z.Apex())}
		}
		return v
	})
	if p.others.is == declined {
		p.others.is = unknown // a server that does not serve the parent confirms nothing
	}
	p.ds = slices.Concat(own, slices.DeleteFunc(slices.Clone(p.theirs), func(ds *dns.DS) bool { return hasDS(own, ds) }))
	return p
}

// childRecords returns the DS records to set for a zone's children, and the children whose DS records
// stay as they are.
func childRecords(children []*entry, secondary func(apex wire.Domain) bool) (list []wire.RR, keep [][]byte) {
	for _, child := range children {
		s, g := &child.state, &child.gate
		apex := []byte(child.apex)
		switch {
		case secondary(child.apex), s.has(other): // another signer may replace its keys
		case errors.Is(child.refusal, publish.ErrContradicted) && g.seen != nil && len(g.seen.ds) > 0 && !g.seen.followsFile(s):
			// The child's other servers still answer with the keys that these name.
			for _, ds := range g.seen.ds {
				digest, _ := hex.DecodeString(ds.Digest)
				data := append(binary.BigEndian.AppendUint16(nil, ds.KeyTag), ds.Algorithm, ds.DigestType)
				list = append(list, wire.RR{Owner: apex, Type: wire.TypeDS, TTL: keyTTL, Data: append(data, digest...)})
			}
		case s.Withdrawn:
			list = append(list, wire.RR{Owner: apex, Type: wire.TypeDS}) // without data, it removes the child's DS records
		case child.refusal != nil && !g.open:
			keep = append(keep, apex) // the right keys are not known yet
		case s.active():
			for _, one := range s.offered() {
				list = append(list, wire.RR{Owner: apex, Type: wire.TypeDS, TTL: keyTTL, Data: one.digest(s.Zone)})
			}
		}
	}
	return list, keep
}

// releaseChildren leaves the DS of a former signed child to its parent's file, once the child has
// moved away or has another signer.
func (k *KeyKeeper) releaseChildren(e *entry) {
	for _, child := range k.zones.below[e.apex] {
		s := child.state
		if !s.Withdrawn || s.active() {
			continue
		}
		served := k.Snapshot.Load().Zones.Named(s.apex())
		if served == nil || (served.Zone != nil && dnssec.Presigned(served.Zone)) {
			s.Withdrawn = false
			child.unsaved = k.commit(child, s)
		}
	}
}

// droppedDS returns a problem if a zone has become a secondary, and lost the DS that was set here.
func (s *state) droppedDS(snap *snapshot.Snapshot) []string {
	apex := s.apex()
	z, m := enclosing(snap, apex)
	if !s.HasDS || !dnssec.Managed(z) {
		return nil
	}
	delegated := m.Kind == zone.Cut && m.Label == 0
	if !delegated || z.Set([]byte(apex), wire.TypeDS).Records != nil {
		return nil
	}
	return []string{
		"this server sets no DS for a secondary zone, so resolvers do not validate it; add the DS to " + wire.NameString(z.Apex()),
	}
}
