package pages

import (
	"strings"
	"testing"

	"geodns/tests/harness/markdown"
	"geodns/tests/harness/terminal"
)

// TestHealthRecipes requires that each recipe of docs/health.md passes geodns check --strict on its own.
func TestHealthRecipes(t *testing.T) {
	const (
		apex     = "$TTL 300\n@ SOA ns1 hostmaster 1 3600 600 1209600 300\n@ NS ns1\n@ NS ns2\nns1 A 192.0.2.53\nns2 A 198.51.100.53\n"
		settings = "store: geodns.db\ncontrol: control.sock\n"
	)
	term, programs := terminal.WithBinary(t, target)(), t.TempDir()
	write := func(file, text string) { t.Helper(); term.Expect("cat > "+file+" <<'END'\n"+text+"END", "") }
	page := markdown.Read(t, "docs/health.md", strings.NewReplacer("/usr/local/bin", programs))
	_, section, _ := strings.Cut(page, "\n## Recipes\n")
	section, _, _ = strings.Cut(section, "\n## ")
	recipes := strings.Split(section, "\n### ")[1:]
	if len(recipes) < 5 {
		t.Fatalf("docs/health.md has %d recipes, want at least 5", len(recipes))
	}
	script := programs + "/check-app"
	write(script, markdown.Blocks(section, "sh"))
	term.Expect("mkdir -p recipe/zones && chmod 755 "+script+" && sh -n "+script, "")
	for _, recipe := range recipes {
		write("recipe/zones/example.org.zone", apex+markdown.Blocks(recipe, "zone"))
		write("recipe/geodns.yaml", settings+markdown.Blocks(recipe, "yaml"))
		term.Expect("bin/geodns check --strict --config recipe/geodns.yaml > report 2>&1 && echo passed || cat report", "passed")
	}
}
