package bench

import (
	"fmt"
	"path/filepath"
	"testing"
)

// BenchmarkJudgedUpdate sends each update to this build and to the baseline in turn, so that both suffer the same
// load. The zone has 10,000 steered names, and expectations for 100 of them, which only "expected" changes.
func BenchmarkJudgedUpdate(b *testing.B) {
	zones, text, expect := b.TempDir(), []byte(changeHead+changeSites(b)), ""
	for i := range 9900 {
		text = append(text, changeFailover(fmt.Sprint("steered", i), i, "check=up")...)
	}
	for i := range 100 {
		text = append(text, changeFailover(fmt.Sprint("expected", i), i, "check=up")...)
		expect += fmt.Sprintf("world expected%d A gets lon\n", i)
	}
	write(b, filepath.Join(zones, "z0.example.zone"), string(text))
	write(b, filepath.Join(zones, "z0.example.expect"), expect)
	servers := map[string]changeTarget{}
	for _, s := range changeServers(1) {
		servers[s.name] = s.changeServe(b, zones)
		servers[s.name].update(0, "expected0", "127.1.9.1", true) // stores the baseline, and loads the geolocation data
	}
	for kind, updates := range map[string]int{"plain": 3000, "steered": 3000, "expected": 400} {
		used := map[string]float64{}
		for name, x := range servers {
			used[name] = cpuTime(b, x.pid).Seconds()
		}
		for i := range updates {
			for _, x := range servers {
				x.update(0, fmt.Sprint(kind, i/2%100), fmt.Sprint("127.1.10.", 1+i/2%250), i%2 == 0)
			}
		}
		for name, x := range servers {
			b.ReportMetric((cpuTime(b, x.pid).Seconds()-used[name])*1e6/float64(updates), kind+"-"+name+"-cpu-us")
		}
	}
}
