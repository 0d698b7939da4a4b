package review

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// DefaultDiff is a setting that changes because steering records have another version.
type DefaultDiff struct {
	// Setting is a tag, such as "every=", or else a few words.
	Setting string `json:"setting"`
	Before  string `json:"before"`
	After   string `json:"after"`
	// Records has the names of the records, relative to the zone.
	Records []string `json:"records"`
}

// setting is a value that depends on a record's version.
type setting struct{ name, value string }

// versioned is a parsed _steer, _check or _node record.
type versioned struct {
	version steertxt.Version
	// subject tells the records of one name apart.
	subject string
	// format writes the parsed values as a record of some version, which omits that version's defaults.
	format func(steertxt.Version) string
	// untagged has the effects of the version that format cannot show.
	untagged []setting
	// withheld has the effects that a reader expects of the version, but that one of the record's tags prevents.
	withheld []DefaultDiff
}

// compareDefaults returns the effects of the changes of version in c. Records with the same effect share an entry.
func compareDefaults(z *zone.Zone, c *zone.Changeset) (list []DefaultDiff) {
	type key struct{ name, subject string }
	removed := map[key]versioned{}
	for i := range c.Del {
		if name, old, ok := parseVersioned(z, &c.Del[i]); ok {
			removed[key{name, old.subject}] = old
		}
	}
	for i := range c.Add {
		name, now, ok := parseVersioned(z, &c.Add[i])
		old, replaces := removed[key{name, now.subject}]
		if !ok || !replaces || old.version == now.version {
			continue
		}
		for _, d := range compareVersions(old, now) {
			at := slices.IndexFunc(list, func(o DefaultDiff) bool {
				return o.Setting == d.Setting && o.Before == d.Before && o.After == d.After
			})
			if at < 0 {
				at = len(list)
				list = append(list, d)
			}
			list[at].Records = append(list[at].Records, name)
		}
	}
	for i := range list {
		list[i].Records = slices.Compact(slices.Sorted(slices.Values(list[i].Records)))
	}
	slices.SortFunc(list, func(a, b DefaultDiff) int {
		return cmp.Or(slices.Compare(a.Records, b.Records), cmp.Compare(a.Setting, b.Setting), cmp.Compare(a.After, b.After))
	})
	return list
}

// compareVersions returns the settings that differ between two versions of a record, or that unexpectedly do not.
func compareVersions(old, now versioned) (list []DefaultDiff) {
	before := slices.Concat(old.untagged, old.tagsThatDependOn(now.version))
	after := slices.Concat(now.untagged, now.tagsThatDependOn(old.version))
	for _, s := range slices.Concat(after, before) {
		d := DefaultDiff{Setting: s.name, Before: old.valueOf(s.name, before), After: now.valueOf(s.name, after)}
		listed := slices.ContainsFunc(list, func(o DefaultDiff) bool { return o.Setting == s.name })
		if d.Before != d.After && !listed {
			list = append(list, d)
		}
	}
	return append(list, now.withheld...)
}

// tagsThatDependOn returns the tags that the record must have in only one of two versions, its own and other, to mean the
// same. These are the tags whose defaults differ, so a new default needs no code here.
func (r versioned) tagsThatDependOn(other steertxt.Version) (list []setting) {
	own, others := tagsOf(r.format(r.version)), tagsOf(r.format(other))
	for _, tag := range slices.Concat(own, others) {
		if slices.Contains(own, tag) != slices.Contains(others, tag) {
			list = append(list, tag)
		}
	}
	return list
}

// valueOf looks for a setting in known, and then among the tags that the record has in any version.
func (r versioned) valueOf(name string, known []setting) string {
	for _, s := range slices.Concat(known, tagsOf(r.format(r.version))) {
		if s.name == name {
			return s.value
		}
	}
	return "not set"
}

// tagsOf returns the tags after v= of a record in canonical form.
func tagsOf(text string) (list []setting) {
	for _, tag := range strings.Split(text, "; ")[1:] {
		key, value, _ := strings.Cut(tag, "=")
		list = append(list, setting{key + "=", value})
	}
	return list
}

