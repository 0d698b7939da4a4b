package prepublish

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"geodns/internal/analyze/review"
	"geodns/tests/harness/suite"
)

// A part of a zone has one of several forms, of which "" leaves it out. All combinations parse.
type part []string

func exampleParts() []part {
	const (
		failover = `app._steer TXT "v=steer2; check=none; policy=failover; order=`
		pool     = `cdn._steer TXT "v=steer2; check=none; policy=failover; pool=one,two; order=`
	)
	return []part{
		{"ns2 A 198.51.100.53", "ns2 A 198.51.100.53", "ns2 A 198.51.100.35", ""},
		{"@ MX 10 mail", "@ MX 10 in.eu.w", "@ MX 10 post.brand.", "@ MX 10 typo.brand.", "@ MX 10 x.sub", ""},
		{"mail A 192.0.2.25", "mail AAAA 2001:db8::25", "mail TXT moved", "mail CNAME lb", ""},
		{"_sip._tcp SRV 0 0 5060 lb", "_sip._tcp SRV 0 0 5060 relay", ""},
		{"relay A 192.0.2.26", "relay A 192.0.2.27", "relay TXT moved", ""},
		{"lb A 192.0.2.80", "lb A 198.51.100.80", "lb CNAME app", "lb CNAME www", ""},
		{"www CNAME lb", "www CNAME app", "www CNAME far.brand.", "www A 192.0.2.81", ""},
		{"*.w A 192.0.2.81", "*.w TXT moved", ""},
		{"note.eu.w TXT hello", "eu.w A 192.0.2.84", "", ""},
		{"sub NS ns1", "sub NS ns.sub", "sub DNAME w", ""},
		{"app A 192.0.2.1", "app A 192.0.2.1\napp A 192.0.2.2", "app A 192.0.2.3"},
		{"app A 198.51.100.1", "app A 198.51.100.1\napp A 198.51.100.2", ""},
		{failover + `fra,nyc"`, failover + `nyc,fra"`, `app._steer TXT "v=steer2; policy=nearest; default=fra; check=none"`, ""},
		{pool + `one,two"`, pool + `two,one"`, ""},
		{"origin A 192.0.2.82", "origin A 198.51.100.82", "origin CNAME lb", ""},
		{"bare ALIAS lb", "bare ALIAS far.brand.", "bare ALIAS cdn.invalid.", "", "", ""},
		{`lent._site TXT "v=site1; net=203.0.113.0/24"`, `lent._site TXT "v=site1; net=203.0.113.0/25"`, ""},
		{hosts(1, 80), "", ""},
	}
}

const fixedRecords = exampleHead + `fra._site TXT "v=site1; net=192.0.2.0/24; at=50,8"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40,-74"
one._node TXT "v=node2; target=origin"
two._node TXT "v=node2; target=lb"
cdn CNAME ns1
`

func brandParts() []part {
	return []part{
		{"@ MX 10 relay.example.", "@ MX 10 out.eu.w.example.", ""},
		{"www CNAME lb.example.", "www CNAME www.example.", "www CNAME cdn.example.", "www ALIAS app.example."},
		{"api._steer TXT \"v=steer2; policy=failover; order=lent; with=example.; check=none\"\napi A 203.0.113.1", "", ""},
		{"post A 192.0.2.28\nfar A 198.51.100.28"},
	}
}

// candidateLines returns random expectations, of which some hold.
func candidateLines(random *rand.Rand, names ...string) (lines []string) {
	for _, name := range names {
		for _, clients := range []string{"world NAME A", "US NAME A", "DE NAME A down=fra"} {
			for _, answer := range []string{"fra", "nyc", "lent", "192.0.2.80", "192.0.2.82", "192.0.2.81", "NXDOMAIN", "NODATA", "cdn.invalid."} {
				if random.IntN(4) == 0 {
					lines = append(lines, strings.Replace(clients, "NAME", name, 1)+" gets "+answer)
				}
			}
		}
	}
	return lines
}

