package overview

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

// Journal remembers recent changes by listening to the log, so the two always agree. The zero
// Journal is ready for use, and is safe for concurrent use.
type Journal struct {
	mu sync.Mutex
	// entries is kept per event, so that a flapping node cannot push out a drain.
	entries map[string][]entry
	zones   []string // recently changed, in wire form
}

const (
	maxEntries     = 500 // per event
	maxRecentZones = 20
)

type entry struct {
	at     time.Time
	fields map[string]string
}

// wordings describes the log events that are listed as changes. $key stands for a field of the event.
var wordings = map[string]struct{ subject, text, by string }{
	"node-health-changed":        {"$address", "$to", "probes"},
	"vote-overruled":             {"$address", "$voted by vote, though $here from here", "fleet"},
	"vote-agreed":                {"$address", "$voted, no longer overruled", "fleet"},
	"fleet-peer-silent":          {"$peer", "went silent", "fleet"},
	"fleet-peer-heard":           {"$peer", "connected", "fleet"},
	"failover-moved":             {"$name", "switched from $from to $to", "$by"},
	"drain-set":                  {"$name", "drain set", "command"},
	"drain-started":              {"$name", "drain started", "schedule"},
	"drain-cancelled":            {"$name", "drain cancelled", "command"},
	"drain-ended":                {"$name", "drain ended", "schedule"},
	"transferred-drains-changed": {"$zone", "drains changed", "primary"},
	"spill-started":              {"$site$node", "reached capacity", "load"},
	"spill-ended":                {"$site$node", "back within capacity", "load"},
	"drill-started":              {"$site", "drill started", "command"},
	"drill-ended":                {"$site", "drill ended", "command"},
	"isolation-started":          {"This server", "lost its network", "probes"},
	"isolation-ended":            {"This server", "regained its network", "probes"},
	"zone-file-broken":           {"$zone", "file rejected", "zone file"},
	"zone-file-refused":          {"$zone", "file rejected", "zone file"},
	"zone-load-failed":           {"$zone", "file rejected", "zone file"},
	"zone-expired":               {"$zone", "expired", "geodns"},
	"zone-removed":               {"$zone", "removed", "geodns"},
	"config-changed":             {"Configuration", "changed: $keys", "reload"},
	"primary-changed":            {"Primary", "is now $primary (term $term)", "fleet"},
	"server-started":             {"This server", "started", "geodns"},
}

// Values of the field "cause" of the event config-changed.
const (
	CauseReload = "reload"
	// CauseRole marks the settings that a member of fleet.servers derives from its role.
	CauseRole = "role"
)

// commandEvent identifies the user behind the changes that follow it.
const commandEvent = "command-received"

// Tap returns a handler that passes records to next and remembers changes, whatever the log level.
func (j *Journal) Tap(next slog.Handler) slog.Handler { return &tap{Handler: next, journal: j} }

type tap struct {
	slog.Handler
	journal *Journal
	attrs   []slog.Attr
}

func (t *tap) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || t.Handler.Enabled(ctx, level)
}

func (t *tap) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &tap{t.Handler.WithAttrs(attrs), t.journal, slices.Concat(t.attrs, attrs)}
}

func (t *tap) Handle(ctx context.Context, r slog.Record) error {
	attrs := slices.AppendSeq(slices.Clip(t.attrs), r.Attrs)
	if i := slices.IndexFunc(attrs, func(a slog.Attr) bool { return a.Key == "event" }); i >= 0 {
		t.journal.add(attrs[i].Value.String(), r.Time, attrs)
	}
	if !t.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return t.Handler.Handle(ctx, r)
}

