package privatezones

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// audience is a set of clients.
type audience int

// No list admits the outsider, so an audience that has it stands for a public zone.
const (
	office audience = 1 << iota
	branch
	outsider

	staff    = office | branch
	everyone = staff | outsider
)

var clients = []audience{office, branch, outsider}

func (a audience) admits(client audience) bool { return a&client != 0 }

func (a audience) String() string {
	return map[audience]string{
		0: "nobody", office: "the office", branch: "the branch", outsider: "the outsider", staff: "all staff", everyone: "everyone",
	}[a]
}

var zones = []string{"plain", "signed", "dynamic"}

var zoneSettings = map[string]string{
	"plain":   "dnssec: off",
	"signed":  "dnssec: on",
	"dynamic": "dnssec: off, updates: [{key: " + updateKey + "}]",
}

// zoneState is what a commit says of a zone. It is zero if the commit lacks the zone.
type zoneState struct {
	audience audience
	record   string // the text at the name db, which tells this file from all others
	small    bool   // so many records are gone that shrink-limit refuses the file
	broken   bool   // the file has a syntax error
}

func (z zoneState) exists() bool { return z.audience != 0 }

func (z zoneState) isPrivate() bool { return z.exists() && z.audience != everyone }

// commit has the zones by their first label.
type commit map[string]zoneState

// edits lists what a commit can do to a zone. One that is listed twice is drawn twice as often.
var edits = []string{"add", "add", "add-public", "remove", "narrow", "move", "widen", "open", "strip-and-open", "close", "close", "edit", "break"}

// edit returns the zone after one of the edits, and whether that edit fits. record is a text that no file has had.
func (z zoneState) edit(verb, record string) (next zoneState, fits bool) {
	withAudience := func(a audience) zoneState { return zoneState{audience: a, record: z.record, small: z.small} }
	isNarrow := z.audience == office || z.audience == branch
	switch verb {
	case "add":
		return zoneState{audience: staff, record: record}, !z.exists()
	case "add-public":
		return zoneState{audience: everyone, record: record}, !z.exists()
	case "remove":
		return zoneState{}, z.exists()
	case "narrow":
		return zoneState{audience: office, record: record}, z.audience == staff
	case "move":
		return zoneState{audience: staff &^ z.audience, record: record}, isNarrow
	case "widen":
		return withAudience(staff), isNarrow
	case "open":
		return withAudience(everyone), z.isPrivate()
	case "strip-and-open":
		return zoneState{audience: everyone, record: record, small: true}, z.isPrivate()
	case "close":
		return zoneState{audience: staff, record: record}, z.audience == everyone
	case "edit":
		return zoneState{audience: z.audience, record: record}, z.exists()
	case "break":
		return zoneState{audience: everyone, record: record, broken: true}, z.isPrivate()
	}
	return z, false
}

func (c commit) with(zone string, z zoneState) commit {
	next := maps.Clone(c)
	next[zone] = z
	return next
}

func (c commit) isBroken() bool {
	return slices.ContainsFunc(zones, func(zone string) bool { return c[zone].broken })
}

func (z zoneState) formatFile() string {
	lines := []string{
		"$TTL 300", "@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60", "@ NS ns1.example.org.", "@ NS ns2.example.org.",
		"db TXT " + z.record,
	}
	if !z.small {
		lines = append(lines, "$GENERATE 1-12 host$ TXT internal")
	}
	if z.broken {
		lines = append(lines, "typo A 192.0.2")
	}
	return strings.Join(lines, "\n") + "\n"
}

// writeCommit puts a commit's files into the clone.
func (f *fleet) writeCommit(c commit) {
	entries := "zone:\n  example.org: {dnssec: off}\n"
	for _, zone := range zones {
		file := "zones/" + zone + ".example.zone"
		if !c[zone].exists() {
			f.Clone.Remove(file)
			continue
		}
		f.Clone.Write(file, c[zone].formatFile())
		entries += fmt.Sprintf("  %s.example: {%s%s}\n", zone, zoneSettings[zone], f.formatList(c[zone].audience))
	}
	f.Clone.Set(entries)
}

// formatList includes the name servers, as the manual asks.
func (f *fleet) formatList(a audience) string {
	if a == everyone {
		return ""
	}
	var list []string
	for _, m := range f.Members {
		list = append(list, m.Addr)
	}
	for _, client := range clients {
		if a.admits(client) {
			list = append(list, f.addressOf(client))
		}
	}
	for len(list) < f.listLength {
		list = append(list, fmt.Sprintf(`"2001:db8:%x::/64"`, len(list)))
	}
	slices.Reverse(list) // so that a list that loses its end refuses the clients
	return ", query-allow: [" + strings.Join(list, ", ") + "]"
}
