package zonestore

import (
	"encoding/json"
	"sync"
	"time"

	"geodns/internal/dns/wire"
)

// Privacy is what a server remembers of a zone's query-allow. It is zero for a zone that has never been private there, or was
// stored before layout 1.11.
type Privacy struct {
	// List is the caller's encoding of a query-allow that the zone's records cannot carry, or "".
	List string
	// Closed is true if the zone was last served as private. Switched is when the zone was last opened or closed, or zero.
	// Before layout 1.19, a closing did not set it.
	Closed   bool
	Switched time.Time
	// Before is the list that ended at that time, encoded like List. It is "" if the zone was or became public.
	Before string
	// Inherited is true if the zone's list may be newer than this server's configuration.
	Inherited bool
	// Foreign is true if the list in the zone's records is that of a server outside fleet.servers.
	Foreign bool
}

const (
	privacyClosed    = 1
	privacyInherited = 2
	privacyForeign   = 4
)

func appendPrivacy(b []byte, p Privacy) []byte {
	flags := byte(0)
	if p.Closed {
		flags |= privacyClosed
	}
	if p.Inherited {
		flags |= privacyInherited
	}
	if p.Foreign {
		flags |= privacyForeign
	}
	return appendTime(appendText(append(b, flags), p.List), p.Switched)
}

func (d *decoder) privacy() Privacy {
	flags := d.octet()
	return Privacy{
		Closed: flags&privacyClosed != 0, Inherited: flags&privacyInherited != 0, Foreign: flags&privacyForeign != 0,
		List: d.text(), Switched: d.time(),
	}
}

// headNotes holds what becomes part of each later write of a zone, so that no version is stored without it. The keys are apexes.
type headNotes struct {
	privacy  sync.Map // of Privacy
	included sync.Map // of strings
	tested   sync.Map // of strings
	unsaved  sync.Map // a set
}

// addTo reports whether it has changed h.
func (n *headNotes) addTo(h *head, apex wire.Domain) (changed bool) {
	was := *h
	if p, ok := n.privacy.Load(apex); ok {
		h.privacy = p.(Privacy)
	}
	if text, ok := n.included.Load(apex); ok {
		h.included = text.(string)
	}
	if text, ok := n.tested.Load(apex); ok {
		h.tested = text.(string)
	}
	return h.privacy != was.privacy || h.included != was.included || h.tested != was.tested
}

func (n *headNotes) forget(apex wire.Domain) {
	n.privacy.Delete(apex)
	n.included.Delete(apex)
	n.tested.Delete(apex)
}

// NotePrivacy sets a zone's Privacy. It does not wait for the disk.
func (s *Store) NotePrivacy(apex wire.Domain, p Privacy) {
	if old, _ := s.noted.privacy.Swap(apex, p); old != p {
		s.noted.unsaved.Store(apex, nil)
	}
}

// NoteIncluded is like NotePrivacy for the number of records in each file that a zone includes.
func (s *Store) NoteIncluded(apex wire.Domain, sizes map[string]int) {
	text, _ := json.Marshal(sizes) // it cannot fail, and sorts the keys
	if old, _ := s.noted.included.Swap(apex, string(text)); old != string(text) {
		s.noted.unsaved.Store(apex, nil)
	}
}

// Included returns the stored argument of NoteIncluded, or nil.
func (s *Store) Included(apex wire.Domain) (sizes map[string]int) {
	if h, err := s.head(apex); err == nil {
		_ = json.Unmarshal([]byte(h.included), &sizes) // it fails if there is no note
	}
	return sizes
}

// NoteTested is like NotePrivacy for a text that identifies the expectations with which a zone's file was accepted.
func (s *Store) NoteTested(apex wire.Domain, id string) {
	if old, _ := s.noted.tested.Swap(apex, id); old != id {
		s.noted.unsaved.Store(apex, nil)
	}
}

// Tested returns the stored argument of NoteTested, or "".
func (s *Store) Tested(apex wire.Domain) string {
	if h, err := s.head(apex); err == nil {
		return h.tested
	}
	return ""
}

// SaveNotes writes the changed notes of the stored zones. After a failure, each zone's next write catches up.
func (s *Store) SaveNotes() error {
	var stale []wire.Domain
	for key := range s.noted.unsaved.Range {
		s.noted.unsaved.Delete(key)
		apex := key.(wire.Domain)
		if h, err := s.head(apex); err != nil || s.noted.addTo(h, apex) { // the first write may be in flight
			stale = append(stale, apex)
		}
	}
	if stale == nil {
		return nil
	}
	return s.editHeads(stale, func(*head) {})
}
