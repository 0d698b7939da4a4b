package control

import (
	"time"

	"geodns/internal/base/problem"
)

// Overview is the response to GET /api/v1/overview and holds all the data for the status page.
// Times in text fields are in UTC. Rates are per second and, except in Fleet, cover only this name server.
type Overview struct {
	Server  string    `json:"server"`
	Version string    `json:"version"`
	At      time.Time `json:"at"`
	CLI     CLI       `json:"cli"`
	// Incidents is sorted worst first. If nothing is wrong, it has one entry with LevelOK.
	Incidents   []Incident  `json:"incidents"`
	Changes     []Event     `json:"changes"` // newest first
	Next        []Event     `json:"next"`    // soonest first
	NameServers NameServers `json:"name-servers"`
	Fleet       *Fleet      `json:"fleet,omitempty"`
	// Past is omitted while the history is being read for the first time.
	Past *Past `json:"history,omitempty"`

	// The lists are truncated, with problems first. Each has a separate field for its total count.
	Sites    []SiteView `json:"sites"`
	SitesAll int        `json:"sites-all"`
	Names    []NameView `json:"names"`
	NamesAll int        `json:"names-all"`
	Zones    []ZoneView `json:"zones"`
	ZonesAll int        `json:"zones-all"`

	// Notes is the same as Nodes.Notes.
	Notes []string `json:"notes,omitempty"`

	Regions []Region `json:"regions"`
	Flows   []Flow   `json:"flows"` // over the last minute, busiest first
	Traffic Traffic  `json:"traffic"`
}

// Level is the severity of an incident.
type Level string

// Levels, worst first.
const (
	LevelCritical Level = "critical" // some users are getting errors, or a fault cannot wait
	LevelWarning  Level = "warning"  // something is broken, but users are served or the effect is unknown
	LevelPlanned  Level = "planned"  // a drain or a drill
	LevelNotice   Level = "notice"   // a minor problem, such as individual nodes being down
	LevelOK       Level = "ok"
)

// Incident is a human-readable description of a problem.
type Incident struct {
	Kind     string    `json:"kind"` // a stable identifier, such as site-down
	Level    Level     `json:"level"`
	Headline string    `json:"headline"`
	Detail   string    `json:"detail"`
	Since    time.Time `json:"since,omitzero"`
	// Until is when the incident or its effect on users will end without intervention.
	Until time.Time `json:"until,omitzero"`
	// Deadline is when users start to get errors unless somebody acts, because signatures or a copy of a zone expire.
	Deadline time.Time `json:"deadline,omitzero"`
	// Advice answers up to three questions, such as "Are users affected?".
	Advice []Advice `json:"advice,omitempty"`

	// ID is the same on all servers that see the incident, as in site-down:lon.
	ID string `json:"id"`
	// Subjects names the first of the sites, servers, nodes or names that it is about.
	Subjects []string `json:"subjects,omitempty"`
	// Failed names all the names, nodes or zones that have failed, if they come and go while the incident lasts.
	// Notifications follow them. FailedTruncated is set if there may be more than the server keeps track of.
	Failed          []string `json:"-"`
	FailedTruncated bool     `json:"-"`
	// FailedFor lists the kinds of incident for which those parts count as failed. If it is nil, they count for all.
	FailedFor []string `json:"-"`
	// PartsByAddress has the entry in Failed for each address of a node. That entry changes with the node's name.
	PartsByAddress map[string]string `json:"-"`
	// Cause is the ID of the incident that explains this one. That one has no Cause.
	Cause string `json:"cause,omitempty"`
	// Continues is the ID of the incident that this drain replaces, as long as its site stays down.
	Continues string `json:"-"`
	// Hides lists the IDs of incidents that cannot be shown or judged while this one lasts. They have not ended.
	Hides []string `json:"-"`
	// ReportedBy names the member that sees the incident, if this server only repeats it.
	ReportedBy string `json:"reported-by,omitempty"`
	// NeedsPerson is set if it sends a message even as a notice.
	NeedsPerson bool `json:"-"`
	// Recovering is set if its nodes pass their probes again, and only wait for more. No notification starts then.
	Recovering bool `json:"-"`
	// Downgraded is set if it is a warning only because the answered nodes pass their probes again. A page stays open then.
	Downgraded bool `json:"-"`
	// Explains lists the codes of the Status.Problems that it accounts for.
	Explains []problem.Code `json:"explains,omitempty"`
	// Next is what to do first about it and its consequences. It is nil if there is a Cause.
	Next    *Advice `json:"next,omitempty"`
	Runbook string  `json:"runbook,omitempty"` // a page of the manual, relative to docs/
	Brief   Brief   `json:"-"`
}

