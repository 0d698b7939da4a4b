package lab

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
)

const updateSecret = "d2ViIG1hY2hpbmVzIG9mIHRoZSBsYWJvcmF0b3J5LCAzMg=="

// nsupdate sends each group of commands as one update.
func (r *run) nsupdate(messages ...string) {
	r.Helper()
	script := fmt.Sprintf("server %s\nzone %s\nkey hmac-sha256:tool %s\n", r.nameServers()[0], r.origin, updateSecret)
	for _, message := range messages {
		script += message + "send\n"
	}
	harness.MustRun(r, "nsupdate", r.write("updates", script))
}

// Tools such as ExternalDNS change a name by deleting its records and adding them again. A host
// that is down or drained must not return to the answers by that.
func TestRecordsAddedAgain(t *testing.T) {
	t.Parallel()
	w := website{title: "added again", zones: []source{sample("farm.example")}, name: "www"}
	s := w.scenario("", func(r *run) {
		hosts := w.servers(r)
		remove := fmt.Sprintf("update delete %s A\n", r.absolute(w.name))
		var add strings.Builder
		for _, h := range hosts {
			fmt.Fprintf(&add, "update add %s 0 A %s\n", r.absolute(w.name), h.name)
		}
		rewrite := func(fault string) {
			for range 3 {
				r.nsupdate(remove + add.String())
				w.visit(r, fault+", one update", 2)
			}
			for range 3 {
				r.nsupdate(remove, add.String())
				w.visit(r, fault+", two updates", 2)
			}
		}
		rewrite("healthy")

		r.drain(hosts[0])
		r.settle()
		r.kill(hosts[0])
		rewrite("drain site")
		r.repair()
		r.settle()

		r.kill(hosts[0])
		r.settle()
		rewrite("kill site")
		r.repair()

		r.slow(hosts[0])
		r.settle()
		rewrite("slow site")
	})
	s.uncached = true
	s.variants = oneFamily
	s.config = fmt.Sprintf("keys: [{name: tool, algorithm: hmac-sha256, secret: %q}]", updateSecret)
	s.zoneConfig = "updates: [{key: tool}]"
	s.better = []string{"slow site"}
	compare(t, s)
}
