package member

import (
	"testing"

	"geodns/internal/cluster/role"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

func TestFileDifference(t *testing.T) {
	for _, c := range []struct {
		name             string
		digest, compared zone.Digest
		served           bool
		want             string
	}{
		{"broken", 0, 0, true, "the file a.zone has errors here"},
		{"only here", 1, 0, false, "the file a.zone is here, but the primary does not serve a."},
		{"the zone arrived after the comparison", 1, 0, true, ""},
		{"edited", 1, 2, true, "the file a.zone differs from the one that the primary loaded"},
	} {
		f := localFile{name: "a.zone", apex: zonefile.Apex("a."), digest: c.digest, compared: c.compared}
		if got := f.difference(c.served); got != c.want {
			t.Errorf("%s: difference() = %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMayBeReplaced(t *testing.T) {
	first, second := lineage.Role{Term: 1, Primary: "ns1"}, lineage.Role{Term: 2, Primary: "ns2"}
	for _, c := range []struct {
		name  string
		phase role.Phase
		heard lineage.Role
		want  bool
	}{
		{"followed", role.Writing, first, false},
		{"just started", role.Starting, first, true},
		{"between the end of a partition and its demotion", role.Writing, second, true},
	} {
		own, report := role.State{Phase: c.phase}, role.Report{}
		own.Role, report.Role = first, c.heard
		if got := mayBeReplaced(own, role.View{Heard: map[string]role.Report{"ns2": report}}); got != c.want {
			t.Errorf("%s: mayBeReplaced() = %t, want %t", c.name, got, c.want)
		}
	}
}