// Questions that Advice answers.
const (
	UsersQuestion     = "Are users affected?"
	DoneQuestion      = "What did geodns do?"
	TodoQuestion      = "What do I have to do?"
	SwitchOffQuestion = "Can I switch it off?" // for a drain
)

// Advice answers one question about an incident. Short is a self-contained summary.
type Advice struct {
	Question string   `json:"question"`
	Short    string   `json:"short"`
	Long     string   `json:"long"`
	Commands []string `json:"commands,omitempty"` // quoted for a POSIX shell
	// Brief, if set, replaces Short and Long in a notification. BriefRest then follows the commands.
	Brief     string `json:"-"`
	BriefRest string `json:"-"`
	// NamesServer is set if the words say on which server to run the commands.
	NamesServer bool `json:"-"`
}

// Event is a past or expected change. Subject, which may be empty, and Text together form a sentence.
type Event struct {
	At time.Time `json:"at,omitzero"`
	// When is At as text, or a condition such as "once up" if the time is unknown.
	When    string `json:"when"`
	Subject string `json:"subject"`
	Text    string `json:"text"`
	By      string `json:"by,omitempty"`   // the user or mechanism that made the change
	Site    string `json:"site,omitempty"` // the ID of the affected site
}

// NameServers describes whether the name servers serve the same zone versions.
type NameServers struct {
	Level   Level    `json:"level"`
	Summary string   `json:"summary"`
	Details []string `json:"details,omitempty"`
}

// Health is the state of a site or node.
type Health string

// Health states.
const (
	HealthUp       Health = "up"
	HealthDown     Health = "down"
	HealthDrained  Health = "drained"
	HealthUnknown  Health = "unknown"  // no result yet, or this server is isolated
	HealthUnprobed Health = "unprobed" // no check, or probing is not allowed
)

// SiteView is a site with its nodes. Nodes outside all sites are listed under an empty ID.
type SiteView struct {
	// ID is the site's label, followed by its zone if the label is ambiguous.
	ID     string      `json:"id"`
	Label  string      `json:"label"`
	Name   string      `json:"name"` // the value of name=; defaults to the ID
	At     *[2]float64 `json:"at"`   // latitude and longitude, or null
	Health Health      `json:"health"`
	Since  time.Time   `json:"since,omitzero"` // when it went down or was drained
	// Zones lists the zones that declare the site, if the label alone is ambiguous.
	Zones []string `json:"zones,omitempty"`
	// Secondary is set if secondary zones use the site, so that it should be drained on the primary.
	Secondary bool `json:"secondary,omitempty"`
	// Drain says how to drain the site, or how to cancel what drains it. Only the page uses it.
	Drain Advice `json:"-"`
	// Nodes is sorted by name. If it is truncated, healthy nodes are omitted first.
	Nodes    []NodeView `json:"nodes"`
	NodesUp  int        `json:"nodes-up"`
	NodesAll int        `json:"nodes-all"`
	// Rate counts the answers that point to the site. Moved is the part of Rate that would normally
	// go elsewhere. Capacity is 0 without capacity=.
	Rate     float64 `json:"answers-per-second"`
	Moved    float64 `json:"moved-per-second"`
	Capacity uint64  `json:"capacity"`
	// FleetRate and FleetCapacity are for all name servers together, with fleet-capacity=.
	FleetRate     float64 `json:"fleet-answers-per-second,omitempty"`
	FleetCapacity uint64  `json:"fleet-capacity,omitempty"`
}

