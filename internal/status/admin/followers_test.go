package admin

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// Regression: a drain for only the ALIAS was reported as done, but BIND kept the address.
func TestDrainOfFollowerNamesTheSteeredName(t *testing.T) {
	lon, nyc := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	target := zonefile.Apex("www.lb.example.")
	note := steertxt.Found{Path: []wire.Domain{target}, Addrs: []netip.Addr{lon, nyc}, Steered: target, InService: []netip.Addr{lon, nyc}}
	k := conditions.New(snapshot.NewCurrent(), conditions.Options{})
	p := publish.New(k, publish.Options{})
	serveText(t, p, "lb.example.", "www A 192.0.2.1\nwww A 192.0.2.2\nwww._steer TXT \"v=steer2; check=none\"")
	serveText(t, p, "example.", "@ ALIAS www.lb\n@ A 192.0.2.1\n@ A 192.0.2.2\n_steer TXT \"v=steer2; check=none\"\n_alias._state TXT \""+note.String()+"\"\n"+
		"shop A 192.0.2.1\nshop A 192.0.2.2\nshop._steer TXT \"v=steer2; check=none\"")
	const warning = "keep 192.0.2.1 for example., because that ALIAS follows www.lb.example.; drain with --name www.lb.example instead"
	for _, c := range []struct {
		name, zone string
		owners     []string
		earlier    health.Drains
		onlyGeodns bool
		want       string
	}{
		{name: "the ALIAS", owners: []string{"example"}, want: warning},
		{name: "its zone", zone: "example", want: warning + ", and without --zone"},
		{name: "all names", want: "[]"},
		{name: "both names", owners: []string{"example", "www.lb.example"}, want: "[]"},
		{name: "the steered name", owners: []string{"www.lb.example"}, want: "[]"},
		{name: "the steered name's zone", zone: "lb.example", want: "[]"},
		{name: "another name", owners: []string{"shop.example"}, want: "[]"},
		{name: "only geodns", owners: []string{"example"}, onlyGeodns: true, want: "[]"},
		{name: "drained already", owners: []string{"example"}, earlier: health.Drains{{Name: "192.0.2.1"}}, want: "[]"},
		{name: "another node is drained", owners: []string{"example"}, earlier: health.Drains{{Name: "192.0.2.2"}}, want: warning},
	} {
		out, err := k.Drain(conditions.DrainOrder{Zone: c.zone, Name: "192.0.2.1", Owners: c.owners, DryRun: true})
		if err != nil {
			t.Fatalf("%s: Drain gives %v, want no error", c.name, err)
		}
		goesOutside := func(wire.Domain) bool { return !c.onlyGeodns }
		if got := fmt.Sprint(followerDrainWarnings(k.Snapshot(), out.Drains, c.earlier, c.zone, goesOutside)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %q", c.name, got, c.want)
		}
	}
}
