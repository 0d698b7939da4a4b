package statuspage

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// warnsInView is true if the middle of the warning is on the screen, and nothing covers it.
const warnsInView = `(bar => {
	const box = bar.getBoundingClientRect();
	return box.height > 0 && bar.contains(document.elementFromPoint(innerWidth / 2, box.top + box.height / 2));
})(document.getElementById("silence"))`

func losesContact(t *testing.T, b *browser) {
	c := newCluster(t, 2, "")
	page := startNginx(t, c)
	scrolledPageWarns(c, b, c.url(""), light, c.freeze)
	scrolledPageWarns(c, b, page, phone, c.freeze)
	scrolledPageWarns(c, b, c.url(""), phone, func() func() { c.stop(); return c.start })
	for _, path := range []string{"", "wall"} {
		hiddenTabClaimsNothing(t, c, b, c.url(path))
	}
	b.open(c.url("explain?name=www.example.org"))
	show := b.hide()
	b.awaitTitle("Explain www.example.org")
	show()
}

// freeze leaves the server's connections open, but silent.
func (c *cluster) freeze() (thaw func()) {
	pid := c.server.Pid()
	check(c.t, syscall.Kill(pid, syscall.SIGSTOP))
	thaw = sync.OnceFunc(func() { check(c.t, syscall.Kill(pid, syscall.SIGCONT)) })
	c.t.Cleanup(thaw)
	return thaw
}

// hurry lets the page's clock run 100 times as fast.
func (b *browser) hurry() (stop func()) {
	timer := eval[int](b, `setInterval(() => skipped += 10000, 100)`)
	return func() { eval[bool](b, fmt.Sprintf("clearInterval(%d); true", timer)) }
}

// hide puts another tab in front of the page.
func (b *browser) hide() (show func()) {
	other, closeTab := chromedp.NewContext(b.ctx, chromedp.WithNewWindow(false))
	_, err := chromedp.Call(other, cdppage.BringToFront, struct{}{})
	check(b.t, err)
	b.awaitTrue("document.hidden")
	return func() {
		closeTab()
		_, err := chromedp.Call(b.ctx, cdppage.BringToFront, struct{}{})
		check(b.t, err)
		b.awaitTrue("!document.hidden")
	}
}

// Regression: below the verdict, a page without contact looked like a live one.
func scrolledPageWarns(c *cluster, b *browser, url string, s screen, interrupt func() (resume func())) {
	b.use(s)
	b.open(url)
	b.await("#age", "live")
	b.await("h1", "All sites are up")
	eval[bool](b, `document.getElementById("sites").scrollIntoView(); true`)
	b.awaitTrue("scrollY > 0 && !" + warnsInView)

	resume, slowDown := interrupt(), b.hurry()
	b.await("h1", "^No data from")
	b.awaitTitle("No data")
	b.await("#silence", `^This page is out of date\. No data from ns1\.example\.org for \d+ \w+\.$`)
	b.awaitTrue("scrollY > 0 && " + warnsInView)
	b.photographScreen(fmt.Sprint("scrolled-", s.width))
	eval[bool](b, `scrollTo(0, document.body.scrollHeight); true`)
	b.awaitTrue(warnsInView)

	slowDown()
	resume()
	b.await("#silence", "^$")
	b.awaitTitle("OK")
}

// Regression: a hidden tab got no updates, and kept its title "OK". On return, it said "All sites are up" for two seconds.
func hiddenTabClaimsNothing(t *testing.T, c *cluster, b *browser, url string) {
	b.open(url)
	b.await("#age", "live")
	b.awaitTitle("OK")
	show := b.hide()
	b.awaitTitle("Paused")
	thaw := c.freeze()
	// The page's own listener was added first, so this one sees what the first frame will show.
	eval[bool](b, `skipped += 3600000;
		document.addEventListener("visibilitychange", () => window.onReturn = document.title + " " + document.body.innerText, {once: true});
		true`)
	show()
	b.awaitTrue("!!window.onReturn")
	if got := eval[string](b, "onReturn"); !strings.HasPrefix(got, "No data") || strings.Contains(got, "All sites are up") {
		t.Errorf("on return to %s after an hour, the tab shows %.200q, want no claim of health", url, got)
	}
	thaw()
	b.awaitTitle("OK")
	b.await("h1", "All sites are up")
}
