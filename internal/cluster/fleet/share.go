package fleet

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/due"
)

// This file carries the bytes of topics. See Topic for how to use it.

const (
	sharedFor     = 30 * time.Second
	maxSharedKeys = 8192 // per server
	MaxSharedSize = 800  // bytes of a key and its value
)

type sharedKey struct{ topic, key string }

type sharedValue struct {
	value    []byte
	at       time.Time
	sequence uint64
}

// Share implements Carrier. It sends values to all peers with the next report, which it does not wait for. A peer keeps
// a value for 30 s, and at most 8,192 keys from one server.
func (f *Fleet) Share(topic string, values map[string][]byte) {
	f.locked(func() {
		f.outbox = slices.DeleteFunc(f.outbox, func(m message) bool { return m.topic == topic })
		room := 0 // in the last message of the outbox
		for _, key := range slices.Sorted(maps.Keys(values)) {
			size := len(key) + len(values[key])
			if size > MaxSharedSize {
				f.problems.report(valueTooLarge, topic+" "+key)
				continue
			}
			size += 8 // two tags and lengths
			if size > room {
				f.outbox = append(f.outbox, message{topic: topic})
				room = maxMessage - len(f.o.Name) - len(topic) - 32 // 32 bytes for the rest of the header
			}
			m := &f.outbox[len(f.outbox)-1]
			m.values = append(m.values, []byte(key), slices.Clone(values[key]))
			room -= size
			f.reportNow.Wake()
		}
	})
}

// replays reports whether a message is too old to have been delayed by the network.
func (p *peer) replays(m *message) bool { return m.sequence+uint64(heardFor/reportGap) < p.sequence }

// applyShared stores the values of one packet, and signals a change. f.mu is held.
func (f *Fleet) applyShared(p *peer, m *message) {
	if p.receiveShared(m) {
		f.listeners[m.topic].Wake() // it does nothing without a listener
	}
}

// receiveShared stores the values of one packet, and reports whether one has changed, or follows a silence.
func (p *peer) receiveShared(m *message) (changed bool) {
	if p.replays(m) {
		return false
	}
	if len(p.shared) >= maxSharedKeys {
		p.expireShared()
	}
	for pair := range slices.Chunk(m.values, 2) {
		k := sharedKey{m.topic, string(pair[0])}
		old, known := p.shared[k]
		hasRoom := known || len(p.shared) < maxSharedKeys
		if len(pair) == 2 && m.sequence > old.sequence && hasRoom {
			p.shared[k] = sharedValue{pair[1], time.Now(), m.sequence}
			changed = changed || !bytes.Equal(old.value, pair[1]) || time.Since(old.at) > heardFor
		}
	}
	return changed
}

// Changed signals that a peer's value under a topic has changed, or follows a silence. A topic can have one listener.
func (f *Fleet) Changed(topic string) (signal <-chan struct{}) {
	f.locked(func() {
		if f.listeners[topic] == nil {
			f.listeners[topic] = due.NewSignal()
		}
		signal = f.listeners[topic]
	})
	return signal
}

func (p *peer) expireShared() {
	maps.DeleteFunc(p.shared, func(_ sharedKey, v sharedValue) bool { return time.Since(v.at) > sharedFor })
}

// Shared implements Carrier. It returns what the peers have shared under a topic in the last 30 s, by key.
func (f *Fleet) Shared(topic string) (all map[string][]Shared) {
	f.locked(func() {
		all = map[string][]Shared{}
		for _, p := range f.peers {
			p.expireShared()
			for k, v := range p.shared {
				if k.topic == topic {
					all[k.key] = append(all[k.key], Shared{p.Name, v.value, v.at})
				}
			}
		}
	})
	return all
}
