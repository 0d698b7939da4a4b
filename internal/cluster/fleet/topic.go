package fleet

import (
	"cmp"
	"encoding/json"
	"sync"
	"time"

	"geodns/internal/base/humanize"
)

// Topic is one kind of value that servers share. Other releases read the values, so a topic's name, keys and encoding
// never change; a new layout needs a new topic.
//
// A value counts for Lasts after it has arrived, so its sender must repeat it. A value is never deleted.
// Repeating costs almost nothing while all values under a Name stay the same and fit into one packet.
//
// A key and its value must fit into MaxSharedSize. Text is shortened until they do. A value that is still too large is
// not sent, and the sender logs that.
type Topic[T any] struct {
	Name string
	// Key is set if each server has only one value. Topics with different keys may have the same Name.
	Key string
	// Lasts is at most 30 s, which is also the default.
	Lasts time.Duration
	// Encode and Decode default to JSON. A value that Decode refuses is ignored.
	Encode func(T) []byte
	Decode func(key string, data []byte) (v T, ok bool)
	// Text returns the field of a value that may be shortened. It is nil if there is none.
	Text func(*T) *string
}

// Carrier delivers the bytes of topics. *Fleet implements it.
type Carrier interface {
	Share(topic string, values map[string][]byte)
	Shared(topic string) map[string][]Shared
}

// Heard is a value from another server.
type Heard[T any] struct {
	Server, Key string
	Value       T
	At          time.Time // when it arrived
}

// Entry is an encoded value with its key.
type Entry struct {
	key  string
	data []byte
}

// Set sends this server's value of a topic that has a Key. along is as for SetEach.
func (t Topic[T]) Set(c Carrier, v T, along ...Entry) {
	t.SetEach(c, map[string]T{t.Key: v}, along...)
}

// SetEach sends values by key to all peers, without blocking. It replaces all values under the topic's Name that have
// not been sent yet, so those of other topics with that Name must come along in the same call.
func (t Topic[T]) SetEach(c Carrier, values map[string]T, along ...Entry) {
	encoded := make(map[string][]byte, len(values)+len(along))
	for key, v := range values {
		encoded[key] = t.fit(key, v)
	}
	for _, e := range along {
		encoded[e.key] = e.data
	}
	c.Share(t.Name, encoded)
}

// Entry encodes the value of a topic that has a Key, to be sent along with another topic of the same Name.
func (t Topic[T]) Entry(v T) Entry { return Entry{t.Key, t.fit(t.Key, v)} }

// Heard returns the peers' values that still count. Those of one key are sorted by site and server.
func (t Topic[T]) Heard(c Carrier) (all []Heard[T]) {
	for key, list := range c.Shared(t.Name) {
		if t.Key != "" && key != t.Key {
			continue
		}
		for _, s := range list {
			if time.Since(s.At) > cmp.Or(t.Lasts, sharedFor) {
				continue
			}
			if v, ok := t.decode(key, s.Value); ok {
				all = append(all, Heard[T]{Server: s.Server, Key: key, Value: v, At: s.At})
			}
		}
	}
	return all
}

// ByServer is like Heard for a topic that has a Key. The result is not nil.
func (t Topic[T]) ByServer(c Carrier) map[string]T {
	all := map[string]T{}
	for _, h := range t.Heard(c) {
		all[h.Server] = h.Value
	}
	return all
}

// fit encodes v, with as much of its text as fits. Escaping can make a text longer, so the length is found by trying.
func (t Topic[T]) fit(key string, v T) []byte {
	if t.Text == nil {
		return t.encode(v)
	}
	text := t.Text(&v)
	for room := MaxSharedSize; ; room = room * 15 / 16 {
		*text = humanize.Clip(*text, room, "...")
		data := t.encode(v)
		if len(key)+len(data) <= MaxSharedSize || room == 0 {
			return data
		}
	}
}

func (t Topic[T]) encode(v T) []byte {
	if t.Encode != nil {
		return t.Encode(v)
	}
	data, _ := json.Marshal(v) // the types of the topics have no field that can fail
	return data
}

func (t Topic[T]) decode(key string, data []byte) (v T, ok bool) {
	if t.Decode != nil {
		return t.Decode(key, data)
	}
	return decodeJSON[T](data)
}

func decodeJSON[T any](data []byte) (v T, ok bool) {
	err := json.Unmarshal(data, &v)
	return v, err == nil
}

// maxDecoded limits the values that DecodeOnce keeps. That is far more than the servers of a fleet send at one time.
const maxDecoded = 256

// DecodeOnce returns a Decode for JSON that remembers its results, for a topic that is read far more often than it changes.
// All readers get copies of one value, so T must hold no pointer.
func DecodeOnce[T comparable]() func(key string, data []byte) (T, bool) {
	var mu sync.Mutex
	decoded := map[string]T{}
	return func(_ string, data []byte) (T, bool) {
		mu.Lock()
		defer mu.Unlock()
		if known, ok := decoded[string(data)]; ok {
			return known, true
		}
		v, ok := decodeJSON[T](data)
		if !ok {
			return v, false
		}
		if len(decoded) >= maxDecoded {
			clear(decoded)
		}
		decoded[string(data)] = v
		return v, true
	}
}
