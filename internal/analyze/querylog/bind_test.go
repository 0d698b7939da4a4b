package querylog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

// BIND logs a query and its response as two entries.
func TestFileFromBIND(t *testing.T) {
	dir, addr := t.TempDir(), harness.FreePort(t)
	must(0, os.WriteFile(filepath.Join(dir, "z"), []byte("$TTL 60\n@ SOA ns.other. h 1 60 60 600 60\n@ NS ns.other.\nwww A 192.0.2.1\n"), 0o600))
	named := harness.StartServer(t, "bind", thirdparty.BIND{
		Dir:     dir,
		Listen:  []string{addr.String()},
		Options: `notify no; dnstap { all; }; dnstap-output file "tap";`,
		Config:  `zone "example" { type primary; file "z"; };`,
	})
	harness.Await(t, "BIND has started", func() bool { return strings.Contains(named.Log(), " running\n") })
	m := new(dns.Msg).SetQuestion("www.example.", dns.TypeA).SetEdns0(1232, false)
	m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: []byte{203, 0, 113, 0}}}
	for _, m.RecursionDesired = range []bool{false, true} {
		if _, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(m, addr.String()); err != nil {
			t.Fatalf("querying named failed: %v", err)
		}
	}
	named.Stop()
	f := must(os.Open(filepath.Join(dir, "tap")))
	defer f.Close()
	r := NewReader(f, "tap")
	got := strings.Join(lines(t, r), "\n")
	if strings.Count(got, " for 203.0.113.0/24 www.example. A -> 192.0.2.1") != 2 || strings.Count(got, "\n") != 1 || r.Skipped > 0 {
		t.Errorf("read from BIND's log:\n%s\nskipped: %q; want two entries with client subnet and answer", got, r.Why)
	}
}
