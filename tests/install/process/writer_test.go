package process

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

func zoneText(serial int) string {
	return strings.Replace(harness.ZoneText(serial, 20), "192.0.2.53", "127.0.0.1", 1)
}

// Regression: a server that does not own its zone file, as in the package, served the first part of a slow rewrite.
func TestHalfWrittenFileOfAnotherUser(t *testing.T) {
	needs.Root(t)
	t.Parallel()
	const file, last = "zones/a.example.zone", "last 60 A 192.0.2.99\n"
	m := harness.NewMachine(t, "ns1", target.Binary)
	at := harness.FreePort(t)
	m.Set(append(m.LocalSettings(), fmt.Sprintf("listen: [%q]", at), `http: ""`)...)
	m.Write(file, zoneText(1)+last)
	must(t, os.Chown(m.Path(file), 65534, 65534)) // the server has dropped CAP_LEASE
	m.Start()

	w, err := os.Create(m.Path(file))
	must(t, err)
	defer w.Close()
	_, err = w.WriteString(zoneText(2))
	must(t, err)
	if out, err := m.Run("reload"); err == nil || !strings.Contains(out, "still being written") {
		t.Errorf("a reload during the write prints %q (%v), want a failure that names the writer", out, err)
	}
	if !isServed(t, at, "last.a.example.") {
		t.Error("during the write, a name in the unwritten part has no address, want its old one")
	}

	_, err = w.WriteString(last + "added 60 A 192.0.2.100\n")
	must(t, err)
	must(t, w.Close())
	harness.Await(t, "the finished file is served", func() bool { return isServed(t, at, "added.a.example.") })
}

func isServed(t *testing.T, at netip.AddrPort, name string) bool {
	t.Helper()
	client := dns.Client{Timeout: harness.Patience}
	r, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), at.String())
	must(t, err)
	return len(r.Answer) == 1
}
