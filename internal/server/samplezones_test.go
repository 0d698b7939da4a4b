package server_test

import (
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/change/publish"
	"geodns/internal/change/update"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/geo"
	"geodns/internal/server"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer"
	"geodns/internal/transfer/send"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// samples is a server for the sample zones. The key k. may transfer and update them.
type samples struct {
	*server.Server
	respond   server.Responder
	exchanger *transfer.Exchanger
	keys      *tsig.Keyring
	live      *snapshot.Current
	zones     [][]dns.RR // each starts with its SOA
}

func serveSamples(t testing.TB, limits config.RRL, moreFiles ...string) *samples {
	return serveSamplesWithPlaces(t, limits, geo.Options{Networks: "../../zones/networks.csv"}, moreFiles...)
}

func serveSamplesWithPlaces(t testing.TB, limits config.RRL, places geo.Options, moreFiles ...string) *samples {
	live := snapshot.NewCurrent()
	s := &samples{live: live}
	table := sync.OnceValue(func() *geo.Table { return must(geo.Load(places)) })
	k := conditions.New(live, conditions.Options{})
	p := publish.New(k, publish.Options{Rankings: steer.NewRankings(table)})
	var changes []publish.Change
	for _, file := range append(must(filepath.Glob("../../zones/*.zone")), moreFiles...) {
		var records []dns.RR
		parser := dns.NewZoneParser(strings.NewReader(string(must(os.ReadFile(file)))), "", file)
		for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
			records = append(records, rr)
		}
		r := zonedir.ReadFile(file)
		s.zones, changes = append(s.zones, must(records, parser.Err())), append(changes, publish.Change{Apex: r.Apex, Zone: r.Zone})
	}
	for i, c := range p.Check(changes, publish.Rest{}) {
		if changes[i].Steering = c.Steering; c.Err != nil || publish.Failure(c.Problems) != nil {
			t.Fatalf("a sample zone does not load: %v, %v", c.Err, c.Problems)
		}
	}
	p.Publish(changes)
	s.keys = must(tsig.NewKeyring([]tsig.Key{{Name: "k.", Algorithm: "hmac-sha256", Secret: []byte("a secret"), Sees: func([]byte) (bool, bool) { return true, true }}}))
	s.exchanger = newExchanger(k, p)
	s.Server = must(server.Listen(server.Config{
		Listen: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0")}, Live: live, Keys: s.keys, RRL: limits, Cookies: config.Default().Cookies,
		Identity: server.Identity{NSID: []byte("ns1"), Version: "geodns"}, Exchanges: s.exchanger, SignatureRefused: s.exchanger.SignatureRefused,
	}))
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) })
	s.respond = server.NewResponder(s.Server)
	return s
}

// newExchanger applies and compiles updates, but does not publish them. It accepts NOTIFY for
// vip.example.
func newExchanger(k *conditions.SnapshotKeeper, p *publish.Publisher) *transfer.Exchanger {
	return transfer.New(transfer.Options{
		Conditions: k, Rules: trial{p}, Zones: trial{p}, Sender: send.New(nil), Log: slog.New(slog.DiscardHandler),
		Replays: update.NewReplays(), MaxTransfers: 1, Notified: func(wire.Domain, netip.Addr, *uint32) bool { return true },
	})
}

// trial implements transfer.Rules and transfer.Zones.
type trial struct{ *publish.Publisher }

func (trial) UpdateRate() int         { return 1 << 30 }
func (trial) IsMemberKey(string) bool { return false }
func (trial) Withholds(string) bool   { return false }
func (trial) AwaitRole()              {}

func (trial) AwaitCatalog(*zone.Zone, string) bool { return true }
func (trial) WasPrivate(wire.Domain) bool          { return false }
func (trial) ConfinesCatalog(string) bool          { return false }

func (trial) Reaches([]byte, *snapshot.Access, netip.Addr, string) bool { return true }
func (trial) Knows([]byte, *snapshot.Access, netip.Addr, string) bool   { return true }

func (trial) WasSentWhole(*zone.Zone, netip.Addr, uint32) bool { return true }

func (trial) BeforeTransfer(*zone.Zone, netip.Addr, string, *uint32) bool { return true }

func (trial) MayTransfer(*zone.Zone, *uint32) error { return nil }

func (trial) Access(apex wire.Domain) *transfer.Zone {
	z := &transfer.Zone{Allow: []transfer.Peer{{Key: "k."}}, Updates: map[string]update.Grants{"k.": {{Steering: true}}}}
	if apex.String() == "vip.example." {
		z.Primaries = []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	}
	return z
}

func (p trial) Update(apex wire.Domain, req *update.Request, _ string, grants update.Grants, done func(wire.Rcode, error)) {
	next, _, err := update.Do(p.Serving(apex), req, grants)
	if err != nil {
		done(wire.RcodeRefused, err)
		return
	}
	p.Programs.Compile(next, nil)
	done(wire.RcodeNoError, nil)
}
