package review

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

func TestCheckReadsConfigurationOfClone(t *testing.T) {
	makeClone := func(zone string) string {
		zones := zoneFiles(t, map[string]string{"example.org.zone": zone})
		const secret = "notifications: {receivers: [{name: chat, url-file: absent.secret}]}\n"
		return zoneFiles(t, map[string]string{"geodns.yaml": secret + "zones: " + zones + "\n"})
	}
	good := makeClone(checkedTop)
	broken := makeClone(checkedTop + "mx1 A 192.0.2.256\n")
	invalid := zoneFiles(t, map[string]string{"geodns.yaml": "zoens: .\n"})
	withZone := zoneFiles(t, map[string]string{"geodns.yaml": "zoens: .\n", "example.org.zone": checkedTop})
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--strict " + good, cli.ExitOK, "5 records: ok"},
		{broken, cli.ExitFailure, "192.0.2.256"},
		{withZone + " " + broken + " " + good, cli.ExitFailure, "192.0.2.256"},
		{invalid, cli.ExitConfig, "zoens"},
		{withZone, cli.ExitOK, "5 records: ok"},
		{good + "/geodns.yaml", cli.ExitOK, "5 records: ok"},
		{broken + "/geodns.yaml", cli.ExitFailure, "192.0.2.256"},
		{withZone + "/geodns.yaml", cli.ExitConfig, "zoens"},
		{good + "/absent.yaml", cli.ExitFailure, "no such file"},
		{zoneFiles(t, map[string]string{"db.yaml": checkedTop}) + "/db.yaml", cli.ExitOK, "5 records: ok"},
		{t.TempDir(), cli.ExitOK, "no zone files"},
	} {
		var out bytes.Buffer
		if code := geodns(strings.Fields("check "+c.args), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("check %s exits with %d and prints %q, want %d and %q", c.args, code, &out, c.code, c.want)
		}
	}
}

func TestBareCheckPrefersInstalledConfiguration(t *testing.T) {
	installed := zoneFiles(t, map[string]string{"geodns.yaml": "zones: .\n", "installed.example.zone": checkedTop})
	t.Chdir(zoneFiles(t, map[string]string{"geodns.yaml": "zones: .\n", "clone.example.zone": checkedTop}))
	for _, c := range []struct{ defaultPath, args, want string }{
		{installed + "/geodns.yaml", "", "zone installed.example."},
		{installed + "/geodns.yaml", "", "for this directory, run geodns check geodns.yaml"},
		{installed + "/absent.yaml", "", "zone clone.example."},
		{installed + "/absent.yaml", "--etcd", "absent.yaml"},
		{installed + "/absent.yaml", "--config other.yaml", "other.yaml"},
	} {
		if out, err := checkWithDefault(c.defaultPath, c.args); !strings.Contains(out, c.want) {
			t.Errorf("with the default %s, check %s returns %v and prints %q, want %q", c.defaultPath, c.args, err, out, c.want)
		}
	}
}

// checkWithDefault runs geodns check as if the installed configuration were at defaultPath.
func checkWithDefault(defaultPath, args string) (string, error) {
	var out bytes.Buffer
	cmd := NewCheck()
	_ = cmd.Flag("config").Value.Set(defaultPath) // the flag still counts as not given
	cmd.SilenceUsage = true
	cmd.SetArgs(append([]string{}, strings.Fields(args)...))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	err := cmd.Execute()
	return out.String(), err
}

