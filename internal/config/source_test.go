package config

import (
	"strings"
	"testing"
)

func TestSourcesRefused(t *testing.T) {
	for value, want := range map[string]string{
		`["192.0.2.1:53"]`:       "without a port",
		`[192.0.2.0/24]`:         "not a valid source address",
		`[0.0.0.0]`:              "not a valid source address",
		`[224.0.0.1]`:            "multicast",
		`[192.0.2.1, 192.0.2.1]`: "duplicate",
	} {
		if _, err := Parse("geodns.yaml", []byte("probe-source: "+value)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
}
