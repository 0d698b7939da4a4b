package keymgr

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/miekg/dns"

	"geodns/internal/config"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/outboundquery"
)

// strippingResolver omits signatures: always, or like systemd-resolved's stub only from queries without CD.
type strippingResolver struct {
	outboundquery.Network
	always bool
}

func (s strippingResolver) Exchange(ctx context.Context, d dnsclient.Client, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	r, err := s.Network.Exchange(ctx, d, to, q)
	if err == nil && (s.always || !q.CheckingDisabled) {
		r.Answer = slices.DeleteFunc(r.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeRRSIG })
	}
	return r, err
}

func TestMoveBehindStrippingResolver(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		v := move{n, must(generate(example, dns.ECDSAP256SHA256, nil))}
		n.secondary, n.recursive, n.registry, n.stalled = signElsewhere(v.theirs), true, false, true
		n.delegate(n.secondary)
		m := n.newMachine(on)
		m.start()
		v.begin()
		s, ob := m.state(example), m.observer
		m.stop()
		n.secondary = signElsewhere(must(generate(example, dns.ECDSAP256SHA256, nil)))
		for always, want := range map[bool]string{false: "has changed its keys", true: "the resolver omits signatures"} {
			var o observation
			ob.Network = strippingResolver{n, always}
			ob.move(t.Context(), &s, nil, &o)
			contains(t, o.servers.why, want)
		}
	})
}

// A member in a pod sends from one address, and answers at another.
func TestTransferToMemberBehindNAT(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		const pod, service = "192.0.2.77", "192.0.2.7"
		n.silent[resolverAddr], n.silent[pod] = true, true
		m, copies := n.newMachine(on), map[string]*zone.Zone{service: nil}
		m.open()
		fleet := &m.Settings.Config().Fleet
		fleet.MemberKeys, fleet.Servers = []string{"fleet."}, []config.Member{{Name: "ns2", Address: netip.MustParseAddrPort(service + ":5353")}}
		m.observer.Network = fixedServers{n, copies}
		m.load()
		m.Start()
		m.run()
		request := func(key string) error {
			defer synctest.Wait()
			return m.MayTransfer(zonefile.Apex(example), netip.MustParseAddr(pod), key, true)
		}
		contains(t, request("fleet."), "withheld", "ns2 (192.0.2.7:5353), which does not serve the zone")
		copies[service] = signElsewhere(must(generate(example, dns.ECDSAP256SHA256, nil)))
		contains(t, request("fleet."), "withheld", "which answers with other keys")
		copies[service] = m.serving(example)
		contains(t, request("partner."), "withheld")
		if err := request("fleet."); err != nil {
			t.Errorf("the member has our keys: got %v, want the transfer", err)
		}
	})
}
