package config

import (
	"os"
	"strings"
	"testing"
)

// Regression: each of these files was misread without a message.
func TestPastedFiles(t *testing.T) {
	old, next := namedFiles(t, 1), namedFiles(t, 2)
	ca, newCA := old[len(old)-1].text, next[len(next)-1].text
	for _, tt := range []struct{ file, text, want string }{
		{"etcd-ca", ca + newCA, ""},
		{"etcd-ca", ca + strings.TrimSpace(ca) + newCA, "only 1 of its 3 certificates"},
		{"web-ca", ca + newCA[:100], "only 1 of its 2 certificates"},
		{"web-ca", ca + "  " + newCA, "only 1 of its 2 certificates"},
		{"url", "https://chat.example/hunter2 # operations\n", "contains a space"},
		{"url", "https://chat.example/hunter2\u200b\n", "an invisible character"},
		{"password", "\u201chunter2\u201d\n", "a curly quote"},
	} {
		loadEveryFile(t)
		got := loadReplaced(t, tt.file, tt.text).Warnings.Error()
		if !strings.Contains(got, tt.want) || (tt.want == "" && got != "") || strings.Contains(got, "hunter2") {
			t.Errorf("with %q in %s: got the warnings %q, want %q, and no secret", tt.text, tt.file, got, tt.want)
		}
	}
}

func TestMaxMindKey(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, valid := range map[string]bool{
		"\ufeffAb_01_mmk\r\n":  true,
		"\"Ab_01_mmk\"\n":      false,
		"Ab_01_mmk\u200b\n":    false,
		"LicenseKey=Ab_01_mmk": false,
	} {
		if err := os.WriteFile("key", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		key, _, err := (&GeoUpdate{KeyFile: "key"}).Key(Fleet{})
		if (err == nil) != valid || (valid && string(key.Reveal()) != "Ab_01_mmk") {
			t.Errorf("%q gives the key %q and the error %v; want it to be valid: %t", text, key.Reveal(), err, valid)
		}
	}
}
