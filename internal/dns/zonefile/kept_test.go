package zonefile

import (
	"fmt"
	"io"
	"io/fs"
	"reflect"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

// parseFiles parses the file "z" with the origin "file.".
func parseFiles(files map[string]string, o Options) (last string, findings []string, stats Stats) {
	o.File, o.Origin = "z", []byte("\x04file\x00")
	o.Open = func(name string) (io.ReadCloser, error) {
		if text, ok := files[name]; ok {
			return io.NopCloser(strings.NewReader(text)), nil
		}
		return nil, fs.ErrNotExist
	}
	o.Reopen = o.Open
	stats, _ = Parse(strings.NewReader(files["z"]), o, func(rr *wire.RR, _ Pos) error {
		if rr.Type == wire.TypeMX {
			last = wire.NameString(rr.Data[2:])
		}
		return nil
	}, func(f Finding) { findings = append(findings, f.String()) })
	return last, findings, stats
}

func TestRelativeNamesAndTheZone(t *testing.T) {
	const soa = "$TTL 60\nexample. SOA ns.example. h.example. 1 2 3 4 5\n"
	for _, tt := range []struct {
		text, kept, followed string
		warns                [2]bool // without and with FollowSOA
	}{
		{soa + " MX 1 mail\n", "mail.file.", "mail.example.", [2]bool{true, false}},
		{"$INCLUDE soa\nexample. MX 1 @\n", "file.", "example.", [2]bool{true, false}},
		{soa + "$ORIGIN sub\nexample. MX 1 mail\n", "mail.sub.file.", "mail.sub.example.", [2]bool{true, false}},
		{soa + " MX 1 mail.example.\n", "mail.example.", "mail.example.", [2]bool{}},
		{soa + "$ORIGIN example.\n@ MX 1 mail\n", "mail.example.", "mail.example.", [2]bool{}},
		{"$ORIGIN other.\n" + soa + " MX 1 mail\n", "mail.other.", "mail.other.", [2]bool{true, true}},
		{"$ORIGIN .\n" + soa + " MX 1 mail.example\n", "mail.example.", "mail.example.", [2]bool{}},
		{"$TTL 60\n@ SOA ns h 1 2 3 4 5\n MX 1 mail.@Z\n", `mail.\@Z.file.`, `mail.\@Z.file.`, [2]bool{true, true}},
	} {
		for i, want := range [...]string{tt.kept, tt.followed} {
			got, findings, stats := parseFiles(map[string]string{"z": tt.text, "soa": soa}, Options{FollowSOA: i == 1})
			if got != want || stats.Errors > 0 || (len(findings) == 1) != tt.warns[i] {
				t.Errorf("%q, FollowSOA %v: %s, want %s; findings %q", tt.text, i == 1, got, want, findings)
			}
		}
	}
}

// The size is known before most of the records are made.
func TestExpansionIsMeasured(t *testing.T) {
	const line = "$GENERATE 1-60000 h$ 60 A 192.0.2.1\n"
	var plain strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&plain, "h%d 60 A 192.0.2.1\n", i)
	}
	for name, files := range map[string]map[string]string{
		"many lines":     {"z": strings.Repeat(line, 200)},
		"in an include":  {"z": strings.Repeat("$INCLUDE a\n", 15), "a": strings.Repeat("$INCLUDE b\n", 15), "b": line},
		"only includes":  {"z": strings.Repeat("$INCLUDE a\n", 100), "a": strings.Repeat("$INCLUDE b\n", 100), "b": plain.String()},
		"one wide range": {"z": "$GENERATE 1-1000000 h$ 60 TXT" + strings.Repeat(" "+strings.Repeat("x", 250), 8) + "\n"},
	} {
		_, findings, stats := parseFiles(files, Options{MaxSize: 1 << 30})
		if len(findings) != 1 || !strings.Contains(findings[0], "limits.zone-file") || stats.Records > measureFromRecords {
			t.Errorf("%s: %d records were made; findings %q", name, stats.Records, findings)
		}
	}
	const size = 120_000 * (recordSize + 4)
	for limit, errors := range map[int64]int{size: 0, size - 1: 1} {
		if _, findings, _ := parseFiles(map[string]string{"z": line + line}, Options{MaxSize: limit}); len(findings) != errors {
			t.Errorf("limit %d: findings %q", limit, findings)
		}
	}
}

func TestForeignSyntax(t *testing.T) {
	for _, line := range []string{"a DYNA geoip!web", "a 300/10 IN dync geoip!web", `a 60 LUA A "1"`, "$ADDR_LIMIT_V4 2"} {
		if _, findings, _ := parseFiles(map[string]string{"z": line + "\n"}, Options{}); len(findings) != 1 || !strings.Contains(findings[0], "docs/moving.md") {
			t.Errorf("parsing %s gives %q, want one finding that links to docs/moving.md", line, findings)
		}
	}
}

func TestOutline(t *testing.T) {
	const soa, zone = " IN SOA ns h ( 1 ; serial\n 2 3 4 5 )\n", "\x07example\x00"
	for text, want := range map[string]Outline{
		"; ours\n$TTL 60\n@" + soa + "$include a\n a A 192.0.2.1\n$INCLUDE \"b c\" sub": {Records: true, SOA: true, Includes: []string{"a", "b c"}},
		"\xef\xbb\xbf$ORIGIN .\r\nExample 60" + soa:                                     {Records: true, SOA: true, Zone: zone},
		"$ORIGIN example.\n$INCLUDE a\n$ORIGIN sub\n":                                   {Records: true, Zone: zone, Includes: []string{"a"}},
		"#!/bin/sh\nexample." + soa:                                                     {Records: true, Prose: true, SOA: true, Zone: zone},
		"The SOA of each zone must be raised after an edit\n":                           {Records: true},
		"\x00\x01": {Prose: true}, "": {},
	} {
		if got := ReadOutline(strings.NewReader(text)); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, want %+v", text, got, want)
		}
	}
}

// The outline of a valid file has its SOA and its zone.
func FuzzOutline(f *testing.F) {
	f.Add("$ORIGIN example.\n@ 60 IN SOA ns h ( 1 2 3 4 5 )\n$INCLUDE a\n")
	f.Add("\xff\xfe@\x00 \x00")
	f.Fuzz(func(t *testing.T, text string) {
		o := ReadOutline(strings.NewReader(text))
		_, _, stats := parseFiles(map[string]string{"z": text}, Options{MaxSize: 1 << 20})
		if stats.Errors == 0 && o.SOA && o.Zone != "" && stats.Apex != nil && o.Zone != string(stats.Apex) && strings.Count(strings.ToUpper(text), "SOA") == 1 {
			t.Errorf("the zone is %q, but the outline has %q", stats.Apex, o.Zone)
		}
	})
}
