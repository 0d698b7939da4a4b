package migrate_test

import (
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/rogpeppe/go-internal/txtar"
	"golang.org/x/text/encoding"
	textunicode "golang.org/x/text/encoding/unicode"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/offline"
	"geodns/internal/tools/migrate"
	"geodns/internal/tools/migrate/bind"
	"geodns/internal/tools/migrate/gdnsd"
	"geodns/tests/harness/suite"
)

const soa = "$TTL 300\n@ SOA ns1 hostmaster 1 2H 30M 2W 300\n@ NS ns1\nns1 A 192.0.2.53\n"

var soaLine = regexp.MustCompile(`(?m)^SOA\n`)

// read imports a source with the given files: BIND's if one is named.conf, else gdnsd's. The line "SOA"
// stands for the start of a zone.
func read(t testing.TB, files map[string]string) (*migrate.Import, error) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "a", "b", "c", "source")
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(soaLine.ReplaceAllLiteralString(text, soa)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if _, ok := files["named.conf"]; ok {
		im := migrate.New("bind", filepath.Join(dir, "named.conf"))
		return im, bind.Read(im)
	}
	im := migrate.New("gdnsd", dir)
	return im, gdnsd.Read(im)
}

// cases returns the files of each folder in testdata/cases.txtar.
func cases(t testing.TB) map[string]map[string]string {
	archive, err := txtar.ParseFile("testdata/cases.txtar")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]map[string]string{}
	for _, f := range archive.Files {
		name, file, _ := strings.Cut(f.Name, "/")
		if all[name] == nil {
			all[name] = map[string]string{}
		}
		all[name][file] = string(f.Data)
	}
	return all
}

func TestCases(t *testing.T) {
	for name, files := range cases(t) {
		t.Run(name, func(t *testing.T) {
			im, err := read(t, files)
			got := map[string]string{"error": fmt.Sprint(err)}
			if err == nil {
				got = im.Render()
			}
			for key, differences := range map[string]bool{"differs": true, "note": false} {
				for _, f := range im.Findings(differences) {
					got[key] += f.String() + "\n"
				}
			}
			if n := strings.Count("\n"+files["want"], "\ndiffers: "); err == nil && n != len(im.Findings(true)) {
				t.Errorf("want %d differences, got:\n%s", n, got["differs"])
			}
			for line := range strings.Lines(files["want"]) {
				line, absent := strings.CutPrefix(strings.TrimSpace(line), "! ")
				key, text, _ := strings.Cut(line, ": ")
				if strings.Contains(strings.Join(strings.Fields(strings.ReplaceAll(got[key], "\"\n    \"", "")), " "), text) == absent {
					t.Errorf("%s: contains %q = %v, want the opposite, in:\n%s%s", key, text, absent, got[key], got["error"])
				}
			}
		})
	}
}

