package publish

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/zonefile"
	"geodns/internal/zonestore"
)

func cloudFirst(order, failback string) string {
	return standby + `www._steer TXT "v=steer2; policy=failover; check=web; order=` + order + `; failback=` + failback + `"`
}

func TestNewFailoverWaitsForItsFirstTarget(t *testing.T) {
	for _, order := range []string{"cloud,fra", "dub,fra"} {
		for _, failback := range []string{"manual", "1h", "auto"} {
			t.Run(order+" "+failback, func(t *testing.T) {
				s := newServer(t)
				s.load("a.test.", cloudFirst(order, failback))
				s.expect("a.test.", "www", "192.0.2.10")
				s.resolves("lb.cloud.example.", "198.51.100.1")
				s.expect("a.test.", "www", "198.51.100.1")
				if got := activeSteps(s)[0]; !strings.HasPrefix(order, got.Step+",") || got.Reason != "" || got.Turns > 1 {
					t.Errorf("not a first choice: %+v", got.FailoverState)
				}
			})
		}
	}
}

func TestNewFailoverWaitsForNoOtherTarget(t *testing.T) {
	s := newServer(t)
	s.load("a.test.", cloudFirst("fra,cloud", "manual"))
	if got := activeSteps(s)[0].Step; got != "fra" {
		t.Errorf("before the standby's look-up, the active step is %q", got)
	}

	s = newServer(t)
	s.load("a.test.", cloudFirst("cloud,fra", "manual"))
	s.Aliases.SetAnswer(zonefile.Apex("lb.cloud.example."), alias.Answer{Pending: true, Gone: time.Now()})
	s.follow()
	s.resolves("lb.cloud.example.", "198.51.100.1")
	s.expect("a.test.", "www", "192.0.2.10") // a target that did not exist has failed
}

// zone restore installs a zone file's records.
func TestInstalledAliasesHaveAddressesAtOnce(t *testing.T) {
	s := newServer(t)
	s.Install(zoneOf(t, "a.test.", "www ALIAS ns1\ncdn ALIAS lb.cloud.example.\n"), nil, zonestore.FromCommand, "", nil)
	if got := s.recordsAt("a.test.", "www"); got != "www.a.test. 300 IN A 192.0.2.53" || s.recordsAt("a.test.", "cdn") == "" {
		t.Errorf("the first version has:\n%s", s.recordsAt("a.test.", ""))
	}
}

// A former primary may have looked up a target before its successor has.
func TestCopyWithoutTheTargetMovesNoFailover(t *testing.T) {
	for _, order := range []string{"cloud,fra", "dub,fra"} {
		for _, failback := range []string{"manual", "1h", "auto"} {
			t.Run(order+" "+failback, func(t *testing.T) {
				former, primary := newServer(t), newServer(t)
				former.load("a.test.", cloudFirst(order, failback))
				former.resolves("lb.cloud.example.", "198.51.100.1")
				primary.load("a.test.", cloudFirst(order, failback))

				former.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
				former.Install(primary.served("a.test.").Zone, nil, zonestore.FromTransfer, "", nil)
				former.expect("a.test.", "www", "192.0.2.10")
				primary.resolves("lb.cloud.example.", "198.51.100.1")
				former.Install(primary.served("a.test.").Zone, nil, zonestore.FromTransfer, "", nil)
				former.expect("a.test.", "www", "198.51.100.1")
				if got := activeSteps(former)[0]; got.Reason != "" || got.Turns > 1 {
					t.Errorf("not a first choice: %+v", got.FailoverState)
				}
			})
		}
	}
}
