package whois

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/osfile"
	"geodns/internal/geo"
)

const header = "prefix,country,subdivision,city,source,date,asked,doubt"

// Entry is one line in the results file. An empty Country caches a negative result.
type Entry struct {
	Prefix                     netip.Prefix
	Country, Subdivision, City string
	Source                     string // protocol and server
	Date                       time.Time
	Asked                      netip.Addr
	// Doubt is the imprecise location that prompted the look-up for a query log client: a country
	// code or "unknown". It is empty if the user specified the address.
	Doubt string
}

// File is the persistent cache of whois results. The zero value is an in-memory cache that is never
// saved.
type File struct {
	name    string
	lock    *os.File
	entries map[netip.Prefix]Entry
	changed bool
}

// Open locks and reads a file, which need not exist.
func Open(name string) (*File, error) {
	lock, err := os.OpenFile(name+".lock", os.O_CREATE|os.O_RDONLY|osfile.NoFollow, 0o644)
	if err != nil {
		return nil, fmt.Errorf("%w; check that the directory exists and is writable", err)
	}
	f := &File{name: name, lock: lock, entries: map[netip.Prefix]Entry{}}
	if err = osfile.TryLock(lock, false); err != nil {
		err = fmt.Errorf("cannot lock %s (%w); wait for the other \"geodns geo whois\" process to finish", name, err)
	} else {
		err = f.read()
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	return f, nil
}

func (f *File) read() error {
	data, err := os.ReadFile(f.name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r := csv.NewReader(bytes.NewReader(bulkinput.Decode(data)))
	r.Comment = '#'
	if names, err := r.Read(); err != io.EOF && strings.Join(names, ",") != header {
		return fmt.Errorf("%s was not written by \"geodns geo whois\" and will not be overwritten; specify another file", f.name)
	}
	for {
		v, err := r.Read()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w; correct or delete the line", f.name, err)
		}
		prefix, badPrefix := netip.ParsePrefix(v[0])
		date, badDate := time.Parse(time.RFC3339, v[5])
		asked, badAddr := netip.ParseAddr(v[6])
		if cmp.Or(badPrefix, badDate, badAddr) != nil || prefix != prefix.Masked() || !prefix.Contains(asked) {
			line, _ := r.FieldPos(0)
			return fmt.Errorf("%s:%d: invalid prefix, date or address; correct or delete the line", f.name, line)
		}
		f.entries[prefix] = Entry{prefix, v[1], v[2], v[3], v[4], date, asked, v[7]}
	}
}

// find returns the most specific entry that contains a.
func (f *File) find(a netip.Addr) (Entry, bool) {
	for bits := a.BitLen(); bits >= 0; bits-- {
		if e, ok := f.entries[netip.PrefixFrom(a, bits).Masked()]; ok {
			return e, true
		}
	}
	return Entry{}, false
}

// put adds an entry, replacing earlier results for the same address.
func (f *File) put(e Entry) {
	if f.entries == nil {
		f.entries = map[netip.Prefix]Entry{}
	}
	maps.DeleteFunc(f.entries, func(p netip.Prefix, old Entry) bool {
		wouldHideNew := p.Contains(e.Asked) && p.Bits() > e.Prefix.Bits()
		return old.Asked == e.Asked || wouldHideNew
	})
	f.entries[e.Prefix] = e
	f.changed = true
}

func (f *File) sorted() []Entry {
	return slices.SortedFunc(maps.Values(f.entries), func(a, b Entry) int { return a.Prefix.Compare(b.Prefix) })
}

// Close saves any changes, and unlocks the file.
func (f *File) Close() error {
	if f.lock == nil {
		return nil
	}
	defer f.lock.Close()
	if !f.changed {
		return nil
	}
	b := bytes.NewBufferString("# Written by geodns geo whois. Add corrections to geo.networks, which takes precedence.\n" + header + "\n")
	var rows [][]string
	for _, e := range f.sorted() {
		rows = append(rows, []string{
			e.Prefix.String(), e.Country, e.Subdivision, e.City, e.Source, e.Date.UTC().Format(time.RFC3339), e.Asked.String(), e.Doubt,
		})
	}
	if err := csv.NewWriter(b).WriteAll(rows); err != nil {
		return err
	}
	return geo.Replace(f.name, f.name, b.Bytes())
}
