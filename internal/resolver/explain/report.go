// Package explain owns the explanation of answers. It traces a query through the serving code and
// turns the trace into a Report, available as JSON or as a text tree.
//
// Invariant: nothing here decides the answer. The query passes through wire, resolver, steer and
// the encoder like any other, and the explanation uses only data from those packages.
package explain

import (
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/geo/towns"
	"geodns/internal/steer"
)

// Report explains one answer. JSON keys may be added but never changed; see docs/explain.md.
type Report struct {
	Question Question `json:"question"`
	// Conclusion says in one sentence what the client gets.
	Conclusion string `json:"verdict"`
	// Source is "server" for the running server or "files" for offline mode.
	Source string `json:"source"`
	// Draw is the random seed in hexadecimal. Reusing it reproduces the answer.
	Draw string `json:"draw"`
	// Zone is null if no zone contains the name.
	Zone   *Zone  `json:"zone"`
	Client Client `json:"client"`
	// Health describes the health data that was used.
	Health string `json:"health"`
	// Outcome is the resolver's outcome label, as in the metrics. Why explains it in a sentence.
	Outcome string   `json:"outcome"`
	Why     string   `json:"why"`
	Path    []Lookup `json:"path"`
	// Aliases has an entry for each name on the path that has ALIAS records.
	Aliases []Alias `json:"aliases,omitempty"`
	// Choices has one entry per steered RRset in the answer.
	Choices []Choice `json:"choices"`
	Scope   Scope    `json:"scope"`
	Answer  Answer   `json:"answer"`
	// Overruled is set if a signed zone answers without regard to the choices, because it lacks their signatures.
	Overruled bool `json:"-"`
}

// Question identifies the query and its client.
type Question struct {
	Name   string `json:"name"`   // fully qualified
	Type   string `json:"type"`   // mnemonic or TYPEnnn
	Client string `json:"client"` // source address
	ECS    string `json:"ecs"`    // EDNS Client Subnet prefix, if any
}

// Zone describes the zone that answers the query.
type Zone struct {
	Name   string `json:"name"`
	Serial uint32 `json:"serial"`
	// State is "serving", or "not-ready" if the zone is not loaded.
	State   string `json:"state"`
	Signed  bool   `json:"signed"`
	Steered bool   `json:"steered"` // the zone has steering records
	// Signing describes how DNSSEC has shaped a steered answer, or is empty.
	Signing string `json:"signing,omitempty"`
}

// Client describes the address used for steering.
type Client struct {
	Address string `json:"address"`
	// Origin is "source" if Address is the query's source address, or "ecs" if it comes from the
	// client subnet. Why gives the reason.
	Origin string `json:"whence"`
	Why    string `json:"why"`
	// Place is the client's location, or null without geolocation data.
	Place *Place `json:"place"`
}

// Place is the client's location. Unknown fields are empty.
type Place struct {
	Known       bool   `json:"known"`
	Country     string `json:"country"`     // ISO 3166-1
	Continent   string `json:"continent"`   // AF, AN, AS, EU, NA, OC or SA
	Subdivision string `json:"subdivision"` // ISO 3166-2, such as "US-CA"
	City        string `json:"city"`
	// At is latitude and longitude in degrees, or null.
	At  *[2]float64 `json:"at"`
	ASN uint32      `json:"asn"` // 0 if unknown
	// Source is "own networks", "database", "built-in world" or "no source". Database and Date
	// identify the data set.
	Source   string `json:"source"`
	Database string `json:"database"`
	Date     string `json:"date"` // empty if unknown
	// Network is the widest prefix around the address that has the same location.
	Network string `json:"network"`
	// Point indicates how the coordinates in At were derived: "source", "city", "subdivision",
	// "country" or "".
	Point towns.Basis `json:"point"`
	// Note explains why a public resolver has no location.
	Note string `json:"note"`
}

// Lookup is the result of looking up one name while resolving the query.
type Lookup struct {
	Name string `json:"name"`
	// Found is "name", "wildcard", "delegation", "dname" or "nothing". At is the matching name, or
	// the closest encloser if nothing matched (RFC 4592 3.3.1).
	Found string `json:"found"`
	At    string `json:"at"`
	// Types lists the record types present at the matching name.
	Types []string `json:"types"`
}

// Choice describes a policy's selection from one RRset.
type Choice struct {
	Owner string `json:"owner"`
	Type  string `json:"type"`
	// Hint is set if the choice is for the address hints of HTTPS or SVCB records.
	Hint bool `json:"hint"`
	// Fallback is set if the choice is for the host in the empty= of an earlier choice.
	Fallback bool   `json:"fallback"`
	Record   string `json:"record"` // the policy record's name
	Text     string `json:"text"`   // the policy record's content
	Policy   string `json:"policy"`
	Pick     string `json:"pick"`
	// Order lists the steps of a failover, as in order=.
	Order []string `json:"-"`
	// MapName is the policy's map=, whether or not one of its records matches the client.
	MapName string `json:"-"`
	// Stage is the fallback stage that produced the answer: "normal", "below-floor", "partly-live",
	// "reached", "held", "as-if-live", "as-if-undrained", "last-resort", "nothing", "no-writer", "other-family",
	// "invalid-policy" or "no-listed-site".
	Stage string `json:"stage"`
	// Widened is "busy" if clients are spread over all nodes that still serve, and "restarted" if the answer may have a
	// node that is back from a restart. It is "deferring" if senders also get the next mail server, because theirs defers mail.
	Widened string `json:"widened,omitempty"`
	// Site is the chosen site, or empty if there are several or none.
	Site string `json:"site"`
	// Active is the active failover step. It is null for other policies, or if none has been
	// chosen yet.
	Active *Active `json:"active"`
	// Map is the record of the policy's map that applies to this client, or null.
	Map *MapMatch `json:"map"`
	// Ranking lists the sites in order of preference for this client. It is empty if the sites were
	// not ranked.
	Ranking []Ranked `json:"ranking"`
	// RankingWhy explains how the sites were ranked, or why they were not.
	RankingWhy string `json:"ranking-why"`
	Steps      []Step `json:"steps"`
	// Votes holds the first of the fleet's VotesAll votes on the records, disputed ones first.
	Votes    []Vote `json:"votes,omitempty"`
	VotesAll int    `json:"votes-all,omitempty"`
	// Drawn is true if the records were chosen at random. Otherwise a given client always gets the
	// same answer.
	Drawn bool  `json:"drawn"`
	TTL   TTL   `json:"ttl"`
	Scope Scope `json:"scope"`

	sites map[string]steertxt.Site // the policy's sites, by label
	// manualStep is the active failover step if the policy has failover=manual.
	manualStep string
	// bypassed is the active failover step, if it has no live record of the type and another step answers.
	bypassed   string
	widenedWhy string // the end of the verdict, if Widened is set
	overIPv4   bool   // the AAAA answer goes without the fallback, because IPv4 works
}

