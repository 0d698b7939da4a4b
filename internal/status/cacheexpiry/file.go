package cacheexpiry

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/due"
)

// The file is one JSON object that ends with the list of offers. Changes are added to that list, until
// they outnumber it. A withdrawn offer then also stays listed as current, so after a crash it counts as
// made until the restart.

const (
	listEnd = "]}"
	// smallFile is the cost, in offers, below which the file is always written whole.
	smallFile = 256
	// recordsPerOffer is how many records a scan reads in the time that it needs for an offer.
	recordsPerOffer = 32
)

// saved is what survives a restart.
type saved struct {
	Since  time.Time `json:"Since"`
	Offers []Offer   `json:"Offers"`
}

// Save returns the state for New. It returns nil if that has not changed since the last call, or if
// nothing has been steered.
func (tr *Tracker) Save() []byte {
	tr.mu.Lock()
	snap := tr.snapshot
	s := saved{Since: tr.since}
	wanted := tr.unsaved
	tr.unsaved = false
	tr.added = nil
	tr.room = max(tr.room, 0)
	if wanted {
		s.Offers = make([]Offer, 0, len(tr.past)+tr.current)
	}
	for _, o := range tr.past {
		if wanted && tr.worthSaving(&o) {
			s.Offers = append(s.Offers, o)
		}
	}
	if wanted = wanted && (tr.rules > 0 || len(s.Offers) > 0); wanted {
		tr.room = math.MaxInt // what is added during the scan is kept
	}
	tr.mu.Unlock()
	if !wanted {
		return nil
	}
	all := tr.scanOf(snap)
	for key, t := range all.offers {
		if !key.Plain || all.steered[key.Addr] > 0 {
			s.Offers = append(s.Offers, t.offer(key))
		}
	}
	tr.mu.Lock()
	tr.room, tr.scanned = min(tr.room, len(s.Offers)+all.records/recordsPerOffer), nil
	tr.mu.Unlock()
	if len(s.Offers) == 0 {
		return nil
	}
	data, _ := json.Marshal(s) // these types always encode
	return data
}

func (tr *Tracker) worthSaving(o *Offer) bool { return !o.Plain || tr.steered[o.Addr] > 0 }

// Run follows the secondaries and keeps the file up to date until ctx is done. It then writes the file whole.
// The file gets the permissions of like. There is none if path is empty.
func (tr *Tracker) Run(ctx context.Context, path, like string) {
	started := sync.OnceFunc(func() { close(tr.started) })
	for ctx.Err() == nil {
		tick := due.After(time.Second)
		tr.Update()
		tr.Flush(path, like)
		started()
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
	tr.Update()
	tr.replace(path, like)
}

// Started is closed when Run has scanned all zones for the first time.
func (tr *Tracker) Started() <-chan struct{} { return tr.started }

// Flush writes what has changed. It must not be called while Run is running. It does not follow the
// secondaries, which are not watched during an upgrade, so the next process finds their offers open.
func (tr *Tracker) Flush(path, like string) {
	tr.examine()
	tr.mu.Lock()
	list := tr.added
	room := tr.room
	tr.added = nil
	tr.room = room - len(list)
	tr.mu.Unlock()
	switch {
	case room < 0, len(list) > 0 && room-len(list) < smallFile:
		tr.replace(path, like)
	case len(list) > 0 && path != "":
		if appendTo(path, list) != nil {
			tr.replace(path, like)
		}
	}
}

func (tr *Tracker) replace(path, like string) {
	if data := tr.Save(); data != nil && path != "" {
		info, _ := os.Stat(like)
		if info == nil || atomicfile.Replace(path, info, atomicfile.Bytes(data)) != nil {
			_ = os.Remove(path) // an outdated record is worse than none
		}
	}
}

// appendTo adds offers to the file's list, in one write.
func appendTo(path string, list []Offer) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	at, end := info.Size()-int64(len(listEnd)), make([]byte, len(listEnd))
	if _, err := f.ReadAt(end, at); err != nil || string(end) != listEnd {
		return errors.New("the file is incomplete")
	}
	data, _ := json.Marshal(list) // these types always encode
	if _, err := f.WriteAt(slices.Concat([]byte(","), data[1:], []byte("}")), at); err != nil {
		return err
	}
	return f.Sync()
}
