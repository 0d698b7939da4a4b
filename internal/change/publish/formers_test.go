package publish

import (
	"encoding/json"
	"testing"

	"geodns/internal/zonestore"
)

// Regression: if a policy lost a dependency in its with= zone, or arrived by transfer with a typo,
// the last good policy survived only until a restart. After that, queries got both writers or
// SERVFAIL. Secondaries returned SERVFAIL as soon as the with= zone lost a site.
func TestFormersOutliveRestarts(t *testing.T) {
	const (
		records = "db A 192.0.2.1\ndb A 192.0.2.129\n"
		infra   = "lon._site TXT \"v=site1; net=192.0.2.0/25\"\ntyo._site TXT \"v=site1; net=192.0.2.128/25\"\n"
		renamed = "lon._site TXT \"v=site1; net=192.0.2.0/25\"\nosa._site TXT \"v=site1; net=192.0.2.128/25\"\n"
		good    = "db._steer TXT \"v=steer2; policy=failover; order=tyo,lon; with=infra.; check=none\"\n"
	)
	for name, tt := range map[string]struct {
		infra, policy string
		own           bool
	}{
		"mistyped policy":        {infra, "db._steer TXT \"v=steer2; policy=failoverr; order=tyo,lon; with=infra.; check=none\"\n", false},
		"mistyped order":         {infra, "db._steer TXT \"v=steer2; policy=failover; order=tyo,,lon; with=infra.; check=none\"\n", false},
		"mistyped, and lost":     {renamed, "db._steer TXT \"v=steer2; policy=failoverr; check=none\"\n", false},
		"lost by the other zone": {renamed, good, false},
		"lost, and no copy":      {renamed, good, true},
	} {
		t.Run(name, func(t *testing.T) {
			var kept []byte
			var f *stored
			start := func(texts ...[2]string) *server {
				f = &stored{}
				if err := json.Unmarshal(kept, &f.known); kept != nil && err != nil {
					t.Fatal(err)
				}
				s := newServerOf(t, f)
				s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: !tt.own} })
				for _, z := range texts {
					s.Install(zoneOf(t, z[0], z[1]), nil, zonestore.FromTransfer, "AXFR", nil)
				}
				s.want("a.example.", "db", "192.0.2.129")
				return s
			}
			now := [][2]string{{"infra.", tt.infra}, {"a.example.", records + tt.policy}}
			s := start(append([][2]string{{"infra.", infra}, {"a.example.", records + good}}, now...)...)
			for range 2 {
				var err error
				s.Save()
				if kept, err = json.Marshal(f.known); err != nil {
					t.Fatal(err)
				}
				s = start(now...)
			}
			s = start(append(now, [2]string{"infra.", infra}, [2]string{"a.example.", records + good})...)
			s.Save()
			if m := f.known; len(m.Zones)+len(m.Lent) > 0 {
				t.Errorf("the stored state after the repair is %+v, want none", m)
			}
		})
	}
}
