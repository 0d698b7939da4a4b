package probe

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/dns/steertxt"
)

// Subjects knows which addresses and node labels each status file decides about. The zero value is
// empty. It is safe for concurrent use.
type Subjects struct {
	mu      sync.Mutex
	targets map[subject]int
}

// subject is an address or label under an entry of "checks". The empty name counts all targets of the entry.
type subject struct{ entry, name string }

// Count adds a target if n is 1, and removes it if n is -1.
func (s *Subjects) Count(a netip.Addr, c *steertxt.Check, n int) {
	if c.Type != steertxt.CheckFile {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.targets == nil {
		s.targets = map[subject]int{}
	}
	for _, name := range [...]string{"", a.String(), c.Node} {
		key := subject{c.Use, name}
		if s.targets[key] += n; s.targets[key] == 0 {
			delete(s.targets, key)
		}
	}
}

// Problems warns of the names without an effect in an entry's status file, as it was last read.
func (s *Subjects) Problems(e *Entry) []problem.Problem {
	e.mu.Lock()
	file := e.parsed
	e.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	known := func(name string) bool { return s.targets[subject{e.Name, name}] > 0 }
	if file == nil || len(file.heads) == 0 || !known("") {
		return nil
	}
	warn := func(text, remedy string) []problem.Problem {
		return []problem.Problem{{Code: problem.StatusFileUnmatched, Text: humanize.Text("the status file " + e.File + text), Remedy: remedy}}
	}
	if e.Unlisted != "" || file.isList {
		if names := slices.DeleteFunc(slices.Sorted(maps.Keys(file.lines)), known); len(names) > 0 {
			return warn(" has names that match no node or address of its checks: "+humanize.Clip(humanize.List(names, 5), maxReason, ".."),
				"correct or remove them")
		}
	} else if slices.ContainsFunc(file.heads[1:], known) {
		return warn(" names no node in its first line, so that line applies to all nodes",
			`write only a state, or a line for each node, such as "web1 => down"`)
	}
	return nil
}
