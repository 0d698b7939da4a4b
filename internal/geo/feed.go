package geo

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/netip"
	"os"
	"slices"
	"time"

	"geodns/internal/base/osfile"
	"geodns/internal/geo/place"
)

// Feed is a third-party geofeed. Invalid lines are skipped (RFC 8805 section 2.1.3).
type Feed struct {
	File string
	// Within, if not empty, restricts the feed to these networks.
	Within []netip.Prefix
}

// Minimum prefix lengths in a feed. No single operator has a larger allocation.
const (
	widestInFeed4 = 8
	widestInFeed6 = 16
)

// maxCover limits the total address space in a feed without Within, as a multiple of the widest
// allowed prefix.
const maxCover = 8

// maxFeedLine is the maximum line length in bytes. A parsed line uses many times its length in
// memory.
const maxFeedLine = 1024

// admits reports whether p is inside one of the networks in f.Within. An empty list allows any
// prefix.
func (f *Feed) admits(p netip.Prefix) bool {
	return len(f.Within) == 0 ||
		slices.ContainsFunc(f.Within, func(w netip.Prefix) bool { return w.Bits() <= p.Bits() && w.Contains(p.Addr()) })
}

// rejectReason returns why the feed may not contain p, or "" if p is acceptable. The caller must
// have checked f.admits(p).
func (f *Feed) rejectReason(p netip.Prefix) string {
	widest := widestInFeed4
	block := place.BlockBits4
	if p.Addr().Is6() {
		widest = widestInFeed6
		block = place.BlockBits6
	}
	switch {
	case p.Bits() < widest:
		return "is too wide for a geofeed; if the prefix is correct, add it to geo.networks"
	case !f.admits(netip.PrefixFrom(p.Addr(), min(p.Bits(), block))):
		return fmt.Sprintf("could change the location of its whole /%d; add that block to the feed's \"within\" list, or use geo.networks",
			block)
	case len(f.Within) == 0 && hasPrivate(p):
		return "contains private addresses; to allow them, add the prefix to the feed's \"within\" list"
	}
	return ""
}

func hasPrivate(p netip.Prefix) bool {
	return slices.ContainsFunc([]string{
		"10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
		"192.168.0.0/16", "::1/128", "fc00::/7", "fe80::/10",
	}, func(s string) bool { return netip.MustParsePrefix(s).Overlaps(p) })
}

// cover returns the total size of the sorted networks, as a multiple of the size of a prefix with
// the given length.
func cover(list []place.Network, four bool, bits int) (sum float64) {
	var outer netip.Prefix
	for _, n := range list {
		if a := n.First.Addr(four); !outer.Contains(a) {
			outer = netip.PrefixFrom(a, int(n.Bits))
			sum += math.Ldexp(1, bits-outer.Bits())
		}
	}
	return sum
}

// layer holds the last valid content of a database, a feed or the whois results file.
type layer struct {
	Feed
	source Source
	stamp  stamp
	table  *Table // nil until the file has loaded successfully
	err    error
}

// layersOf returns the whois and feed layers, lowest priority first.
func layersOf(o Options) (list []*layer) {
	if o.Whois != "" {
		list = append(list, &layer{Feed: Feed{File: o.Whois}, source: place.Whois})
	}
	for i, f := range o.Feeds {
		list = append(list, &layer{Feed: f, source: place.FirstFeed + Source(i)})
	}
	return list
}

func (l *layer) hasSettingsOf(other *layer) bool {
	return l.File == other.File && l.source == other.source && slices.Equal(l.Within, other.Within)
}

func (l *layer) stale() bool { return stampOf(l.File) != l.stamp }

// reload rereads the file if it was modified, and reports whether the table changed.
func (l *layer) reload(o Options, g *guard) (changed bool) {
	if !l.stale() {
		return false
	}
	var t *Table
	var err error
	l.stamp = stampOf(l.File) // read takes a feed's date from it
	l.stamp, l.err = viewFile(l.File, func(content []byte) { t, err = l.read(content, o) })
	if l.err != nil {
		return l.handleReadError(o, g)
	}
	l.err = err
	if err != nil || !g.accepts(l.File, t.Describe()[0].Networks) {
		return false
	}
	l.table = t
	return true
}

// handleReadError adjusts l.err if the file is missing. A missing whois file is not an error,
// because it is only a cache. Nor is a file that waits for its first download.
func (l *layer) handleReadError(o Options, g *guard) (changed bool) {
	switch _, err := os.Stat(l.File); {
	case l.table == nil && slices.Contains(o.Downloaded, l.File) && osfile.IsAbsent(l.File):
		l.err = nil
	case !errors.Is(err, fs.ErrNotExist), l.source.IsDatabase():
	case l.source == place.Whois:
		l.err = nil
		changed = l.table != nil && g.accepts(l.File, 0)
		if changed {
			l.table = nil
		}
	default:
		l.err = Error{File: l.File, Message: "file not found; fetch it with \"geodns geo update\", or correct the path"}
	}
	return changed
}

func (l *layer) read(content []byte, o Options) (*Table, error) {
	if l.source.IsDatabase() {
		t, err := readDatabase(l.File, l.source, content, o)
		if err != nil {
			return nil, Error{File: l.File, Message: err.Error()}
		}
		return t, nil
	}
	o.SkipBad = true
	over := place.NewBuilder().Table().Overlay()
	r := networksReader{Options: o, Overlay: over, name: l.File, source: l.source, feed: &l.Feed}
	list, err := r.readAll(string(content))
	if err != nil {
		return nil, err
	}
	if l.source != place.Whois && len(l.Within) == 0 &&
		max(cover(list.four, true, widestInFeed4), cover(list.six, false, widestInFeed6)) > maxCover {
		return nil, Error{File: l.File, Message: "the feed covers too many addresses for one operator; restrict it with a \"within\" list"}
	}
	info := list.info(l.source, l.File, l.stamp)
	for _, n := range slices.Concat(list.four, list.six) {
		if !over.Placed(n.Place) {
			info.Networks--
		}
	}
	return over.Table(list.four, list.six, info), nil
}

func (f *networksFile) info(source Source, name string, s stamp) Info {
	return Info{
		Source: source, File: name, Type: f.format, Built: time.Unix(0, s.mtime).UTC(),
		Networks: len(f.four) + len(f.six), Skipped: f.skipped, Slips: f.slips, Unread: f.unread,
	}
}

// CheckFeed validates a feed with the server's parser. Built is zero in the result, because feeds
// are undated.
func (o Options) CheckFeed(f Feed, content []byte) (Info, error) {
	t, err := (&layer{Feed: f, source: place.FirstFeed}).read(content, o)
	if err != nil {
		return Info{}, err
	}
	info := t.Describe()[0]
	info.Built = time.Time{}
	return info, nil
}

// CheckDatabase validates a database with the server's parser.
func (o Options) CheckDatabase(content []byte) (Info, error) {
	o.withoutRanges = true
	t, err := readDatabase("", Database, content, o)
	if err != nil {
		return Info{}, err
	}
	return t.Describe()[0], nil
}
