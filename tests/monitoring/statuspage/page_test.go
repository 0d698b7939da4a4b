package statuspage

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/thirdparty"
)

// The page follows a cluster through its incidents, and passes the audit in each.
func TestStates(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	// The subtests share the browser, which is slow to start. Each one's servers end with it.
	t.Run("incidents", func(t *testing.T) { followIncidents(t, b.in(t), takesPictures()) })
	t.Run("demo", func(t *testing.T) { showsTheDemo(t, b.in(t)) })
	t.Run("large cluster", func(t *testing.T) { showsALargeCluster(t, b.in(t)) })
	t.Run("contact", func(t *testing.T) { losesContact(t, b.in(t)) })
	t.Run("wall", func(t *testing.T) { fitsTheWall(t, b.in(t)) })
	t.Run("live", func(t *testing.T) { staysLive(t, b.in(t)) }) // last, because it turns scripts off
}

func TestStatesOnMoreScreens(t *testing.T) {
	suite.Extra.Only(t)
	t.Parallel()
	followIncidents(t, newBrowser(t), true)
}

// followIncidents audits each page and each kind of screen. thorough adds further combinations.
func followIncidents(t *testing.T, b *browser, thorough bool) {
	auditAlso := func(name string, s screen) {
		if thorough {
			b.audit(name, s)
		}
	}
	c := newCluster(t, 3, "")
	stop := c.load()
	b.open(c.url(""))
	b.await("h1", `^All sites are up\.$`)
	pose()
	auditAlso("all-up", light)

	c.geodns("drain", "tyo", "--for", "30m", "--reason", "new switch")
	b.await("h1", "Tokyo is drained")
	b.await(".countdown", "minutes left")
	b.awaitTrue(`!!document.querySelector(".arc.planned")`)
	pose()
	b.audit("drain", light)
	auditAlso("drain-dark", dark)
	c.run("sh", "-c", eval[string](b, `document.querySelector("[data-key=tyo] .command code").textContent`))
	b.await("h1", "All sites are up")
	if eval[bool](b, `!!document.querySelector(".arc.warning")`) {
		t.Error("the map has amber arcs, although all sites are up")
	}
	auditAlso("after-drain", light)
	stop()

	c = newCluster(t, 3, "") // without the drain's traffic on the map
	stop = c.load()
	b.open(c.url(""))
	b.await("h1", "All sites are up")
	pose()
	c.kill("lon1", "lon2", "lon3")
	b.await(".warning h1", "London is down")
	b.await("[data-key=lon] .problem", "refused")
	b.await(".verdict .runbook", "runbooks/lost-data-centre.md")
	b.await("[data-key=nyc] .chips", `nyc1 · \S+ ms`)
	b.awaitTitle("WARNING: London is down")
	b.await("#map .down", "London down")
	b.await("#names", "nyc was lon")
	pose()
	b.audit("site-down", light)
	b.audit("phone", phone)
	b.await("nav a", "^Sites Names Traffic Zones Explain Wall$")
	b.open(c.url("explain?name=www.example.org&client=" + inLondon))
	b.await("h1", `^This client gets New York, because London is down\.$`)
	auditAlso("explain", light)
	b.audit("explain-phone", screen{360, 740, "dark"})
	b.open(c.url("wall"))
	b.audit("wall", wall)

	c.kill("nyc1")
	b.await(".critical h1", "shop.* no live node")
	b.await(".also", "London is down")
	auditAlso("wall-no-live-node", screen{1920, 1080, "light"})
	b.open(c.url(""))
	b.await(".effects", "London is down")
	eval[bool](b, `document.querySelector("[data-key=lon] details").open = true`)
	b.audit("no-live-node", dark)
	stop()
}

// showsTheDemo looks at the page of make run, which is README's picture.
func showsTheDemo(t *testing.T, b *browser) {
	demo := &cluster{t: t, dir: startDemo(t), http: "127.0.0.1:8053"}
	b.open(demo.url(""))
	b.await("h1", `^All sites are up\.$`)
	b.await("#zones .title small", "^1 zone$")
	b.await("#servers tbody td:nth-child(3)", "^1 1, serials agree 1, serials agree$")
	pose()
	b.await(".verdict:not(.ok), .others, .tag, .problem", "^$") // every place for a warning
	b.audit("healthy", light)
	b.audit("demo-phone", phone)
	extendsADrainInAFleet(t, demo)
}