func TestLimits(t *testing.T) {
	suite.Slow(t)
	var doubling, resources strings.Builder
	for i := range 60 {
		fmt.Fprintf(&doubling, "acl a%d { a%d; a%[2]d; };\n", i, i+1)
		if i < 30 {
			fmt.Fprintf(&resources, "r%d => { datacenters => [a, b], dcmap => { a => %%metafo!r%d, b => %%metafo!r%[2]d } }\n", i, i+1)
		}
	}
	const zone = `zone example.org { type master; file "db"; allow-transfer { a0; }; };`
	for _, c := range []struct {
		want  string
		files map[string]string
	}{
		{"nested more than 64 deep", map[string]string{"config": "a => " + strings.Repeat("[", 1e6)}},
		{"nested more than 64 deep", map[string]string{"named.conf": strings.Repeat("{", 1e6)}},
		{"includes itself", map[string]string{"config": "$include{config}"}},
		{"includes itself", map[string]string{"named.conf": `include "named.conf";`}},
		{"contains itself", map[string]string{"named.conf": "acl a0 { a0; a0; };" + zone, "db": soa}},
		{"refers to itself", map[string]string{"config": "plugins => { metafo => { resources => { r => { datacenters => [a, b], dcmap => { a => %metafo!r, b => %metafo!r } } } } }", "zones/example.org": soa + "www DYNA metafo!r\n"}},
		{"more than 2097152 values", map[string]string{"named.conf": strings.Repeat(";", 5<<20)}},
		{"<nil>", map[string]string{"named.conf": doubling.String() + "acl a60 { 192.0.2.1; };" + zone, "db": soa}},
		{"<nil>", map[string]string{"config": "plugins => { metafo => { resources => { " + resources.String() + " r30 => { datacenters => a, dcmap => { a => 192.0.2.1 } } } } }", "zones/example.org": soa + "www DYNA metafo!r0\n"}},
	} {
		if _, err := read(t, c.files); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
	im, _ := read(t, map[string]string{"zones/example.org": soa})
	big := filepath.Join(im.Source.Dir, "zones", "example.org")
	if err := os.Truncate(big, 257<<20); err != nil {
		t.Fatal(err)
	}
	if err := gdnsd.Read(migrate.New("gdnsd", im.Source.Dir)); !strings.Contains(fmt.Sprint(err), "too large") {
		t.Errorf("importing a file of 257 MiB gave %v, want: too large", err)
	}
}

func list(t *testing.T, dir string) (names string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error { names += path + " "; return err })
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestWrite(t *testing.T) {
	files := map[string]string{"zones/example.org": soa + "@ MX 10 nowhere\n", "zones/example.net": soa + "ns1 CNAME www\n"}
	for _, out := range []string{filepath.Join(t.TempDir(), "missing", "out"), t.TempDir()} {
		im, err := read(t, files)
		if err != nil {
			t.Fatal(err)
		}
		source := list(t, im.Source.Dir)
		if _, err := im.Write(filepath.Join(im.Source.Dir, "zones", "new")); !strings.Contains(fmt.Sprint(err), "inside the source") {
			t.Errorf("writing into the source gave %v, want: inside the source", err)
		}
		if _, err := im.Write(out); err != nil {
			t.Fatal(err)
		}
		if _, err := im.Write(out); !strings.Contains(fmt.Sprint(err), "not empty") {
			t.Errorf("writing twice gave %v, want: not empty", err)
		}
		if got := list(t, out); got != ". .gitignore geodns.yaml report.txt zones zones/example.net.zone zones/example.org.zone " || list(t, im.Source.Dir) != source {
			t.Errorf("the import wrote %s, want the configuration, the report and two zones, and the source unchanged", got)
		}
		// Only the zone that would not be served is a difference.
		differences, notes := fmt.Sprint(im.Findings(true)), fmt.Sprint(im.Findings(false))
		if !strings.Contains(differences, filepath.Join(out, "zones", "example.net.zone:")) || strings.Contains(differences, "nowhere") || !strings.Contains(notes, "nowhere") {
			t.Errorf("the report has the differences %s and the notes %s; want example.net.zone as a difference, and the host nowhere as a note", differences, notes)
		}
	}
}

func TestZoneNamedLikeBackup(t *testing.T) {
	im, err := read(t, map[string]string{"zones/site1.backup": soa})
	out := t.TempDir()
	if _, other := im.Write(out); err != nil || other != nil {
		t.Fatalf("the import failed: reading: %v; writing: %v", err, other)
	}
	if report, err := offline.Check(filepath.Join(out, migrate.ConfigFile), nil, check.Options{}); err != nil || len(report.Zones) != 1 {
		t.Errorf("checking the output gave %v and %+v, want one zone", err, report)
	}
}

func TestFailedWriteLeavesNothing(t *testing.T) {
	im, err := read(t, map[string]string{"zones/example.org": soa, "geoip/db.mmdb": ""})
	database, parent := filepath.Join(im.Source.Dir, "geoip", "db.mmdb"), t.TempDir()
	if im.Database(database, migrate.Pos{}); err != nil || os.Remove(database) != nil {
		t.Fatal(err)
	}
	if _, err := im.Write(filepath.Join(parent, "out")); err == nil || list(t, parent) != ". " {
		t.Errorf("Write returned %v and left %s, want an error and no files", err, list(t, parent))
	}
}

// outside matches text that could name a file outside the source.
var outside = regexp.MustCompile(`(^|[^\w/])/+[^\s/*]|/\*\S|\.\.|\\04[67]|\\[./]`)

func fuzz(f *testing.F, config, zone string) {
	for _, files := range cases(f) {
		if text, ok := files[config]; ok {
			f.Add(text, files[zone])
		}
	}
	f.Fuzz(func(t *testing.T, configText, zoneText string) {
		if outside.MatchString(configText) || outside.MatchString(zoneText) {
			return
		}
		im, err := read(t, map[string]string{config: configText, zone: zoneText, "other": soa + "www A 192.0.2.2\n"})
		printed := fmt.Sprint(err)
		if err == nil {
			for name := range im.Render() {
				if printed += name; !filepath.IsLocal(name) {
					t.Errorf("the import wrote %q, want a path inside the output directory", name)
				}
			}
		}
		if printed += im.Format(math.MaxInt); strings.ContainsFunc(printed, func(c rune) bool { return c != '\n' && unicode.IsControl(c) }) {
			t.Errorf("the import printed %q, want no control characters", printed)
		}
	})
}

func FuzzGdnsd(f *testing.F) { fuzz(f, "config", "zones/example.org") }
func FuzzBIND(f *testing.F)  { fuzz(f, "named.conf", "db") }

func TestZoneTwice(t *testing.T) {
	im, err := read(t, map[string]string{"zones/example.org": soa})
	im.Add(&migrate.Zone{Apex: []byte("\x07example\x03org\x00")})
	if files := im.Render(); err != nil || len(files) != 3 || len(im.Findings(true)) != 1 {
		t.Errorf("adding a zone twice gave error %v, files %v, differences %v; want 3 files and 1 difference", err, files, im.Findings(true))
	}
}

// The time for each zone does not grow with the number of zones in a view.
func BenchmarkManyZones(b *testing.B) {
	for _, n := range []int{1_000, 16_000} {
		var conf strings.Builder
		for i := range n {
			fmt.Fprintf(&conf, "zone z%d.example { type secondary; primaries { 192.0.2.1; }; };\n", i)
		}
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				if _, err := read(b, map[string]string{"named.conf": "view all {" + conf.String() + "};"}); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/zone")
		})
	}
}

