package config

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

const (
	entry1 = "{name: ns1, address: 192.0.2.53, site: fra, signer: true}"
	entry2 = `{name: ns2, address: "198.51.100.53:5353", site: dub, fleet: "10.0.0.2:7000"}`
)

// listed loads a configuration with the given entries of fleet.servers, and further lines.
func listed(t *testing.T, entries, more string) (*Config, error) {
	t.Chdir(t.TempDir())
	if !strings.Contains(more, "store:") {
		more += "\nstore: geodns.db"
	}
	text := fmt.Sprintf("zones: .\nfleet: {key-file: k, servers: [%s]}\n%s\n", entries, more)
	if err := errors.Join(os.WriteFile("c", []byte(text), 0o600), os.WriteFile("k", []byte(NewFleetKey()+"\n"+NewFleetKey()), 0o600)); err != nil {
		t.Fatal(err)
	}
	return Load("c")
}

func TestServersErrors(t *testing.T) {
	for _, tt := range []struct{ entries, more, want string }{
		{"{name: ns1, address: 192.0.2.53}", "", "needs a name, an address and a site"},
		{"{name: ns 1, address: 192.0.2.53, site: a}", "", "not a valid name"},
		{"{name: ns1, address: ns1.example.org, site: a}", "", "is a host name"},
		{"{name: ns1, address: 0.0.0.0, site: a}", "", "cannot reach 0.0.0.0"},
		{entry1 + ", {name: NS1, address: 192.0.2.54, site: a}", "", "listed twice"},
		{entry1 + ", {name: ns2, address: 192.0.2.53, site: a}", "", "same address as ns1"},
		{entry1 + `, {name: ns2, address: "192.0.2.53:54", site: a}`, "", `fleet: "192.0.2.53:7956"`},
		{entry1 + `, {name: ns2, address: "2001:db8::53", site: a}`, "", "either IPv4 or IPv6"},
		{dual1 + ", " + only4 + ", " + only6, "", "either IPv4 or IPv6"},
		{dual1 + `, {name: ns2, address: [192.0.2.54, "2001:db8:1::53"], site: a}`, "", "same address as ns1"},
		{"{name: ns1, address: [192.0.2.53, 192.0.2.54], site: a}", "", "only one IPv4 and one IPv6"},
		{`{name: ns1, address: [192.0.2.53, "2001:db8::53", 192.0.2.54], site: a}`, "", "only one IPv4 and one IPv6"},
		{"{name: ns1, address: [], site: a}", "", "needs a name, an address and a site"},
		{entry1, `store: ""`, "requires a store"},
		{entry1, "site: fra", "has its own site"},
		{entry1, `secondary: [{zone: a.example, primaries: ["192.0.2.53:53"]}]`, "its primary is in fleet.servers"},
	} {
		if _, err := listed(t, tt.entries, tt.more); err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s %s: got %v, want only %q", tt.entries, tt.more, err, tt.want)
		}
	}
}

func TestDerivedSettings(t *testing.T) {
	c, err := listed(t, entry1+", "+entry2, "identity: {id-server: NS2}\ntransfer: {notify: [\"203.0.113.53:53\"]}")
	if err != nil {
		t.Fatal(err)
	}
	if err := new(*c).Join("ns3"); err == nil || !strings.Contains(err.Error(), "it lists ns1, ns2") {
		t.Errorf("an unknown name: %v", err)
	}
	if err := c.Join(""); err != nil {
		t.Fatal(err)
	}
	f := &c.Fleet
	if got := fmt.Sprint(c.ServerName(), " ", c.Site, c.Listen, f.Listen, f.Join); got != "ns2 dub[198.51.100.53:5353] 10.0.0.2:7000 [192.0.2.53:7946]" {
		t.Errorf("after Join, the name, site and addresses are %s; want those of ns2", got)
	}
	if len(f.MemberKeys) != 2 || !c.Transfer.AllowsKey(f.MemberKeys[0]) || !c.Transfer.AllowsKey(f.MemberKeys[1]) || c.Keys[0].Secret.Equal(f.Keys[0]) {
		t.Errorf("got the keys %q", f.MemberKeys)
	}
	primary := c.As("ns1", false).As("ns2", true)
	if len(primary.Transfer.Notify) != 2 || primary.Catalog.Produce != MembersCatalog || primary.HasSecondaries() || primary.Relay.IsValid() {
		t.Errorf("as the primary: %+v, %+v", primary.Transfer, primary.Catalog)
	}
	second := primary.As("ns1", false)
	if len(second.Transfer.Notify) != 1 || second.Catalog.Produce != "" || second.Relay.String() != "192.0.2.53:53" ||
		len(second.Catalog.Consume) != 1 || second.Catalog.Consume[0].Primaries[0].Addr != second.Relay {
		t.Errorf("as a secondary: %+v, %+v", second.Transfer, second.Catalog)
	}

	if next, _ := listed(t, entry1, ""); !strings.Contains(fmt.Sprint(next.Rejoin(second)), "no longer lists this server") {
		t.Error("a reload removed this server from the list")
	}
	if err := Default().Rejoin(second); err == nil {
		t.Error("a reload removed the list")
	}
}
