package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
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
		{"--strict " + good, exitOK, "5 records: ok"},
		{broken, exitFailure, "192.0.2.256"},
		{withZone + " " + broken + " " + good, exitFailure, "192.0.2.256"},
		{invalid, exitConfig, "zoens"},
		{withZone, exitOK, "5 records: ok"},
		{good + "/geodns.yaml", exitOK, "5 records: ok"},
		{broken + "/geodns.yaml", exitFailure, "192.0.2.256"},
		{withZone + "/geodns.yaml", exitConfig, "zoens"},
		{good + "/absent.yaml", exitFailure, "no such file"},
		{zoneFiles(t, map[string]string{"db.yaml": checkedTop}) + "/db.yaml", exitOK, "5 records: ok"},
		{t.TempDir(), exitOK, "no zone files"},
	} {
		var out bytes.Buffer
		if code := run(strings.Fields("check "+c.args), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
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
		var out bytes.Buffer
		cmd := newCheck()
		_ = cmd.Flag("config").Value.Set(c.defaultPath) // the flag still counts as not given
		cmd.SilenceUsage = true
		cmd.SetArgs(strings.Fields(c.args))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		if err := cmd.Execute(); !strings.Contains(out.String(), c.want) {
			t.Errorf("with the default %s, check %s returns %v and prints %q, want %q", c.defaultPath, c.args, err, &out, c.want)
		}
	}
}

func TestBareDiffComparesLastCommitWithFiles(t *testing.T) {
	_, git := guardedRepository(t)
	reviewed(t, "diff", exitUsage, "git finds no commit here")
	git("add .")
	git("commit -qm first")
	reviewed(t, "diff", exitOK, "^No differences")
	git("rm -q zones/more/b.example.zone")
	reviewed(t, "diff", exitFailure, "b.example")
}

func TestBareDiffNeedsNoSecrets(t *testing.T) {
	_, git := guardedRepository(t)
	const settings = "zones: zones\nkeys: [{file: absent.key}]\n"
	if err := os.WriteFile("geodns.yaml", []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	git("add .")
	git("commit -qm first")
	reviewed(t, "diff", exitOK, "^No differences")
}

func TestOtherYAMLAmongZonesIsNoConfiguration(t *testing.T) {
	t.Chdir(zoneFiles(t, map[string]string{"ci.yml": "jobs: []\n", "a.example.zone": checkedTop}))
	reviewed(t, "check a.example.zone ci.yml", exitFailure, "zone a.example.")
}
