package steer_test

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

// A name has the same layout beside others as alone, and equal names have one copy of it.
func TestSharedLayouts(t *testing.T) {
	const sites = `a._site TXT "v=site1; net=192.0.2.0/24; net=2001:db8:a::/48; at=50,8"
b._site TXT "v=site1; net=198.51.100.0/24; at=40,-74"
`
	name := func(tags string, records ...string) string {
		return "NAME " + strings.Join(records, "\nNAME ") + "\nNAME._steer TXT \"v=steer2; policy=nearest; check=none" + tags + "\"\n"
	}
	const a1, a2, b1, b2 = "A 192.0.2.1", "A 192.0.2.2", "A 198.51.100.1", "A 198.51.100.2"
	variants := []string{
		name("", a1, a2, b1),
		name("", a1, b1, b2),
		name("", a1, a2, b1, "A 203.0.113.1"),
		name("; floor=2", a1, a2, b1),
		name("; floor=2", a1, a2, b1, "AAAA 2001:db8:a::1"),
		name("; pick=weighted; answers=1", a1, a2, b1),
		name("; pick=weighted; answers=1; weight=3@192.0.2.1", a1, a2, b1),
	}
	text := top + sites
	for i, v := range variants {
		text += strings.ReplaceAll(v, "NAME", fmt.Sprint("first", i)) + strings.ReplaceAll(v, "NAME", fmt.Sprint("second", i))
	}
	together := serve(t, text, noWorld(t))
	for i, v := range variants {
		want, _ := serve(t, top+sites+strings.ReplaceAll(v, "NAME", "www"), noWorld(t)).rule(t, "www", wire.TypeA).Layout()
		first, firstAt := together.rule(t, fmt.Sprint("first", i), wire.TypeA).Layout()
		second, secondAt := together.rule(t, fmt.Sprint("second", i), wire.TypeA).Layout()
		if first != want || second != want {
			t.Errorf("%s\nfirst:  %s\nsecond: %s\nalone:  %s", v, first, second, want)
		}
		if firstAt != secondAt {
			t.Errorf("%s\ntwo equal names have a layout each", v)
		}
	}
}
