package statuspage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// showsAllSites is true if the names and states of the sites are whole, and above the footer.
const showsAllSites = `[...document.querySelectorAll("#wall-sites p > *")].every(e => {
	const box = e.getBoundingClientRect();
	const isWhole = e.scrollWidth <= e.clientWidth + 1 && box.right <= innerWidth;
	return isWhole && box.bottom <= document.querySelector("footer").getBoundingClientRect().top;
})`

// Regression: the wall had tiny text when upright, a headline for only one of two lost sites, and no room for long names.
func fitsTheWall(t *testing.T, b *browser) {
	c := newCluster(t, 2, "")
	zone, err := os.ReadFile(filepath.Join(c.dir, "zones/example.org.zone"))
	check(t, err)
	c.write("zones/example.org.zone", strings.NewReplacer(
		"name=New York", "name=New York Metropolitan Data Centre Hall 2",
		"name=Tokyo", "name=Tokyo Koto Ward Colocation Facility East",
	).Replace(string(zone)))
	c.geodns("reload")
	b.open(c.url("wall"))
	fits := func(name string) {
		for _, s := range []screen{wall, upright} {
			b.use(s)
			b.awaitTrue(showsAllSites)
			b.awaitTrue(`parseFloat(getComputedStyle(document.documentElement).fontSize) >= 18`)
			b.audit(fmt.Sprint(name, "-", s.width), s)
		}
	}

	c.kill("nyc1", "nyc2", "tyo1", "tyo2")
	b.await("h1", `Hall 2 is down\. Users are served from London`)
	b.await("h1", `East is down\. Users are served from London`)
	fits("two-sites-down")

	c.freeze()
	slowDown := b.hurry()
	b.await("h1", "^No data from")
	slowDown()
	b.await(".board", "^$")
	fits("wall-no-contact")
}