// Regression: the package's empty configuration passed in place of a clone, and a clone was found only from its top.
func TestBareCheckFindsClone(t *testing.T) {
	install := func(settings string) string {
		return zoneFiles(t, map[string]string{"geodns.yaml": settings}) + "/geodns.yaml"
	}
	empty := install("zones: .\n")
	secondary := install("zones: .\nsecondary: [{zone: example.net, primaries: [192.0.2.1]}]\n")
	used := zoneFiles(t, map[string]string{"geodns.yaml": "zones: .\n", "installed.example.zone": checkedTop}) + "/geodns.yaml"
	top := clitest.ReviewDir(t, "geodns.yaml", "zones: above\n", "loose/notes", "", "bare/.git/HEAD", "",
		"clone/.git/HEAD", "", "clone/geodns.yaml", "zones: zones\n", "clone/docs/old/notes", "",
		"clone/zones/example.org.zone", checkedTop+"mx A 192.0.2.256\n")
	if err := os.Symlink("clone/zones", top+"/link"); err != nil {
		t.Fatal(err)
	}
	const mistake, noZones = "192.0.2.256", "no zone files"
	for _, c := range []struct{ dir, defaultPath, args, want string }{
		{"clone", empty, "", mistake},
		{"clone", empty, "-q", mistake},
		{"clone", empty, "-o json", mistake},
		{"clone/zones", empty, "", mistake},
		{"clone/zones", "absent.yaml", "", mistake},
		{"clone/docs/old", empty, "", mistake},
		{"link", empty, "", mistake},
		{"clone/zones", used, "", "zone installed.example."},
		{"clone/zones", used, "", "run geodns check ../geodns.yaml"},
		{"clone", secondary, "", "for this directory, run geodns check geodns.yaml"},
		{"clone", install("zoens: .\n"), "", "zoens"},
		{"clone", empty, "--config " + empty, noZones},
		{"bare", empty, "", noZones},
		{"loose", empty, "", noZones},
	} {
		t.Chdir(filepath.Join(top, c.dir))
		if out, err := checkWithDefault(c.defaultPath, c.args); !strings.Contains(out, c.want) {
			t.Errorf("in %s, with the default %s, check %s returns %v and prints %q, want %q", c.dir, c.defaultPath, c.args, err, out, c.want)
		}
	}
}

// Regression: in zones/, diff read no configuration, and so foretold no hold.
func TestBareDiffFindsClone(t *testing.T) {
	top, git := guardedRepository(t)
	for file, text := range map[string]string{
		"geodns.yaml": "zones: zones\nzone-files: detect\nrisky-changes: strict\n", "zones/c.example.zone": harness.ZoneText(1, 3),
		"zones/f.example.zone": harness.ZoneText(1, 3) + "$INCLUDE inc/hosts.zone\n", "zones/inc/hosts.zone": "included A 192.0.2.1\n",
		"docs/notes": "", "drafts/d.example.zone": harness.ZoneText(1, 3), "drafts/e.example.zone": harness.ZoneText(1, 3),
	} {
		if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	git("add .")
	git("commit -qm first")
	git("rm -q zones/c.example.zone drafts/e.example.zone")
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(top+"/zones", link); err != nil {
		t.Fatal(err)
	}
	want := geodns.Expect(t, "diff", cli.ExitFailure, "c.example", "will hold 1 change")
	for _, dir := range []string{top + "/zones", top + "/zones/more", top + "/zones/inc", top + "/docs", link} {
		t.Chdir(dir)
		if got := geodns.Expect(t, "diff", cli.ExitFailure); got != want {
			t.Errorf("in %s, diff prints:\n%s\nwant, as at the top:\n%s", dir, got, want)
		}
	}
	t.Chdir(top + "/drafts") // the configuration does not read these zones
	geodns.Expect(t, "diff", cli.ExitFailure, `\be\.example`)
}

// Regression: whatever kept git from working was reported as a missing commit.
func TestBareDiffShowsErrorOfGit(t *testing.T) {
	guardedRepository(t)
	if err := os.WriteFile(".git/config", []byte("[broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	geodns.Expect(t, "diff", cli.ExitUsage, `git: .*\.git/config`)
	t.Setenv("PATH", t.TempDir())
	geodns.Expect(t, "diff", cli.ExitUsage, "executable file not found")
}

func TestBareDiffComparesLastCommitWithFiles(t *testing.T) {
	_, git := guardedRepository(t)
	geodns.Expect(t, "diff", cli.ExitUsage, "cannot read the last commit")
	git("add .")
	git("commit -qm first")
	geodns.Expect(t, "diff", cli.ExitOK, "^No differences")
	git("rm -q zones/more/b.example.zone")
	geodns.Expect(t, "diff", cli.ExitFailure, "b.example")
}

func TestBareDiffNeedsNoSecrets(t *testing.T) {
	_, git := guardedRepository(t)
	const settings = "zones: zones\nkeys: [{file: absent.key}]\n"
	if err := os.WriteFile("geodns.yaml", []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	git("add .")
	git("commit -qm first")
	geodns.Expect(t, "diff", cli.ExitOK, "^No differences")
}

func TestOtherYAMLAmongZonesIsNoConfiguration(t *testing.T) {
	t.Chdir(zoneFiles(t, map[string]string{"ci.yml": "jobs: []\n", "a.example.zone": checkedTop}))
	geodns.Expect(t, "check a.example.zone ci.yml", cli.ExitFailure, "zone a.example.")
}
