// Package rehearsal tests a fleet whose zone is still at a provider. It is apart from otherservers, because
// a fleet needs routes, and there every address is local.
package rehearsal

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

// The guide's fleet serves a zone that its provider still signs, and signs it once the DS is gone.
func TestRehearsal(t *testing.T) {
	t.Parallel()
	f := harness.NewFleet(t, target, "example.org")
	tree := dnstree.Start(t, f.Address(9, 1))
	old := tree.AddProvider("provider", f.Address(9, 2))
	ds := old.ServeSigned("example.org", "mail A 198.51.100.25")
	atProvider := "example.org. NS " + old.Host
	tree.Delegate(atProvider, ds)
	resolver := tree.StartResolver(f.Address(9, 3), 0)
	f.Clone.Set(`dnssec: {resolver: "` + resolver.Addr + `:53"}`)
	transferHost := f.Address(9, 2)
	f.Clone.Set("transfer: {allow: [" + transferHost + "]}")
	f.Clone.Append(f.ZoneFile, "mail A 198.51.100.25")
	primary := f.Start()
	awaitOutput := func(want string, command ...string) {
		t.Helper()
		var got string
		harness.Await(t, "the primary reports "+want, func() bool {
			got, _ = primary.RunWithConfig(command...)
			return strings.Contains(strings.Join(strings.Fields(got), " "), want)
		}, func() string { return got })
	}
	const advice = "before you change the delegation, remove the DS"

	f.AwaitAnswer("mail", "198.51.100.25")
	awaitOutput(advice, "status")
	f.Clone.Append(f.ZoneFile, "ftp A 198.51.100.21")
	f.Push()
	f.Pull()
	f.AwaitAnswer("ftp", "198.51.100.21")
	f.Clone.MustShell("geodns diff --no-secrets @" + primary.Addr + " .")
	for _, m := range f.Members {
		if got := requestTransfer(t, m.Addr, transferHost); got != "SERVFAIL" {
			t.Errorf("%s answers the provider's transfer of the unsigned zone with %s, want SERVFAIL", m.Name, got)
		}
	}

	// The operator changes the delegation too early, and takes that back.
	tree.Delegate("example.org. NS ns1.example.org.", "ns1.example.org. A "+f.Members[0].Addr, ds)
	resolver.Stop()
	resolver.Start()
	awaitOutput("example.org.: blocked", "dnssec", "status", "example.org")
	tree.Delegate(atProvider, ds)
	awaitOutput(advice, "dnssec", "status", "example.org")

	tree.Delegate(atProvider)
	awaitOutput("example.org.: publishing", "dnssec", "status", "example.org")
	for _, m := range f.Members {
		harness.Await(t, m.Name+" has the key", func() bool { return hasKey(m) })
		if m != primary { // its gate also protects the provider's keys
			harness.Await(t, m.Name+" transfers the signed zone", func() bool { return requestTransfer(t, m.Addr, transferHost) == "NOERROR" })
		}
	}
}

// requestTransfer returns the response code for an AXFR from a source address.
func requestTransfer(t *testing.T, server, source string) string {
	t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
	client := dns.Client{Net: "tcp", Dialer: dialer, Timeout: harness.Patience}
	r, _, err := client.Exchange(new(dns.Msg).SetAxfr("example.org."), server+":53")
	if err != nil {
		t.Fatalf("AXFR from %s: got %v, want a response", server, err)
	}
	return dns.RcodeToString[r.Rcode]
}
