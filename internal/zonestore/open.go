package zonestore

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"geodns/internal/base/osfile"
	"geodns/internal/base/storelayout"
)

const (
	// lockWait is how long to wait for another process to release the file, as during a restart.
	lockWait  = 5 * time.Second
	lockRetry = 50 * time.Millisecond
	// killWait replaces lockWait if that process seems to be running. A killed one seems so until the
	// kernel has freed its memory and sockets, which is slow for AF_XDP.
	killWait = time.Second
	// attempts limits the retries when the file appears, vanishes or is found corrupt while
	// opening.
	attempts = 5

	fileMode = 0o600
	dirMode  = 0o750
)

// Open opens the store, creating the file and its directories if needed. A corrupt file is
// logged, moved aside and replaced. An unwritable file is opened read-only (see ReadOnly). If the
// file is in use, has a newer layout or belongs to another program, Open fails and leaves it
// untouched.
func Open(path string, log *slog.Logger) (*Store, error) {
	return open(path, log, lockWait)
}

func open(path string, log *slog.Logger, wait time.Duration) (*Store, error) {
	if err := os.MkdirAll(filepath.Dir(path), dirMode); err != nil {
		return nil, fmt.Errorf("cannot open store %s: cannot create its directory: %w", path, err)
	}
	rebuilt, replaced := false, false
	for range attempts {
		s, err := existing(path, log, wait)
		// existing has already tried to rebuild a corrupt or empty file, and err then has both causes.
		cannotRebuild := (isDamage(err) || errors.Is(err, errEmpty)) && noSpace(err)
		if cannotRebuild {
			if s, failed := openInMemory(path, log, wait, err); failed == nil {
				return s, nil
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = replace(path, log, wait, err) // creates the file
		}
		if errors.Is(err, errReopen) {
			replaced = true
			rebuilt = rebuilt || errors.Is(err, errRebuilt)
			continue
		}
		if isUnwritable(err) {
			if s, err = openReadOnly(path, log, wait, err); err == nil {
				return s, nil
			}
		}
		if err != nil {
			return nil, fmt.Errorf("cannot open store %s: %w", path, err)
		}
		s.rebuilt = rebuilt
		s.leftOpen = !replaced && s.lacksClose()
		s.finishOpen()
		return s, nil
	}
	return nil, fmt.Errorf("cannot open store %s: the file keeps changing; check whether another program is writing to it", path)
}

// Rebuilt reports whether Open found the file corrupt, and replaced it.
func (s *Store) Rebuilt() bool { return s.rebuilt }

// LeftOpen reports whether the last process that wrote to the store ended without closing it. It is false for a new or
// rebuilt store, for a restored backup, and for a read-only store, in which no later stop could leave its mark.
func (s *Store) LeftOpen() bool { return s.leftOpen }

// lacksClose must run before the first write. Only Close writes the freelist, and any other transaction drops it.
func (s *Store) lacksClose() bool {
	// A backup is a copy of an open store too, but it comes with an empty serials file.
	if serials, err := os.Stat(s.path + serialsSuffix); err != nil || serials.Size() == 0 {
		return false
	}
	info, err := s.file.Stat()
	if err != nil {
		return false
	}
	v := &verifier{f: s.file, size: info.Size()}
	return v.findMeta() == nil && v.freelist == noFreelist
}

// isUnwritable reports whether err means that a file or directory is not writable.
func isUnwritable(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// openReadOnly is the fallback for an unwritable file. The why argument is the error that prevented
// writing.
func openReadOnly(path string, log *slog.Logger, wait time.Duration, why error) (*Store, error) {
	s := newStore(path, log)
	s.readOnly = why
	if err := s.load(os.O_RDONLY, wait); err != nil {
		s.abandon()
		return nil, fmt.Errorf("%w; opening it read-only also failed: %w", why, err)
	}
	return s, nil
}

func newStore(path string, log *slog.Logger) *Store {
	s := &Store{path: path, log: log}
	s.gens.held, s.gens.dead = map[uint64]int{}, map[uint64]bool{}
	// Generations are never reused, so that leftovers in a corrupt file can't be mistaken for new
	// data.
	s.gens.last = uint64(time.Now().UnixMicro())
	return s
}

// errReopen means that the file was just replaced and must be opened again.
var errReopen = errors.New("store file was replaced")

// errRebuilt is the errReopen for a file that was corrupt.
var errRebuilt = fmt.Errorf("%w by a rebuilt one", errReopen)

// existing opens a store file that is already on disk. If the file is corrupt, it rebuilds the
// store from the recoverable data and returns errReopen.
func existing(path string, log *slog.Logger, wait time.Duration) (*Store, error) {
	s := newStore(path, log)
	err := s.load(os.O_RDWR, wait)
	if err == nil {
		return s, nil
	}
	if isDamage(err) || errors.Is(err, errEmpty) {
		err = replace(path, log, wait, err) // must happen while the file is still locked
	}
	s.abandon()
	return nil, err
}

// load opens and fully verifies an existing file. After an error, the file stays locked until
// abandon is called.
func (s *Store) load(access int, wait time.Duration) error {
	all, err := readSerials(s.path + serialsSuffix)
	if err != nil {
		return err
	}
	err = s.open(s.path, func() (*os.File, error) {
		f, err := openLocked(s.path, access, wait)
		if err != nil {
			return nil, err
		}
		s.file = f
		return f, inspect(f)
	})
	if err == nil {
		err = s.look(func(tx *bolt.Tx) error { return check(tx, all) })
	}
	if s.broken.Load() {
		err = damagef("bbolt: %v", err)
	}
	return err
}

// Verify returns an error if the open file has become corrupt. Writers wait until it returns.
func (s *Store) Verify() error {
	if err := s.write(func(tx *bolt.Tx) error {
		if err := inspect(s.file); err != nil {
			return err
		}
		return check(tx, nil)
	}); err != nil {
		return fmt.Errorf("%s is corrupt or unwritable (save zones that accept updates with geodns zone export): %w", s.path, err)
	}
	return nil
}

// CanReopen returns an error if the permissions of the files would stop another process from
// opening the store.
func (s *Store) CanReopen() error {
	for path, flag := range map[string]int{s.path: os.O_RDWR, s.path + serialsSuffix: os.O_RDONLY} {
		f, err := openFile(path, flag)
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w; check the file's owner and mode", err)
		}
	}
	return nil
}

// errEmpty means that the file is empty. This package never leaves an empty store behind.
var errEmpty = errors.New("the file is empty")

// inspect verifies a file before bbolt reads it.
func inspect(f *os.File) error {
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case info.Size() == 0:
		return errEmpty
	}
	return verify(f, info.Size())
}

