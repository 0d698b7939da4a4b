package zonestore

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/base/storelayout"
)

// Key identifies an operator command or a mark. A site, node or rule has at most one command of each kind.
type Key struct {
	// Zone is the zone's name in presentation form, or "" for all zones.
	Zone string
	// Subject is the type of object, such as "site", "node" or "rule". Name identifies the object
	// by label, address or rule owner.
	Subject, Name string
	// Kind is the action, such as "drain", "failback" or "active".
	Kind string
}

// MakeMarkKey returns the key of a zone's mark. zone is as in Key.
func MakeMarkKey(m storelayout.Mark, zone string) Key {
	return Key{Zone: zone, Subject: m.Subject, Name: cmp.Or(m.Name, zone), Kind: m.Kind}
}

// Compare orders keys as they are stored.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Zone, o.Zone), cmp.Compare(k.Subject, o.Subject), cmp.Compare(k.Name, o.Name), cmp.Compare(k.Kind, o.Kind))
}

// Entry is an operator's command, which is active until it is cancelled or expires. The caller must
// check for expiry. Marks are stored as entries too, and package storelayout says which fields each kind uses.
type Entry struct {
	Key
	// Value is the command's argument, such as the failover step to activate.
	Value string
	// From and Until are when the command takes effect and expires, with microsecond precision. A
	// zero From means immediately, and a zero Until means never.
	From, Until time.Time
	// Reason is the operator's explanation, and By identifies the operator.
	Reason, By string

	// newer holds fields written by a newer release.
	newer []byte
}

const (
	// MaxEntries limits the entries, because each change rewrites all of them.
	MaxEntries = 10_000
	maxField   = 1024 // bytes
)

// ErrTooManyEntries means that a change would exceed MaxEntries.
var ErrTooManyEntries = errors.New("too many active drains and other commands")

// Entries returns the stored commands, sorted by key.
func (s *Store) Entries() ([]Entry, error) { return viewValue(s, readEntries) }

// ReplaceEntries atomically deletes the commands in forget and stores those in keep, replacing any
// with the same keys.
func (s *Store) ReplaceEntries(keep []Entry, forget []Key) error {
	for i := range keep {
		if err := keep[i].check(); err != nil {
			return err
		}
	}
	added := make(map[Key]Entry, len(keep))
	replaced := make(map[Key]bool, len(keep)+len(forget))
	for _, e := range keep {
		e.newer = nil // only decodeEntries may set fields from newer releases
		added[e.Key] = e
		replaced[e.Key] = true
	}
	for _, k := range forget {
		replaced[k] = true
	}
	var note []byte
	err := s.update(func(tx *bolt.Tx) error {
		all, err := readEntries(tx)
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(e Entry) bool { return replaced[e.Key] })
		all = slices.AppendSeq(all, maps.Values(added))
		slices.SortFunc(all, func(a, b Entry) int { return a.Compare(b.Key) })
		if len(all) > MaxEntries {
			return fmt.Errorf("%w (%d, limit %d); cancel some first", ErrTooManyEntries, len(all), MaxEntries)
		}
		payload := encodeEntries(all)
		note = line(notedCommands, serialEntry{sum: checksum(bucketState, keyAll, payload)})
		return put(tx, bucketState, keyAll, payload)
	})
	if err == nil {
		s.appendSerials(note)
	}
	return err
}

func (s *Entry) check() error {
	if s.Name == "" || s.Kind == "" || s.Subject == "" {
		return fmt.Errorf("internal error: command is missing a name, subject or kind: %+v", s.Key)
	}
	for _, text := range s.texts() {
		if len(*text) > maxField {
			return fmt.Errorf("command field is too long (%d bytes); the limit is %d bytes", len(*text), maxField)
		}
	}
	return nil
}

// texts returns the string fields in storage order.
func (s *Entry) texts() []*string {
	return []*string{&s.Zone, &s.Subject, &s.Name, &s.Kind, &s.Value, &s.Reason, &s.By}
}

func readEntries(tx *bolt.Tx) ([]Entry, error) {
	payload, err := get(tx, bucketState, keyAll)
	if err != nil {
		return nil, err
	}
	return decodeEntries(payload)
}

func encodeEntries(all []Entry) []byte {
	out := binary.AppendUvarint(nil, uint64(len(all)))
	var entry []byte
	for i := range all {
		s := &all[i]
		entry = appendTime(appendTime(entry[:0], s.From), s.Until)
		for _, text := range s.texts() {
			entry = appendText(entry, *text)
		}
		entry = append(entry, s.newer...)
		out = append(binary.AppendUvarint(out, uint64(len(entry))), entry...)
	}
	return out
}

func decodeEntries(payload []byte) ([]Entry, error) {
	d := &decoder{rest: payload}
	var all []Entry
	for range d.count() {
		e := d.entry()
		s := Entry{From: e.time(), Until: e.time()}
		for _, text := range s.texts() {
			*text = e.text()
		}
		if e.err != nil {
			return nil, e.err
		}
		if len(e.rest) > 0 {
			s.newer = slices.Clone(e.rest)
		}
		if n := len(all); n > 0 && all[n-1].Compare(s.Key) >= 0 {
			return nil, damagef("stored commands are out of order")
		}
		all = append(all, s)
	}
	if d.err == nil && len(d.rest) > 0 {
		return nil, damagef("unexpected data after the stored commands")
	}
	return all, d.err
}
