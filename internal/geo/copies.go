package geo

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/riskychange"
)

// copies is the directory with the last accepted content of each file, or "" if there is none. A start takes the
// previous data of a held file from there.
type copies string

// header is the first line of a copy, and describes the rest. With it, a start need not read the copy of an unharmed file.
type header struct {
	networks, size int
	checksum       uint32
}

const headerFormat = "%d %d %x\n"

func headerOf(content []byte, networks int) header {
	return header{networks, len(content), crc32.ChecksumIEEE(content)}
}

func (h header) String() string { return fmt.Sprintf(headerFormat, h.networks, h.size, h.checksum) }

// pathOf returns where the copy of a file is. The name does not depend on the working directory.
func (c copies) pathOf(file string) string {
	absolute, _ := filepath.Abs(file)
	sum := sha256.Sum256([]byte(cmp.Or(absolute, file)))
	return filepath.Join(string(c), fmt.Sprintf("%x", sum[:16]))
}

// find returns the header of a file's copy. ok is false if the copy is missing or truncated.
func (c copies) find(file string) (h header, ok bool) {
	if c == "" {
		return h, false
	}
	f, err := os.Open(c.pathOf(file))
	if err != nil {
		return h, false
	}
	defer f.Close() //nolint:errcheck // It was only read.
	_, err = fmt.Fscanf(f, headerFormat, &h.networks, &h.size, &h.checksum)
	return h, err == nil && stampOf(f.Name()).size == int64(len(h.String())+h.size)
}

// parser returns a Table of a file's content, and the number of networks in the content.
type parser func(content []byte, s stamp) (t *Table, networks int, err error)

// load parses the copy of a file. The Table is nil if the copy is damaged.
func (c copies) load(file string, h header, parse parser) (t *Table, networks int) {
	path := c.pathOf(file)
	var invalid error
	_, err := viewFile(path, func(all []byte) {
		if _, content, _ := bytes.Cut(all, []byte("\n")); headerOf(content, h.networks) == h {
			t, networks, invalid = parse(content, stampOf(path))
		}
	})
	if err != nil || invalid != nil {
		return nil, 0
	}
	return t, networks
}

// save copies a file, unless the copy is up to date. If the file has changed since it was accepted, the copy stays as it is.
func (c copies) save(file string, accepted stamp, networks int) error {
	if stampOf(file) != accepted {
		return nil
	}
	errChanged := errors.New("the file has changed")
	var h header
	if s, err := viewFile(file, func(content []byte) { h = headerOf(content, networks) }); err != nil || s != accepted {
		return nil
	}
	if old, ok := c.find(file); ok && old == h {
		return nil
	}
	_ = os.Mkdir(string(c), 0o700) // the write reports any failure
	err := atomicfile.Secret(c.pathOf(file), func(f *os.File) (err error) {
		s, unread := viewFile(file, func(content []byte) {
			if _, err = f.WriteString(h.String()); err == nil {
				_, err = f.Write(content)
			}
		})
		if unread != nil || s != accepted {
			return errChanged
		}
		return err
	})
	if err == nil || errors.Is(err, errChanged) {
		return nil
	}
	_ = os.Remove(c.pathOf(file)) // an outdated copy would hold a confirmed file again
	return fmt.Errorf("%s: %w", file, err)
}

// keepOnly removes the copies of other files, and the temporary files that a crash has left.
func (c copies) keepOnly(files []string) error {
	entries, _ := os.ReadDir(string(c)) // the directory need not exist
	var errs []error
	for _, e := range entries {
		path := filepath.Join(string(c), e.Name())
		if !slices.ContainsFunc(files, func(file string) bool { return c.pathOf(file) == path }) {
			if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// UseCopies names the directory of SaveCopies. Call it before the first Reload.
func (k *TableKeeper) UseCopies(dir string) { k.copies = copies(dir) }

// SaveCopies copies the accepted files if the policy can hold a file, and removes all other copies. After an error,
// the data stays in use, but a hold may end at the next start.
func (k *TableKeeper) SaveCopies(p riskychange.Policy) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.copies == "" {
		return nil
	}
	if !canHold(p) {
		return k.copies.keepOnly(nil)
	}
	// A deleted whois file can be accepted too.
	files := slices.DeleteFunc(k.o.files(), func(file string) bool { return k.accepted[file] == absent })
	maps.DeleteFunc(k.accepted, func(file string, _ stamp) bool { return !slices.Contains(k.o.files(), file) })
	errs := []error{k.copies.keepOnly(files)}
	for _, file := range files {
		if s, ok := k.accepted[file]; ok {
			errs = append(errs, k.copies.save(file, s, k.guard.inUse[file]))
		}
	}
	return errors.Join(errs...)
}

// restore judges the first load of a file against its copy, as a running server would have judged the change.
// It returns the copy's Table if the file is held or invalid, and otherwise nil.
func (k *TableKeeper) restore(file string, networks int, invalid bool, parse parser) *Table {
	g := &k.guard
	if !canHold(g.policy) {
		return nil
	}
	h, ok := k.copies.find(file)
	if !ok || (!invalid && !riskychange.Shrinks(h.networks, networks, g.policy.ShrinkLimit)) {
		return nil
	}
	// The networks are counted again, because other settings, such as a narrower "within", are no loss.
	t, had := k.copies.load(file, h, parse)
	if t == nil {
		if !invalid {
			g.warn(file, h.networks, networks)
		}
		return nil
	}
	g.inUse[file] = had
	if !invalid && g.accepts(file, networks) {
		return nil
	}
	delete(k.accepted, file)
	return t
}
