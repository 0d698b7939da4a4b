package statuspage

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// BenchmarkKilledNode includes detection, with every=500ms; fall=2.
func BenchmarkKilledNode(b *testing.B) {
	c, browser := newCluster(b, 10, ""), newBrowser(b)
	browser.open(c.url(""))
	var worst time.Duration
	for i := 0; b.Loop(); i++ {
		node, start := fmt.Sprint("lon", 1+i%10), time.Now()
		c.kill(node)
		browser.await(".chips .down", node)
		worst = max(worst, time.Since(start))
		b.StopTimer()
		c.startNode(node)
		browser.await(".chips .down", "^$")
		time.Sleep(rand.N(500 * time.Millisecond)) // out of step with probes and updates
		b.StartTimer()
	}
	b.ReportMetric(float64(worst.Milliseconds()), "worst-ms")
}

func BenchmarkFirstPaint(b *testing.B) {
	c, browser := newCluster(b, 3, ""), newBrowser(b)
	paint := func(path string) float64 {
		browser.open(c.url(path))
		return eval[float64](browser, `new Promise(done => new PerformanceObserver(list => done(list.getEntries()[0].startTime)).observe({type: "paint", buffered: true}))`)
	}
	browser.open(c.url("healthz"))
	time.Sleep(3 * time.Second) // the browser is still starting
	cold, sum, text := paint(""), 0.0, 0.0
	for b.Loop() {
		text += paint("healthz") // one word, to show what the browser itself needs
		sum += paint("")
	}
	b.ReportMetric(cold, "cold-ms")
	b.ReportMetric(sum/float64(b.N), "warm-ms")
	b.ReportMetric(text/float64(b.N), "plain-text-ms")
}

// BenchmarkViewers reports the whole server's CPU use under load. Subtract the result for 0 viewers.
func BenchmarkViewers(b *testing.B) {
	for _, size := range [][2]int{{3, 0}, {3, 100}, {100, 0}, {100, 100}} {
		b.Run(fmt.Sprintf("nodes=%d/viewers=%d", 3*size[0], size[1]), func(b *testing.B) {
			c := newCluster(b, size[0], "")
			c.load()
			for range size[1] {
				c.watch()
			}
			before := c.cpuTicks()
			for b.Loop() {
				time.Sleep(time.Second)
			}
			b.ReportMetric(float64(c.cpuTicks()-before)/b.Elapsed().Seconds(), "%core")
		})
	}
}

// cpuTicks returns the server's CPU time in hundredths of a second.
func (c *cluster) cpuTicks() int {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.server.Pid()))
	check(c.t, err)
	fields := strings.Fields(string(stat))
	user, _ := strconv.Atoi(fields[13])
	system, _ := strconv.Atoi(fields[14])
	return user + system
}
