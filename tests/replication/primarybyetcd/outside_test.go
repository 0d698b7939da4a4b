package primarybyetcd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

// Regression: while BIND had a former provider's higher serial, no drain or failover reached the other members.
func TestOutsideSerialHoldsUpNoMember(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "named")
	const (
		head    = "$TTL 30\n@ SOA ns1 hostmaster %d 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n"
		steered = `www A 192.0.2.1
www A 192.0.2.2
www._steer TXT "v=steer2; check=none"
db A 192.0.2.3
db A 192.0.2.4
db._steer TXT "v=steer2; policy=failover; order=192.0.2.3,192.0.2.4; failback=manual; check=none"
`
	)
	f := harness.NewFleet(t, target, "shop.example")
	bind := f.NewMachine(4)
	bind.Write("copy", fmt.Sprintf(head, 8)+"old A 192.0.2.9\n")
	bind.LaunchServer(thirdparty.BIND{
		Dir:     bind.Dir,
		Listen:  []string{bind.Addr},
		Options: "notify no; masterfile-format text;",
		Config: fmt.Sprintf(`zone shop.example { type secondary; file "copy"; primaries { %s; %s; %s; }; };`,
			f.Members[0].Addr, f.Members[1].Addr, f.Members[2].Addr),
	})
	await := func(check func() error) {
		t.Helper()
		if err := harness.Retry(harness.Patience, 100*time.Millisecond, check); err != nil {
			t.Fatal(err)
		}
	}
	await(func() error { return bind.Expect("old.shop.example", "192.0.2.9") })
	f.Clone.Set("zone: {shop.example: {serial: strict}}", fmt.Sprintf("transfer: {allow: [%s], notify: [%[1]s]}", bind.Addr))
	f.Clone.Write(f.ZoneFile, fmt.Sprintf(head, 1)+steered)
	primary := f.Start()
	says := func(want string, args ...string) error {
		if out, _ := primary.Run(args...); !strings.Contains(out, want) {
			return fmt.Errorf("geodns %v printed %q, want %q", args, out, want)
		}
		return nil
	}
	await(func() error { return says("to 9 or more", "status", "--peers") })

	primary.MustRun("drain", "192.0.2.1")
	f.AwaitAnswer("www", "192.0.2.2")
	for i := range 8 { // more than there are serials
		to := fmt.Sprint("192.0.2.", 4-i%2)
		primary.MustRun("failback", "db.shop.example", "--to", to)
		f.AwaitAnswer("db", to)
	}
	await(func() error { return says("has no serial left below serial 8", "status", "--long") })
	await(func() error { return bind.Expect("old.shop.example", "192.0.2.9") })

	f.Clone.Write(f.ZoneFile, fmt.Sprintf(head, 9)+steered)
	f.Push()
	f.Pull()
	await(func() error { return bind.Expect("old.shop.example", "NXDOMAIN") })
}
