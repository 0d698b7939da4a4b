package statuspage

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Regression: one new record in a signed zone was shown as 8 added and 4 removed.
func TestChangesCountTheOperatorsRecords(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "")
	c.reload("dnssec: {resolver: off}\nzone: {example.org: {dnssec: on}}\n")
	eventually(t, func() string {
		if len(c.dig("example.org", "DNSKEY")) == 0 {
			return "the zone has no DNSKEY, want it signed"
		}
		return ""
	})
	c.geodns("drain", "tyo", "--for", "1h")
	commit := c.run("sh", "-ec", `git() { command git -c user.name=a -c user.email=a@example.org "$@"; }
git init -q; git add zones; git commit -qm first; git clone -q . laptop
echo 'blog A 192.0.2.77' >> laptop/zones/example.org.zone; git -C laptop commit -qam blog
git fetch -q laptop; git reset -q --soft FETCH_HEAD; git reset -q --hard; git rev-parse --short=7 HEAD`)
	want := []string{"changed: 1 record added, 0 removed</span><small>zone file, after commit " + strings.TrimSpace(commit)}
	eventually(t, func() string {
		_, body := c.get("")
		if got := regexp.MustCompile(`changed: \d[^<]*</span><small>[^<]*`).FindAllString(body, -1); !slices.Equal(got, want) {
			return fmt.Sprintf("got the changes %q, want %q", got, want)
		}
		return ""
	})
}
