package privatezones

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// A zone and the settings for its probes travel separately too. Whichever arrives first, a dead node stays out.
func TestMemberThatMayNotProbeFollowsTheVote(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	live, dead, unready := f.Address(1, 1), f.Address(2, 1), f.Address(3, 1)
	f.ServeWeb(live)
	allow := func(nodes ...string) { f.Clone.Set("probe-allow: [" + strings.Join(nodes, ", ") + "]") }
	steer := func(name, tags, second string) {
		f.Clone.Append(f.ZoneFile, name+" 30 A "+live, name+" 30 A "+second,
			name+`._check TXT "v=check2; type=http; rise=2`+tags+`"`, name+`._steer TXT "v=steer2; policy=all; check=`+name+`"`)
	}
	allow(live, dead)
	f.Clone.Set("zone: {example.org: {updates: [{key: " + updateKey + "}]}}") // so that private nodes need probe-allow
	steer("old", "", dead)
	f.start()
	primary, others := f.primary(), f.secondaries()
	blind := others[1]
	requireBorrowed := func(name, reason string) {
		t.Helper()
		f.awaitText(blind, "as the other name servers report; "+reason, "explain", name+".example.org")
		f.AwaitAnswer(name, live)
	}

	t.Log("a member lacks the probe-allow of a new node, and the secret of a new check")
	allow(live, dead, unready)
	steer("www", "", unready)
	steer("api", "; use=token", dead)
	f.Clone.Write("headers.secret", "X-Token: hush\n")
	f.Clone.MustShell("geodns seal headers.secret")
	f.Clone.Set("checks: {token: {headers-file: headers.secret.age, networks: [10.0.0.0/8]}}")
	f.Push()
	f.pull(others[0])
	f.pull(primary)
	requireBorrowed("www", "not probed from here: "+unready)
	requireBorrowed("api", `on this machine: entry "token" not found`)
	f.awaitText(blind, "as the other name servers report; not probed from here", "status")
	if status, _ := blind.Run("status"); strings.Contains(status, "count as live") || strings.Contains(status, "not being probed") {
		t.Errorf("the status calls a node unprobed, want the peers' verdict:\n%s", status)
	}
	f.ServeWeb(unready)
	f.AwaitAnswer("www", live+" "+unready)

	t.Log("that member is the first to pull the removal of a dead node")
	allow(live, unready)
	f.Clone.MustShell("sed -i '/ A " + dead + "$/d' " + f.ZoneFile)
	f.Push()
	f.pull(blind)
	requireBorrowed("old", "not probed from here: "+dead)
}

// awaitText repeats a command until it prints a text, however that is wrapped.
func (f *fleet) awaitText(m *harness.Machine, want string, args ...string) {
	f.t.Helper()
	err := harness.Retry(time.Minute, 500*time.Millisecond, func() error {
		if out, _ := m.Run(args...); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			return fmt.Errorf("geodns %v on %v lacks %q:\n%s", args, m, want, out)
		}
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
}
