package statuspage

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

var offeredCommand = regexp.MustCompile(`<div class="command"><code>(.*?)</code>`)

// offers returns the commands of the page between two pieces of markup.
func (c *cluster) offers(from, to string) (commands []string) {
	_, page := c.get("")
	_, part, _ := strings.Cut(page, from)
	part, _, _ = strings.Cut(part, to)
	for _, m := range offeredCommand.FindAllStringSubmatch(part, -1) {
		commands = append(commands, html.UnescapeString(m[1]))
	}
	return commands
}

func (c *cluster) offersFor(site string) []string {
	return c.offers(`<tr data-key="`+site+`">`, "</tr>")
}

// follow waits until the page offers a command that matches a pattern, and runs it. Each of its parts must succeed.
func (c *cluster) follow(offers func() []string, pattern string) (output string) {
	c.t.Helper()
	var command string
	eventually(c.t, func() string {
		all := offers()
		i := slices.IndexFunc(all, regexp.MustCompile(pattern).MatchString)
		if i < 0 {
			return fmt.Sprintf("the page offers %q, want %s", all, pattern)
		}
		command = all[i]
		return ""
	})
	return c.run("sh", "-ec", command)
}

func (c *cluster) followRow(site, pattern string) string {
	c.t.Helper()
	return c.follow(func() []string { return c.offersFor(site) }, pattern)
}

func (c *cluster) followVerdict(pattern string) string {
	c.t.Helper()
	return c.follow(func() []string { return c.offers(`<div id="verdict"`, `<div id="lost"`) }, pattern)
}

// Regression: a site's row offered "geodns undrain SITE", whatever had drained the site.
func TestRowCancelsEveryDrain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "")
	for _, drains := range [][]string{
		{"nyc"},
		{"nyc1", "nyc2"},
		{"nyc", "nyc1"},
		{"127.77.2.1", "nyc2 --zone example.org"},
		{"nyc --zone example.org", "nyc"},
		{"nyc --name www.example.org --name shop.example.org --name cdn.example.org"},
		{"nyc --name www.example.org", "nyc"},
	} {
		for _, drain := range drains {
			c.geodns(strings.Fields("drain " + drain)...)
		}
		c.awaitNow()
		c.followRow("nyc", "^geodns undrain")
		c.expect("", http.StatusOK, "All sites are up")
	}
	c.followRow("nyc", "^geodns drain")
	c.expect("", http.StatusOK, "New York is drained")
}

// awaitNow waits until the page, which is cached, is newer than the call.
func (c *cluster) awaitNow() {
	c.t.Helper()
	now := time.Now()
	eventually(c.t, func() string {
		_, body := c.get("api/v1/overview")
		var o control.Overview
		if err := json.Unmarshal([]byte(body), &o); err != nil || !o.At.After(now) {
			return fmt.Sprintf("the overview is of %s (%v), want one after %s", o.At, err, now)
		}
		return ""
	})
}

// Regression: the page offered commands that geodns refuses.
func TestOffersNothingFutile(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, `only A 127.77.1.1
only._steer TXT "v=steer2; check=web"
blind A 127.77.3.1
blind._steer TXT "v=steer2; check=none"
old._site TXT "v=site1; net=127.77.9.0/24; drain=yes"
cdn A 127.77.9.1
`)
	c.expect("", http.StatusOK, "A drain needs --force, because some clients of only.example.org have no other site")
	if out := c.followRow("lon", "drain lon"); !strings.Contains(out, "would be drained") {
		t.Errorf("the command for a site that a name needs prints %q, want a preview", out)
	}
	c.expect("", http.StatusOK, "127.77.9.1 is drained by drain=yes")
	if got := c.offersFor("old"); got != nil {
		t.Errorf("the page offers %q for a site with drain=yes, want no command", got)
	}

	c.kill("tyo1", "tyo2")
	c.followVerdict("drain tyo")
	c.followVerdict("drain tyo .*--for 8h")
	c.followRow("tyo", "undrain tyo")
}

// Regression: the advice was to cancel the drain of a node that was down, and that had no drain of its own.
func TestNoUndrainOfDeadNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "")
	c.geodns("drain", "nyc")
	c.kill("lon1", "lon2", "nyc1", "nyc2", "tyo1", "tyo2")
	c.expect("", http.StatusOK, `What do I have to do\? Bring back a node\. .* drained, and also down\.`)
	c.startNode("nyc1")
	c.startNode("nyc2")
	c.followVerdict("undrain nyc ")
}

// awaitSafeDrain returns a server's incident about a drain, once that has so much time left, and its site can be switched off.
func (c *cluster) awaitSafeDrain(socket string, left time.Duration) (drain control.Incident, safeSince string) {
	c.t.Helper()
	eventually(c.t, func() string {
		status, err := control.NewClient(filepath.Join(c.dir, socket)).Status(c.t.Context(), false)
		check(c.t, err)
		for _, x := range status.Incidents {
			answer := x.Answer(control.SwitchOffQuestion)
			if answer != nil && strings.HasPrefix(answer.Short, "Yes, since") && time.Until(x.Until) > left {
				drain, safeSince = x, answer.Short
				return ""
			}
		}
		return fmt.Sprintf("%s has the incidents %+v, want a safe drain with %s left", socket, status.Incidents, left)
	})
	return drain, safeSince
}

// Regression: both times began again, and the site that had been switched off got the runbook for a lost one.
func TestExtendedDrainKeepsItsTimes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "")
	c.geodns("drain", "nyc", "--for", "30m")
	c.awaitSafeDrain("control.sock", 0)
	c.kill("nyc1", "nyc2")
	c.expect("", http.StatusOK, "nyc1 and nyc2 are also down")
	before, wasSafe := c.awaitSafeDrain("control.sock", 0)
	c.followVerdict(" drain nyc")
	after, isSafe := c.awaitSafeDrain("control.sock", 2*time.Hour)
	if !after.Since.Equal(before.Since) || isSafe != wasSafe || after.Runbook != before.Runbook {
		t.Errorf("the extended drain has the start %s, %q and %s, want %s, %q and %s",
			after.Since, isSafe, after.Runbook, before.Since, wasSafe, before.Runbook)
	}
}

// extendsADrainInAFleet compares only the start, because the delay of the members' reports can change "safe since".
func extendsADrainInAFleet(t *testing.T, demo *cluster) {
	demo.followRow("nyc", "drain nyc")
	starts := map[string]time.Time{}
	for _, socket := range []string{"run/control.sock", "run/ns2.sock", "run/ns3.sock"} {
		drain, _ := demo.awaitSafeDrain(socket, 0)
		starts[socket] = drain.Since
	}
	demo.followVerdict(" drain nyc")
	for socket, want := range starts {
		if drain, _ := demo.awaitSafeDrain(socket, 2*time.Hour); !drain.Since.Equal(want) {
			t.Errorf("at %s, the extended drain starts at %s, want %s", socket, drain.Since, want)
		}
	}
}
