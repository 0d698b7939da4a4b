package primarybyhand

import (
	"strings"
	"testing"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
)

// Regression: with the primary lost, a pull reported the commit and nothing else, although no server served it.
func TestPullWithoutPrimary(t *testing.T) {
	t.Parallel()
	f := harness.NewFleetOf(t, target, origin, 2, "")
	ns1, ns2 := f.Members[0], f.Members[1]
	f.Clone.Append(f.ZoneFile, "first A 192.0.2.1")
	f.Push()
	f.Install(ns1, ns2)
	ns1.Start()
	ns2.Start()
	harness.Await(t, "ns1 is promoted", func() bool {
		_, err := ns1.Run("promote")
		return err == nil
	})
	f.AwaitAnswer("first", "192.0.2.1")
	pullsCalmly := func(when string) {
		t.Helper()
		if out, err := ns2.RunWithConfig("pull", "--strict"); err != nil || strings.Contains(out, "not served") {
			t.Errorf("pull --strict %s = %v, want success and no warning:\n%s", when, err, out)
		}
	}

	f.Clone.Append(f.ZoneFile, "second A 192.0.2.2")
	f.Push()
	pullsCalmly("before the primary's pull")
	f.Pull()
	f.AwaitAnswer("second", "192.0.2.2")

	ns1.Kill()
	harness.Await(t, "ns2 misses the primary", func() bool {
		out, _ := ns2.Run("status", "-o", "json") // it fails during an incident
		return strings.Contains(out, string(problem.PrimarySilent))
	})
	f.Clone.Write("README", "no zone changes\n")
	f.Push()
	pullsCalmly("of a commit that changes no zone")

	f.Clone.Append(f.ZoneFile, "third A 192.0.2.3")
	f.Push()
	// The timer has usually pulled before a person does, so each pull must warn.
	for _, flags := range []string{"", "", "-o json", "--strict"} {
		out, err := ns2.RunWithConfig(strings.Fields("pull " + flags)...)
		warns := strings.Contains(out, "are not served, because the primary ns1 is lost") && strings.Contains(out, "run geodns promote")
		if wantFailure := flags == "--strict"; !warns || (err != nil) != wantFailure || strings.Contains(out, "--strict there") {
			t.Errorf("pull %s = %v, want the advice to promote, and a failure only with --strict:\n%s", flags, err, out)
		}
	}
	if out, _ := ns2.Run("status", "-o", "json"); strings.Contains(out, "pull-failure") {
		t.Errorf("the status reports a failed pull, want none:\n%s", out)
	}

	f.Clone.MustShell("git revert --no-edit HEAD")
	f.Push()
	pullsCalmly("of a commit that undoes the change")

	f.Clone.Append(f.ZoneFile, "fourth A 192.0.2.4")
	f.Push()
	f.Pull()
	ns2.MustRun("promote")
	pullsCalmly("after the promotion")
	f.AwaitAnswer("fourth", "192.0.2.4")
}
