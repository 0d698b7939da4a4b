package probe

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/dns/steertxt"
)

func twoNodes() *Subjects {
	s := &Subjects{}
	s.Count(loopback4, &steertxt.Check{Type: steertxt.CheckFile, Use: "state", Node: "web1"}, 1)
	s.Count(loopback4.Next(), &steertxt.Check{Type: steertxt.CheckFile, Use: "state", Node: "web2"}, 1)
	return s
}

func TestUnmatchedStates(t *testing.T) {
	e := &Entry{Name: "state"}
	for text, want := range map[string]string{
		"":                             "[]",
		"down for repair\n":            "[]",
		"WEB1 down\n127.0.0.2: up\n":   "[]",
		"web1 down\nwbe2 down\n::9 up": "::9",
		"wbe2 => down\n":               "wbe2",
		"wbe2 down\n":                  "wbe2",
		"up\nweb2 => down\n":           "applies to all nodes",
	} {
		e.states(text)
		if got := fmt.Sprint(twoNodes().Problems(e)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
		if got := new(Subjects).Problems(e); got != nil {
			t.Errorf("%q, which no check reads any more: got %s, want no warning", text, got)
		}
	}
}

func TestFileOfStates(t *testing.T) {
	name := filepath.Join(t.TempDir(), "state")
	const missing = "missing"
	for _, tt := range []struct {
		text     string
		unlisted Unlisted
		want     string
	}{
		{"127.0.0.1 => DOWN/60\n127.0.0.2 => UP/60\n", "", "down"},
		{"127.0.0.2 => DOWN/60\n127.0.0.1 => UP/60\n", "", "up"},
		{"\ufeff# generated\r\n127.0.0.2 = up, \"127.0.0.1\" = \"down\" ; why\r\n", "", "down"},
		{"127.0.0.1 drain\n", "", "drain"},
		{"Web1 => maint\nweb2 => up\n", "", "down"},
		{"web1 => down\n127.0.0.1 => up\n", "", "up"},
		{"127.0.0.2 => DOWN\n", "", "up"},
		{"127.0.0.2 => UP\n", UnlistedDown, "down"},
		{"web1 down\nweb2 up\n", UnlistedUp, "down"},
		{"web2 down\nweb1 up\n", "", "up"},
		{"web2 up\nweb1 down\n", "", "down"},
		{"web2 down\n", "", "up"},
		{"web8 down\nweb9 down\n", "", "up"},
		{"web2 dwon\n", "", "line 1 is not valid"},
		{"127.0.0.2: down\n127.0.0.1: drain\n", "", "drain"},
		{"web2 => up\nweb1: down\n", "", "down"},
		{"127.0.0.2,down\n127.0.0.1,up\n", "", "line 1 is not valid"},
		{"node state\nweb1 up\n", "", "line 1 is not valid"},
		{"127.0.0.2 => down\r127.0.0.1 => drain\r", "", "drain"},
		{"# states\rweb1 => up\r", UnlistedDown, "up"},
		{"\xff\xfeu\x00p\x00\r\x00\n\x00", "", "up"},
		{"\ufeffup\n", "", "up"},
		{"# web2 => down\n", "", "up"},
		{"# state\nup\n", "", "up"},
		{"; web2 => down\n", "", "up"},
		{"; state\nup\n", "", "up"},
		{"wbe1 down\n", "", "up"},
		{"wbe1: drain\n", "", "up"},
		{"192.0.2.300 down for repair\n", "", "up"},
		{"wbe1 down for repair\nwbe2 50%\n", "", "up"},
		{"wbe1 dwon\n", "", "line 1 is not valid"},
		{"upp\n", "", "line 1 is not valid"},
		{"maint => down\n", "", "up"},
		{"down for repair\nweb1 is up next\n", "", "down"},
		{"", UnlistedDown, "down"},
		{"127.0.0.1 => DOWN\n127.0.0.2 => DWON\n", "", "line 2 is not valid"},
		{strings.Repeat("127.0.0.2 => UP\n", 70_000), "", "exceeds"},
		{missing, UnlistedUp, "does not exist"},
	} {
		if err := os.WriteFile(name, []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}
		to := target(t, netip.AddrPortFrom(loopback4, 0), "type=file; use=state")
		to.Entry, to.Check.Node = &Entry{Name: "state", File: name, Unlisted: tt.unlisted}, "web1"
		if tt.text == missing {
			to.Entry.File += ".absent"
		}
		res, got := ask(t, to, plenty), "down"
		switch {
		case res.Local:
			got = res.Reason
		case res.Drain:
			got = "drain"
		case res.OK:
			got = "up"
		}
		if got != tt.want && !(res.Local && len(tt.want) > len("drain") && strings.Contains(got, tt.want)) {
			t.Errorf("%.60q: got %s, want %s", tt.text, got, tt.want)
		}
	}
}

func FuzzStates(f *testing.F) {
	f.Add("192.0.2.1 => DOWN/60, a = up\nweb1 50% # why\n")
	f.Fuzz(func(t *testing.T, text string) {
		twoNodes().Problems(&Entry{Name: "state", parsed: parseStates(text)})
		for name, line := range parseStates(text).lines {
			if name == "" || !isAgentLine(line) {
				t.Errorf("%q has the state %q", name, line)
			}
		}
	})
}
