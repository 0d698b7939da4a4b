package control

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// Fleet is what this server knows about the name servers of its fleet.
type Fleet struct {
	// Servers includes this one, and is sorted by site and name.
	Servers []FleetServer `json:"servers"`
	// Heard counts the servers that are heard, including this one. Sites and PerSecond cover only those.
	Heard     int     `json:"heard"`
	Sites     int     `json:"sites"`
	PerSecond float64 `json:"queries-per-second"`
	// Unreached lists the entries of fleet.join at which no server is known.
	Unreached []string `json:"unreached"`
	// Stopped lists the servers of fleet.servers that were stopped on purpose in the last ten minutes, and are not back.
	Stopped []FleetStop `json:"stopped,omitempty"`
	// OthersOff is set if all other members are stopped on purpose, or have only just returned from that.
	OthersOff bool `json:"-"`
	// Disputes lists the targets that some servers find up and others down, oldest first.
	Disputes    []Vote `json:"disputes"`
	DisputesAll int    `json:"disputes-all"`
}

// FleetStop is a server that got SIGTERM or SIGINT.
type FleetStop struct {
	Name    string    `json:"name"`
	Address string    `json:"address"` // for DNS
	At      time.Time `json:"at"`
	// QuietUntil is when its silence becomes a warning.
	QuietUntil time.Time `json:"quiet-until,omitzero"`
}

// Summary counts the servers, as in "4 of 5 servers heard, 3 sites".
func (f *Fleet) Summary() string {
	text := fmt.Sprintf("%d of %s heard, %s", f.Heard, humanize.Count(len(f.Servers), "server"), humanize.Count(f.Sites, "site"))
	if n := len(f.Unreached); n > 0 {
		text += fmt.Sprintf(", %d not reached", n)
	}
	return text
}

// FleetProblem is something wrong with another server of the fleet.
type FleetProblem string

// Problems of a server.
const (
	FleetSilent     FleetProblem = "silent"
	FleetDuplicate  FleetProblem = "duplicate-name"
	FleetUnreadable FleetProblem = "unreadable"
	FleetRelayed    FleetProblem = "relayed"
	FleetDeaf       FleetProblem = "does-not-hear-us"
	FleetGeography  FleetProblem = "other-geography"
)

// FleetProblems returns all problems, worst first.
func FleetProblems() []FleetProblem {
	return []FleetProblem{FleetDuplicate, FleetUnreadable, FleetSilent, FleetRelayed, FleetDeaf, FleetGeography}
}

// FleetServer is one name server, as of its last report. Control characters in its text are replaced.
type FleetServer struct {
	Name    string `json:"name"`
	Site    string `json:"site"`
	Release string `json:"release"`
	Address string `json:"address"`
	// At is the latitude and longitude of its site. It is only set in an Overview.
	At   *[2]float64 `json:"at,omitempty"`
	Self bool        `json:"self"`
	// Heard is set while its last report counts. LastHeard is zero if it has never reported.
	Heard     bool      `json:"heard"`
	LastHeard time.Time `json:"last-heard,omitzero"`
	HearsUs   bool      `json:"hears-us"`
	// Duplicate is the address of a second server with the same name.
	Duplicate string         `json:"duplicate,omitempty"`
	Problems  []FleetProblem `json:"problems"`

	PerSecond float64 `json:"queries-per-second"`
	Zones     int     `json:"zones"`
	// Serials is "same" if it serves the same versions of the same zones as this server, "differ", or
	// "unknown". OtherSerials lists the zones that differ, as far as they are known.
	Serials      string        `json:"serials"`
	OtherSerials []FleetSerial `json:"other-serials,omitempty"`
	Geography    string        `json:"geography"`
	Isolated     bool          `json:"isolated"`
	Down         int           `json:"targets-down"`
	// NodesDown counts machines, however many names and checks each has. It is only set in an Overview, and if it is known.
	NodesDown *int `json:"nodes-down,omitempty"`
}

