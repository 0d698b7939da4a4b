package zonestore

import (
	"sync"
	"time"
)

// Privacy is what a server remembers of a zone's query-allow. It is zero for a zone that has never been private there, or was
// stored before layout 1.11.
type Privacy struct {
	// List is the caller's encoding of a query-allow that the zone's records cannot carry, or "".
	List string
	// Closed is true if the zone was last served as private. Opened is when that last ended.
	Closed bool
	Opened time.Time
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
	return appendTime(appendText(append(b, flags), p.List), p.Opened)
}

func (d *decoder) privacy() Privacy {
	flags := d.octet()
	return Privacy{
		Closed: flags&privacyClosed != 0, Inherited: flags&privacyInherited != 0, Foreign: flags&privacyForeign != 0,
		List: d.text(), Opened: d.time(),
	}
}

// notedPrivacy holds the arguments of NotePrivacy, by apex.
type notedPrivacy struct {
	all     sync.Map // of Privacy
	unsaved sync.Map // a set
}

// NotePrivacy makes p part of each later write of a zone, so that no version is stored without it. It does not wait for the disk.
func (s *Store) NotePrivacy(apex []byte, p Privacy) {
	if old, _ := s.privacy.all.Swap(string(apex), p); old != p {
		s.privacy.unsaved.Store(string(apex), nil)
	}
}

// SavePrivacy writes what NotePrivacy has changed for the stored zones. After a failure, each zone's next write catches up.
func (s *Store) SavePrivacy() error {
	var stale [][]byte
	for key := range s.privacy.unsaved.Range {
		s.privacy.unsaved.Delete(key)
		apex := []byte(key.(string))
		noted, _ := s.privacy.all.Load(key)
		if h, err := s.head(apex); err != nil || h.privacy != noted { // the first write may be in flight
			stale = append(stale, apex)
		}
	}
	if stale == nil {
		return nil
	}
	return s.editHeads(stale, func(*head) {})
}
