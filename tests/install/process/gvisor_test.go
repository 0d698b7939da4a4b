package process

import (
	"fmt"
	"os"
	"testing"
	"testing/fstest"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/terminal"
)

const gvisorZone = `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
ns1 A 192.0.2.53
tcp._check TXT "v=check2; type=tcp; port=53; hold=yes"
web._check TXT "v=check2; type=http; port=8053; path=/healthz"
a A 127.0.0.1
a._steer TXT "v=steer2; policy=all; check=tcp"
b A 127.0.0.1
b._steer TXT "v=steer2; policy=all; check=web"
c A 127.0.0.1
c._steer TXT "v=steer2; policy=all; check=icmp"
`

const gvisorConfig = `listen: ["127.0.0.1:53", "[::1]:53", "0.0.0.0:54", "[::]:54"]
http: 127.0.0.1:8053
workers: 2
store: geodns.db
control: control.sock
dnssec: {resolver: off}
probe-allow: [127.0.0.1/32]
`

// TestGVisor runs a server from start to stop in gVisor's sandbox, which has its own kernel and only loopback.
func TestGVisor(t *testing.T) {
	suite.Extra.Only(t) // TestUDPWithoutWaitForOne in internal/server stays
	needs.Root(t)
	needs.Programs(t, "runsc", "dig", "curl")
	if target.Kind != harness.Geodns {
		t.Skip("needs geodns")
	}
	dir := terminal.NewHome(t)
	must(t, os.CopyFS(dir, fstest.MapFS{
		"zones/example.org.zone": {Data: []byte(gvisorZone)},
		"geodns.yaml":            {Data: []byte(gvisorConfig)},
	}))
	must(t, os.Symlink(target.Binary, dir+"/geodns"))
	state := terminal.NewHome(t)
	term := terminal.Open(t, dir)
	// The sandbox has its own process group, so the terminal would not end it.
	t.Cleanup(func() {
		harness.MustRun(t, "sh", "-c", `for id in $(runsc --root $0 list --quiet); do runsc --root $0 delete --force $id; done`, state)
	})
	fmt.Fprintf(term.In, "exec unshare -n runsc --root %s --ignore-cgroups --network=none do bash\n", state)
	term.Expect("dmesg | grep -c 'Starting gVisor'", "1")
	answers := func(name, want string) {
		t.Helper()
		for _, server := range []string{"@127.0.0.1 -p 53", "@::1 -p 53", "@127.0.0.1 -p 54", "@::1 -p 54"} {
			term.Expect("dig +short +notcp "+server+" "+name, want)
			term.Expect("dig +short +tcp "+server+" "+name, want)
		}
	}

	term.Expect("./geodns serve --config geodns.yaml 2> log &", "")
	answers("ns1.example.org", "192.0.2.53")
	term.Expect("curl 127.0.0.1:8053/readyz", "ok")
	term.Expect("curl 127.0.0.1:8053/metrics | grep -c '^geodns_target_up.* 1$'", "3")
	term.Expect("echo 'new A 192.0.2.1' >> zones/example.org.zone; ./geodns reload --config geodns.yaml", "...")
	answers("new.example.org", "192.0.2.1")

	term.Expect("./geodns upgrade --config geodns.yaml && wait $!", "...")
	answers("new.example.org", "192.0.2.1")
	term.Expect("./geodns zone history example.org --config geodns.yaml | grep -c example.org.zone", "2")
	term.Expect(`pid=$(sed -n 's/.*upgrade-finished.*"pid":\([0-9]*\).*/\1/p' log); kill $pid`, "")
	term.Expect("timeout 60 tail --pid $pid -f /dev/null; tail -1 log | grep -c server-stopped", "1")
}
