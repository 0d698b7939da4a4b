package main

import (
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// reconfigure replaces text in the configuration and reloads it.
func (s *site) reconfigure(old, new string) {
	s.t.Helper()
	text, err := os.ReadFile(s.config)
	if err != nil {
		s.t.Fatal(err)
	}
	s.write("geodns.yaml", strings.Replace(string(text), old, new, 1))
	s.says("configuration changed", "reload")
}

// says checks that a command prints want to stdout or stderr.
func (s *site) says(want string, args ...string) {
	s.t.Helper()
	if _, out, stderr := s.geodns(args...); !strings.Contains(out+stderr, want) {
		s.t.Errorf("geodns %v does not say %q:\n%s%s", args, want, out, stderr)
	}
}

// Regression: updates and rollbacks reused a serial that a secondary held with different content.
// There was no warning about overwriting another primary's changes.
func TestChangesOvertakeSecondary(t *testing.T) {
	for name, change := range map[string]func(*site){
		"file": func(s *site) {
			s.write("zones/a.example.zone", pairText(11, "new A 192.0.2.9\n"))
			s.must("reload")
		},
		"update": func(s *site) {
			s.reconfigure("transfer:", strings.TrimPrefix(takesUpdates, withStore)+"transfer:")
			s.update(func(m *dns.Msg, rr func(string) dns.RR) { m.Insert([]dns.RR{rr("new.a.example. 60 A 192.0.2.9")}) })
		},
		"rollback": func(s *site) {
			s.says(" 13", "zone", "rollback", "a.example", "10", "--dry-run")
			s.says(" 13", "zone", "rollback", "a.example", "10")
		},
	} {
		t.Run(name, func(t *testing.T) {
			primary, secondary := overtaken(t)
			change(primary)
			secondary.awaitSerial("a.example", 13)
			_, want, _ := primary.geodns("zone", "export", "a.example")
			secondary.says(want, "zone", "export", "a.example")
			primary.says("serial 13 of a.example. replaced serial 12", "status")
		})
	}
}
