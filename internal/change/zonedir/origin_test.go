package zonedir

import (
	"fmt"
	"strings"
	"testing"
)

// Regression: the advised name had a slash, and so put the file into a folder.
func TestAdviceOnClasslessFileName(t *testing.T) {
	const zone, advised = "128/26.2.0.192.in-addr.arpa", "128-26.2.0.192.in-addr.arpa.zone"
	apex := []byte("\x06128/26\x012\x010\x03192\x07in-addr\x04arpa\x00")
	if got := OtherZoneRemedy("a.test.zone", []byte("\x01a\x04test\x00"), apex); !strings.Contains(got, "rename the file to "+advised) {
		t.Errorf("got the remedy %q, want the name %s", got, advised)
	}
	for _, detect := range []bool{false, true} {
		f := newFolder(t)
		f.dir.SetLayout(Layout{Detect: detect})
		f.write(advised, text(1, 0))
		f.changed(advised + " 128-26.2.0.192.in-addr.arpa. 1")
		f.write(advised, "$ORIGIN "+zone+".\n"+text(2, 0))
		f.changed(advised+" 128-26.2.0.192.in-addr.arpa. gone", advised+" "+zone+". 2")
	}

	f := newFolder(t)
	f.write("classless", "$ORIGIN "+zone+".\n"+text(1, 0))
	if got := fmt.Sprint(NewFinder(f.at, Layout{}).Warnings(false)); !strings.Contains(got, "rename it to "+advised) {
		t.Errorf("got the warnings %s, want the name %s", got, advised)
	}
	if (Layout{Names: map[string]string{"db": "128-26.2.0.192.in-addr.arpa"}}).Implies("db", apex) {
		t.Errorf("a configured zone with a hyphen stands for %s, want it to be exact", zone)
	}
}

func TestErrorNamesTheOrigin(t *testing.T) {
	f := newFolder(t)
	f.write("a.test.zone", text(1, 0, "$ORIGIN .", "@ ALIAS www.lb"))
	results, err := f.dir.Scan(ScanOptions{})
	f.must(err)
	const want = "because `$ORIGIN .` applies to this line; move the record to the end of the file, below a line `$ORIGIN a.test.`"
	if got := fmt.Sprint(results[0].Findings); !strings.Contains(got, want) {
		t.Errorf("got the findings %s, want %q", got, want)
	}
}
