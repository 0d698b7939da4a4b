package member

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/config"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
)

func zoneWith(t *testing.T, serial, records string) *zone.Zone {
	t.Helper()
	b := zone.NewBuilder()
	text := "$ORIGIN a.\n$TTL 60\n@ SOA ns h " + serial + " 60 60 600 60\n@ NS ns.b.\n" + records + "\n"
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(f zonefile.Finding) { t.Errorf("the test zone has a finding: %v", f) })
	z, problems := b.Finish()
	if err != nil || z == nil {
		t.Fatalf("the test zone does not load: %v, %v", err, problems)
	}
	return z
}

func TestClaimIsServed(t *testing.T) {
	names := []string{"a.", "added.a.", "deleted.a."}
	c := claim{Names: names, Records: recordsDigest(zoneWith(t, "1", "added A 192.0.2.1\nadded A 192.0.2.2"), names)}
	for records, want := range map[string]bool{
		"added A 192.0.2.2\nadded A 192.0.2.1\nother A 192.0.2.3": true,
		"added A 192.0.2.1":                                         false,
		"added 5 A 192.0.2.1\nadded 5 A 192.0.2.2":                  false,
		"added A 192.0.2.1\nadded A 192.0.2.2\ndeleted A 192.0.2.3": false,
	} {
		if got := c.isServed(zoneWith(t, "7", records)); got != want {
			t.Errorf("isServed of a zone with %q = %v, want %v", records, got, want)
		}
	}
	whole := claim{Whole: true, Records: recordsDigest(zoneWith(t, "1", ""), []string{"a."})}
	for records, want := range map[string]bool{"": true, "deleted A 192.0.2.3": false} {
		if got := whole.isServed(zoneWith(t, "7", records)); got != want {
			t.Errorf("for a whole zone, isServed of one with %q = %v, want %v", records, got, want)
		}
	}
	if (claim{Records: recordsDigest(nil, nil)}).isServed(zoneWith(t, "1", "")) {
		t.Error("a claim with too many names to list is served, want that it is not")
	}
}

func TestOpenCauses(t *testing.T) {
	cfg := config.Default()
	current, err := settings.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Fleet.Self = "ns1"
	ex := &exports{Settings: current}
	all := []cause{byUpdate, byCommit, byEdit, byCommand}
	for _, tt := range []struct {
		maker string
		file  fileState
		want  []cause
	}{
		{"ns1", fileState{}, all},
		{"ns1", fileState{loaded: 2}, all},
		{"ns1", fileState{loaded: 2, inForce: true}, []cause{byUpdate, byEdit, byCommand}},
		{"ns2", fileState{loaded: 2, inForce: true}, all}, // neither this server nor the primary has pulled
		{"ns2", fileState{loaded: 3, inForce: true}, []cause{byUpdate, byEdit, byCommand}},
		{"ns2", fileState{loaded: 1}, []cause{byUpdate, byCommand}},
	} {
		c := claim{Role: lineage.Role{Term: 1, Primary: tt.maker}, File: 1, Against: 2, Causes: all}
		if got := ex.openCauses(c, tt.file); !slices.Equal(got, tt.want) {
			t.Errorf("openCauses of a version from %s with %+v = %q, want %q", tt.maker, tt.file, got, tt.want)
		}
	}
}

// The texts are what releases have stored, so they never change.
func TestStoredClaims(t *testing.T) {
	const heading, rest = "; the primary lacks changes to: x.a.\n", "; a. serial 2, exported by geodns\n$ORIGIN a.\n"
	const format2 = `; for geodns: {"format":2,"zone":"a.","version":3,"role":{"term":4,"primary":"ns1"},` +
		`"file":5,"against":0,"causes":["update","commit"],"records":6,"names":["x.a."]}` + "\n"
	want := claim{
		Format: 2, Zone: "a.", Version: 3, Role: lineage.Role{Term: 4, Primary: "ns1"}, File: 5,
		Causes: []cause{byUpdate, byCommit}, Records: 6, Names: []string{"x.a."},
	}
	if got := want.line(); got != format2 {
		t.Errorf("line() = %s, want %s", got, format2)
	}
	for second, understood := range map[string]bool{"": false, format2: true, `; for geodns: {"format":3}` + "\n": false} {
		path := filepath.Join(t.TempDir(), "a.zone")
		if err := os.WriteFile(path, []byte(heading+second+rest), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, ok := readClaim(path); ok != understood || (ok && got.line() != format2) {
			t.Errorf("readClaim with the second line %q = %+v, %v; want %v", second, got, ok, understood)
		}
		if names, origin := namesIn(path), originOf(path); names != "x.a." || origin != "a." {
			t.Errorf("with the second line %q: got the names %q in %q, want x.a. in a.", second, names, origin)
		}
	}
}
