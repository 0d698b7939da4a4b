package privatezones

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// These tests cover what the random commits do not draw: messages, rollbacks, serials and other signers. Their zone is corp.example.

const corpFile = "zones/corp.example.zone"

func formatCorp(serial int, record string) string {
	return fmt.Sprintf("$TTL 300\n@ SOA ns1.example.org. hostmaster %d 3600 600 1209600 60\n"+
		"@ NS ns1.example.org.\n@ NS ns2.example.org.\ndb TXT %s\n", serial, record)
}

// formatCorpEntry returns the zone's settings.
func (f *fleet) formatCorpEntry(a audience, more ...string) string {
	if a != everyone {
		more = append(more, strings.TrimPrefix(f.formatList(a), ", "))
	}
	return "zone: {corp.example: {" + strings.Join(more, ", ") + "}}"
}

func newCorpFleet(t *testing.T, size int, a audience, more ...string) *fleet {
	t.Parallel()
	f := newFleet(t, size)
	f.Clone.Write(corpFile, formatCorp(1, "secret"))
	f.Clone.Set(f.formatCorpEntry(a, more...))
	return f
}

func (f *fleet) dig(m *harness.Machine, client audience, question string) string {
	needs.Programs(f.t, "dig")
	out, _ := f.Clone.Shell(fmt.Sprintf("dig @%s -b %s %s", m.Addr, f.addressOf(client), question)) // the output shows an error
	return strings.Trim(out, "\"\n")
}

// awaitCorp waits until every server gives a record to its audience, and to no outsider.
func (f *fleet) awaitCorp(record string, a audience) {
	f.t.Helper()
	client := office
	if a == everyone {
		client = outsider
	}
	for _, m := range f.Members {
		f.await(func() error {
			if got := f.dig(m, client, "+short db.corp.example TXT"); got != record {
				return fmt.Errorf("%v answers %q, want %q for %v", m, got, record, a)
			}
			return nil
		})
		if a != everyone {
			f.requireCorpHidden(m)
		}
	}
}

func (f *fleet) requireCorpHidden(m *harness.Machine) {
	f.t.Helper()
	for _, question := range []string{"db.corp.example TXT", "corp.example SOA"} {
		requireText(f.t, f.dig(m, outsider, question), "REFUSED")
	}
}

// pushAndPull returns the output of all pulls, which may fail.
func (f *fleet) pushAndPull() (output string) {
	f.Push()
	for _, m := range f.Members {
		out, _ := m.RunWithConfig("pull")
		output += out
	}
	return output
}

// confirmCorp confirms the held change of the zone, and returns the output.
func (f *fleet) confirmCorp() string {
	return f.primary().MustRun("zone", "reload", "corp.example", "--force")
}

func requireText(t *testing.T, output string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			t.Fatalf("the output is\n%s\nwant %q in it", output, text)
		}
	}
}

func TestOpeningIsReportedOnce(t *testing.T) {
	f := newCorpFleet(t, 2, office)
	messages := f.Clone.Path("../messages")
	// The members agree on a sender during the wait, so it must outlast a stall of two seconds.
	f.Clone.Set(`notifications: {wait: 3s, receivers: [{name: log, command: [/bin/sh, -c, "grep zone-opened >> ` + messages + `; true"]}]}`)
	f.start()
	f.awaitCorp("secret", office)
	f.Clone.Set(f.formatCorpEntry(everyone))
	requireText(t, f.pushAndPull(), "opens a private zone to everyone")
	requireText(t, f.confirmCorp(), "corp.example. was private, and is now open to everyone")
	f.awaitCorp("secret", everyone)
	count := func() int { return strings.Count(f.Clone.Read("../messages"), "\n") }
	harness.Await(t, "the receiver has a message", func() bool { return count() > 0 })
	for _, m := range f.Members {
		m.AwaitNotified("log", "zone-opened")
	}
	secondary := f.Members[1]
	secondary.Restart()
	f.awaitText(secondary, "A private zone is now open to everyone.", "status")

	// This fault begins later, so a repeated message would be due no later than its message.
	secondary.Append("geodns.yaml", "misspelt: true")
	_, _ = secondary.Run("reload") // it fails
	secondary.AwaitNotified("log", "degraded")
	secondary.MustShell("git checkout -q .")
	secondary.MustRun("reload")

	f.Clone.Set(f.formatCorpEntry(office))
	out := f.pushAndPull()
	requireText(t, out, "corp.example. was public, and is now closed")
	if strings.Contains(out, "--force") {
		t.Errorf("the pulls of the revert printed %q, want neither a refusal nor a warning", out)
	}
	f.awaitCorp("secret", office)
	if n := count(); n != 1 {
		t.Errorf("the receiver got %d messages, want 1:\n%s", n, f.Clone.Read("../messages"))
	}
}

