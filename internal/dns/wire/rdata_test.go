package wire

import (
	"bytes"
	"strings"
	"testing"
)

func TestNewerSerial(t *testing.T) {
	for _, tt := range []struct {
		a, b uint32
		want bool
	}{
		{1, 0, true},
		{0, 1, false},
		{7, 7, false},
		{0, 1<<32 - 1, true},
		{1<<31 - 1, 0, true},
		{1 << 31, 0, false},
		{0, 1 << 31, false},
		{0, 1<<31 + 1, true},
	} {
		if got := NewerSerial(tt.a, tt.b); got != tt.want {
			t.Errorf("%d is newer than %d: %t", tt.a, tt.b, got)
		}
	}
}

func TestSOASerial(t *testing.T) {
	soa := append([]byte{0, 0}, make([]byte, 20)...)
	next := RR{Data: soa}.WithSerial(0x01020304).Data
	if got, ok := SOASerial(next); got != 0x01020304 || !ok || len(next) != len(soa) {
		t.Errorf("after WithSerial, SOASerial = %x, %t, want 1020304", got, ok)
	}
	if got, ok := SOASerial(soa); got != 0 || !ok {
		t.Errorf("WithSerial changed the original: SOASerial = %x, %t, want 0", got, ok)
	}
	if _, ok := SOASerial(soa[1:]); ok {
		t.Error("a serial was read where there is no room for one")
	}
}

func TestAppendText(t *testing.T) {
	for _, tt := range []struct {
		text string
		want []int // lengths of the strings
	}{{"", []int{0}}, {"a", []int{1}}, {strings.Repeat("b", 255), []int{255}}, {strings.Repeat("c", 600), []int{255, 255, 90}}} {
		data := AppendText([]byte{9}, tt.text)[1:]
		var joined []byte
		for _, n := range tt.want {
			if len(data) < 1+n || int(data[0]) != n {
				t.Fatalf("%d octets: %x", len(tt.text), data)
			}
			joined, data = append(joined, data[1:1+n]...), data[1+n:]
		}
		if len(data) > 0 || !bytes.Equal(joined, []byte(tt.text)) {
			t.Errorf("a text of %d octets differs after splitting and joining", len(tt.text))
		}
	}
}

func TestJoinText(t *testing.T) {
	for _, c := range []struct {
		rdata, want string
		ok          bool
	}{
		{"", "", false},
		{"\x00", "", true},
		{"\x03abc", "abc", true},
		{"\x03abc\x00\x02de", "abcde", true},
		{"\x04abc", "", false},
		{"\x01a\x01", "", false},
	} {
		got, ok := JoinText([]byte(c.rdata))
		if string(got) != c.want || ok != c.ok {
			t.Errorf("JoinText(%q) = %q, %v, want %q, %v", c.rdata, got, ok, c.want, c.ok)
		}
	}
}

func TestTarget(t *testing.T) {
	for _, c := range []struct {
		typ        Type
		data, want string
	}{
		{TypeNS, "\x01a\x00", "\x01a\x00"},
		{TypeMX, "\x00\x0a\x01a\x00", "\x01a\x00"},
		{TypeSRV, "\x00\x00\x00\x00\x00\x00\x00", "\x00"},
		{TypeSVCB, "\x00\x01\x01a\x00\x00\x03\x00\x02\x00\x35", "\x01a\x00"},
		{TypeMX, "\x00", ""},
		{TypeMX, "\x00\x0a\x01a", ""},
		{TypeA, "\x01\x00\x00\x00", ""},
	} {
		if got := Target(c.typ, []byte(c.data)); string(got) != c.want {
			t.Errorf("type %d, %q: %q, want %q", c.typ, c.data, got, c.want)
		}
	}
}
