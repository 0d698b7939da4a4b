package control

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

const pathStory = "/v1/history"

// StoryRequest chooses a part of the history. An empty Subject means all sites, nodes and names.
type StoryRequest struct {
	Subject      string
	Since, Until time.Time
}

// Story is the response to GET /v1/history: what happened in a period, and the availability. Times in text are in UTC.
type Story struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// FirstSeen is set if no server was watching at Since, and is when the first one began.
	FirstSeen time.Time `json:"first-seen,omitzero"`
	// Episodes has one entry for each root cause, oldest first.
	Episodes []Episode      `json:"episodes"`
	Sites    []Availability `json:"sites"`
	// Nodes is set only if the request is about a node.
	Nodes []Availability `json:"nodes,omitempty"`
	// Names has one entry for all names with the same figures, worst first.
	Names []Availability `json:"names"`
}

// EpisodeKind says what the root cause of an episode was. Programs match on it.
type EpisodeKind string

// The kinds of episode.
const (
	EpisodeSiteDown   EpisodeKind = "site-down"
	EpisodeNodeDown   EpisodeKind = "node-down"
	EpisodeNameDown   EpisodeKind = "name-down"
	EpisodeDisputed   EpisodeKind = "disputed" // a site or node may have been down, but the servers cannot know
	EpisodeFlapping   EpisodeKind = "flapping"
	EpisodeDrain      EpisodeKind = "drain"
	EpisodeServerDown EpisodeKind = "server-down"
	EpisodeCutOff     EpisodeKind = "cut-off"
	EpisodeUnrecorded EpisodeKind = "unrecorded"
	EpisodeIncident   EpisodeKind = "incident"
	EpisodeChange     EpisodeKind = "change" // a command or a switch that belongs to no other episode
)

// Episode is one root cause with all that followed from it.
type Episode struct {
	Kind EpisodeKind `json:"kind"`
	// Level is critical if some name had no live node.
	Level Level     `json:"level"`
	Start time.Time `json:"start"`
	// Seconds is 0 for a change. Ongoing is set if the episode has not ended, and AtLeast if no server saw its start or its end.
	Seconds int64 `json:"seconds"`
	Ongoing bool  `json:"ongoing"`
	AtLeast bool  `json:"at-least"`
	// Subjects names the sites, nodes, names or servers that it is about, and Sites has the IDs of their sites.
	Subjects []string `json:"subjects"`
	Sites    []string `json:"sites,omitempty"`
	// MovedTo has the titles of the sites that got the users. DeadNames counts the names without a live node.
	MovedTo   []string `json:"moved-to,omitempty"`
	DeadNames int      `json:"dead-names,omitempty"`
	// Headline says what happened, and for how long. Detail says who was hit, where they went, and what people did.
	Headline string `json:"headline"`
	Detail   string `json:"detail"`
	// Consequences has what followed from the root cause, such as a name without a live node, or a name server lost with its site.
	Consequences []Episode `json:"consequences,omitempty"`
	// Events has the commands and switches that belong to the episode, oldest first.
	Events []EpisodeEvent `json:"events,omitempty"`
}

// EpisodeEvent is something that a person or a server did.
type EpisodeEvent struct {
	At time.Time `json:"at"`
	// Event is its name in the log, such as drain-set. Subjects has the first of the sites, nodes, names or servers that it is about.
	Event     string   `json:"event"`
	Subjects  []string `json:"subjects,omitempty"`
	ByCommand bool     `json:"by-command"`
}

// Availability divides a period, in seconds. For a name, Down is the time in which answers led some users only to dead nodes.
type Availability struct {
	// IDs has a site's ID, a node's name, or steered names. Title is a site's name=.
	IDs   []string `json:"ids"`
	Title string   `json:"title,omitempty"`
	Shares
}

// Shares is the part of an Availability that has the figures.
type Shares struct {
	Up      int64 `json:"up-seconds"`
	Down    int64 `json:"down-seconds"`
	Drained int64 `json:"drained-seconds"`
	Unknown int64 `json:"unknown-seconds"`
}

// Uptime returns Up as a percentage of Up and Down. It rounds down, so that only a period without an outage has 100 %.
func (s Shares) Uptime() string {
	switch {
	case s.Up+s.Down == 0 && s.Unknown == 0:
		return "-"
	case s.Up+s.Down == 0:
		return "unknown"
	case s.Down == 0:
		return "100 %"
	}
	thousandths := s.Up * 100_000 / (s.Up + s.Down)
	return fmt.Sprintf("%d.%03d %%", thousandths/1000, thousandths%1000)
}

// Notes that go with figures of availability.
const (
	UptimeNote = "Uptime is a share of the time that was seen up or down. A name is down while our answers lead some users only to dead nodes."
	BlindNote  = "DNS cannot know whether a request worked, or who still used an old answer, so users may have seen more errors than these figures show."
)

// Past is the history as the status page shows it.
type Past struct {
	// Outages has the episodes of the last week that concern sites, names or name servers, newest first.
	Outages []Episode `json:"outages"`
	// Periods has the titles of the last week, this month and last month. Sites and Names have figures for each.
	Periods []string `json:"periods"`
	// Sites is by ID.
	Sites map[string]SitePast `json:"sites"`
	// Names has the worst first. If it is truncated, OtherNames counts the rest.
	Names      []NamesPast `json:"names"`
	OtherNames int         `json:"other-names"`
	// Changes has the other episodes of the last week, newest first. They are in Overview.Changes.
	Changes []Episode `json:"-"`
}

// NamesPast is the availability of Count names that have the same figures.
type NamesPast struct {
	First   []string `json:"first"`
	Count   int      `json:"count"`
	Periods []Shares `json:"periods"`
}

// SitePast is the history of one site.
type SitePast struct {
	Periods []Shares `json:"periods"`
	// Days begins with FirstDay, and ends with today. Days are in UTC.
	FirstDay time.Time `json:"first-day"`
	Days     []Shares  `json:"days"`
	// Episodes has the newest first. If it is truncated, the outages of the whole site are omitted last.
	Episodes []Episode `json:"episodes"`
}

func (h *Handlers) story(r *http.Request) (any, error) {
	v := r.URL.Query()
	o := StoryRequest{Subject: v.Get("subject")}
	for key, at := range map[string]*time.Time{"since": &o.Since, "until": &o.Until} {
		if v.Has(key) && at.UnmarshalText([]byte(v.Get(key))) != nil {
			return nil, fmt.Errorf("the parameter %q is not a valid time; use a format such as 2026-11-20T14:30:00Z", key)
		}
	}
	return h.Story(o)
}

// Story returns what happened in a period.
func (c *Client) Story(ctx context.Context, o StoryRequest) (s Story, err error) {
	v := url.Values{"subject": {o.Subject}}
	for key, at := range map[string]time.Time{"since": o.Since, "until": o.Until} {
		if !at.IsZero() {
			v.Set(key, at.UTC().Format(time.RFC3339Nano))
		}
	}
	return s, c.do(ctx, http.MethodGet, pathStory+"?"+v.Encode(), nil, &s)
}