// NodeView is the state of a node across all names that use it.
type NodeView struct {
	Name      string    `json:"name"` // the node's label, or its address if it has no label
	Addresses []string  `json:"addresses"`
	Health    Health    `json:"health"`
	Reason    string    `json:"reason"` // empty if the node is up and steady
	Since     time.Time `json:"since,omitzero"`
	// Standing is the word for people. It is finer than Health, which is up for a busy node and down for a returning one.
	Standing Standing `json:"standing"`
	// Live is set if the policy of some name can choose the node.
	Live bool `json:"live"`
	// ResponseSeconds is how long a recent probe took. It is 0 if the node is down or not probed.
	ResponseSeconds float64 `json:"response-seconds,omitempty"`
}

// Region is a continent, represented by a client in one city.
type Region struct {
	Code string `json:"code"`
	Name string `json:"name"`
	City string `json:"city"`
}

// NameView shows where a steered RRset sends clients.
type NameView struct {
	Name    string    `json:"name"` // without the trailing dot
	Type    string    `json:"type"`
	Policy  string    `json:"policy"`
	Level   Level     `json:"level"`
	State   NameState `json:"state"`
	Records Records   `json:"records"`
	TTL     uint32    `json:"ttl"` // TTL of the current answers
	// Routes has one entry per Region, or a single entry if the location doesn't matter.
	Routes []Route `json:"routes"`
}

// Route lists where a group of clients is sent. Destinations are site labels where possible,
// otherwise nodes or hostnames.
type Route struct {
	To []string `json:"to"` // empty if nothing is live
	// Usual is the destination when nothing is down or drained. It is omitted if equal to To.
	Usual []string `json:"usual,omitempty"`
}

// Flow is the estimated rate of answers that send clients from one area to one site.
type Flow struct {
	From  [2]float64 `json:"from"` // latitude and longitude
	Site  string     `json:"site"` // site ID
	Rate  float64    `json:"answers-per-second"`
	Moved bool       `json:"moved"` // these clients would normally go elsewhere
}

// Traffic is the recent query load.
type Traffic struct {
	Queries uint64 `json:"queries"` // since startup
	// Now covers the last 10 seconds. History has up to 120 points within an hour, oldest first.
	Now     TrafficPoint   `json:"now"`
	History []TrafficPoint `json:"history"`
}

// TrafficPoint holds the rates of an interval that ends at At. The maps omit zeros.
type TrafficPoint struct {
	At      time.Time          `json:"at"`
	Queries float64            `json:"queries-per-second"`
	Rcodes  map[string]float64 `json:"rcodes"`
	Sites   map[string]float64 `json:"sites"` // by site ID; estimated from a sample
	// P50 and P99 are percentiles of the server's processing time, or 0 if no responses were sent.
	P50 float64 `json:"p50-seconds"`
	P99 float64 `json:"p99-seconds"`
}

// ZoneView is a zone's version and replication state.
type ZoneView struct {
	Name    string    `json:"name"` // without the trailing dot
	Level   Level     `json:"level"`
	Serial  uint32    `json:"serial"`
	Records int       `json:"records"`
	Changed time.Time `json:"changed,omitzero"`
	By      string    `json:"by"`
	// State is a phrase such as "in sync on 2 secondaries" or "192.0.2.3:53 is 5m behind".
	State string `json:"state"`
}

// IsAlarm reports whether the level is warning or critical.
func (l Level) IsAlarm() bool { return l == LevelCritical || l == LevelWarning }