func (j *Journal) add(event string, at time.Time, attrs []slog.Attr) {
	if _, listed := wordings[event]; !listed && event != commandEvent {
		return
	}
	e := entry{at, map[string]string{}}
	for _, a := range attrs {
		e.fields[a.Key] = a.Value.String()
	}
	if e.fields["from"] == "unknown" && e.fields["to"] != "down" {
		return // a first good probe changes nothing
	}
	if event == "config-changed" && e.fields["cause"] == CauseRole {
		return // the operator has edited nothing, and the change of primary has its own entry
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.entries == nil {
		j.entries = map[string][]entry{}
	}
	if commands := j.entries[commandEvent]; len(commands) > 0 && event != commandEvent {
		if c := commands[len(commands)-1]; at.Sub(c.at) < time.Second && short(c.fields["name"]) == short(e.fields["name"]) {
			e.fields["uid"] = c.fields["uid"]
			if event == "failover-moved" { // drains log their token themselves
				e.fields["token"] = c.fields["token"]
			}
		}
	}
	if event == "vote-agreed" && j.forgetVoteLag(e) {
		return
	}
	j.entries[event] = last(append(j.entries[event], e), maxEntries)
}

// maxVoteLag is how long a vote may trail or lead this server's verdict before that is listed as a dispute.
const maxVoteLag = 30 * time.Second

// forgetVoteLag removes the overruling that an agreement ends, and reports true, if the name servers have only noticed
// one change of the node at different moments. A server that was really wrong has changed its verdict twice.
func (j *Journal) forgetVoteLag(agreed entry) bool {
	sameTarget := func(e entry) bool {
		return e.fields["address"] == agreed.fields["address"] && e.fields["check"] == agreed.fields["check"]
	}
	overrulings := j.entries["vote-overruled"]
	for i, overruled := range slices.Backward(overrulings) {
		if !sameTarget(overruled) {
			continue
		}
		// A verdict is logged just before the overruling that it causes.
		since := overruled.at.Add(-time.Second)
		ownChanges := len(where(j.entries["node-health-changed"], func(e entry) bool { return e.at.After(since) && sameTarget(e) }))
		if ownChanges != 1 || agreed.at.Sub(overruled.at) > maxVoteLag {
			return false
		}
		j.entries["vote-overruled"] = slices.Delete(overrulings, i, i+1)
		return true
	}
	return false
}

// ZoneChanged notes that a new version of a zone is being served.
func (j *Journal) ZoneChanged(apex []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	others := slices.DeleteFunc(j.zones, func(z string) bool { return z == string(apex) })
	j.zones = last(append(others, string(apex)), maxRecentZones)
}

func (j *Journal) recentZones() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return lists.Map(j.zones, func(apex string) string { return wire.NameString([]byte(apex)) })
}

// newest returns the changes, newest first.
func (j *Journal) newest() (list []entry) {
	j.mu.Lock()
	for event, entries := range j.entries {
		if event != commandEvent {
			list = append(list, entries...)
		}
	}
	j.mu.Unlock()
	slices.SortFunc(list, func(a, b entry) int { return b.at.Compare(a.at) })
	return list
}

// mergeWindow is the time within which equal changes to several subjects are shown as one.
const mergeWindow = 10 * time.Second

// changes describes the journal's entries, newest first.
func changes(s *survey) (list []control.Event) {
	var subjects [][]string
	for _, e := range s.Journal.newest() {
		event, merged := describe(s, e), false
		for i := len(list) - 1; i >= 0 && !merged && list[i].At.Sub(e.at) < mergeWindow; i-- {
			if merged = list[i].Text == event.Text && list[i].Site == event.Site && list[i].By == event.By; merged {
				subjects[i] = append(subjects[i], event.Subject)
			} else if slices.Contains(subjects[i], event.Subject) {
				break // keep each subject's changes in order
			}
		}
		if !merged {
			if len(list) == maxEvents {
				break
			}
			list, subjects = append(list, event), append(subjects, []string{event.Subject})
		}
	}
	for i := range list {
		slices.Sort(subjects[i])
		list[i].Subject = join(subjects[i])
	}
	return list
}

func describe(s *survey, e entry) control.Event {
	fill := func(text string) string { return os.Expand(text, func(key string) string { return e.fields[key] }) }
	w := wordings[e.fields["event"]]
	out := control.Event{At: e.at, Subject: short(fill(w.subject)), Text: fill(w.text), By: fill(w.by)}
	if strings.HasPrefix(e.fields["event"], "drain-") {
		out.Text += (&control.Drain{Owner: e.fields["owner"]}).For()
	}
	wentDown := e.fields["event"] == "node-health-changed" && e.fields["to"] == "down"
	if wentDown || e.fields["event"] == "drain-set" {
		out.Text = because(out.Text, e.fields["reason"])
	}
	if token := e.fields["token"]; token != "" && out.By != "verdict" {
		out.By = "token " + token
	} else if uid := e.fields["uid"]; uid != "" && out.By == "command" {
		out.By = "uid " + uid
		if u, err := user.LookupId(uid); err == nil {
			out.By = u.Username
		}
	} else if out.By == "verdict" {
		out.By = "geodns"
	}
	a, _ := netip.ParseAddr(out.Subject)
	if n := cmp.Or(s.byAddr[a], s.byHost[e.fields["address"]]); n != nil {
		out.Subject, out.Site = n.Name, n.site.ID
		if wentDown && n.failsWithoutBeingDown() {
			out.Text = because("failed a check", e.fields["reason"])
		}
	} else if x := s.siteNamed(out.Subject, e.fields["zone"]); x != nil {
		out.Subject, out.Site = x.Name, x.ID
	}
	return out
}

// failsWithoutBeingDown reports whether the verdict "down" would contradict the node's standing.
func (n *node) failsWithoutBeingDown() bool {
	servesBrokenName := slices.ContainsFunc(n.names, (*name).isBroken)
	return n.Standing == control.StandingBusy || n.Standing == control.StandingFlaky || (servesBrokenName && !n.down())
}
