package transfers

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/thirdparty"
)

const catalogZone = "catalog.example"

// producing and following are the geodns configurations for a catalog's producer and consumer.
const producing = "catalog: {produce: " + catalogZone + "}\n"

func (n *network) following(host int) string {
	return fmt.Sprintf("catalog: {consume: [{zone: %s, key: %s, primaries: [%q]}]}\n", catalogZone, keyName, n.at(host))
}

// bindFollows starts BIND as a catalog consumer.
func (n *network) bindFollows(host, primary int) *server {
	n.t.Helper()
	r := &role{zones: map[string]string{catalogZone: ""}, primary: primary}
	from := fmt.Sprintf("{ %s port %d key %s; }", n.addr(primary), n.port, keyName)
	conf := n.bind(host, r)
	conf.Options += fmt.Sprintf(" catalog-zones { zone %q default-primaries %s in-memory yes min-update-interval 1; };\n", catalogZone, from)
	// Accept NOTIFY from the primary for member zones as well as the catalog.
	conf.Options += fmt.Sprintf(" allow-notify { key %s; };\n", keyName)
	return n.startPeer(harness.BIND, host, conf)
}

// knotFollows starts Knot as a catalog consumer, with the permissions shown in docs/replication.md.
func (n *network) knotFollows(host, primary int) *server {
	n.t.Helper()
	page, err := os.ReadFile(project.Path("docs/replication.md"))
	if err != nil {
		n.t.Fatal(err)
	}
	rights := regexp.MustCompile(`action: .*notify.*`).FindString(string(page))
	conf := n.knot(host, &role{zones: map[string]string{catalogZone: ""}, primary: primary})
	conf.Config = strings.Replace(conf.Config, "action: [transfer, notify]", rights, 1)
	conf.Config += "    catalog-role: interpret\n    catalog-template: member\n"
	const zones = "zone:\n"
	at := strings.Index(conf.Config, zones)
	conf.Config = conf.Config[:at] + fmt.Sprintf("  - id: member\n    storage: %s\n    master: r%d\n    acl: [transfer]\n    zonefile-sync: -1\n    zonefile-load: none\n    journal-content: all\n", n.home(host), primary) + conf.Config[at:]
	return n.startPeer(harness.Knot, host, conf)
}

// Adding, editing or deleting a zone file on the primary propagates to BIND, Knot and another
// geodns without further configuration.
func TestCatalogProduced(t *testing.T) {
	t.Parallel()
	n, r := newNetwork(t), suite.Rand(t, 0)
	first := newModel(r, "first.example.")
	main := n.geodns(1, setup{zones: map[string]string{"first.example": first.text(1)}, notify: []int{bindHost, 4, 5}, more: producing})
	followers := []*server{n.bindFollows(bindHost, 1), n.knotFollows(4, 1), n.geodns(5, setup{more: n.following(1)})}
	for _, s := range followers {
		reaches(t, s, first.zone, 1)
		has(t, s, first.zone, first.content())
	}
	second := newModel(r, "second.example.")
	file := filepath.Join(main.Dir, "zones", "second.example.zone")
	write(t, second.text(1), file)
	for _, s := range followers {
		reaches(t, s, second.zone, 1)
		has(t, s, second.zone, second.content())
	}
	second.change()
	write(t, second.text(2), file)
	for _, s := range followers {
		reaches(t, s, second.zone, 2)
		has(t, s, second.zone, second.content())
	}
	// With the documented configuration, Knot answers queries for the catalog's serial.
	until(t, "status --peers shows Knot in sync", func() bool {
		for line := range strings.Lines(main.control("status", "--peers")) {
			if strings.HasPrefix(line, n.at(4)+" ") {
				return strings.Contains(line, "in sync (only serials compared)")
			}
		}
		return false
	})
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	for _, s := range followers {
		until(t, fmt.Sprintf("the zone has gone from %s", s.kind), func() bool { return serialOf(s.at(), second.zone) == 0 }, s.log)
		has(t, s, first.zone, first.content())
	}
}

// geodns consumes a catalog produced by Knot.
func TestCatalogConsumed(t *testing.T) {
	t.Parallel()
	n, r := newNetwork(t), suite.Rand(t, 0)
	first, second := newModel(r, "first.example."), newModel(r, "second.example.")
	conf := n.knot(4, &role{zones: map[string]string{catalogZone: "; made by Knot\n"}, tell: []int{5}})
	head := conf.Config + "    catalog-role: generate\n    zonefile-load: none\n"
	member := func(m *model) string {
		write(t, m.text(1), n.home(4), m.zone+"zone")
		return fmt.Sprintf("  - domain: %s\n    file: %[1]szone\n    zonefile-load: difference\n    notify: [r5]\n    catalog-role: member\n    catalog-zone: %s\n", m.zone, catalogZone)
	}
	conf.Config = head + member(first)
	knot := n.startPeer(harness.Knot, 4, conf)
	reloadWith := func(members string) {
		conf.Config = head + members
		thirdparty.MustPrepare(t, conf)
		run(t, knot.Dir, "", "knotc", "-c", "knot.conf", "reload")
	}
	g := n.geodns(5, setup{more: n.following(4)})
	reaches(t, g, first.zone, 1)
	has(t, g, first.zone, first.content())
	reloadWith(member(first) + member(second))
	reaches(t, g, second.zone, 1)
	has(t, g, second.zone, second.content())
	reloadWith(member(second))
	until(t, "the zone has gone from geodns", func() bool { return serialOf(g.at(), first.zone) == 0 }, g.log, knot.log)
	has(t, g, second.zone, second.content())
}
