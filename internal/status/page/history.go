package page

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// shownOutages is more than most nights have.
const shownOutages = 6

type episode struct {
	control.Episode
	When string
}

func listEpisodes(list []control.Episode) []episode {
	return lists.Map(list, func(e control.Episode) episode { return episode{e, e.Start.Format("2 Jan 15:04")} })
}

func (v *view) OutageList() folded[episode] {
	return fold(listEpisodes(cmp.Or(v.Past, &control.Past{}).Outages), shownOutages)
}

func (s site) History() []episode {
	return listEpisodes(cmp.Or(s.View.Past, &control.Past{}).Sites[s.ID].Episodes)
}

// uptime is the table of the availability.
type uptime struct {
	*control.Past
	Sites folded[uptimeRow]
	Names []uptimeRow
	Notes string
}

type uptimeRow struct {
	ID, Title string
	Periods   []string
	Figures   []figures
	Days      int
	Strip     []stretch
}

// figures is a cell of that table.
type figures struct{ control.Shares }

// stretch is a part of a strip: one day, or several that are alike.
type stretch struct {
	From, To    int
	Class, Text string
}

// Uptime returns nil until the history has been read.
func (v *view) Uptime() *uptime {
	if v.Past == nil {
		return nil
	}
	newRow := func(title string, shares []control.Shares) uptimeRow {
		return uptimeRow{Title: title, Periods: v.Past.Periods, Figures: lists.Map(shares, func(s control.Shares) figures { return figures{s} })}
	}
	var sites []uptimeRow
	for _, s := range v.Main {
		if past, isKnown := v.Past.Sites[s.ID]; isKnown {
			row := newRow(s.Name, past.Periods)
			row.ID, row.Days, row.Strip = s.ID, len(past.Days), drawStrip(&past)
			sites = append(sites, row)
		}
	}
	slices.SortFunc(sites, func(a, b uptimeRow) int { return cmp.Compare(a.Title, b.Title) })
	u := &uptime{Past: v.Past, Sites: fold(sites, shownRows), Notes: control.UptimeNote + " " + control.BlindNote}
	for _, n := range v.Past.Names {
		title := strings.Join(n.First, ", ")
		if n.Count > len(n.First) {
			title += fmt.Sprintf(" and %s more", number(n.Count-len(n.First)))
		}
		u.Names = append(u.Names, newRow(title, n.Periods))
	}
	return u
}

// Parts lists the time that was not up.
func (f figures) Parts() (parts []string) {
	add := func(seconds int64, what string) {
		if seconds > 0 {
			parts = append(parts, humanize.Age(time.Duration(seconds)*time.Second)+" "+what)
		}
	}
	add(f.Down, "down")
	add(f.Drained, "drained")
	if f.Up+f.Down+f.Drained > 0 { // otherwise the uptime itself is "unknown"
		add(f.Unknown, "unknown")
	}
	return parts
}

// restartLasts is the unknown time that leaves a day's bar whole.
const restartLasts = 60

func drawStrip(past *control.SitePast) (strip []stretch) {
	previous := ""
	for i, shares := range past.Days {
		class := "up"
		switch {
		case shares.Down > 0:
			class = "down"
		case shares.Drained > 0:
			class = "drained"
		case shares.Up == 0:
			class = "unseen-day"
		}
		if class != "unseen-day" && shares.Unknown > restartLasts {
			class += " partly-seen"
		}
		state := cmp.Or(strings.Join(figures{shares}.Parts(), ", "), "up")
		if class == "unseen-day" {
			state = "unknown"
		}
		if state != previous || (state != "up" && state != "unknown") {
			strip = append(strip, stretch{From: i, Class: class})
		}
		previous = state
		last := &strip[len(strip)-1]
		last.To = i + 1
		last.Text = past.FirstDay.AddDate(0, 0, last.From).Format("2 Jan")
		if i > last.From {
			last.Text += " to " + past.FirstDay.AddDate(0, 0, i).Format("2 Jan")
		}
		last.Text += ": " + state
	}
	return strip
}
