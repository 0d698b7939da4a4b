package record

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/steer"
)

// Act is the kind of an event. Each is named like the log's event that it comes from.
type Act string

// The acts that the record keeps.
const (
	DrainSet       Act = "drain-set"
	DrainCancelled Act = "drain-cancelled"
	FailoverMoved  Act = "failover-moved"
	DrillStarted   Act = "drill-started"
	DrillEnded     Act = "drill-ended"
	PrimaryChanged Act = "primary-changed"
	ConfigChanged  Act = "config-changed"
	ZoneRemoved    Act = "zone-removed"
	// Command is any other command that changes something.
	Command Act = "command-received"
	// CommandFailed follows a Command that was refused, or has failed.
	CommandFailed Act = "command-failed"
	// Omitted only counts the events for which a day had no room.
	Omitted Act = "omitted"
)

// Values of the field "cause" of the event config-changed.
const (
	CauseReload = "reload"
	// CauseRole marks the settings that a member of fleet.servers derives from its role.
	CauseRole = "role"
)

// Event is something that a person or a server did.
type Event struct {
	At  Time `json:"at"`
	Act Act  `json:"act"`
	// Subjects has the first of the Count sites, nodes, names, zones or servers that it is about.
	Subjects []string `json:"subjects,omitzero"`
	Count    int      `json:"count,omitzero"`
	Particulars
}

// Particulars is what events have in common if they differ only in their subjects.
type Particulars struct {
	// What is the command, the name that a drain is limited to, the changed keys, or the primary's term.
	What string `json:"what,omitzero"`
	// From and To are the choices of a failover.
	From   string `json:"from,omitzero"`
	To     string `json:"to,omitzero"`
	Reason string `json:"reason,omitzero"`
	// ByCommand is set if a person asked for it. User or Token says who, if the command came to this server.
	ByCommand bool   `json:"by-command,omitzero"`
	User      string `json:"user,omitzero"`
	Token     string `json:"token,omitzero"`
}

// maxSubjects is the number of subjects that an event names.
const maxSubjects = 3

// Absorb adds another event if it differs only in its subjects, and reports whether it did.
func (e *Event) Absorb(other *Event) bool {
	if e.Act != other.Act || e.Particulars != other.Particulars {
		return false
	}
	e.Count += other.Count
	for _, s := range other.Subjects {
		if slices.Contains(e.Subjects, s) { // a failover has a state for each address family
			e.Count--
		} else {
			e.Subjects = append(e.Subjects, s)
		}
	}
	slices.Sort(e.Subjects)
	e.Subjects = e.Subjects[:min(len(e.Subjects), maxSubjects)]
	return true
}

// subjectFields names the field of the log that has the subject of each act.
var subjectFields = map[Act]string{
	DrainSet: "name", DrainCancelled: "name", FailoverMoved: "name", DrillStarted: "site", DrillEnded: "site",
	PrimaryChanged: "primary", ConfigChanged: "", ZoneRemoved: "zone", Command: "zone", CommandFailed: "",
}

// commandsOf names the command behind an act. Such a command is recorded by its effect, so a refused one is not.
var commandsOf = map[Act]string{DrainSet: "drain", DrainCancelled: "undrain", FailoverMoved: "failback", DrillStarted: "drill run"}

// unrecordedCommands have an act of their own, or change nothing.
var unrecordedCommands = []string{"drain", "undrain", "failback", "drill run", "drill stop", "backup", "notifications test"}

// otherChanges lists the further events of the log that can begin or end a fault.
var otherChanges = []string{
	"node-health-changed", "vote-overruled", "vote-agreed", "fleet-peer-silent", "fleet-peer-heard",
	"drain-started", "drain-moved", "drain-ended", "transferred-drains-changed", "spill-started", "spill-ended",
	"isolation-started", "isolation-ended", "zone-file-broken", "zone-file-refused", "zone-load-failed", "zone-expired",
	"incident-started", "incident-changed", "incident-ended",
}

const (
	// effectFollowsWithin is how long a command may take to have its effect.
	effectFollowsWithin = 30 * time.Second
	// maxWaitingEvents limits the events that wait for the Recorder.
	maxWaitingEvents = 1000
)

// Listener takes events from the fields of the log, so the two always agree. The zero Listener is ready for use, and is
// safe for concurrent use.
type Listener struct {
	mu       sync.Mutex
	events   []Event
	commands map[string]Event // the last of each
	changed  time.Time
}

