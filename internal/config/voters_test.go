package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/internal/base/lists"
)

const threeSites = entry1 + ", " + only4 + ", {name: ns3, address: 203.0.113.53, site: iad}"

func fleetWithEtcd(t *testing.T, entries, etcd string) (*Config, error) {
	return Parse(t.Name(), fmt.Appendf(nil, "fleet: {key-file: k, servers: [%s], etcd: {%s}}", entries, etcd))
}

func TestBuiltInErrors(t *testing.T) {
	for _, tt := range []struct{ entries, etcd, want string }{
		{entry1 + ", " + only4 + ", {name: ns3, address: 192.0.2.54, site: fra}", "built-in: true", "a third site"},
		{threeSites, `built-in: true, servers: ["https://192.0.2.53:2379"]`, "needs no servers"},
		{threeSites + `, {name: ns4, address: "192.0.2.53:54", site: fra, fleet: "192.0.2.53:7947"}`, "built-in: true", "ns4 uses one of them"},
		{threeSites + `, {name: ns4, address: 192.0.2.54, site: fra, fleet: "192.0.2.54:65534"}`, "built-in: true", "a lower port"},
	} {
		if _, err := fleetWithEtcd(t, tt.entries, tt.etcd); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s with %s: got %v, want %q", tt.entries, tt.etcd, err, tt.want)
		}
	}
}

func TestVotersAreTheFirstOfEachSite(t *testing.T) {
	c, err := fleetWithEtcd(t, "{name: ns0, address: 192.0.2.54, site: fra}, "+threeSites, "built-in: true")
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(lists.Map(c.Fleet.Voters(), func(m Member) string { return m.Name })); got != "[ns0 ns2 ns3]" {
		t.Errorf("got %s, want [ns0 ns2 ns3]", got)
	}
}

func TestOnlyTurningBuiltInOnNeedsNoRestart(t *testing.T) {
	const builtIn, outside = "built-in: true", `servers: ["http://192.0.2.53:2379"]`
	for _, tt := range []struct {
		from, to string
		restart  bool
	}{{"", builtIn, false}, {builtIn, "", true}, {outside, builtIn, true}, {builtIn, outside, true}} {
		running, _ := fleetWithEtcd(t, threeSites, tt.from)
		next, _ := fleetWithEtcd(t, threeSites, tt.to)
		_, restart := next.Reconcile(running)
		applied := next.Fleet.Etcd.BuiltIn != running.Fleet.Etcd.BuiltIn
		if slices.Contains(restart, "fleet.etcd.built-in") != tt.restart || applied == tt.restart {
			t.Errorf("from {%s} to {%s}: applied: %t, restart for %v; want a restart: %t", tt.from, tt.to, applied, restart, tt.restart)
		}
	}
}
