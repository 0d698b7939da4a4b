package record

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
)

const (
	// keptMonths includes the current month.
	keptMonths = 14
	// maxUnwritten limits the lines that wait for a working disk. The oldest are lost first.
	maxUnwritten = 8 << 20
	// decoders read days side by side, and leave most cores of a large server to the queries.
	decoders = 4
	suffix   = ".log"
)

// Archive holds the lines of all servers, in a directory with a file for each day. It is safe for concurrent use.
type Archive struct {
	dir     string // "" without a store
	version atomic.Uint64
	changed due.Signal

	writing sync.Mutex // held while the files change
	// newest is the latest day that this process has written, and newestSize the size of its file.
	newest     string
	newestSize int64
	lostLines  atomic.Bool // set if that file was deleted or shortened

	mu        sync.Mutex // never held while the disk is used
	unwritten []datedText
	waiting   int               // the bytes in unwritten
	sums      map[string]uint64 // caches sumDays
}

type datedText struct {
	day    string
	number uint64 // rises with each line
	text
}

// NewArchive returns an archive that keeps its lines in dir, or in memory if dir is "".
func NewArchive(dir string) *Archive {
	return &Archive{dir: dir, changed: due.NewSignal(), sums: map[string]uint64{}}
}

// Version changes whenever lines are added or deleted.
func (a *Archive) Version() uint64 { return a.version.Load() }

// add makes lines of a day readable. flush stores them.
func (a *Archive) add(day string, lines ...text) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range lines {
		a.unwritten = append(a.unwritten, datedText{day, a.version.Add(1), t})
		a.waiting += len(t)
	}
	for a.waiting > maxUnwritten && len(a.unwritten) > 1 {
		a.waiting -= len(a.unwritten[0].text)
		a.unwritten = a.unwritten[1:]
	}
	delete(a.sums, day)
	a.changed.Wake()
}

// flush stores the lines that wait. After an error, they go on waiting.
func (a *Archive) flush() error {
	a.writing.Lock()
	defer a.writing.Unlock()
	if a.dir == "" {
		return nil
	}
	byDay := map[string][]datedText{}
	for _, x := range a.listUnwritten() {
		byDay[x.day] = append(byDay[x.day], x)
	}
	var failure error
	for day, lines := range byDay {
		var data []byte
		for _, x := range lines {
			data = append(append(data, x.text...), '\n')
		}
		isWritten, err := a.appendTo(day, data)
		if isWritten {
			a.forget(day, lines[len(lines)-1].number)
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}

// forget removes a day's lines up to a number from those that wait.
func (a *Archive) forget(day string, last uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unwritten = slices.DeleteFunc(a.unwritten, func(x datedText) bool {
		isStored := x.day == day && x.number <= last
		if isStored {
			a.waiting -= len(x.text)
		}
		return isStored
	})
}

// hasRoom reports whether the archive can take other servers' lines without losing its own.
func (a *Archive) hasRoom() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.waiting < maxUnwritten/2
}

func (a *Archive) listUnwritten() []datedText {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.unwritten)
}

func (a *Archive) path(day string) string { return filepath.Join(a.dir, day+suffix) }

func (a *Archive) appendTo(day string, data []byte) (isWritten bool, err error) {
	if info, err := os.Stat(a.path(a.newest)); a.newest != "" && (err != nil || info.Size() < a.newestSize) {
		a.noteLoss()
	}
	if os.Mkdir(a.dir, 0o750) == nil { // otherwise it exists, or the file gives the error
		a.handOver(a.dir)
	}
	f, err := os.OpenFile(a.path(day), os.O_RDWR|os.O_APPEND|os.O_CREATE|osfile.NoFollow, 0o640)
	if err != nil {
		return false, err
	}
	size, _ := f.Seek(0, io.SeekEnd) // after an error, the write fails too
	if size == 0 {
		a.handOver(a.path(day))
	}
	if endsWithinLine(f, size) { // after a power cut or a full disk
		data = slices.Insert(data, 0, '\n')
	}
	written, err := f.Write(data)
	if day >= a.newest {
		a.newest, a.newestSize = day, size+int64(written)
	}
	return err == nil, errors.Join(err, f.Sync(), f.Close()) // readers ignore a line that the next attempt repeats
}

// handOver gives what root has created to the owner of the state directory. Otherwise, after one run by hand, the service
// could never write there again.
func (a *Archive) handOver(path string) {
	if parent, err := os.Stat(filepath.Dir(a.dir)); err == nil && os.Geteuid() == 0 {
		if uid, gid, ok := osfile.Owner(parent); ok {
			_ = os.Lchown(path, uid, gid) // this process can use it either way
		}
	}
}

// noteLoss makes the server say again what later lines build on, and lets its fleet send the rest.
func (a *Archive) noteLoss() {
	a.newest = ""
	a.lostLines.Store(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.sums)
}

