package privatezones

import (
	"testing"

	"geodns/tests/harness/suite"
)

// Regression: a new primary forgot the held removal while it held the new file, and so published the private updates.
func TestReusedNameOnNewPrimaryWhileRemovalIsHeld(t *testing.T) {
	for name, settings := range map[string][]string{"unsigned": nil, "signed": {"dnssec: on"}} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, name == "unsigned")
			f := startWithLease(t, 2, settings...)
			f.Clone.Remove(corpFile)
			f.Clone.Set(f.formatCorpEntry(everyone, append(settings, grant)...))
			f.pushAndPull()
			f.awaitText(f.Members[1], `"keyless": []`, "promote", "--dry-run", "-o", "json")
			f.promote(f.Members[1])
			f.pull(f.primary())

			f.Clone.Write(corpFile, formatCorp(1, "public"))
			out := f.pushAndPull()
			f.requireLeaseGone("public")
			requireText(t, out, "which are saved in")
		})
	}
}

// Regression: a new primary advised --force for a held deletion, without saying what that would remove, and passed pull --strict.
func TestNewPrimaryNamesHeldLoss(t *testing.T) {
	f := newCorpFleet(t, 2, office)
	f.Clone.Write(corpFile, formatCorp(1, "secret")+"$GENERATE 1-200 host$ A 192.0.2.1\n")
	f.start()
	f.awaitCorp("secret", office)
	f.Clone.Write(corpFile, formatCorp(1, "secret"))
	requireText(t, f.pushAndPull(), "is held")

	f.promote(f.Members[1])
	requireText(t, f.primary().MustRun("reload"), "would remove more records", "revert the commit", "if the loss is intended")
	out, err := f.primary().RunWithConfig("pull", "--strict")
	if err == nil {
		t.Fatalf("pull --strict has succeeded with %q, want a failure while the file is held", out)
	}
	requireText(t, out, "the server refuses the change or removal of corp.example.")

	f.primary().MustRun("zone", "reload", "corp.example", "--force")
	if out, err := f.primary().RunWithConfig("pull", "--strict"); err != nil {
		t.Errorf("pull --strict has failed with %q, want success after the confirmation", out)
	}
}

// Regression: a new primary that had not pulled yet refused to confirm a removal, without naming the pull.
func TestNewPrimaryAdvisesPullBeforeConfirmation(t *testing.T) {
	f := startWithLease(t, 2)
	f.Clone.Remove(corpFile)
	f.Clone.Set("zone:")
	f.pushAndPull()
	f.promote(f.Members[1])
	out, _ := f.primary().Run("zone", "reload", "corp.example", "--force")
	requireText(t, out, "run geodns pull")

	f.pull(f.primary())
	f.primary().MustRun("zone", "reload", "corp.example", "--force")
	f.awaitLease(office, "REFUSED")
}

// Regression: a late pull reported a removal that the former primary had long applied, which cost the new zone its updates.
func TestLatePullKeepsUpdatesOfReusedName(t *testing.T) {
	f := startWithLease(t, 2)
	f.Clone.Remove(corpFile)
	f.Push()
	f.Clone.Write(corpFile, formatCorp(1, "public"))
	f.Clone.Set(f.formatCorpEntry(everyone, grant))
	f.Push()
	f.pull(f.primary())
	f.awaitLease(office, "NXDOMAIN")

	f.promote(f.Members[1])
	f.updateCorp("add lease.corp.example 60 TXT newer")
	f.pull(f.primary())
	f.awaitLease(outsider, "newer")
}
