package probe

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"regexp"
	"strings"
)

// states is a status file with one state for each address or node, such as those of gdnsd's extfile plugin.
type states struct {
	text  string
	lines map[string]string // agent lines, by address or lower-case node label
	err   error
	heads []string // the first word of each line, written like the keys of lines
	// isList is false if the file begins with a state, which then applies to all nodes. Any other word names a node,
	// even if no node has that name, because a typo must not mark them all down.
	isList bool
}

const statePair = `"?([^\s"=,]+)"?\s*=>?\s*"?((?i:up|down))(?:/\d+)?"?[\s,]*`

var (
	// A line has pairs as gdnsd reads them, or else a name and an agent's line.
	onePair   = regexp.MustCompile(statePair)
	onlyPairs = regexp.MustCompile(`^(?:` + statePair + `)+$`)
	namedLine = regexp.MustCompile(`^([^\s"=,]+)(\s*=>\s*|\s+)(\w.*)$`)
	assigns   = regexp.MustCompile(`^"?[^\s"=,]+"?\s*=`) // a node may be named like a state
	firstWord = regexp.MustCompile(`[^\s"=,]+`)
)

// stateLines yields the numbers and texts of the lines that are more than comments.
func stateLines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		number := 0
		for line := range strings.Lines(text) {
			number++
			if end := strings.IndexAny(line, "#;"); end >= 0 {
				line = line[:end]
			}
			if line = strings.TrimSpace(line); line != "" && !yield(number, line) {
				return
			}
		}
	}
}

// subjectName returns the canonical form of an address or label, which may be followed by a colon.
func subjectName(word string) string {
	bare := strings.TrimSuffix(word, ":")
	for _, text := range [...]string{word, bare} {
		if a, err := netip.ParseAddr(text); err == nil {
			return a.String()
		}
	}
	return strings.ToLower(cmp.Or(bare, word))
}

func parseStates(text string) *states {
	s := &states{text: text, lines: map[string]string{}}
	for number, line := range stateLines(text) {
		head := subjectName(cmp.Or(firstWord.FindString(line), line))
		if len(s.heads) == 0 {
			s.isList = !isAgentLine(head) || assigns.MatchString(line)
		}
		s.heads = append(s.heads, head)
		if onlyPairs.MatchString(line) {
			for _, m := range onePair.FindAllStringSubmatch(line, -1) {
				s.lines[subjectName(m[1])] = strings.ToLower(m[2])
			}
		} else if m := namedLine.FindStringSubmatch(line); m != nil && isAgentLine(m[3]) {
			s.lines[head] = m[3]
		} else if s.err == nil {
			s.err = fmt.Errorf("line %d is not valid; write an address or node and its state, as in: 192.0.2.10 => down", number)
		}
	}
	return s
}

// states returns the parsed form of a status file, which all of its targets share.
func (e *Entry) states(text string) *states {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.parsed == nil || e.parsed.text != text {
		e.parsed = parseStates(text)
	}
	return e.parsed
}

// stateIn judges the target by its line in a file of states. A file with a mistake changes no verdict.
func (r *attempt) stateIn(e *Entry, s *states) (string, error) {
	if len(s.text) > maxFile {
		return "", local("the status file for %q exceeds %d KiB", r.c.Use, maxFile>>10)
	}
	if s.err != nil {
		return "", local("the status file for %q: %v", r.c.Use, s.err)
	}
	line := cmp.Or(s.lines[r.t.Addr.String()], s.lines[r.c.Node])
	switch {
	case line != "":
		return r.parseFile(line)
	case e.Unlisted == UnlistedDown:
		return "", errUnlisted
	}
	return errUnlisted.Error(), nil
}
