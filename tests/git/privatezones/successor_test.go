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

// Regression: a new primary advised --force for a held deletion, without saying what that would remove.
func TestNewPrimaryNamesHeldLoss(t *testing.T) {
	f := newCorpFleet(t, 2, office)
	f.Clone.Write(corpFile, formatCorp(1, "secret")+"$GENERATE 1-200 host$ A 192.0.2.1\n")
	f.start()
	f.awaitCorp("secret", office)
	f.Clone.Write(corpFile, formatCorp(1, "secret"))
	requireText(t, f.pushAndPull(), "is held")

	f.promote(f.Members[1])
	requireText(t, f.primary().MustRun("reload"), "would remove more records", "revert the commit", "if the loss is intended")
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