// Values of FleetServer.Serials.
const (
	SerialsSame    = "same"
	SerialsDiffer  = "differ"
	SerialsUnknown = "unknown"
)

// FleetSerial is a zone's serial on another server and here. Each is null where the zone is not served.
type FleetSerial struct {
	Zone  string  `json:"zone"`
	There *uint32 `json:"there"`
	Here  *uint32 `json:"here"`
}

// String returns a phrase such as "example.org: 5 there, 6 here".
func (z FleetSerial) String() string {
	serial := func(n *uint32) string {
		if n == nil {
			return "not served"
		}
		return fmt.Sprint(*n)
	}
	return fmt.Sprintf("%s: %s there, %s here", strings.TrimSuffix(z.Zone, "."), serial(z.There), serial(z.Here))
}

// State returns a server's problems in a few words, or "ok".
func (s *FleetServer) State() string {
	words := lists.Map(s.Problems, func(p FleetProblem) string { return strings.ReplaceAll(string(p), "-", " ") })
	if s.Heard && s.Isolated {
		words = append(words, "isolated")
	}
	return cmp.Or(strings.Join(words, ", "), "ok")
}

// Vote shows how the fleet voted on a target.
type Vote struct {
	Address string `json:"address"`
	Check   string `json:"check"`
	Zone    string `json:"zone"` // zone that declares the check
	// Verdict is the one that this server answers by, and Own the one from its own probes.
	Verdict string `json:"verdict"`
	Own     string `json:"own-verdict"`
	Reason  string `json:"reason"` // why this server's last probe failed, if it did
	// Decided is set if a majority of sites gave the Verdict.
	Decided bool `json:"decided"`
	// Since is when the servers began to disagree, or zero if they agree.
	Since time.Time  `json:"since,omitzero"`
	Sites []SiteVote `json:"sites"`
}

// SiteVote is the vote of one site: up, down, or unknown if it abstains.
type SiteVote struct {
	Site    string `json:"site"`
	Here    bool   `json:"here"`
	Verdict string `json:"verdict"`
	// Up and Down list the servers at the site by their own verdicts.
	Up   []string `json:"up,omitempty"`
	Down []string `json:"down,omitempty"`
}

// String returns a phrase such as "up by vote: nyc and tyo say up; lon (here) says down, timeout".
func (v Vote) String() string {
	groups := map[string][]string{}
	for _, s := range v.Sites {
		text := s.Site
		if s.Here {
			text += " (here)"
		}
		if len(s.Up) > 0 && len(s.Down) > 0 {
			text += " (" + humanize.List(s.Up, 3) + " up, " + humanize.List(s.Down, 3) + " down)"
		}
		groups[s.Verdict] = append(groups[s.Verdict], text)
	}
	var parts []string
	for _, verdict := range []string{"up", "down", "unknown"} {
		if sites := groups[verdict]; sites != nil {
			text := sitesSay(sites, verdict)
			if verdict == "down" && v.Own == "down" && v.Reason != "" {
				text += ", " + v.Reason
			}
			parts = append(parts, text)
		}
	}
	how := " by vote: "
	if !v.Decided {
		how = " by this server's own verdict, without a majority: "
	}
	return v.Verdict + how + strings.Join(parts, "; ")
}

// sitesSay returns a phrase such as "nyc and tyo say down". Without the verb, it would read as if the last site were down.
func sitesSay(sites []string, verdict string) string {
	const maxSites = 10
	singular, plural := "says "+verdict, "say "+verdict
	if verdict == "unknown" {
		singular, plural = "is undecided", "are undecided"
	}
	switch {
	case len(sites) == 1:
		return sites[0] + " " + singular
	case len(sites) > maxSites:
		return humanize.List(sites, maxSites) + " " + plural
	}
	return humanize.Join(sites, "and") + " " + plural
}