// open opens the database, using the file callback to open and lock the file. bbolt locks the same
// descriptor, so the locks don't conflict.
func (s *Store) open(path string, file func() (*os.File, error)) error {
	err := s.guard(func() (err error) {
		s.db, err = bolt.Open(path, fileMode, &bolt.Options{
			FreelistType: bolt.FreelistMapType,
			MaxSize:      maxFile,
			NoStatistics: true,
			// Write the freelist only in Close, not in every transaction, because it grows as data
			// is deleted.
			NoFreelistSync: true,
			ReadOnly:       s.readOnly != nil,
			OpenFile: func(string, int, os.FileMode) (*os.File, error) {
				f, err := file()
				if err != nil {
					// Don't return f: bbolt would close it and release the lock.
					return nil, err
				}
				return f, nil
			},
		})
		return err
	})
	for _, bad := range []error{bolterrors.ErrInvalid, bolterrors.ErrChecksum, bolterrors.ErrVersionMismatch} {
		if errors.Is(err, bad) {
			return damagef("bbolt: %v", err)
		}
	}
	return err
}

// abandon closes a store that may be only partly open.
func (s *Store) abandon() {
	if s.db != nil && !s.broken.Load() {
		_ = s.Close()
	} else if s.file != nil {
		_ = s.unlock()
	}
}

