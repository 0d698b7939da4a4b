package querylog

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/needs"
)

// collect returns a Search that notes the second of each entry found, and its warnings.
func collect(f Filter) (*Search, *strings.Builder) {
	got := &strings.Builder{}
	return &Search{
		Filter: f, Warn: func(text string) { got.WriteString(text) },
		Found: func(e *Entry) error { fmt.Fprint(got, e.Time.Second(), " "); return nil },
	}, got
}

func TestFilter(t *testing.T) {
	client := func(text string) Filter { return Filter{Client: netip.MustParsePrefix(text)} }
	for _, tt := range []struct {
		f    Filter
		want string
	}{
		{Filter{}, "0 1 2 "},
		{client("198.51.100.7/32"), "0 "},
		{client("203.0.113.77/32"), "0 "}, // inside a client subnet
		{client("203.0.0.0/8"), "0 "},
		{client("2001:db8::5/128"), "1 "}, // inside a masked source
		{client("192.0.2.9/32"), "2 "},
		{client("192.0.2.10/32"), ""}, // a client subnet of length 0 matches nobody
		{Filter{Name: []byte("\x03www\x07example\x00")}, "0 1 "},
		{Filter{Name: []byte("\x01*\x07example\x00")}, "0 1 2 "},
		{Filter{Name: []byte("\x01*\x03www\x07example\x00")}, ""},
		{Filter{Since: noon.Add(time.Second), Until: noon.Add(2 * time.Second)}, "1 "},
	} {
		s, got := collect(tt.f)
		if err := s.Stream(bytes.NewReader(file(samples...)), "q"); err != nil || got.String() != tt.want {
			t.Errorf("%+v: %q, %v; want %q", tt.f, got, err, tt.want)
		}
	}
}

func at(second int) []byte { return file(logged{source: "192.0.2.1", name: "a.", second: second}) }

// rotate renames a log as the server does, and starts the next file with one entry.
func rotate(path string, second int) {
	_ = os.Rename(path, fmt.Sprintf("%s.20261120T1200%02d.000000000Z", path, second))
	must(0, os.WriteFile(path, at(second), 0o600))
}

func TestRotatedFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dnstap")
	for second := range 3 {
		rotate(path, second)
	}
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	must(z.Write(append(at(9), at(10)[:60]...)))
	must(0, z.Close())
	must(0, os.WriteFile(path+".gz", zipped.Bytes(), 0o600))
	later := time.Now().Add(time.Hour)
	must(0, os.Chtimes(path+".gz", later, later))
	s, got := collect(Filter{})
	if err := s.Run(t.Context(), must(filepath.Glob(path+"*"))); err != nil || !strings.HasPrefix(got.String(), "0 1 9 "+path+".gz ends within an entry") {
		t.Errorf("the search found %q (error %v), want 0 1 9 and a warning about the truncated file", got, err)
	}

	must(0, os.Remove(path+".gz"))

	// A rotation during the search must not hide the file that was current.
	s, got = collect(Filter{})
	found := s.Found
	s.Found = func(e *Entry) error {
		if got.Len() == 0 {
			rotate(path, 3)
		}
		return found(e)
	}
	if err := s.Run(t.Context(), []string{path}); err != nil || got.String() != "0 1 2 " {
		t.Errorf("the search found %q (error %v), want 0 1 2", got, err)
	}
	if err := s.Run(t.Context(), []string{path + "x"}); err == nil {
		t.Error("searching a missing file succeeded, want an error")
	}
}

// Regression: what logrotate had moved was silently missing from searches and accounts.
func TestFilesThatLogrotateMoved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dnstap")
	for second, suffix := range []string{".10", ".20261120T120001.000000000Z", ".2", "-20261120", ".20261120T120004.000000000Z", ".1", "", "2", ".ns2"} {
		must(0, os.WriteFile(path+suffix, at(second), 0o600))
		must(0, os.Chtimes(path+suffix, noon, noon.Add(time.Duration(second)*time.Second)))
	}
	for _, logs := range [][]string{{path}, {path + ".1", path}} {
		s, got := collect(Filter{})
		if err := s.Run(t.Context(), logs); err != nil || got.String() != "0 1 2 3 4 5 6 " {
			t.Errorf("searching %q found %q (error %v), want 0 to 6 in order", logs, got, err)
		}
	}
	must(0, os.Remove(path))
	must(0, os.WriteFile(path+".3.xz", []byte("unreadable"), 0o600))
	s, got := collect(Filter{})
	if err := s.Run(t.Context(), []string{path}); err != nil || !strings.HasPrefix(got.String(), "0 1 2 3 4 5 "+path+".3.xz is not a dnstap file") {
		t.Errorf("the search found %q (error %v), want 0 to 5 and a warning that .3.xz is not dnstap", got, err)
	}
}

