package fleet

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// This file tells a server that was stopped on purpose from one that has failed. The server announces its stop, and
// the others repeat it with their reports, for those that missed it or have restarted since.

const (
	// StopLasts is how long a stop explains a server's silence.
	StopLasts = 10 * time.Minute
	// settlesAfter is how long a server must run before another stop gets StopLasts anew. A supervisor may keep stopping it.
	settlesAfter = 3 * time.Minute

	// topicStopped marks a message with two values: a server's name, and the boot of its process followed by the
	// milliseconds since its stop (8 octets each).
	topicStopped = "stopped"
)

// Stop says when a server was stopped on purpose, by this server's clock.
type Stop struct {
	Name string
	At   time.Time
	boot uint64
	// first is At, or the time of the first stop of a series with only short runs in between.
	first time.Time
	// ended is when the server was first found running again, or zero.
	ended time.Time
}

// QuietUntil returns when the stop no longer explains the server's silence.
func (s Stop) QuietUntil() time.Time { return s.first.Add(StopLasts) }

// AnnounceStop tells the peers that this server is stopping on purpose.
func (f *Fleet) AnnounceStop() {
	var packet []byte
	var nodes []*memberlist.Node
	f.locked(func() {
		m := Stop{Name: f.o.Name, At: time.Now(), boot: f.boot}.message()
		m.name = f.o.Name
		m.boot = f.boot
		m.sequence = f.sequence
		packet = m.encode()
		for _, p := range f.peers {
			nodes = append(nodes, nodeAt(p.Name, p.Address))
		}
	})
	for range 3 { // no later report repairs a loss
		for _, n := range nodes {
			_ = f.engine.SendBestEffort(n, packet) // if all are lost, the stop is reported as a failure
		}
	}
}

// Stops returns the servers that were stopped within StopLasts and have not started again, sorted by name.
// Repeated stops count from the first. Their names come from the network.
func (f *Fleet) Stops() (list []Stop) {
	f.locked(func() { list = f.currentStops() })
	return list
}

// IsStopped reports whether a server is among Stops.
func (f *Fleet) IsStopped(name string) bool {
	return slices.ContainsFunc(f.Stops(), func(s Stop) bool { return s.Name == name })
}

// WasOffLately reports whether a server is stopped on purpose, for however long, or has returned from that within StopLasts.
func (f *Fleet) WasOffLately(name string) (off bool) {
	f.locked(func() {
		s, known := f.stops[name]
		off = known && (s.ended.IsZero() || time.Since(s.ended) < StopLasts)
	})
	return off
}

// currentStops is Stops while f.mu is held. It also notes which stops have ended, and runs with each report.
func (f *Fleet) currentStops() (list []Stop) {
	for _, name := range slices.Sorted(maps.Keys(f.stops)) {
		s := f.stops[name]
		p := f.named[name]
		// A new process is known a moment before its first report, and is still silent until then.
		reportsAgain := p != nil && p.boot != s.boot && p.sequence != 0 && p.LastHeard.After(s.At)
		if reportsAgain && s.ended.IsZero() {
			s.ended = time.Now()
			f.stops[name] = s
		}
		if s.ended.IsZero() && time.Now().Before(s.QuietUntil()) {
			list = append(list, s)
		}
	}
	return list
}

func (s Stop) message() message {
	value := binary.BigEndian.AppendUint64(nil, s.boot)
	value = binary.BigEndian.AppendUint64(value, uint64(time.Since(s.At).Milliseconds()))
	return message{topic: topicStopped, values: [][]byte{[]byte(s.Name), value}}
}

// receiveStop notes a stop, unless it is known or a later one is. f.mu is held.
func (f *Fleet) receiveStop(from *peer, m *message) {
	if len(m.values) != 2 || len(m.values[1]) < 16 || from.replays(m) {
		return
	}
	name := string(m.values[0])
	boot := binary.BigEndian.Uint64(m.values[1])
	millis := binary.BigEndian.Uint64(m.values[1][8:])
	if name == f.o.Name || millis >= uint64(StopLasts.Milliseconds()) {
		return
	}
	at := time.Now().Add(-time.Duration(millis) * time.Millisecond)
	old, known := f.stops[name]
	// A repetition seems later by its time in transit, and must not prolong the stop.
	isNew := !known || (boot != old.boot && at.After(old.At))
	hasRoom := known || len(f.stops) < maxServers
	if !isNew || !hasRoom {
		return
	}
	first := at
	if known && (old.ended.IsZero() || at.Sub(old.ended) < settlesAfter) {
		first = old.first
	}
	f.stops[name] = Stop{Name: name, At: at, boot: boot, first: first}
}
