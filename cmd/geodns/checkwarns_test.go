package main

import (
	"bytes"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/tests/harness"
)

// A configuration that the server starts with passes check. Only --strict fails on its warnings.
func TestCheckAcceptsWhatServeAccepts(t *testing.T) {
	for want, files := range map[string][2]string{
		"no zone files found":   {"zones/README", ""},
		"this file is not used": {"zones/a.example.zone", "secondary: [{zone: a.example, primaries: [\"127.0.0.2:53\"]}]\n"},
	} {
		s := newSite(t)
		s.write(files[0], harness.ZoneText(1, 5))
		s.write("geodns.yaml", "store: \"\"\n"+files[1])
		for flag, code := range map[string]int{"--warnings": 0, "--warnings=false": 0, "--strict": cli.ExitFailure} {
			var out bytes.Buffer
			got := run([]string{"check", flag, "--config", s.config}, &out, &out)
			if got != code || strings.Contains(out.String(), want) == (flag == "--warnings=false") {
				t.Errorf("%s with %s: exit code %d, want %d\n%s", want, flag, got, code, &out)
			}
		}
	}
}
