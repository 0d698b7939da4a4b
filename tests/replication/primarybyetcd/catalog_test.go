package primarybyetcd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

const membersCatalog = "catalog.geodns.invalid"

// catalogFleet changes catalog.produce, which also names the catalog that the members follow.
type catalogFleet struct {
	*testing.T
	*harness.Fleet
	zones []string
}

// The members pull in any order, and the primary may be lost in between. No pull fails, and no member drops a zone.
func TestCatalogChangesAtPull(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "dig")
	f := &catalogFleet{T: t, Fleet: harness.NewFleet(t, target, origin), zones: []string{strings.TrimSuffix(origin, ".")}}
	f.ServeWeb(f.Web[0])
	f.ServeWeb(f.Web[1])
	f.Clone.Set("transfer: {allow: [10.0.0.0/8]}")
	primary := f.Start()
	f.AwaitAnswer("www", strings.Join(f.Web, " "))

	f.pushWithZone("catalog: {produce: catalog.example}", "first.example")
	f.pullInOrder([]*harness.Machine{primary})
	f.awaitZones() // the others follow the primary's catalog before they pull
	f.pullInOrder(f.others(primary))
	f.awaitCatalog("catalog.example", membersCatalog)

	f.Clone.Set("catalog: {produce: renamed.example}")
	f.Push()
	f.pullInOrder(f.others(primary))
	primary.Kill()
	f.AwaitPrimary()
	primary.Start()
	f.pullInOrder([]*harness.Machine{primary})
	f.awaitCatalog("renamed.example", "catalog.example")

	primary = f.AwaitProtected()
	f.pushWithZone("catalog:", "second.example")
	f.pullInOrder(append(f.others(primary), primary))
	f.awaitCatalog(membersCatalog, "renamed.example")

	// The primary's store still has this catalog.
	f.pushWithZone("catalog: {produce: renamed.example}", "third.example")
	f.pullInOrder(append(f.others(primary), primary))
	f.awaitCatalog("renamed.example", membersCatalog)
	for _, m := range f.Members {
		m.Restart()
		f.AwaitProtected()
	}
	f.awaitCatalog("renamed.example", membersCatalog)
}

func (f *catalogFleet) others(m *harness.Machine) []*harness.Machine {
	return slices.DeleteFunc(slices.Clone(f.Members), func(other *harness.Machine) bool { return other == m })
}

func (f *catalogFleet) pushWithZone(setting, zone string) {
	f.Clone.Set(setting)
	f.Clone.MustShell("geodns init " + zone)
	f.zones = append(f.zones, zone)
	f.Push()
}

func (f *catalogFleet) pullInOrder(members []*harness.Machine) {
	f.Helper()
	for _, puller := range members {
		if out, err := puller.RunWithConfig("pull"); err != nil || strings.Contains(out, "warning") {
			f.Fatalf("the pull on %s gave %v, want success without a warning:\n%s", puller, err, out)
		}
		for _, m := range f.Running() {
			if err := m.Expect("ns1."+f.Zone, f.Members[0].Addr); err != nil {
				f.Fatalf("after the pull on %s: %v", puller, err)
			}
		}
	}
}

func (f *catalogFleet) awaitZones() {
	f.Helper()
	for _, m := range f.Members {
		for _, zone := range f.zones {
			served := func() error { return m.Expect("www."+zone, strings.Join(f.Web, " ")) }
			if err := harness.Retry(time.Minute, 200*time.Millisecond, served); err != nil {
				f.Fatal(err)
			}
		}
	}
}

// awaitCatalog waits until every member serves all zones and their catalog, but not the former catalog, without a problem.
func (f *catalogFleet) awaitCatalog(name, former string) {
	f.Helper()
	f.AwaitProtected()
	f.awaitZones()
	want := strings.Join(slices.Sorted(slices.Values(f.zones)), ".\n") + "."
	for _, m := range f.Members {
		err := harness.Retry(time.Minute, 200*time.Millisecond, func() error {
			got, _ := f.Clone.Shell(fmt.Sprintf(`dig @%s %s AXFR | awk '$4 == "PTR" {print $5}' | sort`, m.Addr, name))
			if strings.TrimSpace(got) != want {
				return fmt.Errorf("the catalog %s on %s lists %q, want %q", name, m, got, want)
			}
			if status, err := m.Run("status", "--long"); err != nil || regexp.MustCompile(`(?m)^ *! |`+former).MatchString(status) {
				return fmt.Errorf("the status of %s (error: %v) has a problem, or the catalog %s:\n%s", m, err, former, status)
			}
			return m.Expect(former, "REFUSED")
		})
		if err != nil {
			f.Fatal(err)
		}
	}
}
