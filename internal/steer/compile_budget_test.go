package steer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/internal/steer"
)

// numbered repeats a text with # replaced by 0 to n-1.
func numbered(n int, text string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return b.String()
}

// Regression test: small zones could produce millions of targets or take minutes to compile.
func TestZoneBudget(t *testing.T) {
	const failover = "zzzz A 192.0.2.1\nzzzz._steer TXT \"v=steer2;policy=failover;order=192.0.2.1;check=none\"\n"
	names := numbered(20, "n# A 10.0.0.#\nn# MX 1 big\nn#._steer CNAME big._steer\n") + "big MX 1 big\nbig A 10.1.0.1\n"
	for name, text := range map[string]string{
		"targets":  numbered(20, "c#._check TXT \"v=check2;type=tcp;port=1#\"\n") + `big._steer TXT "v=steer2;check=` + numbered(19, "c#,") + `c19"`,
		"hosts":    pool("big", 100) + `big._steer TXT "v=steer2;type=MX;check=none"`,
		"text":     `big._steer TXT "v=steer2; check=none"` + numbered(100, ` "        "`),
		"problems": `big._steer TXT "v=steer2;check=none` + numbered(16, ";x#=1") + `"`,
	} {
		z := zoneOf(t, top+failover+names+text+"\n")
		if p, _ := steer.Compile(z, steer.Options{Lenient: true}); len(p.Rules()) != 22 || p.Charge() == 0 {
			t.Errorf("%s: %d rules and a charge of %d within the budget", name, len(p.Rules()), p.Charge())
		}
		p, problems := steer.Compile(z, steer.Options{Lenient: true, Charged: steer.SharedBudget})
		if len(p.Rules()) > 12 || len(p.Targets) > 32 || p.Charge() != 0 || problems[0].Rule != steer.RuleTooMany {
			t.Errorf("%s: %d rules, %d targets, charge %d: %v", name, len(p.Rules()), len(p.Targets), p.Charge(), problems)
		}
		x := &cluster{z, p, steer.NewChooser(), *p.AllUp()}
		if _, stage := x.answered(t, "zzzz"); stage != steer.Blocked {
			t.Errorf("%s: a failover beyond the budget is answered: %s", name, stage)
		}
	}
}

// A zone's own size limits its steering, whatever other zones use.
func TestBudgetFollowsSize(t *testing.T) {
	text := top + `ns1._steer TXT "v=steer2; check=none"` + numbered(200, ` "`+strings.Repeat(" ", 250)+`"`) + "\n"
	p, problems := steer.Compile(zoneOf(t, text+numbered(250, "n# A 10.0.0.1\nn#._steer CNAME ns1._steer\n")), steer.Options{})
	if p != nil || len(problems) != 1 || problems[0].Rule != steer.RuleTooMany || problems[0].Warning {
		t.Errorf("want one error, got %v", problems)
	}
}

// Regression test: each invalid policy of a name was compared with all the others.
func TestManyPoliciesOfOneName(t *testing.T) {
	tried := 0
	z := zoneOf(t, top+numbered(100, "ns1._steer TXT \"v=steer2;ttl=x#;check=none\"\n"))
	steer.Compile(z, steer.Options{Lenient: true, Last: func([]byte) []steer.FallbackPolicy { tried++; return nil }})
	if tried != 8 {
		t.Errorf("%d policies were tried, want 8", tried)
	}
}

// The MX targets of the previous version are not expanded without limit.
func TestArrivalsAreBounded(t *testing.T) {
	before := top + pool("big", 250)
	for i := range 6 {
		before += numbered(70, fmt.Sprintf("n%d MX # big\n", i))
	}
	c := serve(t, top+"c._check TXT \"v=check2;type=tcp;port=1\"\n"+numbered(6, "n# MX 1 n#\nn# A 192.0.2.1#\nn#._steer TXT \"v=steer2;type=MX;check=c\"\n"), nil)
	if got := c.program.Arrivals(zoneOf(t, before), &steer.Inputs{}); got[0] != steer.Served || !slices.Contains(got, steer.New) {
		t.Errorf("Arrivals = %v, want Served first, and some New", got)
	}
}
