package overview

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/cacheexpiry"
)

// Regression: the status was critical while a secondary sent users to a lost site, but pagers only got a warning.
func TestRoutineSurveysHearSecondaries(t *testing.T) {
	const lon, dead, live = "10.0.1.", "10.0.1.1", "10.0.2.1"
	for _, c := range []struct {
		name, down, member string
		answers            []string // one for each survey; "" is a lost packet
		want               string   // the first letter of the level in each survey
		queries            int32
	}{
		{"it does not steer", lon, "", []string{dead, dead, dead}, "wcc", 3},
		{"it follows late", lon, "", []string{dead, live, live}, "wcw", 3},
		{"a reply is lost", lon, "", []string{dead, "", dead}, "wcc", 3},
		{"it stops answering", lon, "", []string{dead, "", "", "", ""}, "wcccw", 5},
		{"a member reports by itself", lon, "ns2", []string{dead, dead}, "ww", 0},
		{"no site is down", dead, "", []string{dead, dead}, "nn", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			secondary := netip.MustParseAddrPort("10.0.2.53:53")
			in := scene{records: "@ NS ns2\nns2 A 10.0.2.53\n", down: c.down, after: time.Hour}.input(t)
			in.Peers.Peers = []control.Peer{{Address: secondary.String(), Name: c.member, Zones: 1, InSync: 1}}
			in.Secondaries = func(wire.Domain) []netip.AddrPort { return []netip.AddrPort{secondary} }
			var queries atomic.Int32
			var routine Routine
			got := ""
			for _, answer := range c.answers {
				in.Ask = func(ctx context.Context, _ netip.AddrPort, _ netip.Addr, _ string, _ wire.Type) (cacheexpiry.Reply, error) {
					queries.Add(1)
					if answer == "" {
						<-ctx.Done()
						return cacheexpiry.Reply{}, ctx.Err()
					}
					return cacheexpiry.Reply{Addrs: []netip.Addr{netip.MustParseAddr(answer)}, Records: 1, TTL: 300}, nil
				}
				got += string(routine.FindIncidents(*in)[0].Level[:1])
				time.Sleep(9 * time.Second)
			}
			if got != c.want || queries.Load() != c.queries {
				t.Errorf("%s: got the levels %s after %d queries, want %s after %d", c.name, got, queries.Load(), c.want, c.queries)
			}
		})
	}
}
