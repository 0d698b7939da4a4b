package zonefile

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestCommentEndedByCR(t *testing.T) {
	for end, want := range map[string]bool{"\r": true, "\r\n": false, "\r\r\n": false} {
		_, got, _ := parseFiles(map[string]string{"z": "$INCLUDE more\n", "more": "; mail" + end + "@ 60 MX 1 m" + end}, Options{})
		if strings.Contains(fmt.Sprint(got), "carriage return does not end a comment") != want {
			t.Errorf("an included file with the line end %q gave %q; want a warning: %t", end, got, want)
		}
	}
}

func TestNoBreakSpace(t *testing.T) {
	for text, want := range map[string]string{
		"www~A 192.0.2.1": "z:2:4: found a typographic space", "www A~192.0.2.1": "z:2:6: found a typographic space",
		"~ TXT x": "part of the name", "\ufeffwww TXT x": "part of the name", `www TX "a~b"`: "not a record type",
	} {
		_, got, _ := parseFiles(map[string]string{"z": "$TTL 60\n" + strings.ReplaceAll(text, "~", "\u00a0")}, Options{})
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%q gave %q, want %s", text, got, want)
		}
	}
}

// Windows PowerShell's > writes UTF-16.
func TestLargeFileInUTF16(t *testing.T) {
	text := "$TTL 60\r\n" + strings.Repeat("h TXT \"Köln\"\r\n", 4000) + "@ MX 1 mail\r\n"
	saved, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	last, findings, stats := parseFiles(map[string]string{"z": saved}, Options{})
	if last != "mail.file." || stats.Records != 4001 || len(findings) != 1 {
		t.Errorf("the file has %d records, the mail host %q and the findings %q; want 4001, mail.file. and one warning", stats.Records, last, findings)
	}
}