func TestRefusedClosingIsNotCalledHarmless(t *testing.T) {
	f := newCorpFleet(t, 1, everyone)
	f.start()
	m := f.Members[0]
	m.Set(f.formatCorpEntry(office))
	m.Write(corpFile, formatCorp(2, "internal"))
	f.awaitText(m, "this edit would be public", "zone", "status", "corp.example")
	out, _ := m.Run("reload")
	requireText(t, out, "corp.example. is still open to everyone", "geodns zone reload corp.example. --force")
	out, _ = m.Run("status")
	requireText(t, out, "A change of corp.example is held.")
	f.awaitCorp("secret", everyone)
	m.MustShell("git checkout -q .")
	m.MustRun("reload")

	f.setOffline(m, true)
	f.pushAndPull()
	out, _ = m.Run("status")
	requireText(t, out, "geodns pull is failing", "Unknown. Removed keys and permissions may still work")
}

func TestRollbackKeepsRecordsPrivate(t *testing.T) {
	for size := 1; size <= 2; size++ {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			suite.Extra.Case(t, size == 1)
			f := newCorpFleet(t, size, office)
			f.start()
			f.Clone.Write(corpFile, formatCorp(10, "secret"))
			f.pushAndPull()
			f.Clone.Write(corpFile, formatCorp(11, "public"))
			f.Clone.Set(f.formatCorpEntry(everyone))
			f.pushAndPull()
			f.confirmCorp()
			f.awaitCorp("public", everyone)

			m := f.primary()
			requireText(t, m.MustRun("zone", "rollback", "corp.example", "10", "--dry-run"), "only the clients in")
			out, _ := m.Run("zone", "rollback", "corp.example", "10")
			requireText(t, out, "refuses the zone's clients", "add --force")
			requireText(t, m.MustRun("zone", "rollback", "corp.example", "10", "--force"), "because a rollback has restored")
			out, _ = m.Run("zone", "export", "--write", "corp.example")
			requireText(t, out, "would disclose")
			for _, a := range []audience{branch, everyone} { // a mistake and its revert
				m.Set(f.formatCorpEntry(a))
				m.MustRun("reload", "--force")
			}
			m.Restart()
			if size > 1 {
				f.awaitCorp("secret", office)
				f.promote(f.Members[1])
			}
			requireText(t, f.primary().MustRun("reload"), "geodns zone reload corp.example")
			f.awaitCorp("secret", office)
			f.primary().MustRun("zone", "reload", "corp.example")
			f.awaitCorp("public", everyone)
		})
	}
}

func TestStrictSerialsSurviveNewLists(t *testing.T) {
	suite.Extra.Only(t) // TestActs combines both settings
	const strict = "serial: strict"
	f := newCorpFleet(t, 2, office, strict)
	f.start()
	f.Clone.Write(corpFile, formatCorp(10, "secret"))
	f.pushAndPull()
	for i, a := range []audience{office | branch, everyone} {
		f.Clone.Set(f.formatCorpEntry(a, strict))
		f.pushAndPull()
		f.confirmCorp()
		f.Clone.Write(corpFile, formatCorp(11+i, fmt.Sprint("edit", i)))
		f.pushAndPull()
		f.awaitCorp(fmt.Sprint("edit", i), a)
	}
	f.primary().Write(corpFile, formatCorp(12, "forgotten"))
	out, _ := f.primary().Run("reload")
	requireText(t, out, "is not newer")
}

