package querylog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

func TestReadLog(t *testing.T) {
	tests := []struct {
		line, want string // want is "client name type" or part of the error
	}{
		{"192.0.2.7 WWW.example.org a", "192.0.2.0/24 www.example.org. A"},
		{"192.0.2.0/20 www.example.org. AAAA", "192.0.0.0/20 www.example.org. AAAA"},
		{"2001:db8:1:2::3 www.example.org TYPE65", "2001:db8:1::/56 www.example.org. TYPE65"},
		{"::ffff:192.0.2.7 . NS", "192.0.2.0/24 . NS"},
		{"2026-11-20T12:00:00.5+01:00 192.0.2.7 www.example.org A", "192.0.2.0/24 www.example.org. A"},
		{"20-Nov-2026 12:00:00.123 queries: info: client @0x7f1 192.0.2.7#5353 (www.example.org): query: www.example.org IN A +E(0)K (198.51.100.53)", "192.0.2.0/24 www.example.org. A"},
		{"20-Nov-2026 12:00:00.123 client 192.0.2.7#5353 (www.example.org): query: www.example.org IN A + (198.51.100.53) [ECS 203.0.113.0/24/0]", "203.0.113.0/24 www.example.org. A"},
		{"client @0x7f1 192.0.2.7#5353: query: www.example.org IN A + (198.51.100.53) [ECS 0.0.0.0/0/0]", "192.0.2.0/24 www.example.org. A"},
		{"client @0x7f1 192.0.2.7#5353: query: version.bind", "expected a question"},
		{"client nobody: query: www.example.org IN A", `"" is not a valid address`},
		{"www.example.org A", "expected CLIENT NAME TYPE"},
		{"noon 192.0.2.7 www.example.org A", `"noon" is not a valid time`},
		{"192.0.2 www.example.org A", `"192.0.2" is not a valid address`},
		{"fe80::1%eth0 www.example.org A", "is not a valid address"},
		{"192.0.2.7 a..b A", `"a..b" is not a valid domain name`},
		{"192.0.2.7 www.example.org AA", "AA"},
		{strings.Repeat("x", 500) + " www.example.org A", strings.Repeat("x", 40) + `.." is not a valid address`},
	}
	for _, tt := range tests {
		l, err := Keep(nil).ReadLog(strings.NewReader("# a comment\n\n"+tt.line+"\n"), "q.txt")
		got := fmt.Sprint(err)
		if err == nil {
			q := l.Queries[0]
			got = fmt.Sprint(q.Client, " ", q.Name, " ", q.Type)
		} else if !strings.Contains(got, "q.txt contains no valid queries; first error: q.txt:3: ") {
			t.Errorf("reading %s gave %v, want an error at q.txt:3", tt.line, err)
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: %s, want %s", tt.line, got, tt.want)
		}
	}
}

func TestReadLogAsSaved(t *testing.T) {
	const text = "192.0.2.1 a.example A\r\n?\r\n192.0.2.1 b.example A\r\n"
	for _, saved := range []string{text, strings.ReplaceAll(text, "\n", ""), "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"} {
		if l, err := Keep(nil).ReadLog(strings.NewReader(saved), "q"); err != nil || len(l.Queries) != 2 || l.Skipped != 1 || !strings.HasPrefix(l.Why, "q:2: ") {
			t.Errorf("ReadLog(%q) = %+v, %v; want 2 queries, and line 2 skipped", saved, l, err)
		}
	}
}

func TestReadLogWhole(t *testing.T) {
	suite.Slow(t)
	var text strings.Builder
	text.WriteString("2026-11-20T12:00:10Z 192.0.2.1 a.example A\n?\n2026-11-20T12:00:00Z 192.0.2.2 A.example A\n192.0.2.3 b.example A\n??\n")
	l, err := Keep(nil).ReadLog(strings.NewReader(text.String()), "q")
	if err != nil || l.Lines != 3 || l.Skipped != 2 || !strings.HasPrefix(l.Why, "q:2: ") || len(l.Queries) != 2 || l.Queries[0].Count != 2 {
		t.Fatalf("ReadLog gave error %v and %+v, want 3 lines merged into 2 queries, and 2 skipped", err, l)
	}
	if l.Last.Sub(l.First) != 10*time.Second || l.Rate() != .3 {
		t.Errorf("the log runs from %v to %v at %g queries a second, want 10s at 0.3", l.First, l.Last, l.Rate())
	}
	if _, err := Keep(nil).ReadLog(strings.NewReader("# nothing\n"), "q"); err == nil || err.Error() != "q contains no queries" {
		t.Errorf("reading an empty log gave %v, want: contains no queries", err)
	}
	if _, err := Keep(nil).ReadLog(strings.NewReader(strings.Repeat("x", maxLine+1)), "q"); err == nil || !strings.Contains(err.Error(), "failed after") {
		t.Errorf("reading an overlong line gave %v, want a read failure", err)
	}
	text.Reset()
	for i := range MaxQueries + 10 {
		fmt.Fprintf(&text, "192.0.2.1 n%d.example A\n", i)
	}
	if l, err = Keep(nil).ReadLog(strings.NewReader(text.String()), "q"); err != nil || len(l.Queries) != MaxQueries || l.LeftOut != 10 {
		t.Errorf("reading too many queries: error %v, %d kept, %d left out; want MaxQueries and 10", err, len(l.Queries), l.LeftOut)
	}
	if !slices.IsSortedFunc(l.Queries[:10], func(a, b Query) int { return strings.Compare(a.Name, b.Name) }) {
		t.Errorf("the first queries are %v, want the order of the log", l.Queries[:10])
	}
}
