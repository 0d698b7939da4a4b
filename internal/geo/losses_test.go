package geo

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/riskychange"
)

func TestLosses(t *testing.T) {
	var (
		warn   = riskychange.Policy{Level: riskychange.Warn, ShrinkLimit: 50}
		strict = riskychange.Policy{Level: riskychange.Strict, ShrinkLimit: 50}
		force  = riskychange.Policy{}
	)
	const (
		unchanged = -1
		held      = "previous data stays"
		moved     = "may have moved"
	)
	for kind, options := range map[string]func(file string) Options{
		"networks": func(file string) Options { return Options{Networks: file} },
		"feed":     func(file string) Options { return Options{Feeds: []Feed{{File: file}}} },
		"whois":    func(file string) Options { return Options{Whois: file} },
	} {
		file := filepath.Join(t.TempDir(), kind)
		k := NewTableKeeper(options(file))
		for i, step := range []struct {
			policy         riskychange.Policy
			written, inUse int
			warning        string
		}{
			{strict, 40, 40, ""},
			{strict, 20, 20, ""},
			{strict, 0, 20, held},
			{strict, 9, 20, held},
			{strict, 30, 30, ""},
			{strict, 10, 30, held},
			{warn, unchanged, 10, moved},
			{warn, 12, 12, moved},
			{warn, 15, 15, ""},
			{warn, 2, 2, moved},
			{force, unchanged, 2, ""},
			{strict, 40, 40, ""},
			{strict, 1, 40, held},
			{force, unchanged, 1, ""},
			{strict, unchanged, 1, ""},
		} {
			if step.written != unchanged {
				var text strings.Builder
				for n := range step.written {
					fmt.Fprintf(&text, "5.0.%d.0/24,DE\n", n)
				}
				if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			table, _, err := k.ReloadWithin(step.policy)
			if err != nil {
				t.Fatalf("%s, step %d: got the error %v, want none", kind, i, err)
			}
			if got := Sizes(table.Describe()); len(got) != 1 || got[0].Count != step.inUse {
				t.Errorf("%s, step %d: %v is in use, want %d networks", kind, i, got, step.inUse)
			}
			warnings := k.Warnings(time.Now())
			if (len(warnings) == 0) != (step.warning == "") || !strings.Contains(fmt.Sprint(warnings), step.warning) {
				t.Errorf("%s, step %d: got the warnings %v, want %q", kind, i, warnings, step.warning)
			}
			if got := k.Losses(time.Now().Add(lossShownFor)); (got != nil) != (step.warning == held) {
				t.Errorf("%s, step %d: an hour later, the losses are %v, want one only if the file is held back", kind, i, got)
			}
		}
	}
}

func TestDeletedWhoisFileIsALoss(t *testing.T) {
	file := filepath.Join(t.TempDir(), "whois")
	if err := os.WriteFile(file, []byte("5.0.0.0/24,DE\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	k := NewTableKeeper(Options{Whois: file})
	before, _, _ := k.Reload()
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	after, _, err := k.ReloadWithin(riskychange.Policy{Level: riskychange.Strict, ShrinkLimit: 50})
	if after != before || err != nil || !k.HasLosses() {
		t.Errorf("after the deletion: got %v, %v and the losses %v; want the previous data and a loss", after.Describe(), err, k.Losses(time.Now()))
	}
}
