package zonestore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// Verdict is the stored health state of a probe target (an address and a check).
type Verdict struct {
	Addr netip.Addr
	// Check is the check in canonical form.
	Check string
	// State is a health.State: 0 unknown, 1 up, 2 down.
	State uint8
	// Since is when the state was entered, Seen is when the last result arrived, and LastTransition is the
	// last change between up and down. Zero means never. They are stored to the microsecond.
	Since, Seen, LastTransition time.Time
	// Damping is the flap damping level. Each level doubles the number of successful probes needed
	// to recover.
	Damping uint8
	// Fails and Successes count consecutive failed and successful probes.
	Fails, Successes int
}

// keyMemory is the key of the saved steering state, added in layout 1.2. The value starts with the
// checksum of the verdicts saved with it, so it is recognised as stale if an older release rewrites
// the verdicts.
const keyMemory = "memory"

const (
	// maxVerdicts and maxVerdictsSize allow for ten times as many targets as one server can probe.
	maxVerdicts     = 1 << 18
	maxVerdictsSize = 32 << 20 // bytes
	// Upper bounds, in octets, for an encoded verdict (excluding its check) and for a check's
	// length prefix.
	maxVerdictSize, maxCheckPrefix = 80, 5
)

// Verdicts returns the verdicts last passed to SetVerdicts, as changed by AmendVerdicts.
func (s *Store) Verdicts() ([]Verdict, error) { return viewValue(s, readVerdicts) }

func readVerdicts(tx *bolt.Tx) ([]Verdict, error) {
	payload, err := get(tx, bucketVerdicts, keyAll)
	if err != nil {
		return nil, err
	}
	all, err := decodeVerdicts(payload)
	later, _, laterErr := readAmendments(tx)
	return amended(all, later), cmp.Or(err, laterErr)
}

// FitVerdicts separates the verdicts that fit within the limits of SetVerdicts from those that
// don't. Verdicts with the longest Check strings are excluded first, so a zone with huge checks
// can't displace other zones. left is sorted by increasing Check length. The input slice may be
// reordered.
func FitVerdicts(all []Verdict) (fit, left []Verdict) {
	size := 0
	for i := range all {
		size += maxVerdictSize + maxCheckPrefix + len(all[i].Check)
	}
	if size <= maxVerdictsSize && len(all) <= maxVerdicts {
		return all, nil
	}
	slices.SortFunc(all, func(a, b Verdict) int {
		return cmp.Or(cmp.Compare(len(a.Check), len(b.Check)), strings.Compare(a.Check, b.Check), a.Addr.Compare(b.Addr))
	})
	size = 0
	for i := range all {
		size += maxVerdictSize
		if i == 0 || all[i].Check != all[i-1].Check { // each distinct check is stored only once
			size += maxCheckPrefix + len(all[i].Check)
		}
		if size > maxVerdictsSize || i == maxVerdicts {
			return all[:i], all[i:]
		}
	}
	return all, nil
}

// SetVerdicts replaces the stored verdicts and the saved steering state (memory), which is opaque
// to the store, with a new snapshot.
func (s *Store) SetVerdicts(all []Verdict, memory []byte) error {
	payload, err := encodeVerdicts(all)
	if err != nil {
		return err
	}
	memory = append(sealOf(payload), memory...)
	return s.update(func(tx *bolt.Tx) error {
		if err := tx.DeleteBucket([]byte(bucketAmendments)); err != nil && !errors.Is(err, bolterrors.ErrBucketNotFound) {
			return err
		}
		return errors.Join(put(tx, bucketVerdicts, keyAll, payload), put(tx, bucketVerdicts, keyMemory, memory))
	})
}

// Memory returns the steering state saved by SetVerdicts, if any, followed by its amendments.
func (s *Store) Memory() (parts [][]byte, err error) {
	err = s.view(func(tx *bolt.Tx) error {
		snapshot, err := readMemory(tx)
		if len(snapshot) > 0 {
			_, parts, err = readAmendments(tx)
			parts = slices.Insert(parts, 0, snapshot)
		}
		return err
	})
	return parts, err
}

