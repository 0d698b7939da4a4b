package review

import (
	"reflect"
	"strings"
	"testing"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
)

const apex = "\x07example\x00"

func TestParseErrors(t *testing.T) {
	for _, test := range [][2]string{
		{"DE www A", "incomplete; write CLIENTS NAME TYPE"},
		{"UK www A gets a", `"UK" is not a valid client; use an address`},
		{"0.0.0.0/0 www A gets a", "not a valid client"},
		{", www A gets a", "not a valid client"},
		{"DE www gets a", `"gets" is not a record type`},
		{"DE www AXFR gets a", "cannot be tested"},
		{"DE a..b A gets a", "the name"},
		{"DE www A get a", `expected gets, only, includes or never, but found "get"`},
		{"DE www A down=a", "expected gets"},
		{"DE www A gets ,", "nothing follows gets"},
		{"DE www A down= a gets b", "down= has no value"},
		{"DE www A down=a down=b gets c", "unknown or repeated"},
		{"DE www A gets b down=a", "must come before gets"},
		{`DE www TXT gets "a b`, "quote is not closed"},
		{"DE\u00a0www A gets a", "space"},
		{"\x1b[2J www A gets a", "not a valid client"},
	} {
		_, err := parse("f.expect", []byte("# comment\n\n"+test[0]), wire.Domain(apex))
		if err == nil || !strings.HasPrefix(err.Error(), "f.expect:3: ") || !strings.Contains(err.Error(), test[1]) || strings.Contains(err.Error(), "\x1b") {
			t.Errorf("%q: got %v, want %q in line 3", test[0], err, test[1])
		}
	}
	if _, err := parse("f", []byte("\x7fELF\x00\x00"), wire.Domain(apex)); err == nil || !strings.Contains(err.Error(), "binary") {
		t.Errorf("parsing a binary file gave %v, want: the file is binary", err)
	}
}

func TestParseSpellings(t *testing.T) {
	read := func(text string) expectation {
		list, err := parse("f", []byte(text), wire.Domain(apex))
		if err != nil || len(list) != 1 {
			t.Fatalf("parsing %q gave %d lines (error %v), want 1", text, len(list), err)
		}
		list[0].text, list[0].line = "", 0
		return list[0]
	}
	want := read("DE,FR www A down=a,2001:db8::1 only b c\n")
	for _, text := range []string{
		"\ufeffDE,FR www A down=a,2001:db8::1 only b c\r\n",
		"; comment\r  de, fr\tWWW.example.\ta\tDOWN=A, 2001:DB8:0::1  gets only b, c # comment",
		"\xff\xfe" + strings.Join(strings.Split("DE,FR www A down=a,2001:db8::1 only b c\r\n", ""), "\x00") + "\x00",
		"DE,FR www.example A down=a,2001:db8::1 ONLY b,c",
	} {
		if got := read(text); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}

// A valid line means the same when it is parsed again from the text that reports show.
func FuzzParse(f *testing.F) {
	f.Add("EU,192.0.2.0/24 www A down=any drained=a,b except=networks only fra dub # comment\n")
	f.Add("continent=AS, world @ TXT gets \"a \\\" b\"\r\nunknown *.x MX never mx1.example.")
	f.Fuzz(func(t *testing.T, text string) {
		list, err := parse("f", []byte(text), wire.Domain(apex))
		if err != nil && !strings.HasPrefix(err.Error(), "f:") {
			t.Fatalf("the error has no place: %v", err)
		}
		for _, x := range list {
			if len(x.from) == 0 || len(x.words) == 0 || x.Name == "" || x.text != humanize.Text(x.text) {
				t.Fatalf("parse accepted %+v, want clients, a name, answers and printable text", x)
			}
			if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\n' || r > '~' }) {
				continue
			}
			again, err := parse("f", []byte(x.text), wire.Domain(apex))
			if x.line = 1; err != nil || len(again) != 1 || !reflect.DeepEqual(again[0], x) {
				t.Fatalf("parsing the text of %+v again gave %+v (error %v), want the same", x, again, err)
			}
		}
	})
}
