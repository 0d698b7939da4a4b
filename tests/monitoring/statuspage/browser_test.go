package statuspage

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"

	"github.com/chromedp/cdproto/emulation"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// instrument runs before each document. It collects errors, and lets tests advance the clock.
const instrument = `
window.problems = [];
addEventListener("securitypolicyviolation", e => problems.push("CSP: " + e.violatedDirective + " " + e.blockedURI));
addEventListener("error", e => problems.push(e.message ?? "cannot load " + e.target.outerHTML), true);
window.skipped = 0;
Date.now = () => new Date().getTime() + skipped;`

// inspect lists what is wrong with the document.
const inspect = `axe.run({resultTypes: ["violations"], preload: false}).then(result => [
	...problems,
	...result.violations.map(v => v.id + ": " + v.nodes[0].html + ": " + v.nodes[0].failureSummary),
	...document.documentElement.scrollWidth > innerWidth ? ["the page scrolls sideways"] : [],
	...[...document.querySelectorAll(".wall, .wall main, .board")].filter(e => e.scrollHeight > e.clientHeight + 1).map(() => "the wall does not fit"),
	...document.body.innerHTML.match(/cannot render this section.{200}|ZgotmplZ|NaN/) ?? [],
])`

type screen struct {
	width, height int64
	scheme        string
}

var (
	light = screen{1280, 800, "light"}
	dark  = screen{1280, 800, "dark"}
	phone = screen{360, 740, "light"}
	wall  = screen{1920, 1080, "dark"}
	// upright is a wall display that is turned by 90 degrees.
	upright = screen{1080, 1920, "light"}
)

type browser struct {
	t   testing.TB
	ctx context.Context
}

// unusedFeatures adds to chromedp's list. Even without a window, Chromium would render its own address bar.
const unusedFeatures = "Translate,BlinkGenPropertyTrees," +
	"WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,WebUIReloadButton,PreloadTopChromeWebUI"

func newBrowser(t testing.TB) *browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath("chromium"), chromedp.DisableGPU,
		chromedp.WSURLReadTimeout(3*time.Minute), // the first start reads Chromium from a cold disk
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Flag("no-sandbox", os.Geteuid() == 0),
		chromedp.Flag("disable-features", unusedFeatures),
		chromedp.Flag("disable-lcd-text", true), chromedp.Flag("font-render-hinting", "none"))
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	if _, err := chromedp.Call(ctx, cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: instrument}); err != nil {
		t.Fatalf("cannot start chromium: %v; run scripts/deps", err)
	}
	b := &browser{t, ctx}
	b.use(light)
	return b
}

// in returns the same browser for a subtest, on an empty page. The earlier page's server has ended.
func (b *browser) in(t *testing.T) *browser {
	own := &browser{t, b.ctx}
	own.open("about:blank")
	own.use(light)
	return own
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	check(b.t, chromedp.Do(b.ctx, steps...))
}

func (b *browser) open(url string) { b.do(chromedp.Navigate(url)) }

func (b *browser) use(s screen) {
	b.do(chromedp.EmulateViewport(s.width, s.height))
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: s.scheme}},
	})
	check(b.t, err)
}

func eval[T any](b *browser, script string) T {
	b.t.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
	check(b.t, err)
	return value
}

// textOf is a script that returns the text of the visible elements that match a selector.
func textOf(selector string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%q)].filter(e => e.checkVisibility()).map(e => e.innerText ?? e.textContent).join(" ").replace(/\s+/g, " ")`, selector)
}

func (b *browser) text(selector string) string { return eval[string](b, textOf(selector)) }

// await waits until the visible text of the selected elements matches a pattern.
func (b *browser) await(selector, pattern string) {
	b.t.Helper()
	eventually(b.t, func() string {
		text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](textOf(selector))) // fails during navigation
		if err != nil || !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Sprintf("%s shows %q (%v), want %s", selector, text, err, pattern)
		}
		return ""
	})
}

// awaitTrue waits until a script returns true.
func (b *browser) awaitTrue(script string) {
	b.t.Helper()
	eventually(b.t, func() string {
		if holds, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](script)); !holds {
			return fmt.Sprintf("%s is false (%v) on the page with the title %q", script, err, eval[string](b, "document.title"))
		}
		return ""
	})
}

func (b *browser) awaitTitle(start string) {
	b.t.Helper()
	b.awaitTrue(fmt.Sprintf("document.title.startsWith(%q)", start))
}

// audit checks the accessibility, CSP, layout and uncompressed size of the current state.
func (b *browser) audit(name string, s screen) {
	b.t.Helper()
	b.use(s)
	b.photograph(name)
	if eval[bool](b, "!window.axe") {
		axe, err := os.ReadFile(project.Path("node_modules/axe-core/axe.min.js"))
		if err != nil {
			needs.Unmet(b.t, "axe-core, which scripts/deps installs: "+err.Error())
		}
		eval[bool](b, string(axe)+";true")
	}
	for _, problem := range eval[[]string](b, inspect) {
		b.t.Errorf("the page %s fails inspection: %s", name, problem)
	}
	size := eval[int](b, `performance.getEntries().filter(e => !e.name.includes("/events")).reduce((sum, e) => sum + (e.decodedBodySize ?? 0), 0)`)
	b.t.Logf("%s: %d bytes", name, size)
	if size == 0 || size > 250_000 {
		b.t.Errorf("%s: the page must be under 250 KB", name)
	}
}
