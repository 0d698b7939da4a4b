package zonestore

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/base/osfile"
	"geodns/internal/base/storelayout"
	"geodns/internal/dns/wire"
)

// serialsSuffix is appended to the store's path to name the serials file.
const serialsSuffix = string(storelayout.Serials)

// serialFile is a sidecar file that records the newest version of each zone, so that store
// corruption can't lower a serial or silently lose a version. Each line has four hexadecimal
// fields: the line's checksum, the serial, the checksum of the zone's head and the apex in wire
// form. The last line for a zone wins.
type serialFile struct {
	mu     sync.Mutex
	file   *os.File // nil if the file is not writable
	size   int64
	limit  int64 // file size that triggers a rewrite
	logged bool  // a write error has been logged
	// unstored holds the serials of versions that were served but could not be stored, by apex.
	unstored   map[wire.Domain]serialEntry
	incomplete bool // some lines could not be written
}

// serialEntry is a zone's entry in the serials file. The zero value means that the zone is not stored.
type serialEntry struct{ serial, sum uint32 }

// notedCommands is the key, used in place of a zone name, for the checksum of the active operator
// commands.
const notedCommands wire.Domain = "commands"

// maxSerials is the maximum number of bytes read from the serials file.
const maxSerials = 1 << 30

func line(name wire.Domain, n serialEntry) []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, sealSize, 16+len(name)), n.serial)
	b = append(binary.LittleEndian.AppendUint32(b, n.sum), name...)
	return append(hex.AppendEncode(nil, sealed("", "", b)), '\n')
}

// readSerials reads the serials file, skipping corrupt lines.
func readSerials(path string) (map[wire.Domain]serialEntry, error) { return readMarked(path, "") }

// readMarked is like readSerials, but reads only the lines prefixed with mark.
func readMarked(path, mark string) (map[wire.Domain]serialEntry, error) {
	text, err := readSome(path, maxSerials)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	all := map[wire.Domain]serialEntry{}
	for l := range strings.Lines(text) {
		l, marked := strings.CutPrefix(l, mark)
		blob, _ := hex.DecodeString(strings.TrimSuffix(l, "\n"))
		payload, err := unseal("", "", blob)
		if !marked || err != nil || len(payload) < 8 {
			continue
		}
		name := wire.Domain(payload[8:])
		n := serialEntry{serial: binary.LittleEndian.Uint32(payload), sum: binary.LittleEndian.Uint32(payload[4:])}
		all[name] = n
		if n == (serialEntry{}) {
			delete(all, name)
		}
	}
	return all, err
}

// Serials returns the newest serial of each zone, by apex, without opening the store.
func Serials(path string) (map[wire.Domain]uint32, error) {
	all, err := readSerials(path + serialsSuffix)
	newest := make(map[wire.Domain]uint32, len(all))
	for apex, n := range all {
		newest[apex] = n.serial
	}
	return newest, err
}

// makeRoom adjusts the size limit to a change in the number of zones. A rewrite delays all writes,
// and gains nothing if the file has only grown by new zones.
func (f *serialFile) makeRoom(zones int) {
	const twoLines = 128 // octets, for a typical name
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limit += int64(zones) * twoLines
}

// appendSerials appends lines to the serials file, rebuilding it from the store if necessary.
func (s *Store) appendSerials(lines []byte) {
	if !s.inUse || s.memory.Load() != nil {
		return // the store is temporary, or still being created
	}
	f := &s.serials
	f.mu.Lock()
	defer f.mu.Unlock()
	var n int
	var err error
	if f.file != nil {
		n, err = f.file.Write(lines)
	}
	f.size += int64(n)
	// Write the file afresh if it lacks a line, or has grown too long.
	if err != nil || f.incomplete || f.size >= f.limit {
		err = s.renewSerials()
	}
	f.incomplete = err != nil
	if f.file != nil {
		// Not every file system supports preallocation.
		preallocate(f.file, f.size, serialsReserve)
	}
	if err != nil && !f.logged {
		f.logged = true
		s.log.Warn("cannot back up zone serials; they may be lost if the store becomes corrupt",
			"event", "serials-write-failed", "file", s.path+serialsSuffix, "error", err)
	}
}

