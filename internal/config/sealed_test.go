package config

import (
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/base/fleetkey"
	"geodns/internal/base/sealed"
)

// fleetKey returns the key that namedFiles has in a version.
func fleetKey(version int) []byte { return fmt.Appendf(nil, "%032d", version) }

func sealFor(t *testing.T, version int, secret string) string {
	t.Helper()
	file, err := sealed.Seal([]byte(secret), sealed.RecipientsOf([][]byte{fleetKey(version)}))
	if err != nil {
		t.Fatal(err)
	}
	return string(file)
}

// secretSettings maps each setting that names a secret file to its file in namingEveryFile.
// TestSealedKeysOfOthers in package tests covers those without one.
var secretSettings = map[string]string{
	"keys.file": "statement", "keys.secret-file": "tsig", "checks.password-file": "password", "checks.headers-file": "headers",
	"cookies.secret-file": "cookie", "notifications.receivers.url-file": "url",
	"notifications.receivers.secret-file": "token", "notifications.heartbeat-url-file": "heartbeat",
	"tls.key": "", "fleet.etcd.key-file": "", "geo.update.key-file": "",
}

func settingNames(prefix string, s *shape) (names []string) {
	for name, inner := range s.Properties {
		names = append(names, join(prefix, name))
		names = append(names, settingNames(join(prefix, name), inner)...)
	}
	if s.Items != nil {
		names = append(names, settingNames(prefix, s.Items)...)
	}
	if entry, ok := s.Others.(*shape); ok {
		names = append(names, settingNames(prefix, entry)...)
	}
	return names
}

func TestEverySecretSettingIsKnown(t *testing.T) {
	others := strings.Fields(`fleet.key-file
		checks.ca-file checks.file checks.server-key checks.password fleet.etcd.ca-file fleet.etcd.cert-file
		dnstap.file geo.feeds.file limits.zone-file zone.file keys.secret
		catalog.consume.key catalog.consume.primaries.key secondary.key secondary.primaries.key
		transfer.notify.key zone.transfer.notify.key zone.updates.key`)
	want := slices.Concat(others, slices.Collect(maps.Keys(secretSettings)))
	suspect := regexp.MustCompile(`(file|key|secret|password|token|credentials)$`)
	for _, name := range settingNames("", aMapping(schema(Default()))) {
		if suspect.MatchString(name) && !slices.Contains(want, name) {
			t.Errorf("%s may name a secret file; read it with secretFile and add it to secretSettings, or else add it to the others", name)
		}
	}
}

func TestSealedFilesEqualPlainOnes(t *testing.T) {
	running := loadEveryFile(t)
	var tried []string
	for _, f := range namedFiles(t, 1) {
		if !slices.Contains(slices.Collect(maps.Values(secretSettings)), f.name) {
			continue
		}
		tried = append(tried, f.name)
		if err := os.Chmod(f.name, 0o644); err != nil {
			t.Fatal(err)
		}
		next := loadReplaced(t, f.name, sealFor(t, 1, f.text))
		if changed, _ := next.Reconcile(running); changed != nil || next.Warnings.Error() != running.Warnings.Error() {
			t.Errorf("sealing %s changes %q and warns %q, want no difference", f.name, changed, next.Warnings)
		}
	}
	for setting, name := range secretSettings {
		if name != "" && !slices.Contains(tried, name) {
			t.Errorf("namedFiles lacks the file %s of %s", name, setting)
		}
	}
}

func TestSealedFileMessages(t *testing.T) {
	const (
		alone  = "keys: [{name: a., algorithm: hmac-sha256, secret-file: a.age}]\n"
		member = alone + "fleet: {key-file: fleet.key, servers: [" + entry1 + "]}\n"
		absent = "absent"
	)
	line := func(version int) string { return base64.StdEncoding.EncodeToString(fleetKey(version)) + "\n" }
	good, foreign := sealFor(t, 1, secretBase64), sealFor(t, 2, secretBase64)
	lines := strings.SplitAfter(good, "\n")
	shortened := strings.Join(slices.Concat(lines[:len(lines)-3], lines[len(lines)-2:]), "")
	for name, tt := range map[string]struct {
		config, key, file string
		server, clone     string // a part of the error of Load and of LoadWithoutSecrets, or "" for none
	}{
		"second key":     {member, line(2) + line(1), good, "", ""},
		"edited":         {member, line(1), "\ufeff" + strings.ReplaceAll(good, "\n", " \r\n"), "", ""},
		"no key":         {member, absent, good, "cannot be opened without the fleet's key; copy", ""},
		"no fleet":       {alone, absent, good, "fleet.key-file is not set", "fleet.key-file is not set"},
		"foreign":        {member, line(1), foreign, "a.age is sealed for another fleet", "another fleet"},
		"foreign no key": {member, absent, foreign, "without the fleet's key", "a.age is sealed for another fleet"},
		"shortened":      {member, line(1), shortened, "a.age is sealed, but damaged", "damaged"},
		"conflict":       {member, absent, "<<<<<<< HEAD\n" + good, "without the fleet's key", "a.age is sealed, but damaged"},
		"not committed":  {member, absent, absent, "and commit a.age", "and commit a.age"},
		"not copied":     {strings.Replace(member, "a.age", "a", 1), line(1), absent, "file not found; copy the file from another member", ""},
		"sealed key":     {member, sealFor(t, 1, line(1)), good, "must be plain", "must be plain"},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{
				"geodns.yaml": tt.config, "fleet.key": tt.key, "a.age": tt.file, fleetkey.RecipientsFile: fleetkey.Recipients(fleetKey(1)),
			}
			maps.DeleteFunc(files, func(_, text string) bool { return text == absent })
			expect := func(what string, err error, want string) {
				if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("%s gives the error %v, want %q", what, err, want)
				}
			}
			_, err := loadWith(t, files)
			expect("Load", err, tt.server)
			_, err = LoadWithoutSecrets("geodns.yaml")
			expect("LoadWithoutSecrets", err, tt.clone)
		})
	}
}

// geodns geo update only parses the configuration, so it has not read the fleet's key.
func TestSealedLicenceKey(t *testing.T) {
	files := map[string]string{"geodns.yaml": "", "fleet.key": base64.StdEncoding.EncodeToString(fleetKey(1)), "a.age": sealFor(t, 1, "Ab_01\n")}
	if _, err := loadWith(t, files, "a.age"); err != nil {
		t.Fatal(err)
	}
	key, warnings, err := (&GeoUpdate{KeyFile: "a.age"}).Key(Fleet{KeyFile: "fleet.key"})
	if string(key.Reveal()) != "Ab_01" || warnings != nil || err != nil {
		t.Errorf("got the key %q, the warnings %v and the error %v; want only the key Ab_01", key.Reveal(), warnings, err)
	}
}
