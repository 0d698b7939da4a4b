package pages

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/project"
	"geodns/tests/harness/terminal"
)

const aliasHead = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns2\nns1 A 192.0.2.53\nns2 A 198.51.100.53\n" +
	"app.eu.k8s A 192.0.2.80\napp.us.k8s CNAME lb.cloud.example.\n"

func aliasRecipes(t *testing.T) (recipes []string) {
	page, err := os.ReadFile(project.Path("docs/alias.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)```zone\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		recipes = append(recipes, aliasHead+block[1])
	}
	if len(recipes) < 4 {
		t.Fatalf("found %d recipes in docs/alias.md, want at least 4", len(recipes))
	}
	return recipes
}

// aliasZone returns a directory with a zone and its expectations.
func aliasZone(t *testing.T, zone, expectations string) string {
	dir := t.TempDir()
	for name, text := range map[string]string{"example.org.zone": zone, "example.org.expect": expectations} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Offline commands accept the recipes of docs/alias.md, and name outside hosts instead of addresses.
func TestAliasRecipes(t *testing.T) {
	term, recipes := terminal.WithBinary(t, target)(), aliasRecipes(t)
	prints := func(command, pattern string) {
		t.Helper()
		if got, code := term.Start(command, terminal.ExitMark); code != "0" || !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("$ %s\nexits with %s and prints\n%s\nwant %s", command, code, got, pattern)
		}
	}
	for _, recipe := range recipes {
		prints("bin/geodns check "+aliasZone(t, recipe, ""), `^[^\n]* records: ok\s*$`)
	}
	standby := aliasZone(t, recipes[1], "world @ A only fra\nworld @ A down=fra only lb-7.cloud.example.\nworld @ A drained=fra only cloud\n")
	prints("bin/geodns test "+standby, "3 passed")
	prints("bin/geodns test "+aliasZone(t, recipes[2], "DE app A only 192.0.2.80\nUS app A only lb.cloud.example.\n"), "2 passed")
	steered := recipes[0] + "_steer TXT \"v=steer2; check=none; pick=sticky\"\n"
	moved := strings.Replace(steered, "shop.platform", "shop.other", 1)
	prints("bin/geodns diff "+aliasZone(t, steered, "")+" "+aliasZone(t, moved, "")+"; true", `shop\.platform\.example\S*[^\n"]+shop\.other\.example`)
	prints("echo zones: "+standby+" > alias.yaml; bin/geodns explain example.org A --client 192.0.2.1 --config alias.yaml | "+
		"grep -v '24[0-7][.]' | grep -c lb-7.cloud.example", `^[3-9]\s*$`)
}
