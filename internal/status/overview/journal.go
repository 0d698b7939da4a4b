package overview

import (
	"context"
	"log/slog"
	"slices"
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
	changed time.Time
}

const (
	maxEntries     = 500 // per event
	maxRecentZones = 20
)

type entry struct {
	at       time.Time
	repeated time.Time // see extendNodeChange
	fields   map[string]string
}

// The events of package incidentlog.
const (
	EventIncidentStarted = "incident-started"
	EventIncidentChanged = "incident-changed"
	EventIncidentEnded   = "incident-ended"
)

const healthEvent = "node-health-changed"

// wordings describes the log events that are listed as changes. $key stands for a field of the event.
var wordings = map[string]struct{ subject, text, by string }{
	EventIncidentStarted:         {"", "$msg", control.ByIncident},
	EventIncidentChanged:         {"", "$msg", control.ByIncident},
	EventIncidentEnded:           {"", "$msg", control.ByIncident},
	healthEvent:                  {"$address", "$to", "probes"},
	"fleet-peer-silent":          {"$peer", "went silent", "fleet"},
	"fleet-peer-heard":           {"$peer", "connected", "fleet"},
	"failover-moved":             {"$name", "switched from $from to $to", "$by"},
	"drain-set":                  {"$name", "drain set", "command"},
	"drain-started":              {"$name", "drain started", "schedule"},
	"drain-moved":                {"$name", "drain moved from $was", "geodns"},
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
		t.journal.add(attrs[i].Value.String(), r.Message, r.Time, attrs)
	}
	if !t.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return t.Handler.Handle(ctx, r)
}

func (j *Journal) add(event, message string, at time.Time, attrs []slog.Attr) {
	_, listed := wordings[event]
	isVote := event == "vote-overruled" || event == "vote-agreed"
	if !listed && !isVote && event != commandEvent {
		return
	}
	e := entry{at: at, repeated: at, fields: map[string]string{slog.MessageKey: message}}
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
	if event != "server-started" && event != commandEvent {
		j.changed = at
	}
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
	if isVote || (event == healthEvent && j.extendNodeChange(e)) {
		return
	}
	j.entries[event] = last(append(j.entries[event], e), maxEntries)
}

// namesFollowWithin is how long after one name of a node the next may get the same verdict, and still be the same change.
const namesFollowWithin = time.Minute

// extendNodeChange reports whether a verdict only repeats the node's last change for a further name or check.
func (j *Journal) extendNodeChange(e entry) bool {
	verdicts := j.entries[healthEvent]
	for i, earlier := range slices.Backward(verdicts) {
		if earlier.fields["address"] != e.fields["address"] {
			continue
		}
		repeats := earlier.fields["to"] == e.fields["to"] && e.at.Sub(earlier.repeated) < namesFollowWithin
		if repeats {
			verdicts[i].repeated = e.at
		}
		return repeats
	}
	return false
}

// LastChange returns the time of the last change that can begin or end an incident.
func (j *Journal) LastChange() time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.changed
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
