package zones

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func TestReloadSetsCommandsApart(t *testing.T) {
	const confirm = "geodns zone reload a.example. --force"
	res := control.Reload{
		Broken: []control.Zone{{Confirm: confirm, Findings: []control.Finding{{At: "a.zone", Message: "shrinks", Remedy: "if intended, run " + confirm}}}},
	}
	res.Warn(problem.Problem{Text: "risky"}.Advise("run", "geodns pull"), problem.Problem{Text: "odd\nname"})
	var out strings.Builder
	reloadText(term.NewPrinter(&out), &out, &res)
	want := "risky; run:\n    geodns pull\nodd?name\na.zone: shrinks; if intended, run:\n    " + confirm + "\n"
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s\nwant it to begin with\n%s", &out, want)
	}
}

// bad returns the status of an unloadable file with an escape sequence in its name.
func bad() control.Zone {
	return control.Zone{
		File: "zones/\x1b[31m.zone", State: control.StateBroken, Since: time.Unix(1800000000, 0),
		Findings:    []control.Finding{{At: "zones/x.zone:1:2", Severity: "error", Message: "bad", Remedy: "mend it"}},
		FindingsAll: 3,
	}
}

func kept() control.Zone {
	return control.Zone{
		Name: "a.example.", File: "zones/a.example.zone", State: control.StateKept, Serial: 7, Records: 3,
		Loaded: time.Unix(1790000000, 0), Since: time.Unix(1800000000, 0),
		Findings:    []control.Finding{{At: "zones/a.example.zone:3:4", Severity: "warning", Message: "odd"}},
		FindingsAll: 1,
	}
}

func TestReloadText(t *testing.T) {
	good := control.Zone{Name: "b.example.", State: control.StateServing, Serial: 9, Records: 1}
	tests := []struct {
		res         control.Reload
		out, stderr string
	}{
		{control.Reload{Seconds: 0.5}, "nothing changed, in 0.500 s\n", ""},
		{
			control.Reload{Error: "geodns.yaml:1:1: bad\ngeodns.yaml:2:1: \x1b]0;worse", Warnings: []string{"mind"}},
			"", "mind\ngeodns.yaml:1:1: bad\ngeodns.yaml:2:1: ?]0;worse\nnothing was reloaded: still serving the previous configuration and zones\n",
		},
		{
			control.Reload{
				Changed: []control.Zone{good}, ChangedAll: 2, Gone: []string{"c.example."}, GoneAll: 1,
				Broken: []control.Zone{bad(), kept()}, BrokenAll: 2,
			},
			"b.example.: serial 9, 1 record\nand 1 more changed zones\nc.example.: no longer served\n" +
				"zones/x.zone:1:2: bad; mend it\nand 2 more findings: see geodns check\nzones/?[31m.zone: broken, no zone loaded\n" +
				"zones/a.example.zone:3:4: warning: odd\na.example.: broken, serial 7 stays in service\n" +
				"2 zones read, 1 gone, 2 broken, in 0.000 s\n", "",
		},
	}
	for _, tt := range tests {
		var out, stderr bytes.Buffer
		reloadText(term.NewPrinter(&out), &stderr, &tt.res)
		if out.String() != tt.out || stderr.String() != tt.stderr {
			t.Errorf("got\n%s%swant\n%s%s", &out, &stderr, tt.out, tt.stderr)
		}
	}
}
