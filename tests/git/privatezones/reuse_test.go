package privatezones

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/suite"
)

const grant = "updates: [{key: " + updateKey + "}]"

func (f *fleet) updateCorp(change string) {
	f.Clone.MustShell(fmt.Sprintf("printf 'server %s\nzone corp.example\n%s\nsend\n' | nsupdate -v -y hmac-sha256:%s:%s",
		f.primary().Addr, change, updateKey, updateSecret))
}

// awaitLease waits until all servers give a client a response with a text.
func (f *fleet) awaitLease(client audience, want string) {
	f.t.Helper()
	for _, m := range f.Members {
		f.await(func() error {
			if got := f.dig(m, client, "lease.corp.example TXT"); !strings.Contains(got, want) {
				return fmt.Errorf("%v answers\n%s\nwant %s", m, got, want)
			}
			return nil
		})
	}
}

func startWithLease(t *testing.T, size int, more ...string) *fleet {
	f := newCorpFleet(t, size, office, append(more, grant)...)
	f.start()
	f.awaitCorp("secret", office)
	f.updateCorp("add lease.corp.example 60 TXT internal")
	f.awaitLease(office, "internal")
	return f
}

func (f *fleet) removeCorp() {
	f.Clone.Remove(corpFile)
	f.Clone.Set("zone:")
	f.pushAndPull()
	f.primary().MustRun("zone", "reload", "corp.example", "--force")
	f.awaitLease(office, "REFUSED")
}

func (f *fleet) requireLeaseGone(record string) {
	f.t.Helper()
	f.awaitCorp(record, everyone)
	for _, m := range f.Members {
		requireText(f.t, f.dig(m, outsider, "lease.corp.example TXT"), "NXDOMAIN")
	}
}

// Regression: the updates of a removed private zone were merged into a public file of the same name.
func TestReusedNameStartsWithoutUpdates(t *testing.T) {
	for name, c := range map[string]struct {
		size     int
		settings []string
		before   func(*fleet) // the file is in the clone
	}{
		"pull":        {2, nil, func(*fleet) {}},
		"new-primary": {2, []string{"dnssec: on"}, func(f *fleet) { f.promote(f.Members[1]) }},
		"start":       {1, nil, func(f *fleet) { f.Push(); f.reloadByRestart(f.Members[0]) }},
		"signed":      {1, []string{"dnssec: on"}, func(f *fleet) { f.Push(); f.reloadByRestart(f.Members[0]) }},
		"broken-file": {1, nil, func(f *fleet) {
			f.Members[0].Write(corpFile, "typo")
			f.Members[0].Restart()
			f.Members[0].Remove(corpFile)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, name == "pull" || name == "start")
			f := startWithLease(t, c.size, c.settings...)
			f.removeCorp()
			f.Clone.Write(corpFile, formatCorp(1, "public"))
			f.Clone.Set(f.formatCorpEntry(everyone, c.settings...))
			c.before(f)
			f.pushAndPull()
			f.requireLeaseGone("public")
			out := f.primary().MustRun("reload")
			requireText(t, out, "which are saved in")
			requireText(t, f.primary().MustShell("cat "+regexp.MustCompile(`\S+/settled/\S+\.zone`).FindString(out)), "internal")

			if c.size > 1 {
				f.losePrimary()
			}
			f.primary().Restart()
			f.primary()
			f.Clone.Write(corpFile, formatCorp(1, "edited"))
			f.Clone.Set(f.formatCorpEntry(everyone, append(c.settings, grant)...))
			f.pushAndPull()
			f.requireLeaseGone("edited")
		})
	}
}

func TestRevertedRemovalKeepsUpdates(t *testing.T) {
	f := startWithLease(t, 1)
	f.removeCorp()
	f.Clone.MustShell("git revert --no-commit HEAD")
	f.pushAndPull()
	f.awaitLease(office, "internal")

	f.Clone.Set(f.formatCorpEntry(everyone, grant))
	requireText(t, f.pushAndPull(), "publishes 1 dynamic record")
	requireText(t, f.confirmCorp(), "open to everyone, including 1 dynamic record", "--drop-updates")
	f.awaitLease(outsider, "internal")
}

// Regression: a file that was saved before the reload got the updates, because the old query-allow was still in force.
func TestReusedNameAwaitsItsConfiguration(t *testing.T) {
	f := startWithLease(t, 1)
	m := f.Members[0]
	m.MustShell("rm -rf .git " + corpFile)
	m.MustRun("reload", "--force")
	m.Set("zone:")
	m.Write(corpFile, formatCorp(1, "public"))
	f.awaitText(m, "corp.example.zone", "zone", "status", "corp.example")
	m.MustRun("reload")
	f.requireLeaseGone("public")
}

// Regression: the updates became public if the removal was not confirmed, and a revert did not hide them again.
func TestReusedNameWhileRemovalIsHeld(t *testing.T) {
	f := startWithLease(t, 1)
	f.Clone.Remove(corpFile)
	f.Clone.Set("zone:")
	f.pushAndPull()
	f.Members[0].Restart()
	f.Clone.Write(corpFile, formatCorp(1, "public"))
	requireText(t, f.pushAndPull(), "which are saved in")
	f.requireLeaseGone("public")
}

// Regression: a typo hid the restored query-allow, so the restored file opened the zone, without its updates.
func TestRevertedRemovalAwaitsValidConfiguration(t *testing.T) {
	f := startWithLease(t, 1)
	m := f.Members[0]
	m.MustShell("rm -rf .git " + corpFile)
	m.Set("zone:")
	out, _ := m.Run("reload") // the removal is held
	requireText(t, out, "restore its query-allow first")
	m.Set(f.formatCorpEntry(office, grant), "typo: 1")
	m.Write(corpFile, formatCorp(1, "secret"))
	f.awaitText(m, "geodns.yaml has errors", "zone", "status", "corp.example")
	f.requireCorpHidden(m)
	m.Set("typo:")
	m.MustRun("reload")
	f.awaitLease(office, "internal")
}
