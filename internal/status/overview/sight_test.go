package overview

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/status/record"
)

func TestObserve(t *testing.T) {
	const mailAndStandby = `@ MX 10 mx
mx A 10.0.1.25
_steer TXT "v=steer2; type=MX; check=smtp"
db A 10.0.1.1
db A 10.0.2.1
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web"
`
	failing := control.Target{Verdict: "down", Since: onset(), At: onset(), Turned: onset().Add(-3 * time.Second), Fails: 3, Fall: 3}
	passing := control.Target{Verdict: "down", Since: onset(), At: onset(), Turned: onset(), OK: true, Successes: 1, Fall: 3, Rise: 30}
	for _, x := range []struct {
		name, down string
		target     control.Target
		want       []string
	}{
		{"mail fails apart from the web", "10.0.1.25", failing, []string{"name example MX []", "node 10.0.1.25 [example MX]"}},
		{"a standby's users do not move", "10.0.2.", failing, []string{"node 10.0.2.1 [www.example]", "node 10.0.2.2 [www.example]", "site nyc [www.example]"}},
		{"an outage ends at the first good probe", "10.0.2.", passing, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			in := scene{records: mailAndStandby, down: x.down}.input(t)
			in.Target = func(uint32) control.Target { return x.target }
			_, sight := new(Routine).Observe(*in)
			var got []string
			for subject, f := range sight.Faults {
				got = append(got, fmt.Sprint(subject.Kind, " ", subject.ID, " ", f.Names))
				if f.Since != record.TimeOf(x.target.Turned) {
					t.Errorf("%s: %v has failed since %v, want the first failed probe", x.name, subject, f.Since.UTC())
				}
			}
			if slices.Sort(got); !slices.Equal(got, x.want) {
				t.Errorf("%s: the faults are %q, want %q", x.name, got, x.want)
			}
		})
	}
}