// randomEdit returns a change of one or two parts, or nil if the zones from before it do not load. Those may have
// errors of geodns check, but meet their expectations.
func randomEdit(t *testing.T, random *rand.Rand, database string) *edit {
	choose := func(parts []part) (forms []string) {
		for _, p := range parts {
			forms = append(forms, p[random.IntN(len(p))])
		}
		return forms
	}
	text := func(head string, forms []string) string { return head + strings.Join(forms, "\n") + "\n" }
	parts := exampleParts()
	forms := choose(parts)
	e := &edit{t: t, level: []string{"warn", "strict"}[random.IntN(2)], database: database}
	e.before = tree{
		"example.zone":   text(fixedRecords, forms),
		"example.expect": strings.Join(candidateLines(random, "app", "www", "cdn", "bare", "lb", "eu.w", "in.eu.w", "x.sub"), "\n"),
		"brand.zone":     text(brandHead, choose(brandParts())),
		"brand.expect":   strings.Join(candidateLines(random, "www", "api"), "\n"),
	}
	results := e.test(e.before)
	if results == nil {
		return nil
	}
	e.before["example.expect"] = "world ns1 A gets 192.0.2.53\n"
	e.before["brand.expect"] = ""
	for _, r := range results {
		if r.Status == review.Passed {
			e.before[r.File[strings.LastIndex(r.File, "/")+1:]] += r.Text + "\n"
		}
	}
	for range 1 + random.IntN(2) {
		i := random.IntN(len(parts))
		for old := forms[i]; forms[i] == old; {
			forms[i] = parts[i][random.IntN(len(parts[i]))]
		}
	}
	e.after = e.before.with("example.zone", text(fixedRecords, forms))
	return e
}

// TestOneVerdict submits random changes in every way.
func TestOneVerdict(t *testing.T) {
	suite.Slow(t)
	database := smallDatabase(t)
	seen := map[outcome]int{}
	for seed := range suite.Seeds(t, suite.Count(t, 15, 40)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			var e *edit
			for e == nil {
				e = randomEdit(t, random, database)
			}
			want := e.byFile(false)
			seen[want]++
			if got := e.byFile(true); got != want {
				t.Errorf("the signed file is %s, want %s like the unsigned one", got, want)
			}
			updated := e.byUpdate(false)
			if got := e.byUpdate(true); got != updated {
				t.Errorf("the signed update is %s, want %s like the unsigned one", got, updated)
			}
			losesName := e.losesName()
			spared := (updated == warned && want == refused && e.sparesUpdate()) || (losesName && updated != refused)
			if updated != want && !spared {
				t.Errorf("the update is %s, want %s like the file", updated, want)
			}
			if pulled, fault := e.byPull(), e.addsFault() || (losesName && e.level == "strict"); (pulled == refused) != fault {
				t.Errorf("the commit is %s, but a full comparison finds a new fault: %t", pulled, fault)
			}
			if t.Failed() {
				t.Logf("risky-changes: %s\n-- removed --\n%s\n-- added --\n%s\n-- before --\n%s", e.level, e.before.only(e.after), e.after.only(e.before), e.before)
			}
		})
	}
	t.Logf("outcomes: %v", seen)
}

// loses reports whether the change exceeds the shrink limit.
func (e *edit) loses() bool { return strings.Contains(e.before.only(e.after), "$GENERATE") }

// losesName reports whether a record loses its target. Updates have narrower rules for that, and geodns check has none.
func (e *edit) losesName() bool {
	strict := *e
	strict.level = "strict"
	r := strict.start(false)
	r.loadFiles(e.after)
	return r.lastFile.Risk != nil && r.lastFile.Risk.Faulty && strings.Contains(r.lastFile.Risk.Harm, "without the target")
}

// sparesUpdate reports whether an update may only get a warning although the file is refused.
func (e *edit) sparesUpdate() bool {
	return e.level == "warn" && e.loses() // only a file's loss is refused at every level
}
