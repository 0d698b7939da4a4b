package geo

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
)

// However a spreadsheet saves a table, the result is that of the clean file.
func TestSpreadsheetForms(t *testing.T) {
	encoded := func(order unicode.Endianness, bom unicode.BOMPolicy) func(string) string {
		return func(s string) string {
			s, _ = unicode.UTF16(order, bom).NewEncoder().String(strings.ReplaceAll(s, ",", "\t"))
			return s
		}
	}
	replaced := func(pairs ...string) func(string) string { return strings.NewReplacer(pairs...).Replace }
	allQuoted := func(s string) string {
		return `"` + strings.TrimSuffix(replaced(",", `","`, "\n", "\"\r\n\"")(s), `"`)
	}
	above := func(rows string) func(string) string { return func(s string) string { return rows + s } }
	forms := map[string]func(string) string{
		"semicolons": replaced(",", ";"), "tabs": replaced(",", "\t"), "CR": replaced("\n", "\r"), "CR CR LF": replaced("\n", "\r\r\n"),
		"decimal commas": replaced(",", ";", "51.5", "51,5", "-0.1", "\u22120,1"), "quoted decimal commas": replaced("51.5", `"51,5"`),
		"UTF-16": encoded(unicode.LittleEndian, unicode.UseBOM), "UTF-16BE": encoded(unicode.BigEndian, unicode.UseBOM),
		"empty rows": replaced("\n", "\n,,,\n\"\",\"\"\n"), "empty columns": replaced("\n", ",,,\n"), "no-break spaces": replaced("GB,", "GB\u00a0,"),
		"a title": above("Our networks,,,\n,,,\n"), "a quoted comment": above("\"# ours, all of them\",,\n"),
		"a title with commas":      above("\"Networks, by site\"\n"),
		"PowerShell":               func(s string) string { return "#TYPE System.Management.Automation.PSCustomObject\r\n" + allQuoted(s) },
		"indented":                 func(s string) string { return "\t" + s },
		"a separator line":         func(s string) string { return "sep=;\n" + strings.ReplaceAll(s, ",", ";") },
		"no-break spaces in cells": replaced("Office ", "Office\u00a0", "Århus", "\u00a0Århus\u202f"),
		"a row of no-break spaces": above("\u00a0,\u00a0\n"),
		"joined with BOMs":         func(s string) string { return "\ufeff" + s + "\ufeff" + s },
		"pasted twice":             func(s string) string { return s + s },
	}
	for _, clean := range []string{
		"prefix,city,country,lat,lon\n192.0.2.0/24,Office #2,GB,51.5,-0.1\n2001:db8::/32,Århus,US,,\n",
		"192.0.2.0/24,GB,GB-ENG,London,\n2001:db8::/32,US,US-CA,Århus,\n",
	} {
		places := func(text string) (list [2]Place) {
			table, err := loadNetworks(t, text)
			if err != nil {
				t.Errorf("loading %q failed: %v", text, err)
				return list
			}
			if w := Warnings(table.Describe(), time.Now()); len(w) > 0 {
				t.Errorf("loading %q gave the warnings %v, want none", text, w)
			}
			for i, a := range [...]string{"192.0.2.1", "2001:db8::1"} {
				n, _ := table.Find(netip.MustParseAddr(a))
				list[i] = table.Place(n)
			}
			return list
		}
		want := places(clean)
		if want[0].Country != "GB" || want[1].City != "Århus" {
			t.Errorf("loading %q gave %+v, want GB and Århus", clean, want)
		}
		for name, form := range forms {
			if got := places(form(clean)); got != want {
				t.Errorf("%s: %+v, want %+v", name, got, want)
			}
		}
	}
}