// parseVersioned returns a record with its relative name. ok is false if its kind has no versions.
func parseVersioned(z *zone.Zone, rr *wire.RR) (name string, r versioned, ok bool) {
	relative := z.Relative(wire.AppendLower(nil, rr.Owner))
	if rr.Type != wire.TypeTXT || !steer.Hidden(relative) {
		return "", r, false
	}
	text, _ := wire.JoinText(rr.Data)
	origin := steertxt.Origin{Apex: z.Apex()}
	switch steertxt.KindOf(text) { // loading the zone has reported any errors
	case "steer":
		policy, _ := steertxt.ParseSteer(text, origin)
		r = versionedPolicy(policy)
	case "check":
		check, _ := steertxt.ParseCheck(text, origin)
		r = versionedCheck(check)
	case "node":
		node, _ := steertxt.ParseNode(text, origin)
		r = versionedNode(node)
	default:
		return "", r, false
	}
	return strings.TrimSuffix(wire.NameString(slices.Concat(relative, []byte{0})), "."), r, true
}

func versionedNode(n steertxt.Node) versioned {
	r := versioned{version: n.Version, format: func(steertxt.Version) string { return n.String() }}
	switch {
	case n.TriesAddr:
		r.untagged = []setting{{"probe-addr=", "yes, after it has once passed"}}
	case n.ProbeAddr:
		r.untagged = []setting{{"probe-addr=", "yes"}}
	}
	return r
}

func versionedPolicy(s steertxt.Steer) versioned {
	ttl := "the records' own"
	switch {
	case s.TTLHigh > 0:
		ttl = "set by ttl="
	case s.MaxTTL > 0:
		ttl = fmt.Sprintf("at most %ds", s.MaxTTL)
	}
	answers := "all"
	hasAddresses := s.Steers(wire.TypeA) || s.Steers(wire.TypeAAAA)
	if hasAddresses && s.AddressAnswers() > 0 {
		answers = strconv.Itoa(s.AddressAnswers())
	}
	return versioned{
		version:  s.Version,
		subject:  fmt.Sprint(s.Types),
		untagged: []setting{{"TTL", ttl}, {"addresses in an answer", answers}},
		format: func(v steertxt.Version) string {
			s.Version = v
			return s.String()
		},
	}
}

func versionedCheck(c steertxt.Check) versioned {
	sent := "the address"
	if c.SendsName {
		sent = "the steered name or host"
	}
	host := cmp.Or(c.Host, sent)
	if !c.Type.Knows("host") {
		host = cmp.Or(c.SNI, sent)
	}
	redirects := "not followed"
	if c.Follows {
		redirects = "followed"
	}
	var withheld []DefaultDiff
	if c.Version != steertxt.Version1 && c.ExpectsRedirect() {
		withheld = []DefaultDiff{{Setting: "redirects", Before: redirects, After: "still not followed because of status="}}
	}
	expired := "passes"
	switch {
	case c.Verify || c.CertDays > 0:
		expired = "fails"
	case c.DemotesExpired:
		expired = "used only if no node works"
	}
	refused := "passes"
	switch {
	case c.Verify:
		refused = "fails"
	case (c.ComparesSites() || c.ComparesTLSA()) && !c.AcceptsAnyCertificate():
		refused = "ranks below a valid one"
	}
	recovering := "like a dead node"
	if c.Comeback > 0 && c.Comeback < c.Rise {
		recovering = fmt.Sprintf("above a dead node after %d probes", c.Comeback)
	}
	return versioned{
		version:  c.Version,
		withheld: withheld,
		untagged: []setting{
			{"host name", host},
			{"redirects", redirects},
			{"expired certificate", expired},
			{"wrong certificate", refused},
			{"rank while recovering", recovering},
			{"timeout=", c.Timeout.String()}, // its default depends on every=, so both versions may omit it
		},
		format: func(v steertxt.Version) string {
			c.Version = v
			return c.String()
		},
	}
}
