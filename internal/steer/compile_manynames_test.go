package steer_test

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/steer"
)

// A policy may list thousands of unknown names. Only a few are reported, and looking one up must
// not scan all addresses.
func TestManyUnknownNames(t *testing.T) {
	const most, addresses = 16, 200
	records := "lon._site TXT \"v=site1; at=51.51,-0.13\"\nalias CNAME a.example.net.\n" + pool("www", addresses)
	for _, tt := range []struct{ owner, policy, item, separator string }{
		{"www", "check=none;pick=weighted;answers=1;", "weight=1@x%04d", ";"},
		{"www", "check=none;policy=failover;order=", "x%04d", ","},
		{"www", "check=", "x%04d", ","},
		{"alias", "check=none;policy=nearest;cname=lon:b.example.net.;", "cname=x%04d:a.example.net.", ";"},
	} {
		compile := func(n int) (problems int, allocations float64) {
			items := make([]string, n)
			for i := range items {
				items[i] = fmt.Sprintf(tt.item, i)
			}
			text, record := "v=steer2;"+tt.policy+strings.Join(items, tt.separator), ""
			for ; text != ""; text = text[min(255, len(text)):] {
				record += fmt.Sprintf(" %q", text[:min(255, len(text))])
			}
			z, o := zoneOf(t, top+records+tt.owner+"._steer TXT"+record+"\n"), steer.Options{Rankings: noWorld(t)}
			_, list := steer.Compile(z, o)
			return len(list), testing.AllocsPerRun(1, func() { steer.Compile(z, o) })
		}
		few, _ := compile(most - 1)
		many, allocations := compile(1000)
		if few != most-1 || many != most {
			t.Errorf("%s: %d problems for %d unknown names and %d for 1,000, want %d and %d", tt.policy, few, most-1, many, most-1, most)
		}
		if allocations > 20*(1000+addresses) {
			t.Errorf("%s: %v allocations for 1,000 names and %d addresses", tt.policy, allocations, addresses)
		}
	}
}
