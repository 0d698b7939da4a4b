package fleet

import (
	"time"

	"geodns/internal/config"
	"geodns/internal/steer/failoversync"
)

// Hearing counts the sites of the listed servers that this server hears. primary is "" if no primary is known.
// f may be nil.
func (f *Fleet) Hearing(listed []config.Member, primary string) failoversync.Hearing {
	if f == nil || len(listed) == 0 {
		return failoversync.Hearing{}
	}
	sites := map[string]bool{}
	heard := map[string]bool{}
	hasPrimary := primary == f.o.Name
	f.locked(func() {
		for _, m := range listed {
			sites[m.Site] = true
			if p := f.named[m.Name]; m.Name == f.o.Name || (p != nil && p.isHeardSteadily()) {
				heard[m.Site] = true
			}
		}
		// A relay carries the reports in both directions.
		if p := f.named[primary]; p != nil && (p.HearsUs || p.Relayed) {
			hasPrimary = true
		}
	})
	return failoversync.Hearing{Heard: len(heard), Sites: len(sites), MissesPrimary: !hasPrimary}
}

// isHeardSteadily reports whether a peer's report counts for longer than one more interval. After a cut, the reports of the
// other sites expire up to one interval apart. So all sites stop counting as heard before the first of their votes expires.
func (p *peer) isHeardSteadily() bool { return p.Heard && time.Until(p.heardUntil) > reportEvery }
