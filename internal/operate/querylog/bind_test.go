package querylog

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// BIND logs a query and its response as two entries.
func TestFileFromBIND(t *testing.T) {
	dir, addr := t.TempDir(), harness.FreePort(t)
	must(0, os.WriteFile(filepath.Join(dir, "z"), []byte("$TTL 60\n@ SOA ns.other. h 1 60 60 600 60\n@ NS ns.other.\nwww A 192.0.2.1\n"), 0o600))
	must(0, os.WriteFile(filepath.Join(dir, "named.conf"), fmt.Appendf(nil, `options { directory %q; pid-file none; session-keyfile none;
listen-on port %d { %s; }; listen-on-v6 { none; }; recursion no; notify no; dnssec-validation no; dnstap { all; }; dnstap-output file "tap"; };
controls {}; zone "example" { type primary; file "z"; };`, dir, addr.Port(), addr.Addr()), 0o600))
	program, err := exec.LookPath("named")
	if err != nil {
		program = "/usr/sbin/named"
	}
	needs.Programs(t, program)
	named, output := exec.Command(program, "-g", "-n", "1", "-c", filepath.Join(dir, "named.conf")), &harness.Output{}
	named.Stderr = output
	must(0, named.Start())
	t.Cleanup(func() { _ = named.Process.Kill(); _ = named.Wait() })
	if !harness.Within(harness.Patience, 10*time.Millisecond, func() bool { return strings.Contains(output.String(), " running\n") }) {
		t.Fatalf("named did not start; its log:\n%s", output)
	}
	m := new(dns.Msg).SetQuestion("www.example.", dns.TypeA).SetEdns0(1232, false)
	m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: []byte{203, 0, 113, 0}}}
	for _, m.RecursionDesired = range []bool{false, true} {
		if _, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(m, addr.String()); err != nil {
			t.Fatalf("querying named failed: %v; its log:\n%s", err, output)
		}
	}
	must(0, named.Process.Signal(syscall.SIGTERM))
	_ = named.Wait()
	f := must(os.Open(filepath.Join(dir, "tap")))
	defer f.Close()
	r := NewReader(f, "tap")
	got := strings.Join(lines(t, r), "\n")
	if strings.Count(got, " for 203.0.113.0/24 www.example. A -> 192.0.2.1") != 2 || strings.Count(got, "\n") != 1 || r.Skipped > 0 {
		t.Errorf("read from BIND's log:\n%s\nskipped: %q; want two entries with client subnet and answer", got, r.Why)
	}
}
