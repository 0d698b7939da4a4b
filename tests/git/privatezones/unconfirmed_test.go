package privatezones

import (
	"strings"
	"testing"

	"geodns/tests/harness/suite"
)

// Regression: if one pull brought both the removal and the public file, the primary saw an edit, and published the updates.
func TestReusedNameInOnePull(t *testing.T) {
	for name, c := range map[string]struct {
		size     int
		settings []string
		file     string
	}{
		"same-file":   {1, nil, corpFile},
		"other-file":  {1, nil, strings.Replace(corpFile, "corp.", "public/corp.", 1)},
		"signed-pair": {2, []string{"dnssec: on"}, corpFile},
	} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, c.size == 1)
			f := startWithLease(t, c.size, c.settings...)
			f.Clone.Remove(corpFile)
			f.Clone.Set("zone:", "zone-files: detect") // for the file in a folder
			f.Push()
			f.Clone.Write(c.file, formatCorp(1, "public"))
			f.Clone.Set(f.formatCorpEntry(everyone, c.settings...))
			out := f.pushAndPull()
			f.requireLeaseGone("public")
			requireText(t, out, "which are saved in")
		})
	}
}

func TestRemovalUndoneInOnePullKeepsUpdates(t *testing.T) {
	for name, record := range map[string]string{"unchanged": "secret", "edited": "edited"} {
		t.Run(name, func(t *testing.T) {
			f := startWithLease(t, 1)
			f.Clone.Remove(corpFile)
			f.Push()
			f.Clone.Write(corpFile, formatCorp(1, record))
			f.pushAndPull()
			f.awaitCorp(record, office)

			f.Clone.Write(corpFile, formatCorp(1, "launched"))
			f.Clone.Set(f.formatCorpEntry(everyone, grant))
			requireText(t, f.pushAndPull(), "publishes 1 dynamic record")
			requireText(t, f.confirmCorp(), "open to everyone, including 1 dynamic record")
			f.awaitLease(outsider, "internal")
		})
	}
}

// Regression: a restart forgot a held removal if the new file was already there.
func TestReusedNameAtStartWhileRemovalIsHeld(t *testing.T) {
	f := startWithLease(t, 1)
	f.Clone.Remove(corpFile)
	f.Clone.Set("zone:")
	f.pushAndPull()
	f.Clone.Write(corpFile, formatCorp(1, "public"))
	f.Push()
	f.reloadByRestart(f.Members[0])
	f.requireLeaseGone("public")
}

// Regression: a restart forgot the removal while shrink-limit held the new file.
func TestReusedNameWhoseFileIsHeld(t *testing.T) {
	f := startWithLease(t, 1)
	f.Clone.Write(corpFile, formatCorp(1, "secret")+"$GENERATE 1-200 host$ A 192.0.2.1\n")
	f.pushAndPull()
	f.Clone.Remove(corpFile)
	f.Clone.Set("zone:")
	f.Push()
	f.Clone.Write(corpFile, formatCorp(1, "public"))
	requireText(t, f.pushAndPull(), "is held")
	f.Members[0].Restart()
	f.primary().MustRun("zone", "reload", "corp.example", "--force")
	f.requireLeaseGone("public")
}

// Regression: a primary that awaited its peer had not read its files yet, and so ignored the pull's report.
func TestReusedNameWhilePrimaryStarts(t *testing.T) {
	f := startWithLease(t, 2)
	f.Members[1].Stop()
	f.Members[0].Restart()
	f.Clone.Remove(corpFile)
	f.Clone.Set("zone:")
	f.Push()
	f.Clone.Write(corpFile, formatCorp(1, "public"))
	f.pushAndPull()
	f.Members[1].Start()
	f.primary().MustRun("reload")
	f.requireLeaseGone("public")
}

// pauses lists the ordinary reasons for which a running primary reads no zone files. Each function returns what ends the pause.
var pauses = map[string]func(*testing.T) (f *fleet, resume func()){
	"awaited-peer": func(t *testing.T) (*fleet, func()) {
		f := startWithLease(t, 2)
		f.Members[1].Stop()
		f.Members[0].Restart()
		return f, func() {
			f.Members[1].Start()
			f.pull(f.Members[1])
			f.primary().MustRun("reload")
		}
	},
}

// Regression: a pull that only deleted the file left it to the server to notice, which a paused server never did.
func TestReusedNameInTwoPullsWhileFilesWait(t *testing.T) {
	for name, pause := range pauses {
		t.Run(name, func(t *testing.T) {
			f, resume := pause(t)
			f.Clone.Remove(corpFile)
			f.Clone.MustShell("sed -i /corp.example/d geodns.yaml")
			f.pushAndPull()
			f.Clone.Write(corpFile, formatCorp(1, "public"))
			f.pushAndPull()
			resume()
			f.requireLeaseGone("public")
		})
	}
}

// The pull's report must not outlast the revert, although the server never sees the file change.
func TestRemovalUndoneWhileFilesWaitKeepsUpdates(t *testing.T) {
	for name, pause := range pauses {
		t.Run(name, func(t *testing.T) {
			f, resume := pause(t)
			f.Clone.Remove(corpFile)
			f.pushAndPull()
			f.Clone.MustShell("git revert --no-commit HEAD")
			f.pushAndPull()
			resume()
			f.awaitLease(office, "internal")

			f.Clone.Set(f.formatCorpEntry(everyone, grant))
			requireText(t, f.pushAndPull(), "publishes 1 dynamic record")
			requireText(t, f.confirmCorp(), "open to everyone, including 1 dynamic record")
			f.awaitLease(outsider, "internal")
		})
	}
}

// A removal that was never checked out must not count at a later opening.
func TestFailedCheckoutKeepsUpdates(t *testing.T) {
	f := startWithLease(t, 1)
	f.Clone.Remove(corpFile)
	f.Push()
	f.Clone.Write(corpFile, formatCorp(1, "edited"))
	f.Members[0].Write(".git/ORIG_HEAD.lock", "")
	requireText(t, f.pushAndPull(), "cannot check out")
	f.Members[0].Remove(".git/ORIG_HEAD.lock")
	f.Clone.Write(corpFile, formatCorp(1, "secret"))
	f.pushAndPull()

	f.Clone.Set(f.formatCorpEntry(everyone, grant))
	requireText(t, f.pushAndPull(), "publishes 1 dynamic record")
	requireText(t, f.confirmCorp(), "open to everyone, including 1 dynamic record")
	f.awaitLease(outsider, "internal")
}

func TestRevertAndOpeningInOnePullKeepUpdates(t *testing.T) {
	f := startWithLease(t, 1)
	f.Clone.Remove(corpFile)
	f.Push()
	f.Clone.MustShell("git revert --no-edit HEAD")
	f.Clone.Write(corpFile, formatCorp(1, "launched"))
	f.Clone.Set(f.formatCorpEntry(everyone, grant))
	requireText(t, f.pushAndPull(), "publishes 1 dynamic record")
	requireText(t, f.confirmCorp(), "open to everyone, including 1 dynamic record")
	f.awaitLease(outsider, "internal")
}
