package zonedir

import (
	"os"
	"path/filepath"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// Regression: a file with a typo was read again at each new version of its with= zone.
func TestNeedsOnlyWhatCanCure(t *testing.T) {
	const head = "$TTL 60\n@ SOA a b 1 1 1 1 1\n@ NS a\nwww A 192.0.2.1\n"
	for tags, want := range map[string]int{"with=infra.; check=web": 1, "with=none.; check=none": 1, "with=infra.; ttl=bogus; check=none": 0, "check=web": 0} {
		dir := t.TempDir()
		for name, text := range map[string]string{"a.zone": head + `www._steer TXT "v=steer2; ` + tags + "\"\n", "infra.zone": head} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		d, p := New(dir), publish.New(conditions.New(snapshot.NewCurrent(), conditions.Options{}), publish.Options{})
		d.Accept = func(list []*Result, rest publish.Rest) { Check(p, list, rest) }
		results, err := d.Scan(ScanOptions{})
		if err != nil || len(results) != 2 || results[0].Zone != nil || len(results[0].Needs) != want {
			t.Errorf("%s: %+v, %v; want a refusal that needs %d zones", tags, results, err, want)
		}
	}
}
