package dnsclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// serve answers on UDP and TCP at one loopback port.
func serve(t *testing.T, handle dns.HandlerFunc) netip.AddrPort {
	t.Helper()
	at := harness.FreePort(t)
	udp, err := net.ListenPacket("udp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { udp.Close() })
	tcp, err := net.Listen("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tcp.Close() })
	go dns.ActivateAndServe(nil, udp, handle)
	go dns.ActivateAndServe(tcp, nil, handle)
	return at
}

func query() *dns.Msg { return new(dns.Msg).SetQuestion("example.", dns.TypeTXT) }

// truncating answers with the client's address. Over UDP, it cuts the response inside that record.
func truncating(w dns.ResponseWriter, q *dns.Msg) {
	from, _, _ := net.SplitHostPort(w.RemoteAddr().String())
	rr, _ := dns.NewRR("example. TXT " + from)
	r := new(dns.Msg).SetReply(q)
	r.Answer, r.Truncated = []dns.RR{rr}, w.RemoteAddr().Network() == "udp"
	data, _ := r.Pack()
	if r.Truncated {
		data = data[:len(data)-3]
	}
	w.Write(data)
}

func TestTruncatedResponseIsFetchedOverTCP(t *testing.T) {
	at := serve(t, truncating)
	for want, source := range map[string]netip.Addr{"127.0.0.1": {}, "127.0.0.2": netip.MustParseAddr("127.0.0.2")} {
		r, err := Client{Source: source, Timeout: time.Minute}.Exchange(t.Context(), at, query())
		if err != nil || r.Truncated || len(r.Answer) != 1 || dns.Field(r.Answer[0], 1) != want {
			t.Errorf("Exchange from %v = %v, %v; want the whole response for %s", source, r, err, want)
		}
	}
}

func TestControlCoversBothNetworks(t *testing.T) {
	at, refusal := serve(t, truncating), errors.New("not allowed")
	for _, refused := range []string{"udp4", "tcp4"} {
		c := Client{Timeout: time.Minute, Control: func(network, _ string, _ syscall.RawConn) error {
			if network == refused {
				return refusal
			}
			return nil
		}}
		if r, err := c.Exchange(t.Context(), at, query()); r != nil || err != refusal {
			t.Errorf("Exchange with %s refused = %v, %v; want only the error %q", refused, r, err, refusal)
		}
	}
}

func TestLostDatagramIsResent(t *testing.T) {
	var queries atomic.Int32
	at := serve(t, func(w dns.ResponseWriter, q *dns.Msg) {
		if queries.Add(1) > 1 {
			w.WriteMsg(new(dns.Msg).SetReply(q))
		}
	})
	if _, err := (Client{Timeout: time.Minute, Resend: 20 * time.Millisecond}).Exchange(t.Context(), at, query()); err != nil {
		t.Errorf("Exchange after one lost datagram: %v, want a response", err)
	}
}

func TestSilentServer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	at := serve(t, func(dns.ResponseWriter, *dns.Msg) { cancel() })
	if _, err := (Client{Timeout: time.Hour}).Exchange(ctx, at, query()); err != ErrTimeout {
		t.Errorf("Exchange that is cancelled in flight: %v, want ErrTimeout", err)
	}
	for _, resend := range []time.Duration{0, 5 * time.Millisecond} {
		if _, err := (Client{Timeout: 20 * time.Millisecond, Resend: resend}).Exchange(t.Context(), at, query()); err != ErrTimeout {
			t.Errorf("Exchange with Resend %v: %v, want ErrTimeout", resend, err)
		}
	}
}

func TestResolvers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	for _, tt := range []struct{ configured, file, want string }{
		{"192.0.2.1:5353", "nameserver 192.0.2.2\n", "[192.0.2.1:5353] <nil>"},
		{"", "nameserver 192.0.2.2\nnameserver wrong\nnameserver ::1\nnameserver ::2\nnameserver ::3\n", "[192.0.2.2:53 [::1]:53 [::2]:53] <nil>"},
		{"", "search example\n", "[] " + path + " lists no resolver"},
	} {
		if err := os.WriteFile(path, []byte(tt.file), 0o600); err != nil {
			t.Fatal(err)
		}
		configured, _ := netip.ParseAddrPort(tt.configured)
		if got := fmt.Sprint(Resolvers(configured, path)); got != tt.want {
			t.Errorf("Resolvers(%q, %q) = %s, want %s", tt.configured, tt.file, got, tt.want)
		}
	}
}

func TestSubnet(t *testing.T) {
	for prefix, want := range map[string]string{"192.0.2.0/24": "1 192.0.2.0/24/0", "2001:db8::/56": "2 [2001:db8::]/56/0"} {
		option := Subnet(netip.MustParsePrefix(prefix))
		if got := fmt.Sprint(option.Family, option); got != want {
			t.Errorf("Subnet(%s) has family and network %s, want %s", prefix, got, want)
		}
	}
}
