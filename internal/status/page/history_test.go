package page

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

func TestStripNeverDrawsUnknownAsUp(t *testing.T) {
	const whole = 86400
	past := control.SitePast{FirstDay: time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC), Days: []control.Shares{
		{Unknown: whole},
		{Unknown: whole},
		{Up: 3600, Unknown: whole - 3600},
		{Up: whole},
		{Up: whole},
		{Up: whole - 20, Down: 20},
		{Up: whole - 20, Down: 20},
		{Up: whole - 62, Drained: 60, Unknown: 2},
	}}
	got := lists.Map(drawStrip(&past), func(s stretch) string { return fmt.Sprint(s) })
	want := []string{
		"{0 2 unseen-day 1 Nov to 2 Nov: unknown}", "{2 3 up partly-seen 3 Nov: 23h0m unknown}", "{3 5 up 4 Nov to 5 Nov: up}",
		"{5 6 down 6 Nov: 20s down}", "{6 7 down 7 Nov: 20s down}", "{7 8 drained 8 Nov: 1m0s drained, 2s unknown}",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the strip is %q, want %q", got, want)
	}
}

// Regression: in the morning, the night's outage was among the folded changes.
func TestOutageAndUptimeNeedNoClick(t *testing.T) {
	f := newFixture(0)
	figures := []control.Shares{{Up: 999, Down: 1}}
	f.overview.Changes = slices.Repeat([]control.Event{{Text: "Node web1 was down."}}, 20)
	f.overview.Sites = []control.SiteView{{ID: "lon", Name: "<London>", Health: control.HealthUp}}
	f.overview.Past = &control.Past{
		Outages: []control.Episode{{Headline: "<London> was down."}}, Periods: []string{"October 2026"},
		Sites: map[string]control.SitePast{"lon": {Periods: figures, Days: figures}},
		Names: []control.NamesPast{{First: []string{"www.example.org"}, Count: 1200, Periods: figures}},
	}
	page := f.get("/").Body.String()
	for section, wants := range map[string][]string{
		"outages": {"&lt;London&gt; was down."},
		"uptime":  {"October 2026", "&lt;London&gt;", "99.900 %", "1s down", "www.example.org and 1,199 more"},
	} {
		_, shown, _ := strings.Cut(page, `<section id="`+section)
		shown, _, _ = strings.Cut(shown, "</section>")
		shown, _, _ = strings.Cut(shown, "<details")
		for _, want := range wants {
			if !strings.Contains(shown, want) {
				t.Errorf("the section %s shows %s, want %q in it", section, shown, want)
			}
		}
	}
}
