package otherservers

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// listener stands for a secondary on port 53. It confirms each NOTIFY, and claims the serial of the last one.
type listener struct {
	mu      sync.Mutex
	serials map[string]uint32 // by the address of the sender
}

func listen(t *testing.T, addr string) *listener {
	l := &listener{serials: map[string]uint32{}}
	c, err := net.ListenPacket("udp", addr+":53")
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	go dns.ActivateAndServe(nil, c, l) //nolint:errcheck // It ends with c.
	return l
}

func (l *listener) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	l.mu.Lock()
	defer l.mu.Unlock()
	from, _, _ := net.SplitHostPort(w.RemoteAddr().String())
	r := new(dns.Msg).SetReply(q)
	r.Authoritative = true
	if q.Opcode == dns.OpcodeNotify && len(q.Answer) == 1 {
		l.serials[from] = q.Answer[0].(*dns.SOA).Serial
	} else {
		soa, _ := dns.NewRR(fmt.Sprintf("%s SOA a. b. %d 1 1 1 1", q.Question[0].Name, l.serials[from]))
		r.Answer = []dns.RR{soa}
	}
	_ = w.WriteMsg(r)
}

func (l *listener) serialFrom(sender string) uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.serials[sender]
}

// TestNotifyNameServers checks that an import notifies the same name servers as BIND, and names those that it leaves out.
func TestNotifyNameServers(t *testing.T) {
	t.Parallel()
	const byBIND, byGeodns = "127.0.53.1", "127.0.53.2"
	theirs, resolver := harness.FreePort(t), harness.FreePort(t)
	dir := unpack(t, "notify", "@PORT@", fmt.Sprint(theirs.Port()), "@RESOLVER@", fmt.Sprint(resolver.Port()))
	inZone, delegated, outside := listen(t, "127.0.53.11"), listen(t, "127.0.53.12"), listen(t, "127.0.53.13")
	primary, refused := listen(t, "127.0.53.10"), listen(t, "127.0.53.14")
	startBIND(t, filepath.Join(dir, "resolver.conf"), resolver.String(), "provider.example")
	startBIND(t, filepath.Join(dir, "named.conf"), theirs.String(), "example.org")

	// The source is imported without its recursion, which BIND needs to find the outside names.
	out := importInto(t, "bind", filepath.Join(dir, "imported.conf"))
	config := read(t, filepath.Join(out, "geodns.yaml"))
	config = strings.Replace(config, "probe-allow: [", `probe-allow: ["127.0.53.13", "2001:db8::/32", `, 1)
	write(t, filepath.Join(out, "geodns.yaml"), config+fmt.Sprintf("probe-resolver: %q\n", resolver))
	serve(t, out, theirs.String())
	geodns := func(command string) string {
		text, _ := exec.Command(target.Binary, append(strings.Fields(command), "--config", filepath.Join(out, "geodns.yaml"))...).CombinedOutput()
		return string(text)
	}
	awaitNotify := func(sender string, serial uint32, want ...*listener) {
		t.Helper()
		eventually(t, func() string {
			for i, l := range want {
				if got := l.serialFrom(sender); got != serial {
					return fmt.Sprintf("secondary %d has serial %d from %s, want %d", i, got, sender, serial)
				}
			}
			return ""
		})
	}
	awaitNotify(byBIND, 1, inZone, delegated, outside, refused)
	awaitNotify(byGeodns, 2, inZone, delegated, outside) // the import has raised the serial
	file := filepath.Join(out, "zones/example.org.zone")
	write(t, file, read(t, file)+"new A 192.0.2.1\n")
	geodns("reload")
	awaitNotify(byGeodns, 3, inZone, delegated, outside)

	eventually(t, func() string {
		status := geodns("status --long")
		for _, want := range []string{
			"gone.provider.example. (it has no address)", "inside.provider.example. (127.0.53.14 is a loopback address",
			`add "127.0.53.14:53" to transfer.notify`,
		} {
			if !strings.Contains(status, want) {
				return fmt.Sprintf("the status lacks %q:\n%s", want, status)
			}
		}
		// This namespace has no route for IPv6, which says nothing about the secondary that also has IPv4.
		if peers := geodns("status --peers"); !strings.Contains(peers, "127.0.53.13:53") || strings.Contains(peers+status, "2001:db8::13") {
			return "want the outside secondary watched, at its IPv4 address only:\n" + peers + status
		}
		return ""
	})
	if primary.serialFrom(byBIND)+primary.serialFrom(byGeodns)+refused.serialFrom(byGeodns) != 0 {
		t.Error("the SOA's primary, or an address that probe-allow lacks, was notified")
	}
}
