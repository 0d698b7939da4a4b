package lab

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// notWeb matches the samples and recipes that other scenarios than TestWebFaults use.
var notWeb = regexp.MustCompile(`(?i)mail|\bMX\b|in-addr\.arpa|database|vip|balancer`)

// A new sample or recipe needs a scenario, and an edit of the manual must leave each scenario its recipe.
func TestEveryRecipeHasAScenario(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, w := range append(webSamples(), webRecipes()...) {
		used[w.zones[0].from] = true
		for _, z := range w.zones {
			z.text(t) // fails if the recipe has moved
		}
	}
	var published []string
	samples, _ := filepath.Glob(inTree("zones/*.zone"))
	for _, path := range samples {
		published = append(published, "zones/"+filepath.Base(path))
	}
	for _, page := range []string{steeringPage, mapsPage, aliasPage} {
		_, text, found := strings.Cut(readTree(t, page), "\n## Recipes\n")
		if !found {
			t.Errorf("%s has no section Recipes", page)
		}
		text, _, _ = strings.Cut(text, "\n## ")
		for _, section := range strings.Split(text, "\n### ")[1:] {
			if heading, _, _ := strings.Cut(section, "\n"); fencedZone.MatchString(section) {
				published = append(published, page+": "+heading)
			}
		}
	}
	for _, name := range published {
		if !used[name] && !notWeb.MatchString(name) {
			t.Errorf("%s has no scenario; add it to webSamples or webRecipes", name)
		}
	}
}
