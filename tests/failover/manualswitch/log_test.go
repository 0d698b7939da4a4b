package manualswitch

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// lostSite makes a site drop most packets, and refuse the others in each way that a router or a firewall can.
const lostSite = `add table ip lost
add chain ip lost in { type filter hook input priority 0; }
add rule ip lost in numgen random mod 6 0 reject with icmp host-unreachable
add rule ip lost in numgen random mod 6 0 meta l4proto tcp reject with tcp reset
add rule ip lost in numgen random mod 6 0 reject with icmp port-unreachable
add rule ip lost in drop`

var warning = regexp.MustCompile(`"level":"(WARN|ERROR)"`)

// Regression: the slave logged refresh-failed again whenever the text of the error changed.
func TestLostMasterIsLoggedOnce(t *testing.T) { loseMaster(t, 15*time.Second) }

func TestLostMasterForMinutes(t *testing.T) {
	length := suite.Duration(t, 10*time.Minute)
	suite.Waits(t, length)
	suite.Outages.Only(t)
	loseMaster(t, length)
}

func loseMaster(t *testing.T, length time.Duration) {
	const mostWarnings = 12
	t.Parallel()
	needs.Programs(t, "nft")
	p := newPair(t, "", manual).start()
	p.awaitJudgedAnswer()
	before := len(p.nyc.Log())

	p.lon.Site.Run("nft", lostSite)
	p.lon.Kill()
	p.nyc.AwaitLog("primary-lost")
	p.watch(length)

	var warnings []string
	refreshes := map[string]int{}
	for line := range strings.Lines(p.nyc.Log()[before:]) {
		if !warning.MatchString(line) {
			continue
		}
		warnings = append(warnings, line)
		if _, zone, ok := strings.Cut(line, `"event":"refresh-failed","zone":`); ok {
			zone, _, _ = strings.Cut(zone, ",")
			refreshes[zone]++
		}
	}
	t.Logf("%d warnings in %v; refresh-failed by zone: %v", len(warnings), length, refreshes)
	if got := refreshes[`"example.org."`]; got != 1 || len(warnings) > mostWarnings {
		t.Errorf("got %d warnings, and refresh-failed %d times; want at most %d, and once:\n%s",
			len(warnings), got, mostWarnings, strings.Join(warnings, ""))
	}

	p.lon.Site.Run("nft", "delete table ip lost")
	p.lon.Start()
	p.nyc.AwaitLog("refresh-recovered")
}