const (
	// unstoredMark prefixes the lines that NoteUnstored writes. Older releases skip them as
	// corrupt.
	unstoredMark = "+"
	// serialsReserve is the number of octets preallocated, so that lines can be added on a full
	// disk.
	serialsReserve = 64 << 10
)

// NoteUnstored records the serial of a version that is served although it could not be stored.
func (s *Store) NoteUnstored(apex wire.Domain, serial uint32) error {
	f, n := &s.serials, serialEntry{serial: serial, sum: 1} // the zero value would mean "not stored"
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.temporary || s.ReadOnly() != nil || f.unstored[apex] == n {
		return nil
	}
	// Open the file again, because f.file is nil if the disk was full at startup.
	file, err := openFile(s.path+serialsSuffix, os.O_WRONLY|os.O_APPEND|osfile.NoFollow)
	if err != nil {
		return err
	}
	size, err := file.Write(append([]byte("\n"+unstoredMark), line(apex, n)...)) // the previous line may be incomplete
	f.size += int64(size)
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil {
		f.unstored[apex] = n
	}
	return err
}

// Unstored returns the last serial recorded by NoteUnstored, even across a restart.
func (s *Store) Unstored(apex wire.Domain) (serial uint32, ok bool) {
	s.serials.mu.Lock()
	defer s.serials.mu.Unlock()
	n, ok := s.serials.unstored[apex]
	return n.serial, ok
}

// sync flushes the file to disk. If that fails and power is lost, the next start logs the zone as
// corrupt.
func (f *serialFile) sync() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file != nil {
		_ = f.file.Sync()
	}
}

// currentSerials returns the text of a serials file for the store as it is now. It forgets the unstored serials that
// have been stored since. The caller holds s.serials.mu.
func (s *Store) currentSerials() (text []byte, err error) {
	err = s.view(func(tx *bolt.Tx) error {
		if b := tx.Bucket([]byte(bucketState)); b != nil {
			text = line(notedCommands, serialEntry{sum: sumOf(b.Get([]byte(keyAll)))})
		}
		return eachHead(tx, func(apex wire.Domain, h *head, err error) error {
			if err != nil || !h.known {
				return err
			}
			if !wire.NewerSerial(s.serials.unstored[apex].serial, h.tail.Serial) {
				delete(s.serials.unstored, apex)
			}
			sum := sumOf(tx.Bucket([]byte(bucketZones)).Get([]byte(apex)))
			text = append(text, line(apex, serialEntry{serial: h.tail.Serial, sum: sum})...)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	for apex, n := range s.serials.unstored {
		text = append(append(text, unstoredMark...), line(apex, n)...)
	}
	return text, nil
}

// renewSerials regenerates the serials file from the store, with one line per zone.
func (s *Store) renewSerials() error {
	text, err := s.currentSerials()
	if err != nil {
		return err
	}
	path := s.path + serialsSuffix
	_ = syscall.Unlink(path + ".new") // left by a crash, if it exists
	f, err := createBeside(s.path, serialsSuffix+".new", os.O_WRONLY|os.O_APPEND)
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err == nil {
		err = errors.Join(f.Sync(), os.Rename(path+".new", path))
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	old := s.serials.file
	s.serials.file = f
	s.serials.size = int64(len(text))
	s.serials.limit = 2*int64(len(text)) + 1<<20
	if old != nil {
		return old.Close()
	}
	return nil
}

// sumOf returns the checksum at the start of a blob.
func sumOf(blob []byte) uint32 {
	if len(blob) < sealSize {
		return 0
	}
	return binary.LittleEndian.Uint32(blob)
}
