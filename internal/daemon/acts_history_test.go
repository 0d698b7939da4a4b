package daemon

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"geodns/internal/base/storelayout"
	"geodns/internal/control"
)

// askHistory requires a story whose figures fill its period. Every other time, it first cuts the record in half.
func (x *stage) askHistory(_ *actedZone, n int) {
	p, ok := x.server.(*inProcess)
	if !ok {
		return
	}
	days, _ := filepath.Glob(filepath.Join(storelayout.History.Path(p.d.Settings.Start.Store), "*"))
	for _, day := range days[:len(days)*(n%2)] {
		if info, err := os.Stat(day); err == nil {
			_ = os.Truncate(day, info.Size()/2) // the story must be right either way
		}
	}
	story, err := p.d.admin.Commands.Story(control.StoryRequest{})
	if err != nil {
		x.fail("geodns history fails: %v", err)
	}
	for _, a := range slices.Concat(story.Sites, story.Names) {
		sum := time.Duration(a.Up+a.Down+a.Drained+a.Unknown) * time.Second
		if period := story.Until.Sub(story.Since); (sum-period).Abs() > 2*time.Second || a.Up > int64(time.Hour.Seconds()) {
			x.fail("%s has %+v, want shares of %v, most of which is before the first start", a.IDs, a.Shares, period)
		}
	}
}
