package inservice

import (
	"strings"
	"testing"

	"geodns/tests/harness"
)

const sampleZone = `$TTL 3600
@ SOA ns1.provider.example. hostmaster 1 3600 600 1209600 60
@ NS ns1.provider.example.
@ NS ns2.provider.example.
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
@ ALIAS www
www 30 A 192.0.2.10
www 30 A 198.51.100.10
`

const (
	withSetting = "zone: {example.org: {alias: in-service, transfer: {allow: [203.0.113.81], notify: [{to: 203.0.113.81}]}}}\n"
	elsewhere   = "listen: [\"203.0.113.53:53\"]\n"
	pair        = "fleet:\n  key-file: fleet.key\n  servers:\n    - {name: ns1, address: 192.0.2.53, site: lon}\n    - {name: ns2, address: 203.0.113.53, site: fra}\n"
	trio        = pair + "    - {name: ns3, address: 198.51.100.53, site: nyc}\n  etcd: {built-in: true}\n"
	nearest     = `www._steer TXT "v=steer2; policy=nearest; check=http"` + "\n"
	manual      = `www._steer TXT "v=steer2; policy=failover; order=lon,nyc; failover=manual; check=http"` + "\n"
)

func writeSample(t *testing.T, config, records string) *harness.Machine {
	m := harness.NewMachine(t, "clone", target.Binary)
	m.Write("geodns.yaml", config+harness.TinyGeography(t)+"\n")
	m.Write(fileOf("example.org"), sampleZone+records)
	m.Write("fleet.key", strings.Repeat("1", 42)+"A=\n")
	return m
}

func TestCheckFindsTheLimits(t *testing.T) {
	t.Parallel()
	const waits = "only a running primary"
	for name, c := range map[string]struct {
		config, records string
		fails           bool
		want, unwanted  string
	}{
		"strict serials": {config: "zone: {example.org: {alias: in-service, serial: strict}}\n", records: nearest, fails: true, want: `"serial: strict"`},
		"strict serials from a wildcard": {
			config: `zone: {"*": {serial: strict}, example.org: {alias: in-service}}` + "\n", records: nearest, fails: true, want: `"serial: strict"`,
		},
		"only=yes": {config: elsewhere + withSetting, fails: true, want: "would ignore its only=yes", records: strings.Replace(nearest, "check=", "map=eu; check=", 1) +
			`eu._map TXT "v=map1; order=lon; only=yes; net=10.0.0.0/8"` + "\n"},
		"a writer": {
			config: elsewhere + withSetting + "checks: {db: {user: probe, networks: [192.0.2.0/24, 198.51.100.0/24]}}\n", fails: true, want: "would ignore its role=writable",
			records: `www._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=db"` + "\n" + `db._check TXT "v=check2; type=mysql; use=db; role=writable"` + "\n",
		},
		"a failover of its own":                      {config: elsewhere + withSetting, records: nearest + strings.TrimPrefix(manual, "www."), unwanted: "cannot apply"},
		"a policy of its own over a manual failover": {config: elsewhere + withSetting, records: manual + strings.TrimPrefix(nearest, "www."), unwanted: "cannot apply"},
		"only=yes of its own": {
			config: elsewhere + withSetting, fails: true, want: "would ignore its only=yes", records: nearest +
				`_steer TXT "v=steer2; policy=nearest; map=eu; check=http"` + "\n" + `eu._map TXT "v=map1; order=lon; only=yes; net=10.0.0.0/8"` + "\n",
		},
		"a primary away from the nodes": {config: elsewhere + withSetting, records: nearest, unwanted: waits},
		"a failover":                    {config: elsewhere + withSetting, records: manual, unwanted: "warning"},
		"a primary beside the nodes":    {config: "listen: [\"192.0.2.53:53\"]\n" + withSetting, records: nearest, want: waits},
		"a primary at an unknown place": {config: withSetting, records: nearest, want: waits},
		"a pair":                        {config: pair + withSetting, records: nearest, want: "as the primary, ns1 may be lost together with those nodes, and the change then waits for geodns promote"},
		"a pair without a provider":     {config: pair + "zone: {example.org: {alias: in-service}}\n", records: nearest, unwanted: waits},
		"automatic takeover":            {config: trio + withSetting, records: nearest, unwanted: waits},
		"weights": {
			config: elsewhere + withSetting, want: "ignore the weights of example.org",
			records: `www._steer TXT "v=steer2; pick=weighted; weight=99@lon; weight=1@nyc; check=http"` + "\n",
		},
	} {
		out, err := writeSample(t, c.config, c.records).Shell("geodns check --strict --no-secrets --config geodns.yaml")
		got := strings.Join(strings.Fields(describeResult(out, err)), " ")
		if (err != nil) != c.fails || !strings.Contains(got, c.want) || (c.unwanted != "" && strings.Contains(got, c.unwanted)) {
			t.Errorf("%s: check --strict printed %q (error: %v); want failure %v, with %q and without %q", name, got, err != nil, c.fails, c.want, c.unwanted)
		}
	}
}

func TestDiffAndTestKnowTheSetting(t *testing.T) {
	t.Parallel()
	m := writeSample(t, elsewhere, manual)
	m.Write("zones/example.org.expect", "world @ A only lon\n")
	m.MustShell("git init -q; git add .; git commit -qm first")
	m.Append("geodns.yaml", withSetting)
	out := describeResult(m.Shell("geodns diff"))
	requireText(t, "diff", out, "only the addresses in service for example.org.", "The addresses of 1 name change")
	if strings.Contains(out, "allbacks change") {
		t.Errorf("diff printed:\n%s\nwant the same fallbacks on geodns servers", out)
	}
	m.MustShell("geodns test --config geodns.yaml")
	requireText(t, "explain", m.MustShell("geodns explain example.org --config geodns.yaml"), "that www.example.org has in service")
	m.MustShell("git commit -qam second")
	m.Write("geodns.yaml", strings.Replace(m.Read("geodns.yaml"), "in-service", "inherit", 1))
	requireText(t, "diff", describeResult(m.Shell("geodns diff")), "get all addresses for example.org.")
}
