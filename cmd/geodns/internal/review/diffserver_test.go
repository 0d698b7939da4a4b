package review

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/review/live"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

func TestDiffTellsServersFromRevisions(t *testing.T) {
	needs.Programs(t, "git")
	t.Chdir(t.TempDir())
	clitest.WriteTree(t, ".", "@old/a.example.zone", clitest.ReviewZone)
	harness.MustRun(t, "git", "init", "-q", "-b", "@branch")
	harness.MustRun(t, "git", "-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-q", "--allow-empty", "-m", "first")
	for arg, want := range map[string]bool{
		"@": false, "@~1": false, "@^": false, "@{u}": false, "@:dns": false, "@old": false, "@branch": false, "@branch:dns": false,
		"ns1.example": false, "@ns1.example": true, "@ns1:5301": true, "@::1": true, "@[::1]:53": true,
	} {
		if got := isServer(arg); got != want {
			t.Errorf("isServer(%q) = %v, want %v", arg, got, want)
		}
	}
	geodns.Expect(t, "diff @old @127.0.0.1", cli.ExitUsage, "specify it first")
	geodns.Expect(t, "diff @old @old --export x", cli.ExitUsage, "requires a server")
	geodns.Expect(t, "diff @127.0.0.1:0 @old --max-move 5%", cli.ExitUsage, "cannot be combined")
	geodns.Expect(t, "diff @127.0.0.1:65536 @old", cli.ExitUsage, "invalid port")
}

func TestDiffServerAddresses(t *testing.T) {
	for arg, want := range map[string]string{
		"@127.0.0.1": "127.0.0.1:53", "@127.0.0.1:5301": "127.0.0.1:5301", "@::1": "[::1]:53", "@[::1]": "[::1]:53", "@[::1]:54": "[::1]:54",
	} {
		if got, err := serverAddresses(t.Context(), arg); len(got) != 1 || got[0].String() != want {
			t.Errorf("serverAddresses(%q) = %v, %v, want %s", arg, got, err, want)
		}
	}
}

// A provider answers an ALIAS with the addresses of its target.
func TestDiffOfOutsideAlias(t *testing.T) {
	needs.Programs(t, "named")
	const head = "$TTL 60\n@ SOA ns.example. hostmaster 1 3600 600 1209600 60\n@ NS ns.example.\n"
	dir := t.TempDir()
	clitest.WriteTree(t, dir, "zones/a.example.zone", head+"@ A 198.51.100.1\n", "new/a.example.zone", head+"@ ALIAS cdn.example.\n")
	bind, err := harness.Peer(harness.BIND)
	if err != nil {
		t.Fatal(err)
	}
	server, err := bind.Start(harness.Spec{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Stop() })
	files, err := offline.Source{}.Open(dir+"/new", ".")
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	for address, want := range map[string]string{
		"198.51.100.1": "equal: true, complete: true", "198.51.100.2": "equal: false, complete: true", "": "equal: false, complete: false",
	} {
		left := -1
		d, err := live.Compare(t.Context(), live.Options{
			Progress:  func(_ string, asked, total int) { left = total - asked },
			Addresses: []netip.AddrPort{netip.MustParseAddrPort(server.Addr())},
			Files:     files.Model.Model, Zones: slices.Collect(maps.Values(files.Model.Zones)),
			LookUp: func(_ context.Context, host string) ([]netip.Addr, error) {
				if address == "" || host != "cdn.example." {
					return nil, errors.New("no such host")
				}
				return []netip.Addr{netip.MustParseAddr(address)}, nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		if left != 0 {
			t.Errorf("the progress ended with %d names left, want 0", left)
		}
		if got := fmt.Sprintf("equal: %v, complete: %v", d.Empty(), d.Gaps == nil); got != want {
			t.Errorf("with the target at %q, got %s, want %s: %+v", address, got, want, d)
		}
	}
}

func TestDiffShowsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		report := showProgress(&out)
		for asked := range 5 {
			report("a.example.", asked, 5)
			time.Sleep(time.Second)
		}
		if want := "comparing a.example.: asked for 3 of 5 names\n"; out.String() != want {
			t.Errorf("with one name a second, got %q, want %q", out.String(), want)
		}
	})
}
