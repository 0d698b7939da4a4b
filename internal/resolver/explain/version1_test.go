package explain

import (
	"strings"
	"testing"
)

func TestVersion1KeepsTheZonesTTL(t *testing.T) {
	const zone = `$ORIGIN one.example.
$TTL 300
@ SOA ns hostmaster 1 1 1 1 1
@ NS ns
www A 192.0.2.1
www._steer TXT "v=steer1"
`
	table := networks(t)
	var out strings.Builder
	if err := ask(t, serve(t, zone, table, situation{}), table, "www.one.example A 192.0.2.9").Text(&out, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"300 s: the TTL from the zone, since the policy does not set one", "300 A 192.0.2.1"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got\n%s\nwant %q in it", &out, want)
		}
	}
}