func TestZoneOfAnotherSignerStaysPrivate(t *testing.T) {
	needs.Programs(t, "ldns-keygen", "ldns-signzone")
	f := newCorpFleet(t, 2, office)
	f.Clone.MustShell(`file=$PWD/` + corpFile + `; cd ..; key=$(ldns-keygen -k -a ED25519 corp.example)
ldns-signzone -o corp.example -f signed $file $key; cp signed $file`)
	f.start()
	f.awaitCorp("secret", office)

	signed := f.Clone.Read(corpFile)
	f.Clone.Remove(corpFile)
	f.Clone.Set("zone:")
	f.pushAndPull()
	f.awaitCorp("secret", office)
	for _, m := range f.Members {
		m.Restart()
	}
	f.primary()
	f.awaitCorp("secret", office)

	f.Clone.Write(corpFile, signed)
	f.pushAndPull()
	f.awaitCorp("secret", office)
	f.awaitText(f.secondaries()[0], "geodns reload --force --local", "status")
	for _, m := range f.Members { // the primary's version cannot carry its decision
		f.awaitText(m, "opens a private zone", "status", "-o", "json")
		m.MustRun("reload", "--force", "--local")
	}
	f.awaitCorp("secret", everyone)
}

func TestEditsInPlaceKeepZonePrivate(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	f.start()
	m := f.Members[0]
	m.MustShell("rm -rf .git")
	m.Set(f.formatCorpEntry(office, "serial: strict"), "typo: 1")
	m.Write(corpFile, formatCorp(1, "secret"))
	f.awaitText(m, "unknown whether this new zone is private", "zone", "status", "corp.example")
	m.Set("typo:")
	m.Write(corpFile, formatCorp(2, "secret"))
	f.awaitCorp("secret", office) // before the reload
	m.MustRun("reload")

	m.Remove(corpFile)
	m.Set("zone:")
	m.Restart()
	f.awaitCorp("secret", office)
	m.MustRun("reload", "--force")
	out, _ := m.Run("zone", "restore", "corp.example")
	requireText(t, out, "first restore its query-allow")
	f.requireCorpHidden(m)
}

func TestFailedPullWidensNothing(t *testing.T) {
	suite.Extra.Only(t) // TestRandomCommits has stale takeovers
	f := newCorpFleet(t, 2, everyone)
	f.start()
	stale := f.Members[1]
	f.setOffline(stale, true)
	f.Clone.Set(f.formatCorpEntry(office))
	f.pushAndPull()
	f.primary().MustRun("reload", "--force")
	f.promote(stale)
	stale.Restart()
	f.primary()
	stale.MustShell("touch ../update.secret") // for a renewed secret, even a failed pull reloads
	f.pushAndPull()
	f.awaitText(stale, "query-allow-inherited", "status", "-o", "json")
	f.awaitCorp("secret", office)
}

func TestOutsideSecondaryIgnoresCarriedList(t *testing.T) {
	suite.Extra.Only(t) // TestPrivateZone in tests/dig/access transfers a private zone
	f := newCorpFleet(t, 1, office)
	public := f.NewMachine(4)
	f.Clone.Set(f.formatCorpEntry(office, "transfer: {allow: ["+public.Addr+"]}"))
	f.start()
	public.Write("zones/.keep", "")
	public.Set(append(public.LocalSettings(), `listen: ["0.0.0.0:53"]`, "secondary: [{zone: corp.example, primaries: ["+f.Members[0].Addr+"]}]")...)
	public.Start()
	harness.Await(t, "the secondary answers everyone", func() bool {
		return f.dig(public, outsider, "+short db.corp.example TXT") == "secret"
	})

	// The copy stays in service if the file that should replace it is refused.
	public.Write(corpFile, formatCorp(9, "secret")+"typo A 1.2.3\n")
	public.Set("secondary:")
	for range 2 {
		_, _ = public.Run("reload") // it fails because of the typo
		requireText(t, f.dig(public, outsider, "db.corp.example TXT"), "secret")
	}
}

func TestRestoredUpdatesStayPrivate(t *testing.T) {
	suite.Extra.Only(t) // TestRollbackKeepsRecordsPrivate stays
	f := newCorpFleet(t, 1, office, grant)
	f.start()
	m := f.Members[0]
	for _, change := range []string{"add lease.corp.example 60 TXT internal", "del lease.corp.example"} {
		f.updateCorp(change)
	}
	f.Clone.Set(f.formatCorpEntry(everyone, grant))
	f.pushAndPull()
	f.confirmCorp()
	m.MustRun("zone", "rollback", "corp.example", "2", "--force")
	f.Clone.Write(corpFile, formatCorp(1, "edited"))
	f.pushAndPull()
	f.awaitCorp("edited", office)
}
