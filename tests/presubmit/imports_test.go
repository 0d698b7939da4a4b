package presubmit

import (
	"slices"
	"strings"
	"testing"
)

// boundary forbids imports that the order of the groups would allow. Each folder includes the packages below it.
type boundary struct {
	folder string
	// users are the only other folders that may import the folder.
	users []string
	why   string
}

var boundaries = []boundary{
	{"zonestore", []string{"change/publish", "transfer/refresh", "service", "daemon"}, "only the owner of a state reads and stores it"},
	{
		"change/publish",
		[]string{"change", "transfer", "service", "status/admin", "analyze/offline", "analyze/prepublish", "daemon"},
		"a package that changes no zone reads the Snapshot",
	},
	{
		"service",
		[]string{"status/admin", "analyze/offline", "analyze/prepublish", "daemon", "cmd"},
		"reports and tools get the server's state from status/admin or the control socket",
	},
	{
		"config",
		[]string{"server", "change", "transfer", "cluster", "service", "analyze", "status", "daemon", "tools", "cmd"},
		"the packages that choose answers get their settings as arguments",
	},
	{"cluster/builtinetcd/embedded", []string{"cmd"}, "every importer and its tests would link etcd's server"},
	{"daemon", []string{"cmd"}, "tools reach the server through the control socket"},
	{"tests", nil, "the program contains no test helpers"},
	{"cmd/geodns/internal/clitest", nil, "the program contains no test helpers"},
}

// servicesInOrder lists the packages in service. Each imports only those before it, so that their locks have an order.
var servicesInOrder = []string{
	"settings", "downloads", "geography", "aliases", "persist", "changeguard", "primary", "secondary",
	"outboundquery", "delegation", "keymgr", "files", "versions", "member",
}

// shortName turns geodns/internal/dns/wire into dns/wire, and geodns/cmd/geodns into cmd/geodns.
func shortName(importPath string) string {
	return strings.TrimPrefix(strings.TrimPrefix(importPath, module), "internal/")
}

func isWithin(name string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(name+"/", folder+"/") })
}

// whyForbidden returns the rule that an import breaks, or "". It takes short names.
func whyForbidden(from, to string) string {
	if isWithin(from, "tests/harness") && !isWithin(to, "tests") {
		return "the harness judges the server from outside, and must not share its bugs"
	}
	for _, b := range boundaries {
		entersFolder := isWithin(to, b.folder) && !isWithin(from, b.folder)
		if entersFolder && !isWithin(from, b.users...) {
			return b.why
		}
	}
	if !strings.HasPrefix(from, "service/") || !strings.HasPrefix(to, "service/") {
		return ""
	}
	position := func(name string) int { return slices.Index(servicesInOrder, strings.Split(name, "/")[1]) }
	switch {
	case position(from) < 0 || position(to) < 0:
		return "a new service needs its place in servicesInOrder"
	case position(to) > position(from):
		return "a service calls only those before it in servicesInOrder"
	}
	return ""
}

func TestImports(t *testing.T) {
	for _, p := range list(t) {
		for _, path := range p.Imports {
			if !strings.HasPrefix(path, module) {
				continue
			}
			if why := whyForbidden(shortName(p.ImportPath), shortName(path)); why != "" {
				t.Errorf("%s must not import %s: %s", p.name(), path, why)
			}
		}
	}
}

// A boundary around a renamed folder would guard nothing.
func TestBoundariesExist(t *testing.T) {
	all := list(t)
	for _, b := range boundaries {
		if all[module+b.folder] == nil && all[module+"internal/"+b.folder] == nil {
			t.Errorf("boundaries lists %s, which is not a package; correct or remove it", b.folder)
		}
	}
}

func TestImportChecker(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"server", "zonestore", "stores it"},
		{"cluster/fleet", "change/publish", "reads the Snapshot"},
		{"status/overview", "service/keymgr", "from status/admin"},
		{"steer/monitor", "config", "as arguments"},
		{"daemon", "cluster/builtinetcd/embedded", "etcd's server"},
		{"tools/pull", "daemon/process", "tools reach"},
		{"cmd/geodns", "tests/harness", "no test helpers"},
		{"tests/harness/zonegen", "dns/wire", "from outside"},
		{"service/changeguard", "service/keymgr", "before it"},
		{"service/member", "service/attic", "new service"},
		{"service/keymgr", "service/settings", ""},
		{"service/persist", "zonestore", ""},
	} {
		got := whyForbidden(c.from, c.to)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("whyForbidden(%s, %s) = %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
