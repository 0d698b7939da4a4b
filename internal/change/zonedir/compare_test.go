package zonedir

import (
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
)

func TestShrinkLimit(t *testing.T) {
	f := newFolder(t)
	const more = 3 // records that text adds besides the addresses
	f.write("a.test.zone", text(1, 20-more))
	f.write("small.test.zone", text(1, riskychange.ShrinkFrom-1-more))
	f.changed("a.test.zone a.test. 1", "small.test.zone small.test. 1")
	f.write("a.test.zone", text(2, 10-more)) // half of the records
	f.write("small.test.zone", text(2, 0))
	f.changed("a.test.zone a.test. 2", "small.test.zone small.test. 2")
	f.write("a.test.zone", text(3, 4-more))
	f.changed("a.test.zone a.test. kept shrink-limit")
	f.changed()
	if c := f.dir.Counts(); c.Zones != 2 || c.Broken != 1 || c.Shrunk != 1 || c.Records != 10+more || c.Loads != 4 || c.Failures != 1 {
		t.Errorf("counts after a refused version = %+v, want 2 zones, of which one is broken by the shrink limit", c)
	}
	st := f.dir.States()[0]
	if !st.Shrunk || st.Broken.IsZero() || st.Serial != 2 || st.Records != 10 || st.Findings != 1 ||
		st.First.Message != "the new version would remove 6 of 10 records (more than 50 percent)" || !strings.Contains(st.First.Remedy, "geodns zone reload a.test. --force") ||
		!strings.Contains(st.First.Remedy, "revert the commit") {
		t.Errorf("state of the refused file = %+v, want the loss of 6 of 10 records, and a revert or zone reload a.test. --force as the remedy", st)
	}
	// The file is still compared with the served version.
	f.write("a.test.zone", text(4, 4-more))
	f.changed("a.test.zone a.test. kept shrink-limit")
	f.expect(ScanOptions{Names: []string{"small.test.zone"}, Force: true})
	f.expect(ScanOptions{Force: true}, "a.test.zone a.test. 4")
	f.expect(ScanOptions{Force: true})
	if c := f.dir.Counts(); c.Broken != 0 || c.Shrunk != 0 || c.Records != 4+more {
		t.Errorf("counts after the smaller version was accepted = %+v, want no broken file and %d records", c, 4+more)
	}

	f.write("a.test.zone", text(5, 20-more))
	f.changed("a.test.zone a.test. 5")
	f.dir.ShrinkLimit = 80
	f.write("a.test.zone", text(6, 4-more))
	f.changed("a.test.zone a.test. 6")
	f.dir.ShrinkLimit = 0
	f.write("a.test.zone", text(7, 100))
	f.changed("a.test.zone a.test. 7")
	f.write("a.test.zone", text(8, 0))
	f.changed("a.test.zone a.test. 8")
}

// A refused file is accepted once it grows again.
func TestShrinkMended(t *testing.T) {
	f := newFolder(t)
	f.write("a.test.zone", text(1, 20))
	f.changed("a.test.zone a.test. 1")
	f.write("a.test.zone", text(2, 0))
	f.expect(ScanOptions{All: true}, "a.test.zone a.test. kept shrink-limit")
	f.expect(ScanOptions{All: true}, "a.test.zone a.test. kept shrink-limit")
	f.write("a.test.zone", text(3, 18))
	f.changed("a.test.zone a.test. 3")
}

func TestStates(t *testing.T) {
	f := newFolder(t)
	before := time.Now()
	f.write("a.test.zone", text(1, 1))
	f.write("b.test.zone", "$TTL 300\nnonsense\n")
	f.write("c.zone", "$ORIGIN a.test.\n"+text(1, 1))
	f.scan(ScanOptions{})
	list := f.dir.States()
	if len(list) != 3 {
		t.Fatalf("States() has %d entries, want 3: %+v", len(list), list)
	}
	a, b, c := list[0], list[1], list[2]
	if a.Zone != "a.test." || a.File != f.path("a.test.zone") || a.Serial != 1 || a.Records != 4 || a.Loaded.Before(before) || !a.Broken.IsZero() || a.Findings != 0 {
		t.Errorf("state of the valid file = %+v, want serial 1 of a.test. with 4 records", a)
	}
	if b.Zone != "b.test." || !b.Loaded.IsZero() || b.Broken.Before(before) || b.Findings == 0 || b.First.Message == "" {
		t.Errorf("state of the invalid file = %+v, want b.test. broken and never loaded", b)
	}
	if c.Zone != "" || c.Broken.IsZero() || c.First.Rule != "zone-twice" {
		t.Errorf("state of the duplicate = %+v, want zone-twice and no zone", c)
	}
	f.write("a.test.zone", "$TTL 300\nnonsense\n")
	f.scan(ScanOptions{})
	first := f.dir.States()[0]
	f.write("a.test.zone", "$TTL 300\n\nother nonsense\n")
	f.scan(ScanOptions{})
	second := f.dir.States()[0]
	if first.Serial != 1 || !first.Loaded.Equal(a.Loaded) || first.Broken.IsZero() || !second.Broken.Equal(first.Broken) || second.First == first.First {
		t.Errorf("states after two invalid edits = %+v and %+v, want serial 1 kept, broken since the first edit, with the newest finding", first, second)
	}
	f.remove("b.test.zone")
	f.remove("c.zone")
	f.scan(ScanOptions{})
	if list := f.dir.States(); len(list) != 1 {
		t.Errorf("States() = %+v, want one file", list)
	}
	if c := f.dir.Counts(); c.Zones != 1 || c.Broken != 1 || c.Records != 4 {
		t.Errorf("Counts() = %+v, want one zone of 4 records, with a broken file", c)
	}
}

