package bench

import (
	"fmt"
	"path/filepath"
	"testing"
)

// BenchmarkScaleOneUpdate sends 20 updates a second beside 10,000 steered names, which are in the updated
// zone or in a zone each. At this rate, background work that grows with the server is not spread over
// many updates. "idle" sends none, and shows the share of the work that is done anyway.
func BenchmarkScaleOneUpdate(b *testing.B) {
	const names, updates = 10_000, 200
	for _, layout := range []string{"one-zone", "many-zones"} {
		for _, s := range changeServers(1) {
			b.Run(layout+"/"+s.name, func(b *testing.B) {
				zones, inZone := b.TempDir(), names
				if layout == "many-zones" {
					zones, inZone = changeZones(b, names, "check=up"), 1
				}
				text := []byte(changeHead + changeSites(b))
				for i := range inZone {
					text = append(text, changeFailover(fmt.Sprint("steered", i), i, "check=up")...)
				}
				write(b, filepath.Join(zones, "z0.example.zone"), string(text))
				x := s.changeServe(b, zones)
				x.update(0, "first", "192.0.2.1", true) // also stores the file as the baseline for merges
				for _, kind := range []string{"idle", "plain", "steered"} {
					b.Run(kind, func(b *testing.B) {
						x.B = b
						x.measure(1, updates, func(i int) {
							if kind != "idle" {
								x.update(0, fmt.Sprint(kind, i/2*7%inZone), fmt.Sprint("127.1.10.", 1+i/2), i%2 == 0)
							}
						})
					})
				}
			})
		}
	}
}

// BenchmarkScaleFirstUpdates is like the steered case of BenchmarkScaleOneUpdate, but includes the first update after a
// start. That one reads the whole zone, as does the first after each edit of the file.
func BenchmarkScaleFirstUpdates(b *testing.B) {
	const names, updates = 10_000, 200
	for _, s := range changeServers(1) {
		b.Run(s.name, func(b *testing.B) {
			zones, text := b.TempDir(), []byte(changeHead+changeSites(b))
			for i := range names {
				text = append(text, changeFailover(fmt.Sprint("steered", i), i, "check=up")...)
			}
			write(b, filepath.Join(zones, "z0.example.zone"), string(text))
			x := s.changeServe(b, zones)
			x.measure(1, updates, func(i int) {
				x.update(0, fmt.Sprint("steered", i/2*7), fmt.Sprint("127.1.10.", 1+i/2), i%2 == 0)
			})
		})
	}
}
