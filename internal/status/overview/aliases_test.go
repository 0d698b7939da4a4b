package overview

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/control"
)

func TestAdviceFitsTheAliasTarget(t *testing.T) {
	const kept, absent = "It keeps the last addresses", "It answers without this host"
	for name, c := range map[string]struct {
		target control.AliasTarget
		want   []string
	}{
		"removed": {control.AliasTarget{State: control.AliasGone, Addresses: []string{"192.0.2.1"}}, []string{kept, "Correct or remove"}},
		"typo":    {control.AliasTarget{State: control.AliasGone}, []string{absent, "mistyped"}},
		"private": {control.AliasTarget{State: control.AliasGone, Dropped: "10.0.0.1 is private"}, []string{absent, "probe-allow", "10.0.0.1"}},
		"failing": {control.AliasTarget{State: control.AliasFailing}, []string{absent, "Check the resolver"}},
	} {
		c.target.Target, c.target.Names, c.target.Error = "lb.cloud.test.", []string{"shop.example."}, "the cause"
		sc := scene{edit: func(in *Input) { in.Status.Aliases = &control.Aliases{Targets: []control.AliasTarget{c.target}} }}
		got := fmt.Sprint(sc.overview(t).Incidents[0])
		for _, want := range append(c.want, "lb.cloud.test", "shop.example", "the cause") {
			if !strings.Contains(got, want) || strings.Contains(got, "geodns status") {
				t.Errorf("%s: want %q, and no advice to run geodns status, in %s", name, want, got)
			}
		}
	}
}
