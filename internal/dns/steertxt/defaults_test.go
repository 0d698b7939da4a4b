package steertxt

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// A record of version 2 means the same as one of version 1 that spells the better values out.
func TestVersion2Defaults(t *testing.T) {
	withoutTags := gocmp.Options{
		cmpopts.IgnoreFields(Steer{}, "Version", "Tags", "BuiltinChecks", "Widens", "MailNeedsType", "MaxTTL", "PickedAnswers"),
		cmpopts.IgnoreFields(Check{}, "Version", "Tags", "SendsName", "Follows", "DemotesExpired", "Comeback", "FeelsLoad"),
		cmpopts.IgnoreFields(Node{}, "Version", "Tags"),
		cmpopts.EquateComparable(netip.Addr{}),
	}
	for _, c := range [][2]string{
		{"v=steer2; check=none", "v=steer1"},
		{"v=steer2; type=MX; check=smtp", "v=steer1; type=MX; check=smtp"},
		{"v=steer2; type=MX; check=smtp; backup=delivers", "v=steer1; type=MX; check=smtp; backup=delivers"},
		{"v=node2; addr=192.0.2.1", "v=node1; addr=192.0.2.1"},
		{"v=node2; addr=192.0.2.1; probe=10.0.0.1", "v=node1; addr=192.0.2.1; probe=10.0.0.1; probe-addr=yes"},
		{"v=node2; addr=192.0.2.1; probe=10.0.0.1; probe-addr=no", "v=node1; addr=192.0.2.1; probe=10.0.0.1; probe-addr=no"},
		{"v=check2; type=smtp", "v=check1; type=smtp; every=6s; timeout=6s; rise=5; flaky=out"},
		{"v=check2; type=icmp; flaky=report", "v=check1; type=icmp; every=1s; fall=4; rise=30"},
		{"v=check2; type=http; every=5s", "v=check1; type=http; every=5s; rise=30; flaky=out"},
		{"v=check2; type=agent; port=1", "v=check1; type=agent; port=1; every=2s"},
		{"v=check2; type=mysql; use=db; role=writable", "v=check1; type=mysql; use=db; role=writable; every=2s"},
	} {
		got, problems := parseAny(c[0], Origin{Apex: apex})
		want, _ := parseAny(c[1], Origin{Apex: apex})
		if d := gocmp.Diff(want, got, withoutTags); d != "" || problems != nil {
			t.Errorf("%s gives the problems %q, want none; against %s: -want +got\n%s", c[0], show(problems), c[1], d)
		}
	}
}

// Saved verdicts, votes and aliases use the canonical text, so it must keep every value that differs from a default.
func TestVersion2RoundTrip(t *testing.T) {
	texts := []string{
		"v=steer2; check=none", "v=steer2; check=http; pick=sticky; ttl=5", "v=steer2; type=A,MX; check=a,b; backup=delivers",
		"v=node2; addr=192.0.2.1; probe=10.0.0.1; probe-addr=no", "v=node2; addr=192.0.2.1; probe=10.0.0.1",
	}
	for _, p := range protocols {
		for _, row := range append([]string{"flaky=report", "cert-days=0", "every=200ms", "timeout=9s", "status=301"}, checkRows...) {
			if c, problems := checkOf("check2", p.name, row); !Failed(problems) {
				texts = append(texts, c.Tags.String())
			}
		}
	}
	for _, text := range texts {
		want, problems := parseAny(text, Origin{Apex: apex})
		canonical := fmt.Sprint(want)
		got, _ := parseAny(canonical, Origin{Apex: apex})
		if d := diff(want, got); d != "" || Failed(problems) {
			t.Errorf("%s (problems %q) becomes %s: -want +got\n%s", text, show(problems), canonical, d)
		}
	}
}

func TestVersion2Errors(t *testing.T) {
	for _, c := range [][3]string{
		{steer, "v=steer2; policy=failover; order=a,b", "the policy has no check=, so dead nodes would stay in the answers; add check=http"},
		{steer, "v=steer2; type=MX", "add check=smtp"},
		{steer, "v=steer2; check=none,web", "check=none cannot be combined"},
		{steer, "v=steer2; type=MX; check=smtp; empty=none", "empty=none would remove the records"},
		{steer, "v=steer2 check=http", `missing ";" after v=steer2`},
		{site, "v=site2", `version "2" of _site records is not supported`},
	} {
		if got := problemsOf(c[0], c[1], Origin{Apex: apex}); !Failed(got) || !strings.Contains(show(got), c[2]) {
			t.Errorf("%s gives %q, want an error with %q", c[1], show(got), c[2])
		}
	}
}

// No default makes geodns check warn, and each meets the time in which a dead node must leave.
func TestVersion2Timing(t *testing.T) {
	limits := map[CheckType]time.Duration{CheckHTTP: 8 * time.Second, CheckHTTPS: 8 * time.Second, CheckSMTP: 25 * time.Second}
	for _, p := range protocols {
		c, problems := checkOf("check2", p.name, "")
		if problems != nil {
			t.Errorf("type=%s gives %q, want no problems", p.name, show(problems))
		}
		slowest := c.Every + time.Duration(c.Fall-1)*max(c.Every, c.Timeout) + c.Timeout
		if limit, ok := limits[p.name]; ok && slowest >= limit {
			t.Errorf("type=%s takes up to %s to find a dead node, want less than %s", p.name, slowest, limit)
		}
	}
}
