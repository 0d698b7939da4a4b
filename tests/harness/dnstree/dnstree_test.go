package dnstree

import (
	"os"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

func TestResolverValidates(t *testing.T) {
	tree := Start(t, "10.0.0.1")
	provider := tree.AddProvider("provider", "10.0.0.2")
	resolver := tree.StartResolver("10.0.0.3", 0)
	expect := func(state string, rcode int, validated bool) {
		t.Helper()
		resolver.Stop()
		resolver.Start()
		got, err := resolver.Query("www.example.org", dns.TypeA)
		if err != nil || got.Rcode != rcode || got.AuthenticatedData != validated {
			t.Fatalf("%s: got %v (%v), want %s with AD %t", state, got, err, dns.RcodeToString[rcode], validated)
		}
	}
	expect("without a delegation", dns.RcodeNameError, true)

	delegation := "example.org. NS " + provider.Host
	tree.Delegate(delegation, provider.ServeSigned("example.org", "www A 10.0.0.80"))
	expect("with a signed zone", dns.RcodeSuccess, true)

	provider.Serve("example.org", "www A 10.0.0.80")
	expect("with a DS record for an unsigned zone", dns.RcodeServerFailure, false)

	tree.Delegate(delegation)
	provider.Stop()
	provider.Start()
	expect("without the DS record", dns.RcodeSuccess, false)
}
