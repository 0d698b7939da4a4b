package publish

import (
	"time"

	"geodns/internal/dns/wire"
)

// WriteFailure describes a change that was refused because it could not be stored.
type WriteFailure struct {
	Apex wire.Domain
	At   time.Time
	Err  error
}

// noteWrite records the result of storing a version that has no other copy.
func (st *Storage) noteWrite(apex wire.Domain, err error) {
	if err == nil {
		st.writeFailure.Store(nil)
	} else {
		st.writeFailure.Store(&WriteFailure{apex, time.Now(), err})
	}
}

// LastWriteFailure returns nil unless the latest such change was refused.
func (st *Storage) LastWriteFailure() *WriteFailure { return st.writeFailure.Load() }