// Read the states during scans, so that the race detector can check them.
func TestStatesWhileScanning(t *testing.T) {
	f := newFolder(t)
	done := make(chan struct{})
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
					if c := f.dir.Counts(); c.Zones > len(f.dir.States())+1 {
						t.Errorf("Counts() = %+v during a scan, which is more zones than States() lists", c)
					}
				}
			}
		})
	}
	for i := range 20 {
		f.write("a.test.zone", text(i+1, 1))
		f.changed("a.test.zone a.test. " + itoa(i+1))
	}
	close(done)
	wg.Wait()
}

// If most files vanish at once, the directory is probably unmounted or in the middle of a checkout.
// The zones are kept until the files return or removal is forced.
func TestZonesMissing(t *testing.T) {
	f := newFolder(t)
	for _, name := range []string{"a", "b", "c"} {
		f.dir.Expect(name+".test.zone", wire.Domain("\x01"+name+"\x04test\x00"), 0)
	}
	f.write("a.test.zone", text(1, 1))
	f.changed("a.test.zone a.test. 1", "b.test.zone b.test. kept shrink-limit", "c.test.zone c.test. kept shrink-limit")
	f.changed()
	f.write("other.zone", "$ORIGIN b.test.\n"+text(1, 1))
	f.write("c.test.zone", text(1, 1))
	f.changed("c.test.zone c.test. 1", "other.zone b.test. 1")
	f.remove("a.test.zone")
	f.changed("a.test.zone a.test. gone")
	f.remove("c.test.zone")
	f.remove("other.zone")
	f.changed("c.test.zone c.test. kept shrink-limit", "other.zone b.test. kept shrink-limit")
	f.changed()
	f.write("c.test.zone", text(1, 1))
	f.changed("c.test.zone c.test. 1")
	f.expect(ScanOptions{Force: true}, "other.zone b.test. gone")
}

func TestEmptiedInclude(t *testing.T) {
	f := newFolder(t)
	f.write("a.test.zone", text(1, 20)+"$INCLUDE map.inc\n")
	for level, want := range map[riskychange.Level]string{riskychange.Warn: "removes 10 of 10", riskychange.Strict: "would remove 10 of 10"} {
		f.dir.RiskyChanges = level
		var results []Result
		for _, included := range []string{"$GENERATE 1-10 office$ 60 A 192.0.2.$\n", ""} {
			f.write("map.inc", included)
			var err error
			if results, err = f.dir.Scan(ScanOptions{All: true}); err != nil {
				t.Fatal(err)
			}
		}
		r := &results[0]
		if len(r.Findings) != 1 || !strings.Contains(r.Findings[0].Message, want) || r.Kept != (level == riskychange.Strict) {
			t.Errorf("at level %d: got %v (kept: %t), want a finding with %q", level, r.Findings, r.Kept, want)
		}
	}
}

func TestSmallIncludeMayBeEmptied(t *testing.T) {
	f := newFolder(t)
	f.dir.RiskyChanges = riskychange.Strict
	f.write("a.test.zone", text(1, 20)+"$INCLUDE acme.inc\n")
	for _, included := range []string{"_acme-challenge 60 TXT token\n", ""} {
		f.write("acme.inc", included)
		f.expect(ScanOptions{All: true}, "a.test.zone a.test. 1")
	}
}

func TestRaisedLimitAcceptsShrunkFile(t *testing.T) {
	f := newFolder(t)
	f.write("a.test.zone", text(1, 20))
	f.changed("a.test.zone a.test. 1")
	f.write("a.test.zone", text(2, 5))
	f.changed("a.test.zone a.test. kept shrink-limit")
	f.dir.files["a.test.zone"].stamps[0].young = false // otherwise a refused file is read again anyway
	f.dir.ShrinkLimit = 90
	f.changed("a.test.zone a.test. 2")
}