func endsWithinLine(f *os.File, size int64) bool {
	if size == 0 {
		return false
	}
	last := []byte{0}
	_, _ = f.ReadAt(last, size-1) // after an error, an empty line does no harm
	return last[0] != '\n'
}

func isDay(name string) bool {
	_, err := time.Parse(time.DateOnly, name)
	return err == nil
}

// listDays returns the days that have lines, oldest first.
func (a *Archive) listDays() (days []string) {
	for _, x := range a.listUnwritten() {
		days = append(days, x.day)
	}
	entries, _ := os.ReadDir(a.dir) // days that cannot be read are unknown
	for _, e := range entries {
		if day, ok := strings.CutSuffix(e.Name(), suffix); ok && isDay(day) {
			days = append(days, day)
		}
	}
	slices.Sort(days)
	return slices.Compact(days)
}

// readDay returns the intact lines of a day, by checksum.
func (a *Archive) readDay(day string) map[uint32]text {
	unwritten := a.listUnwritten() // first, because a line leaves that list once it is in the file
	var data []byte
	if a.dir != "" {
		data, _ = os.ReadFile(a.path(day)) // lines that cannot be read are unknown
	}
	lines := map[uint32]text{}
	keep := func(t text) {
		if sum, ok := t.checksum(); ok {
			lines[sum] = t
		}
	}
	for line := range bytes.Lines(data) {
		keep(bytes.TrimRight(line, "\r\n"))
	}
	for _, x := range unwritten {
		if x.day == day {
			keep(x.text)
		}
	}
	return lines
}

// Read returns the lines from the first of a month on, because a reader must begin with an inventory. The oldest come first.
func (a *Archive) Read(within Time) []*Line {
	days := slices.DeleteFunc(a.listDays(), func(day string) bool { return monthOf(day) < within.month() })
	byDay := make([][]*Line, len(days))
	var decoding sync.WaitGroup
	for first := range decoders {
		decoding.Go(func() {
			for i := first; i < len(days); i += decoders {
				byDay[i] = a.decodeDay(days[i])
			}
		})
	}
	decoding.Wait()
	return slices.Concat(byDay...)
}

func (a *Archive) decodeDay(day string) (lines []*Line) {
	texts := a.readDay(day)
	lines = make([]*Line, 0, len(texts))
	midnight, _ := time.Parse(time.DateOnly, day)
	for _, sum := range slices.Sorted(maps.Keys(texts)) { // so that all servers order equal times alike
		if l, ok := texts[sum].decode(); ok && l.At/Day == TimeOf(midnight)/Day {
			lines = append(lines, &l)
		}
	}
	slices.SortStableFunc(lines, func(a, b *Line) int { return cmp.Compare(a.At, b.At) })
	return lines
}

// findLast returns the time of a server's last line until now, or 0.
func (a *Archive) findLast(server string, now Time) Time {
	for _, day := range slices.Backward(a.listDays()) {
		for _, l := range slices.Backward(a.decodeDay(day)) {
			if l.Server == server && l.At <= now {
				return l.At
			}
		}
	}
	return 0
}

// sumDays returns a number for each day, which is the same on servers that have the same lines.
func (a *Archive) sumDays() map[string]uint64 {
	sums := map[string]uint64{}
	today := TimeOf(time.Now()).day()
	for _, day := range a.listDays() {
		if day > today {
			break // a wrong clock wrote it
		}
		a.mu.Lock()
		sum, known := a.sums[day]
		version := a.Version()
		a.mu.Unlock()
		if !known {
			for checksum := range a.readDay(day) {
				sum += uint64(checksum)
			}
		}
		a.mu.Lock()
		if version == a.Version() {
			a.sums[day] = sum
		}
		a.mu.Unlock()
		sums[day] = sum
	}
	return sums
}

// findOldestMonth returns the oldest month that is kept, or "" if there is room for more. It counts the months that have
// lines, so a clock that jumps ahead costs at most one.
func (a *Archive) findOldestMonth(now Time) string {
	months := slices.Compact(lists.Map(a.listDays(), monthOf))
	months = slices.DeleteFunc(months, func(month string) bool { return month > now.month() })
	if len(months) < keptMonths {
		return ""
	}
	return months[len(months)-keptMonths]
}

// prune deletes the months that are no longer kept.
func (a *Archive) prune(now Time) {
	a.writing.Lock()
	defer a.writing.Unlock()
	oldest := a.findOldestMonth(now)
	for _, day := range a.listDays() {
		if monthOf(day) < oldest && a.dir != "" && os.Remove(a.path(day)) == nil { // otherwise the next day tries again
			a.version.Add(1)
			a.changed.Wake()
		}
	}
}