// Active describes a failover's active step: when and why it was chosen, and what would cause a
// switch.
type Active struct {
	Step  string    `json:"step"`
	Since time.Time `json:"since"`
	Why   string    `json:"why"`
	Next  string    `json:"next"`
}

// MapMatch is the most specific record of a map that matches the client.
type MapMatch struct {
	Name   string `json:"name"`   // the map's label
	Record string `json:"record"` // the record's name
	// Selector is the tag that matched, such as "country=DE", or empty for the record without one.
	Selector string `json:"selector"`
	Order    string `json:"order"`
	Only     bool   `json:"only"`
}

// Ranked describes one site in Choice.Ranking.
type Ranked struct {
	Site string `json:"site"`
	Zone string `json:"zone"` // zone that declares the site
	// Step is the site's rank, from 1. The sites of a step such as a+b have the same.
	Step int `json:"step"`
	// By is the reason for the site's rank: a matching tag such as "country=US", "distance" or
	// "nothing".
	By    string   `json:"by"`
	Basis Basis    `json:"-"`
	Km    *float64 `json:"km"` // straight-line distance, or null if unknown
	// RouteKm is the estimated network route length, which is used to rank sites.
	RouteKm *float64 `json:"route-km"`
	Via     string   `json:"via"` // the route's first hub, or empty if direct
	// Home is set if only the client's country is known and the site is in it.
	Home bool `json:"home"`
}

// Step is one stage of record selection, with the items that it kept and removed.
type Step struct {
	// Step is "members", "not-drained", "live", "sites", "spread", "pick",
	// "answers" or "order".
	Step string `json:"step"`
	Note string `json:"note"`
	In   []Item `json:"in"`
	Out  []Item `json:"out"`
}

// Item is a site or record that a step kept or removed.
type Item struct {
	Name string `json:"name"` // site, address or target
	Node string `json:"node"`
	Site string `json:"site"`
	Why  string `json:"why"`
	// Floor compares a site's live records with its required minimum. It is null for other items.
	Floor *Floor `json:"floor"`
	// Share is the percentage of the clients that use this record, or null if the pick is not random.
	Share *float64 `json:"share"`
	// Takes is the percentage of its usual clients that the site or node currently accepts. It is
	// null unless this client was diverted because the site or node is over capacity or recovering.
	Takes *float64 `json:"takes"`
	// After names the item that was preferred, if that is why this one was removed.
	After string `json:"-"`
	// Standing is set for the records whose health was judged.
	Standing steer.Standing `json:"-"`
	// Kept says why an MX or SRV host stays in the answer, if it is down or drained.
	Kept string `json:"-"`
}

// Floor holds a site's live and total record counts, and the minimum needed for it to be up.
type Floor struct {
	Live int `json:"live"`
	Of   int `json:"of"`
	Need int `json:"need"`
}

// TTL is an answer's TTL and the reason for it.
type TTL struct {
	// Sent is set if the answer has a record with this TTL.
	Sent    bool   `json:"sent"`
	Seconds uint32 `json:"seconds"`
	Why     string `json:"why"`
}

// Scope is the prefix length for which an answer is valid (RFC 7871 7.2.1).
type Scope struct {
	Length int    `json:"length"`
	Sent   bool   `json:"sent"`   // false if the query had no ECS
	Prefix string `json:"prefix"` // "" if the length is 0
	Why    string `json:"why"`
}

// Answer is the response that would be sent.
type Answer struct {
	Rcode string `json:"rcode"`
	AA    bool   `json:"aa"`
	// Truncated is set if the UDP response is truncated. The TCP response is shown instead.
	Truncated  bool   `json:"truncated"`
	Error      string `json:"error"`  // extended error (RFC 8914), if any
	Octets     int    `json:"octets"` // size of the response shown
	Answer     []RR   `json:"answer"`
	Authority  []RR   `json:"authority"`
	Additional []RR   `json:"additional"`
}

// RR is a record in zone file format.
type RR struct {
	Name string `json:"name"`
	TTL  uint32 `json:"ttl"`
	Type string `json:"type"`
	Data string `json:"data"`
}

// Served reports whether a zone was available to answer the query.
func (r *Report) Served() bool { return r.Zone != nil && r.Zone.State == serving }

const (
	serving  = "serving"
	notReady = "not-ready"
)

// Basis is the kind of reason that Ranked.By describes.
type Basis uint8

// What can decide a site's rank.
const (
	ByNothing Basis = iota
	ByDistance
	ByTag
	ByMap
)