func TestCompressors(t *testing.T) {
	needs.Programs(t, "gzip", "xz", "zstd", "bzip2")
	path := filepath.Join(t.TempDir(), "dnstap")
	for second, args := range [][]string{{"gzip"}, {"xz"}, {"zstd", "-q", "--rm"}, {"bzip2", "-1"}, {"gzip", "--keep"}} {
		name := fmt.Sprint(path, ".", 9-second)
		must(0, os.WriteFile(name, at(second), 0o600))
		must(0, os.Chtimes(name, noon, noon.Add(time.Duration(second)*time.Second)))
		must(0, exec.Command(args[0], append(args[1:], name)...).Run())
	}
	must(0, os.WriteFile(path+".1.gz", []byte("\x1f\x8b is damaged"), 0o600))
	must(0, os.WriteFile(path, at(5), 0o600))
	s, got := collect(Filter{})
	err := s.Run(t.Context(), []string{path})
	if text := got.String(); err != nil || !strings.HasPrefix(text, "0 1 2 3 4 cannot read "+path+".1.gz") || !strings.HasSuffix(text, "missing5 ") {
		t.Errorf("the search found %q (error %v), want 0 to 4, a warning about .1.gz, and 5", got, err)
	}
}

// A collector that was killed within an entry appends to its file after a restart.
func TestEntriesAfterDamage(t *testing.T) {
	for cut := len(start) + 1; cut < len(at(1))-12; cut++ {
		s, got := collect(Filter{})
		err := s.Stream(bytes.NewReader(slices.Concat(at(1)[:cut], at(2), at(3), at(4))), "q")
		if err != nil || !strings.Contains(got.String(), "3 4 ") {
			t.Errorf("with a cut at %d, the search found %q (error %v); want 3 and 4 after it", cut, got, err)
		}
	}
}

func TestBadVersion(t *testing.T) {
	m := new(dns.Msg).SetQuestion("a.", dns.TypeA).SetEdns0(1232, false)
	m.Response, m.Rcode = true, dns.RcodeBadVers
	if r := (&Entry{message: must(m.Pack())}).Record(); r.Rcode != "BADVERS" {
		t.Errorf("extended RCODE 16 is shown as %s, want BADVERS", r.Rcode)
	}
}

func TestFollow(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dnstap")
	rotate(path, 0)
	rotate(path, 1)
	add := func(data []byte) {
		f := must(os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0))
		must(f.Write(data))
		must(0, f.Close())
	}
	ctx, cancel := context.WithCancel(t.Context())
	steps := []func(){
		func() { add(at(2)[:60]) },
		func() { add(at(2)[60:]); rotate(path, 3); rotate(path, 4) },
		func() { add(at(5)); must(0, os.Remove(path)) },
		func() { rotate(path, 6) },
		func() { must(0, os.WriteFile(path, append(at(7), at(8)...), 0o600)) }, // a collector restarts
		func() {},
		func() { must(0, os.Truncate(path, 0)) },
		func() { add(at(9)) },
		cancel,
	}
	s, got := collect(Filter{})
	s.Idle = func() error { steps[0](); steps = steps[1:]; return nil }
	if err := s.Run(ctx, []string{path}); err != nil || got.String() != "0 1 2 3 4 5 6 7 8 9 " {
		t.Errorf("following the log found %q (error %v), want 0 to 9 in order", got, err)
	}
}

// BenchmarkSearch reads a file of 1,000,000 steered answers with client subnets.
func BenchmarkSearch(b *testing.B) {
	var list []logged
	for i := range 10_000 {
		l := samples[0]
		l.subnet, l.name = fmt.Sprintf("10.%d.%d.0/24", i>>8, i&255), fmt.Sprintf("www.zone%d.example.", i)
		list = append(list, l)
	}
	path := filepath.Join(b.TempDir(), "dnstap")
	must(0, os.WriteFile(path, bytes.Repeat(file(list...), 100), 0o600))
	for _, by := range []string{"client", "names", "networks"} {
		b.Run(by, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				s, _ := collect(Filter{Client: netip.MustParsePrefix("10.0.7.1/32")})
				if tally := NewTally(by, nil); tally != nil {
					s.Filter, s.Found = Filter{}, func(e *Entry) error { tally.Add(e); return nil }
				}
				if err := s.Run(b.Context(), []string{path}); err != nil || s.Read != 1e6 {
					b.Fatalf("the search read %d entries (error %v), want a million", s.Read, err)
				}
			}
			b.ReportMetric(1e6*float64(b.N)/b.Elapsed().Seconds(), "entries/s")
		})
	}
}