func readMemory(tx *bolt.Tx) ([]byte, error) {
	verdicts, err := get(tx, bucketVerdicts, keyAll)
	if err != nil || tx.Bucket([]byte(bucketVerdicts)).Get([]byte(keyMemory)) == nil {
		return nil, err
	}
	memory, err := get(tx, bucketVerdicts, keyMemory)
	memory, current := bytes.CutPrefix(memory, sealOf(verdicts))
	if err != nil || !current {
		return nil, err
	}
	return bytes.Clone(memory), nil
}

func sealOf(verdicts []byte) []byte {
	return binary.LittleEndian.AppendUint32(nil, checksum(bucketVerdicts, keyAll, verdicts))
}

// encodeVerdicts writes each distinct check once, followed by the verdicts that refer to them.
func encodeVerdicts(all []Verdict) ([]byte, error) {
	if len(all) > maxVerdicts {
		return nil, fmt.Errorf("cannot store %d health states: the limit is %d", len(all), maxVerdicts)
	}
	index := map[string]uint64{}
	var checks, verdicts, entry []byte
	for i := range all {
		v := &all[i]
		if !v.Addr.IsValid() || v.Addr.Zone() != "" {
			return nil, fmt.Errorf("cannot store the health state for %s: expected a valid address without an IPv6 zone", v.Addr)
		}
		n, ok := index[v.Check]
		if !ok {
			n = uint64(len(index))
			index[v.Check] = n
			checks = appendText(checks, v.Check)
		}
		entry = append(entry[:0], byte(v.Addr.BitLen()/8))
		entry = append(entry, v.Addr.AsSlice()...)
		entry = binary.AppendUvarint(entry, n)
		entry = append(entry, v.State)
		entry = appendTime(appendTime(appendTime(entry, v.Since), v.Seen), v.LastTransition)
		entry = append(entry, v.Damping)
		entry = binary.AppendUvarint(binary.AppendUvarint(entry, uint64(v.Fails)), uint64(v.Successes))
		verdicts = append(binary.AppendUvarint(verdicts, uint64(len(entry))), entry...)
		if len(checks)+len(verdicts) > maxVerdictsSize {
			return nil, fmt.Errorf("cannot store health states: total size exceeds %d bytes", maxVerdictsSize)
		}
	}
	out := append(binary.AppendUvarint(nil, uint64(len(index))), checks...)
	return append(binary.AppendUvarint(out, uint64(len(all))), verdicts...), nil
}

func decodeVerdicts(payload []byte) ([]Verdict, error) {
	d := &decoder{rest: payload}
	var checks []string
	for range d.count() {
		checks = append(checks, d.text())
	}
	count := d.count()
	all := slices.Grow([]Verdict(nil), min(count, maxVerdicts))
	for range count {
		v, err := decodeVerdict(d.entry(), checks)
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	if d.err == nil && len(d.rest) > 0 {
		return nil, damagef("unexpected data after the health states")
	}
	return all, d.err
}

func decodeVerdict(e *decoder, checks []string) (v Verdict, err error) {
	n := e.octet()
	addr, ok := netip.AddrFromSlice(e.take(uint64(n)))
	if e.err == nil && !ok {
		return v, damagef("invalid health state: address is %d bytes long", n)
	}
	check := e.uvarint()
	v = Verdict{Addr: addr, State: e.octet(), Since: e.time(), Seen: e.time(), LastTransition: e.time(), Damping: e.octet()}
	if len(e.rest) > 0 { // since layout 1.2
		v.Fails, v.Successes = int(e.uvarint()), int(e.uvarint())
	}
	switch {
	case e.err != nil:
		return Verdict{}, e.err
	case check >= uint64(len(checks)):
		return Verdict{}, damagef("a health state refers to a missing check")
	}
	v.Check = checks[check]
	return v, nil
}
