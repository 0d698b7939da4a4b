package history

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/status/record"
)

// This file prepares the history for the status page.

const (
	stripDays = 90
	// These limit the lists of a Past.
	maxEpisodes     = 50
	maxSiteEpisodes = 20
	maxNameRows     = 6
)

// Recall returns the history as the status page shows it.
func (src *Source) Recall(at time.Time) *control.Past {
	today := record.TimeOf(at) / record.Day * record.Day
	firstDay := today - (stripDays-1)*record.Day
	n := src.hear(firstDay, record.TimeOf(at))
	titles, periods := choosePeriods(n.now)
	past := &control.Past{Periods: titles[:], Sites: map[string]control.SitePast{}}
	past.Names, past.OtherNames = n.recallNames(periods)
	episodes := n.findEpisodes()
	slices.Reverse(episodes)

	var outages []*episode
	for _, e := range episodes {
		switch {
		case e.to < n.now-usualPeriod:
		case e.isMajor() && chooseLevel(e) != control.LevelPlanned:
			outages = append(outages, e)
		case len(past.Changes) < maxEpisodes:
			past.Changes = append(past.Changes, n.describe(e))
		}
	}
	past.Outages = n.describeWorst(outages, maxEpisodes)

	bySite := map[string][]*episode{}
	for _, e := range episodes {
		for _, id := range n.listSites(e) {
			if e.to >= firstDay {
				bySite[id] = append(bySite[id], e)
			}
		}
	}
	for _, site := range n.listWatched(record.Site, span{today, n.now}) {
		one := control.SitePast{FirstDay: firstDay.UTC(), Episodes: n.describeWorst(bySite[site.ID], maxSiteEpisodes)}
		m := n.newMeter(site)
		one.Periods = lists.Map(periods[:], m.divide)
		for day := firstDay; day <= today; day += record.Day {
			one.Days = append(one.Days, m.divide(span{day, max(day, min(day+record.Day, n.now))}))
		}
		past.Sites[site.ID] = one
	}
	return past
}

// describeWorst keeps the order of episodes, and omits the mildest and then the oldest, so that no deploy pushes out an outage.
func (n narrator) describeWorst(episodes []*episode, limit int) []control.Episode {
	worst := slices.SortedStableFunc(slices.Values(episodes), func(a, b *episode) int {
		return control.WorstFirst(chooseLevel(a), chooseLevel(b))
	})
	worst = worst[:min(len(worst), limit)]
	slices.SortStableFunc(worst, func(a, b *episode) int { return oldestFirst(b, a) })
	list := []control.Episode{}
	for _, e := range worst {
		list = append(list, n.describe(e))
	}
	return list
}

// choosePeriods returns the last week, this month and last month.
func choosePeriods(now record.Time) (titles [3]string, periods [3]span) {
	year, month, _ := now.UTC().Date()
	thisMonth := time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
	lastMonth := thisMonth.AddDate(0, -1, 0)
	const layout = "January 2006"
	titles = [3]string{"Last 7 days", thisMonth.Format(layout) + " so far", lastMonth.Format(layout)}
	return titles, [3]span{{now - usualPeriod, now}, {record.TimeOf(thisMonth), now}, {record.TimeOf(lastMonth), record.TimeOf(thisMonth)}}
}

// recallNames returns one row for all names with the same figures, worst first, and the number of names that have no room.
func (n narrator) recallNames(periods [3]span) (rows []control.NamesPast, left int) {
	byShares := map[[3]control.Shares][]string{}
	for _, first := range n.listFirstNames(periods[0]) {
		shares := [3]control.Shares(lists.Map(periods[:], n.newMeter(record.Subject{Kind: record.Name, ID: first}).divide))
		byShares[shares] = append(byShares[shares], n.peers[first]...)
	}
	rows = []control.NamesPast{}
	for shares, names := range byShares {
		slices.Sort(names)
		rows = append(rows, control.NamesPast{First: slices.Clone(names[:min(len(names), namedSubjects)]), Count: len(names), Periods: shares[:]})
	}
	down := func(row control.NamesPast) int64 { return row.Periods[1].Down + row.Periods[2].Down }
	slices.SortFunc(rows, func(a, b control.NamesPast) int {
		return cmp.Or(cmp.Compare(down(b), down(a)), cmp.Compare(b.Count, a.Count), cmp.Compare(a.First[0], b.First[0]))
	})
	// The largest group stays, because it is the answer for most customers.
	if len(rows) > maxNameRows {
		rest := rows[maxNameRows-1:]
		slices.SortStableFunc(rest, func(a, b control.NamesPast) int { return cmp.Compare(b.Count, a.Count) })
		for _, row := range rest[1:] {
			left += row.Count
		}
	}
	return rows[:min(len(rows), maxNameRows)], left
}

const (
	// A Past lasts for pauseFactor times as long as it took to read, within these limits.
	pauseFactor              = 100
	leastPause, longestPause = time.Second / 2, time.Minute
	// patience is how long the page waits for the disk.
	patience = 500 * time.Millisecond
)

// PageCache keeps the last Past, so that the page neither reads the record for each viewer, nor hangs with the disk.
type PageCache struct {
	Source *Source

	mu      sync.Mutex
	last    *control.Past
	began   time.Time
	took    time.Duration
	reading chan struct{} // closed when the running read ends; nil if there is none
}

// Get returns a recent Past, or nil while the first is being read.
func (c *PageCache) Get() *control.Past {
	if done, began := c.startReading(); done != nil {
		select {
		case <-done:
		case <-time.After(patience - time.Since(began)):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

func (c *PageCache) startReading() (done <-chan struct{}, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isOutdated := time.Since(c.began) > min(longestPause, max(leastPause, pauseFactor*c.took))
	if c.reading == nil && isOutdated {
		c.reading, c.began = make(chan struct{}), time.Now()
		go c.replaceLast()
	}
	return c.reading, c.began
}

func (c *PageCache) replaceLast() {
	past := c.Source.Recall(time.Now())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last, c.took = past, time.Since(c.began)
	close(c.reading)
	c.reading = nil
}