// replace builds a new file next to path and moves it into place once it is complete, so that a
// crash never leaves a partial store. The why argument indicates whether the old file is corrupt,
// empty or missing. A corrupt file is salvaged and kept under another name. On success replace
// returns errReopen.
func replace(path string, log *slog.Logger, wait time.Duration, why error) error {
	w, end, err := searchFile(path)
	if err != nil {
		return err
	}
	defer func() { _ = end() }()
	draft := path + ".new"
	s := newStore(path, log)
	err = s.open(path, func() (_ *os.File, err error) {
		s.file, err = createDraft(path, wait)
		return s.file, err
	})
	whole, lost := 0, 0 // the numbers of zones that are intact and damaged
	if err == nil {
		whole, lost, err = s.fillFrom(w)
	}
	missing := errors.Is(why, fs.ErrNotExist)
	aside := "" // the name under which a corrupt file is kept
	if err == nil {
		if isDamage(why) {
			aside = asideName(path)
		}
		err = install(draft, path, aside, missing)
	} else if s.file != nil {
		_ = os.Remove(draft) // it may have taken the last free space
	}
	s.abandon()
	switch {
	case errors.Is(err, errReopen):
		// Another process was faster.
	case err != nil && missing:
		return err
	case err != nil:
		return fmt.Errorf("%w; cannot rebuild the file: %w", why, err)
	case errors.Is(why, errEmpty) && lost == 0:
		log.Warn("store file was empty; created a new store", "event", "empty-store-replaced", "file", path)
	case missing && lost == 0:
		// This is a new store. Had one been deleted, the serials file would show its zones as lost.
	default:
		log.Error("store corruption detected; rebuilt the store from the recoverable data",
			"event", "store-corrupted", "file", path, "damage", why.Error(), "kept-as", aside,
			"zones-intact", whole, "zones-damaged", lost, "drains-and-other-commands", recoveryStatus(w.commands()))
		return errRebuilt
	}
	return errReopen
}

// fillFrom initialises a new store with the recoverable data.
func (s *Store) fillFrom(w *salvageIndex) (whole, lost int, err error) {
	if err := s.update(func(tx *bolt.Tx) error { return initialise(tx, w.commands()) }); err != nil {
		return 0, 0, err
	}
	s.db.NoSync = true // one sync at the end is enough
	if whole, lost, err = s.salvage(w); err == nil {
		err = s.guard(s.db.Sync)
	}
	return whole, lost, err
}

// asideName returns the name under which a corrupt file is kept.
func asideName(path string) string {
	return storelayout.Corrupt.Path(path) + time.Now().UTC().Format("20060102T150405.000000Z")
}

// install moves draft to path. If aside is not empty, the old file is kept under that name. If path
// was missing and another process has since created it, install returns errReopen.
func install(draft, path, aside string, missing bool) error {
	if missing {
		switch err := os.Link(draft, path); {
		case err == nil:
			return errors.Join(os.Remove(draft), syncDir(path))
		case errors.Is(err, fs.ErrExist):
			return errors.Join(os.Remove(draft), errReopen)
		}
		// Not every file system supports hard links.
	}
	if aside != "" && os.Link(path, aside) != nil {
		if err := os.Rename(path, aside); err != nil {
			return err
		}
	}
	return errors.Join(os.Rename(draft, path), syncDir(path))
}

func recoveryStatus(payload []byte) string {
	if payload == nil {
		return "lost: reissue the commands"
	}
	return "recovered"
}

// syncDir flushes the directory that contains path to disk.
func syncDir(path string) error {
	if err := osfile.SyncDir(filepath.Dir(path)); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, syscall.ENOTSUP) {
		return err
	}
	return nil
}