// withFreshData returns a copy of geodns whose built-in geolocation data is dated today. Otherwise the demo would have a
// warning once the data is a year old.
func withFreshData(t *testing.T) (path string) {
	path = filepath.Join(t.TempDir(), "geodns")
	// If this process wrote the copy, a child that it starts meanwhile could keep the file busy.
	const script = `
LC_ALL=C sed 's/{"date":"20..-..-../{"date":"'"$(date -u +%F)/" "$(command -v "$0")" > "$1"
chmod +x "$1"`
	harness.MustRun(t, "sh", "-ec", script, target.Binary, path)
	return path
}

// startDemo runs the demo until the test ends, and returns its directory. The tests have a network namespace
// of their own, so the demo's usual ports are free.
func startDemo(t *testing.T) (dir string) {
	cmd := exec.Command("timeout", "--foreground", "10m", withFreshData(t), "demo", "--here") // ends even if the test is killed
	cmd.Dir = t.TempDir()
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	// The demo prints its tour once it is ready.
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatalf("the demo ended without a tour: %v", err)
	}
	return cmd.Dir
}

func showsALargeCluster(t *testing.T, b *browser) {
	var records string
	for i := range 57 {
		records += fmt.Sprintf("app%d._steer TXT \"v=steer2; policy=nearest; check=web\"\n", i)
		records += fmt.Sprintf("app%d A 127.77.1.%d\napp%[1]d A 127.77.%[3]d.%[2]d\n", i, i+1, 2+i%2)
	}
	c := newCluster(t, 100, records)
	c.kill("lon77", "nyc61", "nyc62", "nyc63")
	c.load()
	pose()
	b.open(c.url(""))
	b.await("#sites", "97 of 100 nodes up nyc61, nyc62, nyc63: .*refused")
	if n := eval[int](b, `document.querySelectorAll("#names a").length`); n != 60 {
		t.Errorf("%d names, want 60", n)
	}
	b.audit("300-nodes", light)
}

// startNginx puts nginx with its default settings in front of the page, and returns the page's URL, which has a prefix.
func startNginx(t *testing.T, c *cluster) (page string) {
	needs.Programs(t, "nginx")
	address := harness.FreePort(t).String()
	server := fmt.Sprintf("server { listen %s; location /dns/ { proxy_pass http://%s/; } }", address, c.http)
	harness.StartServer(t, "nginx", thirdparty.Nginx{Dir: t.TempDir(), HTTP: server})
	proxy := &cluster{t: t, http: address}
	proxy.expect("dns/wall/", http.StatusOK, "Next")
	proxy.expect("dns/explain/?name=www.example.org", http.StatusOK, "This client gets")
	return proxy.url("dns/")
}

// staysLive reaches the page through nginx.
func staysLive(t *testing.T, b *browser) {
	c := newCluster(t, 2, "")
	addStuckSecondary(t, c) // early, because a short lag is tolerated
	page := startNginx(t, c)
	for _, step := range []func(*testing.T, *cluster, *browser){numbersAgree, secondaryIsBehind, updatesKeepState, serverIsLost, worksWithoutScript} {
		b.open(page)
		step(t, c, b)
	}
}

func numbersAgree(t *testing.T, c *cluster, b *browser) {
	shown := func() int {
		n, err := strconv.Atoi(strings.ReplaceAll(b.text("#queries"), ",", ""))
		check(t, err)
		return n
	}
	var api struct {
		Traffic struct{ Queries int }
		Sites   []struct {
			ID   string
			Rate float64 `json:"answers-per-second"`
		}
	}
	fetch := func() {
		_, body := c.get("api/v1/overview")
		check(t, json.Unmarshal([]byte(body), &api))
	}
	before, stop := c.countedQueries(), c.load()
	eventually(t, func() string {
		fetch()
		for _, s := range api.Sites {
			text := b.text("[data-key=" + s.ID + "] .load")
			if s.Rate < 10 || !strings.HasPrefix(text, fmt.Sprint(int(s.Rate+0.5), " ")) {
				return fmt.Sprintf("%s: the page shows %q, the API %v", s.ID, text, s.Rate)
			}
		}
		return ""
	})
	b.await("#zones .serial", "^"+c.dig("example.org", "SOA")[2]+"$")
	sent := before + stop() + 1
	eventually(t, func() string {
		fetch()
		if page, metrics := shown(), c.countedQueries(); page != sent || metrics != sent || api.Traffic.Queries != sent {
			return fmt.Sprintf("sent %d queries; page %d, metrics %d, API %d", sent, page, metrics, api.Traffic.Queries)
		}
		return ""
	})
}

