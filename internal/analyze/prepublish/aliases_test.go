package prepublish

import (
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
)

func TestEditLeavesAliasWithoutTarget(t *testing.T) {
	const (
		www  = "www A 192.0.2.1\n"
		good = www + "@ ALIAS www"
		typo = www + "@ ALIAS wwww"
	)
	for _, tt := range []struct {
		name, from, to, grant string
		others                tree
		file, pull            outcome
	}{
		{name: "a typo", from: good, to: typo, file: refused, pull: refused},
		{name: "a second target", from: good, to: good + "\n@ ALIAS spare", file: refused, pull: refused},
		{name: "a renamed target", from: good, to: "web A 192.0.2.1\n@ ALIAS www", file: refused, pull: refused},
		{name: "behind a CNAME", from: www + "a CNAME www\n@ ALIAS a", to: "a CNAME www\n@ ALIAS a", file: refused, pull: refused},
		{name: "both are renamed", from: good, to: "web A 192.0.2.1\n@ ALIAS web", file: accepted, pull: accepted},
		{name: "an old typo", from: typo, to: "wwww TXT a\n" + typo, file: accepted, pull: accepted},
		{name: "a wildcard", from: good, to: typo + "\n* A 192.0.2.2", file: accepted, pull: accepted},
		{name: "an outside host", from: good, to: www + "@ ALIAS cdn.invalid.", file: accepted, pull: accepted},
		{name: "a zone with ACME", from: good, to: typo, grant: "types: [TXT]", file: refused, pull: refused},
		{name: "a machine will register", from: good, to: typo, grant: "names: [wwww]", file: accepted, pull: accepted},
		{
			name: "an undelegated child zone", from: good, to: www + "@ ALIAS www.sub", file: accepted, pull: accepted,
			others: tree{"sub.example.zone": "$TTL 60\n@ SOA ns1.example. h 1 2 3 4 5\n@ NS ns1.example.\n" + www},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.others == nil {
				tt.others = tree{}
			}
			e := acrossEdit(t, tt.others, tt.from, tt.to)
			if tt.grant != "" {
				e.settings = "keys: [{name: k, algorithm: hmac-sha256, secret: c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI=}]\n" +
					"zone: {example: {updates: [{key: k, " + tt.grant + "}]}}\n"
			}
			for _, signed := range []bool{false, true} {
				if got := e.byFile(signed); got != tt.file {
					t.Errorf("with signed %t: the file is %s, want %s", signed, got, tt.file)
				}
			}
			if got := e.byPull(); got != tt.pull {
				t.Errorf("the commit is %s, want %s", got, tt.pull)
			}
		})
	}
}

func TestMissingAliasTargetRefusesNothingElse(t *testing.T) {
	e := acrossEdit(t, tree{}, "", "@ ALIAS www")
	if got := e.byCheck(); got != warned {
		t.Errorf("geodns check: got %s, want %s", got, warned)
	}
	if got := e.byUpdate(false); got != accepted {
		t.Errorf("an update that adds the ALIAS before its target is %s, want %s", got, accepted)
	}
	r := e.start(false)
	r.gate = publish.SameTests
	tree{"new.zone": brandHead + "@ ALIAS www\n"}.write(t, r.Settings.Start.Zones)
	if results, err := r.Dir.Scan(zonedir.ScanOptions{}); err != nil || len(results) != 1 || results[0].Zone == nil {
		t.Errorf("a new zone in a commit: got %+v and the error %v, want it accepted", results, err)
	}
	e.level = "warn"
	if file, pull := e.byFile(false), e.byPull(); file != warned || pull != warned {
		t.Errorf("with warn: the file is %s and the commit %s, want both %s", file, pull, warned)
	}
}
