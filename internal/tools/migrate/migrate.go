// Package migrate owns what every kind of "geodns import" shares: reading the source within limits,
// the report, and writing zones, steering records and geodns.yaml. Its subpackages each read one
// kind of source, and fill an Import.
//
// Invariant: the source is only read, and nothing is contacted. The output directory appears
// complete or not at all. Whatever the output lacks is in the report, with its file and line.
package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
)

// Pos is a place in the source. Line is 0 for a whole file.
type Pos struct {
	File string
	Line int
}

func (p Pos) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

// Errorf returns an error that begins with the place and is safe to print.
func (p Pos) Errorf(format string, args ...any) error {
	return Finding{Pos: p, Text: fmt.Sprintf(format, args...)}
}

// Finding is one entry of the report.
type Finding struct {
	Pos  Pos
	Text string
	// Differs is set if geodns would answer differently from the source.
	Differs bool
}

func (f Finding) String() string { return humanize.Text(f.Pos.String() + ": " + f.Text) }

func (f Finding) Error() string { return f.String() }

// Report collects findings, each once.
type Report struct {
	findings []Finding
	seen     map[Finding]bool
}

// Differs reports that answers would differ, which makes the exit status 1.
func (r *Report) Differs(at Pos, format string, args ...any) {
	r.add(Finding{at, fmt.Sprintf(format, args...), true})
}

// Note reports something that the operator should know, although ordinary answers stay the same.
func (r *Report) Note(at Pos, format string, args ...any) {
	r.add(Finding{at, fmt.Sprintf(format, args...), false})
}

func (r *Report) add(f Finding) {
	if r.seen == nil {
		r.seen = map[Finding]bool{}
	}
	if !r.seen[f] {
		r.seen[f], r.findings = true, append(r.findings, f)
	}
}

// Findings returns the differences or the notes, sorted by place.
func (r *Report) Findings(differences bool) []Finding {
	list := slices.DeleteFunc(slices.Clone(r.findings), func(f Finding) bool { return f.Differs != differences })
	slices.SortStableFunc(list, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Pos.File, b.Pos.File), cmp.Compare(a.Pos.Line, b.Pos.Line))
	})
	return list
}

// entries returns the differences or the notes, with the findings of equal text together.
func (r *Report) entries(differences bool) (list [][]Finding) {
	index := map[string]int{}
	for _, f := range r.Findings(differences) {
		i, ok := index[f.Text]
		if !ok {
			i = len(list)
			index[f.Text] = i
			list = append(list, nil)
		}
		list[i] = append(list[i], f)
	}
	return list
}

// formatEntry says a text once, with its count and up to most further places.
func formatEntry(same []Finding, most int) string {
	if len(same) == 1 {
		return same[0].String()
	}
	var places []string
	for i, f := range same[1:] {
		if f.Pos.File == same[i].Pos.File {
			places = append(places, fmt.Sprint("line ", f.Pos.Line))
		} else {
			places = append(places, humanize.Text(f.Pos.String()))
		}
	}
	return fmt.Sprintf("%s (%d times; also at %s)", same[0], len(same), humanize.List(places, most))
}

// Format lists up to most differences and most notes.
func (r *Report) Format(most int) string {
	var b strings.Builder
	for i, title := range [...]string{"Differences: geodns would answer differently", "Notes: review these before you switch"} {
		list := r.entries(i == 0)
		if len(list) == 0 {
			continue
		}
		fmt.Fprintf(&b, "%s\n", title)
		for _, same := range list[:min(len(list), most)] {
			fmt.Fprintf(&b, "  %s\n", formatEntry(same, most))
		}
		if len(list) > most {
			fmt.Fprintf(&b, "  and %d more in %s\n", len(list)-most, ReportFile)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// Import holds the result of reading a source, until Write stores it.
type Import struct {
	*Report
	Source   *Source
	Settings Settings
	// ZonesDir is the source's directory of zones, if it has one. Included files below it keep their names.
	ZonesDir string

	kind    string
	servers []server // further servers, whose files go into folders of the output
	zones   []*Zone
	checks  []namedCheck
	files   []file
	secrets []string // folders
	names   names    // of zones, files and checks
}

// New returns an empty Import. kind names the other server in comments, and path is the file or
// directory that is imported.
func New(kind, path string) *Import {
	r := new(Report)
	return &Import{Report: r, Source: newSource(path, r), kind: kind, names: names{}}
}

// server is the configuration of a further server, and its folder in the output.
type server struct {
	*Import
	dir string
}

// AddServer returns an empty Import for a further server, with the same source and report. Write puts its
// files into dir, which is name in the given folder unless that is taken.
func (im *Import) AddServer(folder, name string) (other *Import, dir string) {
	other = &Import{Report: im.Report, Source: im.Source, kind: im.kind, names: names{}}
	dir = im.names.unique(folder+"/"+FileName(name), "")
	im.servers = append(im.servers, server{other, dir})
	return other, dir
}

// names hands out names that are unique even where file names ignore case.
type names map[string]int

// unique returns stem+suffix, with a number between them if that is taken.
func (n names) unique(stem, suffix string) string {
	key, name := strings.ToLower(stem+suffix), stem+suffix
	for n[strings.ToLower(name)] > 0 {
		n[key]++
		name = fmt.Sprintf("%s-%d%s", stem, n[key], suffix)
	}
	n[strings.ToLower(name)] = 1
	return name
}

// label returns a label for name that is unique below the given suffix.
func (n names) label(name, suffix string) string {
	return strings.TrimSuffix(n.unique(Label(name), suffix), suffix)
}

// Label converts a name from the source to the label of a site, node, check or map.
func Label(name string) string {
	label := strings.Trim(safe(strings.ToLower(name), "_", 50), "-")
	if label == "" || label[0] <= '9' { // it must not look like an address
		label = "n" + label
	}
	return label
}

// FileName converts a name from the source to one that is valid on every system.
func FileName(name string) string {
	name = cmp.Or(strings.Trim(safe(name, "_.", 200), ".-"), "root")
	switch first, _, _ := strings.Cut(strings.ToLower(name), "."); strings.TrimRight(first, "123456789") {
	case "con", "prn", "aux", "nul":
		return "_" + name // a device on Windows
	case "com", "lpt":
		if len(first) == 4 {
			return "_" + name
		}
	}
	return name
}

// safe replaces all but ASCII letters, digits and the extra characters by hyphens.
func safe(s, extra string, most int) string {
	s = strings.Map(func(c rune) rune {
		if (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || strings.ContainsRune(extra, c) {
			return c
		}
		return '-'
	}, s)
	return s[:min(len(s), most)]
}

// commentLines formats text as whole comment lines that begin with mark.
func commentLines(mark, text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		line = humanize.Text(strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", " "))
		b.WriteString(strings.TrimRight(mark+" "+line, " ") + "\n")
	}
	return b.String()
}