func (c *cluster) countedQueries() (sum int) {
	_, body := c.get("metrics")
	for _, m := range regexp.MustCompile(`(?m)^geodns_requests_total\S* (\d+)$`).FindAllStringSubmatch(body, -1) {
		n, _ := strconv.Atoi(m[1])
		sum += n
	}
	return sum
}

// Tokyo's row moves to the top while it has the focus, a selection and open details.
func updatesKeepState(t *testing.T, c *cluster, b *browser) {
	b.do(chromedp.SendKeys(chromedp.CSS("[name=client]"), "192.0"),
		chromedp.Click(chromedp.CSS("[data-key=tyo] summary")), chromedp.Click(chromedp.CSS("[data-key=tyo] button")))
	const state = `[document.querySelector("[name=client]").value, document.querySelector("details[open]")?.closest("tr").dataset.key,
		document.activeElement.nodeName, getSelection()].join()`
	before := eval[string](b, state)
	c.kill("tyo1")
	b.await("[data-key=tyo] .chips .down", "^tyo1$")
	c.kill("tyo2")
	b.await("#sites tbody tr:first-child", "^Tokyo tyo down")
	b.await("[data-key=tyo] .events", "down")
	if after := eval[string](b, state); after != before || !strings.HasPrefix(after, "192.0,tyo,BUTTON,") || !strings.Contains(after, "drain tyo") {
		t.Errorf("the page's state was %q before the refresh and %q after it, want the filter, selection and focus kept", before, after)
	}
}

func serverIsLost(_ *testing.T, c *cluster, b *browser) {
	b.await("#age", "live")
	c.stop()
	slowDown := b.hurry()
	b.await("h1", `^No data from \S+ since [\d:]+\.$`)
	b.await("#age", "^Data is .* old$")
	b.await("#lost .detail", "Tokyo is down")
	b.awaitTitle("No data")
	slowDown()
	b.audit("no-contact", dark)
	c.startNode("tyo1")
	c.startNode("tyo2")
	c.start()
	b.await("h1", `^All sites are up\.$`)
}

func addStuckSecondary(t *testing.T, c *cluster) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	old, err := dns.NewRR("example.org. 60 SOA ns1.example.org. hostmaster.example.org. 2026010100 3600 600 1209600 60")
	check(t, err)
	go dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		m := new(dns.Msg).SetReply(q)
		m.Authoritative, m.Answer = true, []dns.RR{old}
		w.WriteMsg(m)
	}))
	c.reload(fmt.Sprintf("transfer: {allow: [127.0.0.1], notify: [%q]}\n", conn.LocalAddr()))
}

func secondaryIsBehind(_ *testing.T, c *cluster, b *browser) {
	b.await("#zones .warning", "behind")
	b.audit("secondary-behind", light)
	c.reload("")
	b.await("h1", "All sites are up")
}

func worksWithoutScript(t *testing.T, c *cluster, b *browser) {
	_, err := chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true})
	check(t, err)
	b.do(chromedp.Reload(), chromedp.Click(chromedp.CSS("[data-key=lon] summary")))
	b.await("[data-key=lon] .command", "drain lon")
	b.await("#map .pin", "Tokyo")
	b.await(".command button, #age", "^$")
	if !eval[bool](b, `!!document.querySelector("meta[http-equiv=refresh]")`) {
		t.Error("the page does not refresh itself")
	}
	// On a slow machine that refresh would empty the form, or cancel its request. This page has the same form, and no refresh.
	b.open(eval[string](b, `new URL("explain?name=www.example.org", location.href).href`))
	eval[string](b, `document.querySelector("[name=client]").value = ""`)
	b.do(chromedp.SendKeys(chromedp.CSS("[name=client]"), inTokyo+"\r"))
	b.await("h1", "gets Tokyo, the nearest site")
	answer := slices.Sorted(slices.Values(c.dig("www.example.org", "+subnet="+inTokyo)))
	b.await(".answer b", "^"+strings.Join(answer, " ")+"$")
}
