package bench

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// BenchmarkJudgedUpdate compares the CPU time of updates that an expectation covers with that of others. The kinds take
// turns, and each update goes to this build and to the baseline, so that all suffer the same load. The zone has 10,000
// steered names. 100 of them are "expected" with all nodes up, and 100 "outage" names also with a site down.
func BenchmarkJudgedUpdate(b *testing.B) {
	zones := b.TempDir()
	text := []byte(changeHead + changeSites(b))
	expect := ""
	for i := range 9800 {
		text = append(text, changeFailover(fmt.Sprint("steered", i), i, "check=up")...)
	}
	for i := range 100 {
		text = append(text, changeFailover(fmt.Sprint("expected", i), i, "check=up")...)
		text = append(text, changeFailover(fmt.Sprint("outage", i), i, "check=up")...)
		expect += fmt.Sprintf("world expected%d A gets lon\n", i)
		expect += fmt.Sprintf("world outage%d A gets lon\nworld outage%[1]d A down=lon gets nyc\n", i)
	}
	write(b, filepath.Join(zones, "z0.example.zone"), string(text))
	write(b, filepath.Join(zones, "z0.example.expect"), expect)
	servers := map[string]changeTarget{}
	for _, s := range changeServers(1) {
		servers[s.name] = s.changeServe(b, zones)
		servers[s.name].update(0, "expected0", "127.1.9.1", true) // stores the baseline, and loads the geolocation data
	}
	const rounds = 10
	perRound := map[string]int{"plain": 200, "steered": 200, "expected": 200, "outage": 20}
	type series struct{ kind, server string }
	used := map[series]time.Duration{}
	for range rounds {
		for kind, updates := range perRound {
			for name, x := range servers {
				used[series{kind, name}] -= cpuTime(b, x.pid)
			}
			for i := range updates {
				for _, x := range servers {
					x.update(0, fmt.Sprint(kind, i/2), fmt.Sprint("127.1.10.", 1+i/2), i%2 == 0)
				}
			}
			for name, x := range servers {
				used[series{kind, name}] += cpuTime(b, x.pid)
			}
		}
	}
	each := func(s series) float64 { return float64(used[s].Microseconds()) / float64(rounds*perRound[s.kind]) }
	for s := range used {
		b.ReportMetric(each(s), s.kind+"-"+s.server+"-cpu-us")
		if s.kind == "expected" || s.kind == "outage" {
			b.ReportMetric(each(s)/each(series{"steered", s.server}), s.kind+"-"+s.server+"-ratio")
		}
	}
}

// BenchmarkJudgedEdit measures the CPU time of edits to a zone with 10,000 manual failovers. Each edit goes to this build and
// to the baseline in turn.
func BenchmarkJudgedEdit(b *testing.B) {
	text := []byte(changeHead + changeSites(b))
	for i := range 10_000 {
		text = append(text, changeFailover(fmt.Sprint("steered", i), i, "failover=manual; check=up")...)
	}
	formatZone := func(round int, from, to string) string {
		return strings.ReplaceAll(string(text), from, to) + "round A " + siteAddress(200, round) + "\n"
	}
	servers := map[string]fileServer{}
	paths := map[string]string{}
	for _, s := range withBaseline("store: geodns.db\nrisky-changes: strict\n") {
		paths[s.name] = filepath.Join(b.TempDir(), "z0.example.zone")
		write(b, paths[s.name], formatZone(0, "", ""))
		servers[s.name] = s.serveFiles(b, filepath.Dir(paths[s.name]), "round.z0.example.")
	}
	const rounds = 10
	for kind, edit := range map[string][2]string{
		"one-name": {"steered7 A 127.1.0.", "steered7 A 127.1.9."}, "site": {"127.1.0.0/16", "127.1.0.0/17"}, "all-names": {"A 127.1.", "A 127.1.1"},
	} {
		used := map[string]float64{}
		for round := 1; round <= rounds; round++ {
			for name, f := range servers {
				used[name] += f.cost(func() {
					replaceFile(b, paths[name], formatZone(round, edit[0], edit[round%2]))
					f.await(func() bool { return f.address("round.z0.example.") == siteAddress(200, round) })
					f.idle()
				})
			}
		}
		for name, seconds := range used {
			b.ReportMetric(seconds/rounds, kind+"-"+name+"-cpu-s")
		}
	}
}
