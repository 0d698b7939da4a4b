//go:build linux

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func mustOpenRecord(t *testing.T, path string) *record {
	t.Helper()
	r, err := openRecord(path, "abc123")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestNextRunGoesOn(t *testing.T) {
	path := filepath.Join(t.TempDir(), "bin", "record")
	lab := &part{name: "lab", kind: cases}
	synctest.Test(t, func(t *testing.T) {
		earlier := mustOpenRecord(t, path)
		add := func(p *part, name string, outcomes ...outcome) {
			for _, o := range outcomes {
				f := finished{round: round{test: &test{name: name}, part: p}, result: result{outcome: o}}
				if err := earlier.add(f); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
			}
		}
		add(lab, "oldest", passed, cutOff)
		add(lab, "mended", failed, passed)
		add(lab, "broken", passed, failed)
		add(lab, "cut", cutOff)
		add(lab, "skipped", skipped)
		add(lab, "removed", passed)
		add(&part{name: "mixed"}, "elsewhere", passed)
	})

	r := mustOpenRecord(t, path)
	q := &queue{part: lab}
	for name := range strings.FieldsSeq("mended oldest broken cut skipped elsewhere new") {
		q.tests = append(q.tests, &test{name: name})
	}
	check := func(step, wantOrder string) {
		var names []string
		for _, x := range q.tests {
			names = append(names, x.name)
		}
		if !slices.Equal(names, strings.Fields(wantOrder)) {
			t.Errorf("after %s, the cases are %v, want %s", step, names, wantOrder)
		}
		random := queueOf(part{name: "random", kind: rounds}, 7, "1s")
		const want = "2 of 7 fixed cases have passed, and 5 remain (lab 5)\nthe record began on 2000-01-01 00:00:00 UTC, at commit abc123"
		if got, _ := describeProgress([]*queue{random, q}, r); !strings.HasPrefix(got, want) {
			t.Errorf("after %s, the progress is %q, want %q", step, got, want)
		}
	}
	q.resume(r)
	check("resume", "broken cut skipped elsewhere new oldest mended")
	q.omitPassed(r)
	check("omitPassed", "broken cut skipped elsewhere new")
}

// The damaged line may have been a failure, so skipping it could restore an earlier pass.
func TestDamagedRecordIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record")
	if err := os.WriteFile(path, []byte("{}\n{\"part\":\"la"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := openRecord(path, ""); err == nil || !strings.Contains(err.Error(), path+":2:") {
		t.Errorf("openRecord returned %v, want an error that names line 2", err)
	}
}
