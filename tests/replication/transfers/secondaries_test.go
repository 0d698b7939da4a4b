package transfers

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// sent sends an update, which must succeed.
func sent(t *testing.T, s *server, m *dns.Msg) {
	t.Helper()
	if rcode, err := send(s.at(), "tcp", m); err != nil || rcode != dns.RcodeSuccess {
		t.Fatalf("the update was answered with %s, %v:\n%s\n%s", dns.RcodeToString[rcode], err, m, s.log())
	}
}

// send sends a message signed with the update key and returns the response code.
func send(at, network string, m *dns.Msg) (int, error) {
	return sendWithin(10*time.Second, at, network, m)
}

func sendWithin(patience time.Duration, at, network string, m *dns.Msg) (int, error) {
	m.SetTsig(updName, dns.HmacSHA256, 300, time.Now().Unix())
	client := &dns.Client{Net: network, Timeout: patience, TsigSecret: secrets}
	r, _, err := client.Exchange(m, at)
	if r == nil {
		return 0, err
	}
	return r.Rcode, err
}

const takesUpdates = "zone: {farm.example: {updates: [{key: " + updName + ", steering: true}, {key: " + updName + ", names: [\"@\"], types: [NS, SOA]}]}}\n"

// Random file edits and updates reach BIND, NSD, Knot and another geodns, by IXFR after the
// initial transfer.
func TestSecondaries(t *testing.T) {
	t.Parallel()
	n, r := newNetwork(t), suite.Rand(t, 0)
	file, farm := newModel(r, "file.example."), newModel(r, "farm.example.")
	zones := map[string]string{"file.example": file.text(1), "farm.example": farm.text(1)}
	copies := map[string]string{"file.example": "", "farm.example": ""}
	main := n.geodns(1, setup{zones: zones, notify: []int{bindHost, 3, 4, 5}, more: takesUpdates})
	secondaries := []*server{
		n.peer(harness.BIND, bindHost, role{zones: copies, primary: 1}),
		n.peer(harness.NSD, 3, role{zones: copies, primary: 1}),
		n.peer(harness.Knot, 4, role{zones: copies, primary: 1}),
		n.geodns(5, setup{secondary: map[string][]int{"file.example": {1}, "farm.example": {1}}}),
	}
	all := append([]*server{main}, secondaries...)
	for zone := range copies {
		for _, s := range secondaries {
			reaches(t, s, zone+".", 1)
		}
	}
	// follow simulates a client that occasionally requests an IXFR.
	follow := map[string]*content{}
	for _, m := range []*model{file, farm} {
		follow[m.zone] = has(t, main, m.zone, m.content())
	}
	if t.Failed() {
		return
	}
	for i := range suite.Count(t, 100, 200) {
		before := map[string]uint32{}
		if r.IntN(2) == 0 {
			sent(t, main, update(farm.zone, farm.change()))
		} else {
			before[file.zone] = serialOf(main.at(), file.zone)
			file.change()
			write(t, file.text(1), main.Dir, "zones", "file.example.zone")
			until(t, "the changed file is served", func() bool { return serialOf(main.at(), file.zone) != before[file.zone] }, main.log)
		}
		if i%10 == 0 {
			for zone, c := range follow {
				if incremental, err := c.replay(main.at(), zone); err != nil || !incremental {
					t.Fatalf("the IXFR of %s: incremental=%t, %v\n%s", zone, incremental, err, main.log())
				}
			}
		}
	}
	for _, m := range []*model{file, farm} {
		serial := serialOf(main.at(), m.zone)
		for _, s := range all {
			reaches(t, s, m.zone, serial)
			if c := has(t, s, m.zone, m.content()); c != nil && c.serial != serial {
				t.Errorf("%s at %s has serial %d, not %d", m.zone, s.kind, c.serial, serial)
			}
		}
		if _, err := follow[m.zone].replay(main.at(), m.zone); err != nil {
			t.Error(err)
		}
		if d := differences(m.content(), follow[m.zone].records); d != "" {
			t.Errorf("%s, built from IXFRs alone, differs from the model:\n%s", m.zone, d)
		}
		for _, s := range secondaries {
			awaitSent(t, main, s, m.zone, 5)
			whole, steps := sentTo(t, main, s, m.zone)
			t.Logf("%s to %s: %d times whole, %d times as changes", m.zone, s.kind, whole, steps)
			if whole < 1 || whole > 1+needlessRetries(s.log(), m.zone) || steps < 5 {
				t.Errorf("%s reached %s by %d full and %d incremental transfers, want 1 and at least 5:\n%s\n%s", m.zone, s.kind, whole, steps, s.log(), main.log())
			}
		}
	}
}

// needlessRetries counts the transfers that NSD applied, but then reported as failed. NSD 4.6 does
// so when one reload applies two of them, and requests the whole zone again.
func needlessRetries(log, zone string) (n int) {
	failed := regexp.MustCompile("zone " + strings.TrimSuffix(zone, ".") + `: soa serial (\d+) update failed`)
	for _, m := range failed.FindAllStringSubmatch(log, -1) {
		if strings.Contains(log, "zone "+zone+" received update to serial "+m[1]+" at") {
			n++
		}
	}
	return n
}

// awaitSent waits until a geodns log has a number of incremental transfers to a secondary.
func awaitSent(t *testing.T, from, to *server, zone string, least int) {
	t.Helper()
	until(t, fmt.Sprintf("%d incremental transfers to %s are logged", least, to.addr()), func() bool {
		_, changes := sentTo(t, from, to, zone)
		return changes >= least
	}, from.log)
}

// sentTo counts the transfers to a secondary in a geodns log.
func sentTo(t *testing.T, from, to *server, zone string) (whole, changes int) {
	t.Helper()
	for line := range lines(t, from) {
		if line["msg"] != "zone transferred to secondary" || line["zone"] != zone || !strings.HasPrefix(fmt.Sprint(line["peer"]), to.addr()+":") || line["key"] != keyName {
			continue
		}
		switch line["kind"] {
		case "AXFR":
			whole++
		case "IXFR":
			changes++
		default:
			t.Errorf("the log has a transfer of an unknown kind: %v", line)
		}
	}
	return whole, changes
}

// lines yields the parsed lines of a geodns log.
func lines(t *testing.T, s *server) func(func(map[string]any) bool) {
	t.Helper()
	return func(yield func(map[string]any) bool) {
		for text := range strings.Lines(s.log()) {
			var line map[string]any
			if err := json.Unmarshal([]byte(text), &line); err != nil {
				continue // a partial line, or output from the Go runtime
			}
			if !yield(line) {
				return
			}
		}
	}
}
