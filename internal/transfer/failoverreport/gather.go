package failoverreport

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"

	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
)

// A server offers its failover decisions for a zone by AXFR, as a zone named _state.ZONE, so that a
// primary can fetch them at startup before it answers any query.

// maxOctets limits the size of the decisions fetched for one zone.
const maxOctets = 32 << 20

// Zone builds the zone that holds another zone's failover decisions or CatchUpState. serial is that
// zone's serial, or 0 if it is not served.
func Zone(name []byte, serial uint32, records []wire.RR) *zone.Zone {
	soa := make([]byte, 2+5*4) // minimal SOA RDATA: two root names and five 32-bit fields
	binary.BigEndian.PutUint32(soa[2:], serial)
	b := zone.NewBuilder()
	b.Add(&wire.RR{Owner: name, Type: wire.TypeSOA, Data: soa})
	b.Add(&wire.RR{Owner: name, Type: wire.TypeNS, Data: []byte{0}})
	for i := range records {
		b.Add(&records[i])
	}
	z, _ := b.Finish()
	return z
}

// Peer is a server to fetch failover decisions or catch-up states from.
type Peer struct {
	Server fetch.Primary
	// Keys names the keys to try, in order.
	Keys  []string
	Zones []wire.Domain
	// Err is set by Gather to the first error for any zone.
	Err error
}

// Gather fetches the records that all peers offer below the given labels, and passes them to adopt.
// It stops early if ctx is done.
func Gather(
	ctx context.Context, labels string, all []*Peer, keys *tsig.Keyring, adopt func(apex wire.Domain,
		serial uint32, records []wire.RR, from netip.AddrPort) error,
) {
	var servers sync.WaitGroup
	defer servers.Wait()
	for _, s := range all {
		servers.Go(func() {
			var first sync.Once
			jobs := newPool()
			defer jobs.Wait()
			for _, apex := range s.Zones {
				jobs.start(func() {
					serial, records, err := s.fetch(ctx, slices.Concat([]byte(labels), []byte(apex)), keys)
					if err == nil {
						err = adopt(apex, serial, records, s.Server.Addr)
					}
					if err != nil {
						first.Do(func() { s.Err = err })
					}
				})
			}
		})
	}
}

func (s *Peer) fetch(ctx context.Context, name []byte, keys *tsig.Keyring) (serial uint32, records []wire.RR, err error) {
	server := s.Server
	for _, server.Key = range s.Keys {
		var got *fetch.Result
		if got, err = fetch.Fetch(ctx, server, wire.Domain(name), nil, fetch.Options{Keys: keys, MaxOctets: maxOctets}); err != nil {
			continue
		}
		for owner, set := range got.Zone.Each {
			for data := range wire.Records(set.Records) {
				if set.Type == wire.TypeTXT {
					records = append(records, wire.RR{Owner: slices.Clone(owner), Type: set.Type, Data: data})
				}
			}
		}
		return got.Zone.Serial(), records, nil
	}
	return 0, nil, err
}
