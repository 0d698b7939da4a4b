package statuspage

import (
	"html"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"

	"github.com/chromedp/chromedp"
)

var (
	htmlLink     = regexp.MustCompile(`<(\w+) [^>]*?\b(?:href|src)="([^"]*)"`)
	markdownLink = regexp.MustCompile(`\]\(([^):#]+)[^):]*\)`) // absolute URLs have a colon
	fencedCode   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
)

func TestSite(t *testing.T) {
	dir := buildSite(t)
	manual, site := readTree(t, dir+"/manual"), readTree(t, dir+"/html")
	t.Run("links of the Markdown", func(t *testing.T) { checkMarkdownLinks(t, manual) })
	t.Run("links of the site", func(t *testing.T) { checkSiteLinks(t, site) })
	t.Run("sidebar", func(t *testing.T) { checkSidebar(t, manual, site) })
}

// buildSite returns a directory with manual and html, as the packages hold them.
func buildSite(t *testing.T) string {
	needs.Programs(t, "mkdocs", "/usr/share/mkdocs/themes/material", "/usr/lib/python3/dist-packages/cmarkgfm")
	check(t, harness.NoteSources())
	for _, dir := range []string{"docs", "packaging/site"} {
		readTree(t, project.Path(dir)) // so that go test does not use its cache after an edit
	}
	dir := t.TempDir()
	build := exec.Command("sh", "-ec", `go run ./internal/tools/mkmanual "$0/manual"; packaging/site/build "$0/manual" "$0/html"`, dir)
	build.Dir = project.Root()
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("cannot build the site: %v\n%s", err, out)
	}
	return dir
}

// readTree returns the text of each file by its path. A directory has no text.
func readTree(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		var data []byte
		switch {
		case err != nil:
			return err
		case entry.Type().IsRegular():
			data, err = os.ReadFile(filepath.Join(dir, name))
		case !entry.IsDir():
			t.Errorf("%s in %s is a symbolic link, which may lead nowhere on another machine", name, dir)
		}
		files[name] = string(data)
		return err
	}))
	return files
}

// The anchors are those of the source, which TestManual checks.
func checkMarkdownLinks(t *testing.T, manual map[string]string) {
	for page, text := range manual {
		if path.Ext(page) != ".md" {
			continue
		}
		for _, m := range markdownLink.FindAllStringSubmatch(fencedCode.ReplaceAllString(text, ""), -1) {
			if _, found := manual[path.Join(path.Dir(page), m[1])]; !found {
				t.Errorf("%s links to %s, which is not installed", page, m[1])
			}
		}
	}
}

func checkSiteLinks(t *testing.T, site map[string]string) {
	for page, text := range site {
		if path.Ext(page) != ".html" {
			continue
		}
		for _, m := range htmlLink.FindAllStringSubmatch(text, -1) {
			element, link := m[1], html.UnescapeString(m[2])
			if strings.Contains(link, ":") {
				if element != "a" {
					t.Errorf("%s loads %s, but the site must work offline", page, link)
				}
				continue
			}
			file, anchor, _ := strings.Cut(link, "#")
			if file == "" {
				file = path.Base(page)
			}
			target, found := site[path.Join(path.Dir(page), file)]
			if !found || anchor != "" && !strings.Contains(target, ` id="`+anchor+`"`) {
				t.Errorf("%s links to %s, which is not in the site", page, link)
			}
		}
	}
}

// checkSidebar also checks the search, which has the same pages.
func checkSidebar(t *testing.T, manual, site map[string]string) {
	sidebar, _, _ := strings.Cut(site["index.html"], "<article")
	for page := range manual {
		name, inDocs := strings.CutPrefix(page, "docs/")
		if !inDocs || path.Ext(name) != ".md" || name == "README.md" {
			continue
		}
		name = strings.NewReplacer("README.md", "index.html", ".md", ".html").Replace(name)
		const want = 1
		if got := strings.Count(sidebar, `<a href="`+name+`" class="md-nav__link`); got != want {
			t.Errorf("%s is %d times in the sidebar, want %d; the first link of a list item or row in docs/topics.md puts it there",
				page, got, want)
		}
		if got := strings.Count(site["search/search_index.js"], `"location": "`+name+`"`); got != want {
			t.Errorf("%s is %d times in the search, want %d", page, got, want)
		}
	}
}

func TestSiteFromTheDisk(t *testing.T) {
	suite.Extra.Only(t)
	site := "file://" + buildSite(t) + "/html/"
	b := newBrowser(t)
	b.open(site + "runbooks/lost-primary.html")
	b.do(chromedp.Click(".md-search__input"))
	b.await(".md-search-result__meta", "Type to start searching") // the index is ready
	b.do(chromedp.SendKeys(".md-search__input", "starttls"))
	b.await(`.md-search-result__link[href^="`+site+`tags.html"]`, "Tags")
	if problems := eval[[]string](b, "problems"); len(problems) > 0 {
		t.Errorf("the search caused errors: %q", problems)
	}

	b.use(screen{375, 667, "light"})
	b.open(site + "tags.html")
	if eval[bool](b, "document.documentElement.scrollWidth > innerWidth") {
		t.Error("on a phone, the page with the widest tables scrolls sideways")
	}

	eval[string](b, `location.href = "balancer.html#no-server-is-routed"`)
	b.await(":target", "No server is routed")
}
