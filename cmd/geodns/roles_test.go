package main

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/cmd/geodns/internal/cli"
	"geodns/tests/harness"
)

// member is a site with a fixed address, whose role a test changes.
type member struct {
	*site
	at netip.AddrPort
}

func newMember(t *testing.T) member { return member{newSite(t), harness.FreePort(t)} }

func (m member) configure(more string) {
	m.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s%s", m.at, withStore, more))
}

// reloads checks that a reload succeeds, and calls no zone broken or removed.
func (m member) reloads() string {
	m.t.Helper()
	code, out, errs := m.geodns("reload")
	if out += errs; code != cli.ExitOK || strings.Contains(out, "broken") || strings.Contains(out, "no longer served") {
		m.t.Errorf("reload: exit code %d\n%s", code, out)
	}
	return out
}

func (m member) awaitAddress(name, want string) {
	m.t.Helper()
	await(m.t, name+" is "+want, func() bool {
		r := m.ask(name, dns.TypeA)
		if r.Rcode != dns.RcodeSuccess {
			m.t.Fatalf("%s: %s while the role changes", name, dns.RcodeToString[r.Rcode])
		}
		return len(r.Answer) == 1 && r.Answer[0].(*dns.A).A.String() == want
	})
}

const produces = "catalog: {produce: cat.example}\n"

func consumes(from member) string {
	return fmt.Sprintf("catalog: {consume: [{zone: cat.example, primaries: [%q]}]}\n", from.at)
}

// Regression: the reload that made a primary the consumer of a catalog failed, and called its zones
// broken, because their files were gone and the catalog had not arrived.
func TestPrimaryBecomesConsumerAndBack(t *testing.T) {
	for _, how := range []string{"reload", "files first", "restart"} {
		t.Run(how, func(t *testing.T) {
			old, promoted := newMember(t), newMember(t)
			files := []string{"zones/a.example.zone", "zones/b.example.zone"}
			for _, name := range files {
				old.write(name, pairText(10, "who A 192.0.2.1\n"))
				promoted.write(name, pairText(20, "who A 192.0.2.2\n"))
			}
			old.configure(produces)
			old.begin()
			old.remove(files...)
			if how == "files first" {
				old.says("is missing", "reload") // as the watcher would
			}
			old.configure(consumes(promoted))
			if how == "restart" {
				old.restart()
			} else if out := old.reloads(); !strings.Contains(out, "until the catalog cat.example. has been transferred") {
				t.Errorf("the reload does not say what it waits for:\n%s", out)
			}
			old.answers("who", "192.0.2.1")

			promoted.configure(produces)
			promoted.begin()
			await(t, "there is a catalog", func() bool { return promoted.ask("cat.example.", dns.TypeSOA).Rcode == dns.RcodeSuccess })
			old.must("zone", "retransfer", "cat.example", "--wait", "0s")
			old.awaitAddress("who.a.example.", "192.0.2.2")
			old.awaitAddress("who.b.example.", "192.0.2.2")
			await(t, "all is well", func() bool { st := old.status(); return len(st.Reasons)+len(st.Warnings)+len(st.Removed) == 0 })

			for _, name := range files {
				old.write(name, pairText(10, "who A 192.0.2.3\n"))
			}
			old.configure(produces)
			if out := old.reloads(); strings.Contains(out, "cat.example") {
				t.Errorf("the catalog stays in service, but the reload says:\n%s", out)
			}
			old.answers("who", "192.0.2.3")
			await(t, "the catalog is produced", func() bool { return old.ask("cat.example.", dns.TypeSOA).Rcode == dns.RcodeSuccess })
			await(t, "all is well", func() bool { st := old.status(); return len(st.Reasons)+len(st.Removed) == 0 })
		})
	}
}

// Files that are missing still count as lost if the catalog turns out not to list their zones.
func TestMissingFilesOutsideCatalog(t *testing.T) {
	old, other := newMember(t), newMember(t)
	other.write("zones/b.example.zone", pairText(10, ""))
	other.configure(produces)
	other.begin()
	await(t, "there is a catalog", func() bool { return other.ask("cat.example.", dns.TypeSOA).Rcode == dns.RcodeSuccess })
	old.write("zones/a.example.zone", pairText(10, ""))
	old.configure("")
	old.begin()
	old.remove("zones/a.example.zone")
	old.configure(consumes(other))
	old.geodns("reload")
	old.awaitReason("the zone file for a.example. is missing")
	old.answers("www", "192.0.2.1")
}