// No cell is dropped silently, and comments stay comments.
func TestDoubtfulCells(t *testing.T) {
	for _, tt := range [][3]string{
		{"prefix,city,country\n192.0.2.0/24,#N/A,GB\n", "GB", "2:14: #N/A is a spreadsheet error"},
		{"prefix,country\n#REF!,US\n192.0.2.0/24,GB\n", "GB", "2:1: #REF! is a spreadsheet error"},
		{"prefix,country,city\n192.0.2.0/24,GB,Office #2\n", "GB", `2:17: the # in "Office #2" starts a comment`},
		{"192.0.2.0/24,GB,,London,,51.5,-0.1\n", "GB", `1:26: "51.5" is ignored because its column has no name`},
		{"192.0.2.0/24,GB,,London #lab, old\n", "GB", `the # in "London #lab" starts a comment`},
		{"prefix,city,country\n192.0.2.0/24,Office # 2,GB\n", "GB", ""},
		{"prefix,country,city\n192.0.2.0/24,GB,Office # 2\n", "GB", `the # in "Office # 2" starts a comment`},
		{"prefix,city,country\n192.0.2.0/24,London # moved from Paris, FR\n", "", `the # in "London # moved from Paris" starts a comment`},
		{"prefix,city,country,asn\n192.0.2.0/24,#N/A,GB,#N/A\n", "GB", "2:14: #N/A is a spreadsheet error"},
		{"city,prefix,country\n#1 Plaza,192.0.2.0/24,US\n", "", "2:1: the line begins with #"},
		{"192.0.2.0/24,GB,,London # HQ, floor 2\n", "GB", ""},
		{"prefix;country;city\r\n192.0.2.0/24;GB;M\xfcnchen\r\n", "GB", `read as "München"`},
		{"prefix,,country\n192.0.2.0/24,US,GB\n", "GB", `2:14: "US" is ignored`},
		{"prefix,city,country\n192.0.2.0/24,London # head office, second floor\n", "", ""},
		{"prefix,country,city\n#192.0.2.0/25,US,Paris\n192.0.2.0/24,GB # ours, since May\n", "GB", ""},
	} {
		table, err := loadNetworks(t, tt[0])
		if err != nil {
			t.Errorf("loading %q failed: %v", tt[0], err)
			continue
		}
		n, _ := table.Find(netip.MustParseAddr("192.0.2.1"))
		warned := Errors(Warnings(table.Describe(), time.Now())).Error()
		if got := table.Place(n).Country; got != tt[1] || !strings.Contains(warned, tt[2]) || (warned == "") != (tt[2] == "") {
			t.Errorf("loading %q gave country %q and warnings %q, want %q and %q", tt[0], got, warned, tt[1], tt[2])
		}
	}
	for text, want := range map[string]string{
		"prefix,lat,lon\n192.0.2.0/24,#N/A,1\n": "#N/A is a spreadsheet error",
		"p\x00r\x00e\x00":                       "UTF-16 without a byte order mark",
		"PK\x03\x04\x14":                        "save the sheet as CSV", "Service unavailable\n": "not a valid prefix", "192.0.2/24;GB\n192.0.2.0/24;GB\n": `"192.0.2/24" is not a valid prefix`,
	} {
		if _, err := loadNetworks(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestSeparatorAfterSingleCell(t *testing.T) {
	if s, _ := NewSheet("192.0.2.0/25\n192.0.2.128/25;DE;;Halle, Saale\n"); s.separator != ';' {
		t.Errorf("NewSheet chose the separator %c, want the semicolon of the first row that has one", s.separator)
	}
}

// Regression: an odd first line chose the separator, so all other rows of a feed were bad.
func TestOddFirstLine(t *testing.T) {
	for _, first := range []string{"ACME | 81.0.0.0/8", "81.9.0.0/16;DE;;;", "81.9.0.0/16\t,DE,,,", "prefix\t,country"} {
		s, err := NewSheet(first + "\n81.1.0.0/16,GB,,,\n81.2.0.0/16,FR,,,\n")
		if err != nil || s.separator != ',' {
			t.Errorf("below %q, the separator is %q (error: %v), want a comma", first, s.separator, err)
		}
	}
}
