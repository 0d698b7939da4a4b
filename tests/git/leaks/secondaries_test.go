package leaks

import (
	"fmt"
	"strings"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

const (
	catalog        = "catalog.example"
	transferKey    = "xfer."
	transferSecret = "BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ="

	// pollSeconds is how often a plain secondary asks for each zone, including those that it should never get.
	pollSeconds = 5
)

// addSecondaries prepares BIND, NSD and Knot at a provider's site. They answer everyone, and let everyone transfer
// their zones, so the stranger sees all that they get. One may follow the catalog, and the others list every zone.
func (f *fleet) addSecondaries() {
	const number = 4
	site := harness.NewRoutedSite(f.t, f.Network, number)
	for i, name := range []string{"bind", "nsd", "knot"} {
		m := harness.NewMachine(f.t, name, "")
		m.Site, m.Addr = site, f.Address(number, 10+i)
		f.plain[name] = m
	}
}

func (f *fleet) listSecondaries() []*harness.Machine {
	if f.peers == "" {
		return nil
	}
	return []*harness.Machine{f.plain["bind"], f.plain["nsd"], f.plain["knot"]}
}

// formatTransfer returns the setting that makes the plain secondaries peers.
func (f *fleet) formatTransfer() string {
	var allow, notify []string
	for _, m := range f.listSecondaries() {
		allow = append(allow, m.Addr)
		notify = append(notify, fmt.Sprintf("{to: %s, key: %s}", m.Addr, transferKey))
	}
	if !f.byAddress {
		allow = []string{`"key:` + transferKey + `"`}
	}
	return fmt.Sprintf("transfer: {allow: [%s], notify: [%s]}", strings.Join(allow, ", "), strings.Join(notify, ", "))
}

func (f *fleet) startSecondaries() {
	if f.peers != "" {
		f.startBIND(f.plain["bind"])
		f.startNSD(f.plain["nsd"])
		f.startKnot(f.plain["knot"])
	}
}

func (f *fleet) listZonesOf(m *harness.Machine) (names []string) {
	if m == f.consumer {
		return []string{catalog}
	}
	for _, z := range zones {
		names = append(names, z.name)
	}
	return names
}

func (f *fleet) startBIND(m *harness.Machine) {
	var primaries string
	for _, member := range f.Members {
		primaries += fmt.Sprintf("%s key %s; ", member.Addr, transferKey)
	}
	options := fmt.Sprintf(`notify no; allow-transfer { any; }; transfer-source %s; serial-query-rate 200;
		min-refresh-time 1; max-refresh-time %d; min-retry-time 1; max-retry-time %[2]d;`, m.Addr, pollSeconds)
	if m == f.consumer {
		options += fmt.Sprintf("catalog-zones { zone %q default-primaries { %s} in-memory yes min-update-interval 1; };", catalog, primaries)
	}
	config := fmt.Sprintf("key %s { algorithm hmac-sha256; secret %q; };\n", transferKey, transferSecret)
	for _, name := range f.listZonesOf(m) {
		config += fmt.Sprintf("zone %q { type secondary; primaries { %s}; };\n", name, primaries)
	}
	m.LaunchServer(thirdparty.BIND{Dir: m.Dir, Listen: []string{m.Addr}, Options: options, Config: config})
}

func (f *fleet) startNSD(m *harness.Machine) {
	config := fmt.Sprintf(`key:
  name: %s
  algorithm: hmac-sha256
  secret: %q
pattern:
  name: copy
  provide-xfr: 0.0.0.0/0 NOKEY
  provide-xfr: 0.0.0.0/0 %[1]s
  outgoing-interface: %[3]s
  max-refresh-time: %d
  max-retry-time: %[4]d
`, transferKey, transferSecret, m.Addr, pollSeconds)
	for _, member := range f.Members {
		config += fmt.Sprintf("  request-xfr: %s %s\n  allow-notify: %[1]s %[2]s\n", member.Addr, transferKey)
	}
	for _, name := range f.listZonesOf(m) {
		config += fmt.Sprintf("zone:\n  name: %s\n  include-pattern: copy\n", name)
	}
	m.LaunchServer(thirdparty.NSD{Dir: m.Dir, Listen: []string{m.Addr}, Options: "  xfrd-reload-timeout: 0\n", Config: config})
}

func (f *fleet) startKnot(m *harness.Machine) {
	var addresses []string
	config := fmt.Sprintf("key:\n  - id: %s\n    algorithm: hmac-sha256\n    secret: %s\nremote:\n", transferKey, transferSecret)
	for _, member := range f.Members {
		config += fmt.Sprintf("  - id: %s\n    address: %s\n    via: %s\n    key: %s\n", member.Name, member.Addr, m.Addr, transferKey)
		addresses = append(addresses, member.Addr)
	}
	config += fmt.Sprintf(`acl:
  - id: fleet
    address: [%s]
    key: %s
    action: [notify, transfer]
  - id: everyone
    action: transfer
template:
`, strings.Join(addresses, ", "), transferKey)
	for _, template := range []string{"default", "member"} {
		config += fmt.Sprintf(`  - id: %s
    storage: %q
    master: [ns1, ns2, ns3]
    acl: [fleet, everyone]
    zonefile-sync: -1
    journal-content: none
    refresh-max-interval: %d
    retry-max-interval: %[3]d
`, template, m.Dir, pollSeconds)
	}
	config += "zone:\n"
	for _, name := range f.listZonesOf(m) {
		config += "  - domain: " + name + "\n"
	}
	if m == f.consumer {
		config += "    catalog-role: interpret\n    catalog-template: member\n"
	}
	m.LaunchServer(thirdparty.Knot{Dir: m.Dir, Listen: []string{m.Addr}, Config: config})
}
