package zonestore

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	bolterrors "go.etcd.io/bbolt/errors"
)

// Sentinel errors for errors.Is. The errors actually returned have more detail.
var (
	// ErrNotFound means that the requested zone, snapshot or changes are not in the store.
	ErrNotFound = errors.New("not found in the store")
	// ErrOutOfSequence means that a change does not start at the stored serial.
	ErrOutOfSequence = errors.New("the change does not follow the stored version of the zone")
	// ErrChanged means that the zone was changed concurrently.
	ErrChanged = errors.New("the zone was changed concurrently")
	// ErrFull means that the disk is full or a limit was reached.
	ErrFull = errors.New("out of space")
	// ErrJournalFull means that a zone's journal has reached its limit. It wraps ErrFull. To
	// recover, store a full snapshot of the zone.
	ErrJournalFull = fmt.Errorf("%w in the zone's journal", ErrFull)
	// ErrInUse means that another process has locked the file.
	ErrInUse = errors.New("the file is in use")
	// ErrCorrupt means that stored data is corrupt.
	ErrCorrupt = errors.New("the store is corrupt")
)

// fault wraps a sentinel error with a more specific message.
type fault struct {
	kind error
	text string
}

func (f *fault) Error() string        { return f.text }
func (f *fault) Is(target error) bool { return errors.Is(f.kind, target) }

func faultf(kind error, format string, args ...any) error {
	return &fault{kind, fmt.Sprintf(format, args...)}
}

// damagef returns an error that describes how a file is corrupt.
func damagef(format string, args ...any) error { return faultf(ErrCorrupt, format, args...) }

func isDamage(err error) bool { return errors.Is(err, ErrCorrupt) }

// cannotWrite adds the cause and a remedy to the error of a failed transaction.
func (s *Store) cannotWrite(err error) error {
	switch {
	case errors.Is(err, bolterrors.ErrDatabaseReadOnly):
		return fmt.Errorf("cannot write %s: store is read-only (%w); make it writable and restart the server", s.path, s.readOnly)
	case errors.Is(err, bolterrors.ErrMaxSizeReached):
		return faultf(ErrFull,
			"cannot write %s: store has reached its limit of %d MiB; "+
				"raise \"journal.total\" in the configuration, or lower the other journal limits", s.path, s.total()>>20)
	case noSpace(err):
		return faultf(ErrFull, "cannot write %s: disk full: %v; no changes were made; free some space and try again", s.path, err)
	}
	return fmt.Errorf("cannot write %s: %w", s.path, err)
}

// noSpace reports whether err means that the disk is full. It also matches the error text, because
// bbolt does not wrap all errors.
func noSpace(err error) bool {
	for _, no := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG} {
		if errors.Is(err, no) || strings.Contains(err.Error(), no.Error()) {
			return true
		}
	}
	return false
}
