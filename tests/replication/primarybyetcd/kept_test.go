package primarybyetcd

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// rebootPrimary returns the successor, which has pulled.
func rebootPrimary(f *harness.Fleet) *harness.Machine {
	former := f.AwaitProtected()
	former.Stop()
	f.AwaitPrimary()
	former.Start()
	successor := f.AwaitProtected()
	f.Pull()
	return successor
}

func TestUpdatesOutliveGrantAndRemoval(t *testing.T) {
	t.Parallel()
	suite.Extra.Only(t) // the remedy of updates-ungranted has a lone server
	needs.Programs(t, "nsupdate")
	const secret = "AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM="
	f := harness.NewFleet(t, target, "example.org")
	f.AllowUpdates("deploy.", secret)
	primary := f.Start()
	f.Clone.MustShell(fmt.Sprintf(`printf 'server %s\nzone example.org\nadd app.example.org 60 A 192.0.2.7\nsend\n' |
nsupdate -v -y hmac-sha256:deploy.:%s`, primary.Addr, secret))
	f.AwaitAnswer("app", "192.0.2.7")

	f.Clone.Replace("geodns.yaml", "  example.org: {updates: [{key: deploy.}]}", "")
	f.Push()
	f.Pull()
	f.Clone.Append(f.ZoneFile, "other A 192.0.2.8")
	f.Push()
	primary = rebootPrimary(f)
	f.AwaitAnswer("other", "192.0.2.8")
	f.AwaitAnswer("app", "192.0.2.7")

	f.Clone.MustShell("touch zones/.keep; git add zones; git commit -qm keep; git rm -q zones/example.org.*")
	f.Push()
	f.Pull()
	primary.MustRun("reload", "--force")
	f.AwaitAnswer("app", "REFUSED")
	primary = rebootPrimary(f)
	f.Clone.MustShell("git revert --no-edit HEAD")
	f.Push()
	f.Pull()
	f.AwaitAnswer("app", "192.0.2.7")

	primary.MustRun("zone", "revert", "example.org", "--drop-updates")
	primary.Kill()
	f.AwaitAnswer("app", "NXDOMAIN")
}

func TestRefusedIncludeStaysRefused(t *testing.T) {
	t.Parallel()
	suite.Extra.Only(t) // the scenario restart-loads-refused-include stays
	f := harness.NewFleet(t, target, "example.org")
	f.Clone.Append(f.ZoneFile, "$GENERATE 1-60 own$ A 192.0.2.1", "$INCLUDE hosts.inc")
	f.Clone.Write("zones/hosts.inc", "$GENERATE 1-20 host$ A 192.0.2.2\n")
	f.Start()
	for _, m := range f.Members {
		harness.Await(t, m.Name+" has compared its files", func() bool {
			out, _ := m.Run("status", "-o", "json")
			return strings.Count(out, `"checkout": "same"`) >= 2
		})
	}
	f.Clone.Write("zones/hosts.inc", "host20 A 192.0.2.2\n")
	f.Push()
	f.Pull()

	successor := rebootPrimary(f)
	for _, command := range []string{"pull --strict", "zone reload example.org"} {
		if out, err := successor.RunWithConfig(strings.Fields(command)...); err == nil {
			t.Errorf("geodns %s succeeds with %q, want a refusal", command, out)
		}
	}
	if err := successor.Expect("host1.example.org.", "192.0.2.2"); err != nil {
		t.Fatalf("after the takeover and a pull: %v", err)
	}
	if out, _ := successor.Run("status", "-o", "json"); !strings.Contains(out, "hosts.inc") {
		t.Errorf("the successor's status is %s, want the reason for the refusal", out)
	}
	successor.MustRun("zone", "reload", "example.org", "--force")
	f.AwaitAnswer("host1", "NXDOMAIN")
}
