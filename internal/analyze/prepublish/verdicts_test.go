package prepublish

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/google/go-cmp/cmp"

	"geodns/tests/harness/suite"
)

var rewrite = flag.Bool("update", false, "write the golden files anew")

const (
	exampleHead = `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
@ NS ns2
ns1 A 192.0.2.53
`
	brandHead = `$TTL 60
@ SOA ns1.example. hostmaster 1 3600 600 604800 60
@ NS ns1.example.
@ NS ns2.example.
`
)

func sampleTree() tree {
	return tree{
		"example.zone": exampleHead + `ns2 A 198.51.100.53
@ MX 10 mail
mail A 192.0.2.25
relay A 192.0.2.26
lb A 192.0.2.80
*.w A 192.0.2.81
shop MX 10 in.eu.w
fra._site TXT "v=site1; net=192.0.2.0/24; at=50,8"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40,-74"
lent._site TXT "v=site1; net=203.0.113.0/24; at=35,139"
app._steer TXT "v=steer2; policy=failover; order=fra,nyc; check=none"
app A 192.0.2.1
app A 198.51.100.1
one._node TXT "v=node2; target=origin"
cdn._steer TXT "v=steer2; policy=failover; pool=one; order=one; check=none"
cdn CNAME lb
origin A 192.0.2.82
spare A 192.0.2.99
` + hosts(1, 40) + "\n",
		"example.expect": "world app A gets fra\nworld cdn A gets 192.0.2.82\n",
		"brand.zone": brandHead + `@ MX 10 relay.example.
www CNAME lb.example.
api._steer TXT "v=steer2; policy=failover; order=lent; with=example.; check=none"
api A 203.0.113.1
`,
		"brand.expect": "world www A gets 192.0.2.80\n",
	}
}

// TestVerdicts records how each command and the server judge some changes.
func TestVerdicts(t *testing.T) {
	suite.Slow(t)
	const oldError = "old MX 10 gone\n"
	changes := []struct{ name, has, from, to string }{
		{name: "a new host", to: "new A 192.0.2.7"},
		{name: "a deleted host", from: "spare A 192.0.2.99"},
		{name: "a new node in a failover", to: "app A 192.0.2.2"},
		{name: "a new host beside an old error", has: oldError, to: "new A 192.0.2.7"},
		{name: "most records are deleted", from: hosts(1, 40)},
		{name: "the mail host is deleted", from: "mail A 192.0.2.25"},
		{name: "a new name hides the mail host's wildcard", to: "note.eu.w TXT hello"},
		{name: "a policy names an unknown site", to: `spare._steer TXT "v=steer2; policy=failover; order=typo; check=none"`},
		{name: "a failover's order is reversed", from: "order=fra,nyc", to: "order=nyc,fra"},
		{name: "a pool's host gets another address", from: "origin A 192.0.2.82", to: "origin A 192.0.2.83"},
		{name: "another zone's mail host is deleted", from: "relay A 192.0.2.26"},
		{name: "another zone's CNAME gets another address", from: "lb A 192.0.2.80", to: "lb A 192.0.2.88"},
		{name: "another zone's site is renamed", from: "lent._site", to: "tyo._site"},
		{name: "a name server's address has a typo", from: "ns2 A 198.51.100.53", to: "ns2 A 198.51.100.35"},
	}
	var got strings.Builder
	table := tabwriter.NewWriter(&got, 0, 0, 2, ' ', 0)
	database := smallDatabase(t)
	for _, level := range []string{"warn", "strict"} {
		fmt.Fprintf(table, "RISKY-CHANGES: %s\tCHECK\tTEST\tPULL\tFILE\tSIGNED\tUPDATE\tSIGNED\n", strings.ToUpper(level))
		for _, c := range changes {
			before := sampleTree()
			before["example.zone"] += c.has
			text := before["example.zone"] + c.to + "\n"
			if c.from != "" {
				text = strings.Replace(before["example.zone"], c.from, c.to, 1)
			}
			e := &edit{t: t, level: level, database: database, before: before, after: before.with("example.zone", text)}
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
				c.name, e.byCheck(), e.byTest(), e.byPull(), e.byFile(false), e.byFile(true), e.byUpdate(false), e.byUpdate(true))
		}
	}
	must(t, table.Flush())
	const golden = "testdata/verdicts.golden"
	if *rewrite {
		must(t, os.WriteFile(golden, []byte(got.String()), 0o644))
	}
	want, err := os.ReadFile(golden)
	must(t, err)
	if d := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got.String(), "\n")); d != "" {
		t.Errorf("the verdicts differ from %s (-want +got):\n%s", golden, d)
	}
}