// Tap returns a handler that passes records to next, and listens to them whatever the log's level.
func (l *Listener) Tap(next slog.Handler) slog.Handler { return &tap{Handler: next, listener: l} }

type tap struct {
	slog.Handler
	listener *Listener
	attrs    []slog.Attr
}

func (t *tap) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || t.Handler.Enabled(ctx, level)
}

func (t *tap) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &tap{t.Handler.WithAttrs(attrs), t.listener, slices.Concat(t.attrs, attrs)}
}

func (t *tap) Handle(ctx context.Context, r slog.Record) error {
	t.listener.hear(r.Time, slices.AppendSeq(slices.Clip(t.attrs), r.Attrs))
	if !t.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return t.Handler.Handle(ctx, r)
}

type fields []slog.Attr

func (f fields) get(key string) string {
	if i := slices.IndexFunc(f, func(a slog.Attr) bool { return a.Key == key }); i >= 0 {
		return f[i].Value.String()
	}
	return ""
}

func (l *Listener) hear(at time.Time, f fields) {
	act := Act(f.get("event"))
	_, isAct := subjectFields[act]
	if !isAct && !slices.Contains(otherChanges, string(act)) {
		return
	}
	if f.get("from") == "unknown" && f.get("to") != "down" {
		return // a first good probe changes nothing
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if act != Command && act != CommandFailed {
		l.changed = at
	}
	if !isAct || f.get("dry-run") == "true" {
		return
	}
	e := newEvent(at, act, f)
	if act == Command {
		l.noteCommand(e)
	}
	if c := l.commands[commandsOf[act]]; e.ByCommand && act != Command && at.Sub(c.At.UTC()) < effectFollowsWithin {
		e.User, e.Token = c.User, c.Token
	}
	if isWorthKeeping(&e, f) {
		l.keep(e)
	}
}

func newEvent(at time.Time, act Act, f fields) Event {
	e := Event{At: TimeOf(at), Act: act}
	if subject := f.get(subjectFields[act]); subject != "" {
		e.Subjects, e.Count = []string{strings.TrimSuffix(subject, ".")}, 1
	}
	switch act {
	case Command:
		e.Particulars = Particulars{What: f.get("command"), ByCommand: true, User: f.get("uid"), Token: f.get("token")}
		if e.What == "route" && f.get("out") == "true" {
			e.What = "route out"
		} else if e.What == "route" {
			e.What = "route in"
		}
		if f.get("force") == "true" && !slices.Contains(unrecordedCommands, e.What) {
			e.What += " --force"
		}
	case DrainSet:
		e.Particulars = Particulars{What: strings.TrimSuffix(f.get("owner"), "."), Reason: f.get("reason"), ByCommand: true}
	case DrainCancelled:
		e.Particulars = Particulars{What: strings.TrimSuffix(f.get("owner"), "."), ByCommand: true}
	case FailoverMoved:
		e.Particulars = Particulars{From: f.get("from"), To: f.get("to"), Reason: f.get("reason")}
		e.ByCommand = f.get("by") == steer.ByCommand || f.get("by") == steer.ByForce
	case CommandFailed:
		e.What = f.get("command")
	case DrillStarted:
		e.ByCommand = true
	case PrimaryChanged:
		e.What = f.get("term")
	case ConfigChanged:
		e.What = f.get("keys")
	}
	return e
}

func isWorthKeeping(e *Event, f fields) bool {
	switch e.Act {
	case Command, CommandFailed:
		// A timer reloads all day. What that changes has an event, or is in the zone's history.
		return !slices.Contains(unrecordedCommands, e.What) && e.What != "reload"
	case ConfigChanged:
		return f.get("cause") != CauseRole // the operator has edited nothing
	}
	return true
}

func (l *Listener) noteCommand(e Event) {
	if l.commands == nil {
		l.commands = map[string]Event{}
	}
	l.commands[e.What] = e
}

func (l *Listener) keep(e Event) {
	last := len(l.events) - 1
	// Each drain belongs to the story of its own site or node.
	isDrain := e.Act == DrainSet || e.Act == DrainCancelled
	if last >= 0 && !isDrain && l.events[last].Absorb(&e) {
		return
	}
	if len(l.events) < maxWaitingEvents {
		l.events = append(l.events, e)
	}
}

// LastChange returns the time of the last change that can begin or end a fault.
func (l *Listener) LastChange() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

// take returns the events since the last call. Event.User is a user's ID.
func (l *Listener) take() (events []Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	events, l.events = l.events, nil
	return events
}
