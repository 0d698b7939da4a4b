package cacheexpiry

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/egress"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/tests/harness"
)

// echoClient truncates over UDP. Over TCP it answers with the client subnet, or else the sender's address.
// The TTL is the subnet's length.
func echoClient(w dns.ResponseWriter, q *dns.Msg) {
	r := new(dns.Msg).SetReply(q)
	r.Authoritative, r.Truncated = true, w.RemoteAddr().Network() == "udp"
	if !r.Truncated {
		client, bits := w.RemoteAddr().(*net.TCPAddr).IP, uint8(0)
		if opt := q.IsEdns0(); opt != nil {
			subnet := opt.Option[0].(*dns.EDNS0_SUBNET)
			client, bits = subnet.Address, subnet.SourceNetmask
		}
		rr, _ := dns.NewRR(fmt.Sprintf("www.example. %d %v %v", bits, dns.Type(q.Question[0].Qtype), client))
		r.Answer = []dns.RR{rr}
	}
	w.WriteMsg(r)
}

func TestAskKeepsSourceSubnetAndGuard(t *testing.T) {
	at := harness.FreePort(t)
	udp, err := net.ListenPacket("udp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	tcp, err := net.Listen("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	go dns.ActivateAndServe(nil, udp, dns.HandlerFunc(echoClient))
	go dns.ActivateAndServe(tcp, nil, dns.HandlerFunc(echoClient))

	via := dnsclient.Client{Source: netip.MustParseAddr("127.0.0.2"), Timeout: time.Minute}
	for _, tt := range []struct {
		client netip.Addr
		typ    wire.Type
		want   string
	}{
		{netip.Addr{}, wire.TypeA, "[127.0.0.2]/0"},
		{netip.MustParseAddr("192.0.2.1"), wire.TypeA, "[192.0.2.1]/32"},
		{netip.MustParseAddr("2001:db8::1"), wire.TypeAAAA, "[2001:db8::1]/128"},
	} {
		r, err := Ask(t.Context(), via, at, tt.client, "www.example", tt.typ)
		if got := fmt.Sprintf("%v/%d", r.Addrs, r.TTL); got != tt.want || err != nil {
			t.Errorf("Ask for the client %v = %s, %v; want %s", tt.client, got, err, tt.want)
		}
	}
	via.Control = egress.New(nil).Control
	if _, err := Ask(t.Context(), via, at, netip.Addr{}, "www.example", wire.TypeA); !strings.Contains(fmt.Sprint(err), "loopback") {
		t.Errorf("Ask with a guard returned the error %v, want a refusal of the loopback address", err)
	}
}
