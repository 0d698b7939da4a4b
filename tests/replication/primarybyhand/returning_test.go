package primarybyhand

import (
	"strings"
	"testing"

	"geodns/tests/harness"
)

// Regression: a returning primary learned the current drains from a member, but went back to those in its outdated
// zone when it stepped down. With etcd, it makes no version in between.
func TestReturningPrimaryKeepsNewerDrains(t *testing.T) {
	t.Parallel()
	const first, second = "192.0.2.1", "192.0.2.2"
	f := harness.NewFleet(t, target, origin)
	f.Clone.Set("start-wait: 20s") // a busy member must have time to report its drains
	f.Clone.Append(f.ZoneFile, "pool A "+first, "pool A "+second, `pool._steer TXT "v=steer2; check=none; policy=all"`)
	former := f.Start()
	former.MustRun("drain", first)
	f.AwaitAnswer("pool", second)
	former.Kill()
	successor := f.AwaitPrimary()
	successor.MustRun("undrain", first)
	successor.MustRun("drain", second)
	f.AwaitAnswer("pool", first)

	f.AwaitStandby()
	successor.Kill() // so that no transfer corrects the answers before the next takeover
	former.Start()
	harness.Await(t, "the former primary steps down", func() bool { return strings.Contains(former.Log(), `"phase":"following"`) })
	if err := former.Expect("pool."+f.Zone, first); err != nil {
		t.Fatalf("after it has stepped down: %v", err)
	}

	f.AwaitPrimary().MustRun("undrain", second)
	f.AwaitAnswer("pool", first+" "+second)
}