func TestReportSaysEachThingOnce(t *testing.T) {
	var r migrate.Report
	for line := 1; line <= 81; line++ {
		r.Differs(migrate.Pos{File: "config", Line: line}, "the same")
	}
	short, full := r.Format(2), r.Format(math.MaxInt)
	if !strings.Contains(short, "config:1: the same (81 times; also at line 2, line 3") || strings.Contains(short, "line 81") ||
		strings.Count(full, "the same") != 1 || !strings.Contains(full, "line 81") {
		t.Errorf("the short and full reports are\n%s%swant the text once, and line 81 only in the full one", short, full)
	}
}

// Files that PowerShell saved, and that were then concatenated, give the same result as clean ones.
func TestPowerShellFiles(t *testing.T) {
	save := func(e encoding.Encoding, parts ...string) (all string) {
		for _, text := range parts {
			saved, _ := e.NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
			all += saved
		}
		return all
	}
	const options, zone, more = "options { recursion no; };", "zone example.org { type master; file \"db\"; };\n", "www A 192.0.2.1\n"
	clean, _ := read(t, map[string]string{"named.conf": options + zone, "db": soa + more})
	want, utf16 := clean.Render(), textunicode.UTF16(textunicode.LittleEndian, textunicode.UseBOM)
	for _, e := range []encoding.Encoding{textunicode.UTF8BOM, utf16, textunicode.UTF16(textunicode.BigEndian, textunicode.UseBOM)} {
		im, err := read(t, map[string]string{"named.conf": save(e, options, zone), "db": save(e, soa, more)})
		if err != nil || !maps.Equal(im.Render(), want) {
			t.Errorf("importing files in %v gave error %v and differences %v, want the same output as for UTF-8", e, err, im.Findings(true))
		}
	}
	if _, err := read(t, map[string]string{"named.conf": options + save(utf16, zone)}); !strings.Contains(fmt.Sprint(err), "mixes UTF-16") {
		t.Errorf("importing mixed encodings gave %v, want: mixes UTF-16", err)
	}
}
