package migrate

import (
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
)

// Settings collects the keys of geodns.yaml. Values are YAML: use Quote and List for text from the
// source.
type Settings struct {
	// Listen is left out if it is empty.
	Listen []netip.AddrPort
	// Private is set if the file may hold secrets.
	Private bool

	root      setting
	databases []string
}

// ListenOrLoopback makes the server listen on loopback if none of the source's addresses is usable.
func (s *Settings) ListenOrLoopback(port uint16) {
	if s.Listen == nil {
		s.Listen = []netip.AddrPort{netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port)}
	}
}

// setting is a key with a value, with the items of a list, or with further keys.
type setting struct {
	value, comment string
	items          []string
	keys           []string
	below          map[string]*setting
}

func (s *setting) at(path []string) *setting {
	if len(path) == 0 {
		return s
	}
	if s.below == nil {
		s.below = map[string]*setting{}
	}
	if s.below[path[0]] == nil {
		s.below[path[0]], s.keys = new(setting), append(s.keys, path[0])
	}
	return s.below[path[0]].at(path[1:])
}

// Set sets the value of the key at path, such as "transfer", "allow".
func (s *Settings) Set(value string, path ...string) { s.root.at(path).value = value }

// Append adds an item to the list at path.
func (s *Settings) Append(item string, path ...string) {
	to := s.root.at(path)
	to.items = append(to.items, item)
}

// Comment puts a comment above the key at path, if that gets a value.
func (s *Settings) Comment(text string, path ...string) { s.root.at(path).comment = text }

func (s *setting) format(indent string) string {
	var b strings.Builder
	for _, item := range s.items {
		b.WriteString(indent + "- " + item + "\n")
	}
	for _, key := range s.keys {
		child := s.below[key]
		rest := "\n" + child.format(indent+"  ")
		if child.value != "" {
			rest = " " + child.value + rest
		}
		if rest == "\n" {
			continue
		}
		if indent == "" {
			b.WriteByte('\n')
		}
		b.WriteString(commentLines(indent+"#", child.comment) + indent + Quote(key) + ":" + rest)
	}
	return b.String()
}

var plainWord = regexp.MustCompile(`^[A-Za-z_/][\w./-]*$`)

// Quote returns text as a YAML string.
func Quote(text string) string {
	if plainWord.MatchString(text) &&
		!slices.Contains([]string{"y", "n", "yes", "no", "on", "off", "true", "false", "null"}, strings.ToLower(text)) {
		return text
	}
	return strconv.Quote(text)
}

// Remark returns text as a comment for the end of a line, or "".
func Remark(text string) string {
	return strings.TrimSuffix(commentLines(" #", strings.Join(strings.Fields(text), " ")), "\n")
}

// List returns the texts as a YAML list on one line.
func List(texts ...string) string {
	return "[" + strings.Join(lists.Map(texts, Quote), ", ") + "]"
}

// Database adds a geolocation database that the source names at the given place. One inside the
// source is copied; any other stays where its update job puts it.
func (im *Import) Database(path string, at Pos) {
	s := &im.Settings
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		im.Differs(at, "geolocation database %s not found, so geodns would use its built-in data; set geo.database in geodns.yaml", path)
		return
	}
	name, _ := filepath.Abs(path)
	if osfile.Inside(im.Source.Dir, path) {
		if slices.ContainsFunc(im.files, func(f file) bool { return f.from == path }) {
			return
		}
		name = im.names.unique("geo/"+FileName(filepath.Base(path)), "")
		im.files = append(im.files, file{name: name, from: path, mode: 0o644})
		im.Note(at, "the geolocation database was copied to %s; make its update job write there", name)
	}
	s.databases = lists.AppendNew(s.databases, name)
	s.Set(List(s.databases...), "geo", "database")
}
