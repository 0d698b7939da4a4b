package zone

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"geodns/internal/dns/wire"
)

// plainHosts returns enough names for a zone to be built on.
func plainHosts(apex string, n int) (list []wire.RR) {
	for i := range n {
		label := "h" + strconv.Itoa(i)
		list = append(list, rr(string(byte(len(label)))+label+apex, wire.TypeA, 60, address(i)))
	}
	return list
}

// buildOn builds records on a base, which may be nil. It returns each problem with the number of its record.
func buildOn(b *Builder, base *Zone, records []wire.RR) (z *Zone, problems []string) {
	b.Reset(0)
	b.BuildOn(base)
	for i := range records {
		if p := b.Add(&records[i]); p != nil {
			problems = append(problems, fmt.Sprintf("%d: %+v", i, *p))
		}
	}
	z, last := b.Finish()
	for _, p := range last {
		problems = append(problems, fmt.Sprintf("%+v", *p))
	}
	return z, problems
}

// nodesOf returns the octets of each node, which include its flags and the order of its records.
func nodesOf(z *Zone) map[string]string {
	nodes := map[string]string{}
	z.EachNode(func(n Node) { nodes[string(n.Rel())] = string(n.b[:n.length()]) })
	return nodes
}

// drawEdit returns an edited copy of a file's records. Most edits are near the start, where the unusual names are.
func drawEdit(t *rapid.T, apex string, file []wire.RR) []wire.RR {
	file = slices.Clone(file)
	place := func() int {
		limit := rapid.SampledFrom([]int{40, 40, len(file)}).Draw(t, "limit")
		return rapid.IntRange(0, min(limit, len(file))-1).Draw(t, "place")
	}
	for range rapid.IntRange(0, 4).Draw(t, "edits") {
		i := place()
		switch r := file[i]; rapid.IntRange(0, 9).Draw(t, "edit") {
		case 0, 1:
			file = slices.Insert(file, i, drawOddRR(t, apex))
		case 2, 3:
			file = slices.Delete(file, i, i+1)
		case 4:
			file[i].Data = swapCase(r)
		case 5:
			file[i].TTL++
		case 6:
			j := place()
			file[i], file[j] = file[j], r
		case 7: // the name appears again
			again := drawRR(t, apex)
			again.Owner = r.Owner
			file = slices.Insert(file, place(), again)
		case 8: // too many changes for sharing
			for j := i; j < min(i+len(file)/8, len(file)); j++ {
				file[j].TTL++
			}
		case 9:
			file = slices.Delete(file, i, min(i+len(file)/8, len(file)))
		}
	}
	return file
}

// Whatever version a file is built on, the result is that of building it afresh, and the base stays as it was.
func TestBuildOnEqualsFreshBuild(t *testing.T) {
	b, shared := NewBuilder(), 0
	rapid.Check(t, func(t *rapid.T) {
		m := drawModel(t)
		file := slices.Concat(sorted(m.records()), plainHosts(m.apex, 800))
		base := compile(t, b, file)
		for range 3 {
			edited := drawEdit(t, m.apex, file)
			before := nodesOf(base)
			want, wantProblems := buildOn(b, nil, edited)
			got, problems := buildOn(b, base, edited)
			if !slices.Equal(problems, wantProblems) || (got == nil) != (want == nil) {
				t.Fatalf("got a zone (%t) and the problems %q, want %t and %q", got != nil, problems, want != nil, wantProblems)
			}
			if !maps.Equal(nodesOf(base), before) {
				t.Fatal("the base has changed")
			}
			if got == nil {
				continue
			}
			compareVersions(t, got, want)
			if g, w := diffText(base, got), diffText(base, want); g != w {
				t.Fatalf("the difference from the base is\n%s\nwant\n%s", g, w)
			}
			if got.sharesArena(base) {
				shared++
			}
			// The next base has a record that no file has, as after an update.
			next, err := got.Apply(&Changeset{Add: []wire.RR{drawRR(t, m.apex)}})
			if base, file = next, edited; err != nil {
				base = got
			}
		}
	})
	if shared == 0 {
		t.Error("no version shared memory with its base, so nothing was tested")
	}
}

func compareVersions(t *rapid.T, got, want *Zone) {
	audit(t, got)
	if !maps.Equal(nodesOf(got), nodesOf(want)) {
		t.Fatalf("the zone is\n%s\nbut should be\n%s", dump(got), dump(want))
	}
	summary := func(z *Zone) string {
		var chain []string
		if z.order != nil {
			for _, pos := range slices.Concat(z.order.chunks...) {
				chain = append(chain, string(z.rel(pos)))
			}
		}
		return fmt.Sprintf("%q %v %d %d %t %q %q", z.Apex(), z.Digest(), z.Serial(), z.Size(), z.Signed(), z.NSEC3(), chain)
	}
	if g, w := summary(got), summary(want); g != w {
		t.Fatalf("got the apex, digest, serial, size and chain %s, want %s", g, w)
	}
}

func diffText(old, z *Zone) string {
	c := Diff(old, z)
	return fmt.Sprintf("%v\n%v", sorted(c.Del), sorted(c.Add))
}

// After an edit of one line, neither building the zone nor comparing it with its base handles the other names.
func TestBuildOnWritesOnlyTheEdit(t *testing.T) {
	apex := name("example")
	file := slices.Concat(basics(apex), plainHosts(apex, 50_000))
	b := NewBuilder()
	z := compile(t, b, file)
	z.compact() // as the first change would, because the zone has grown in many small chunks
	first := z.Bytes()
	for i := range 5 {
		file[100+i*1000].TTL++
		next, _ := buildOn(b, z, file)
		if written := len(b.places); written != 1 {
			t.Fatalf("edit %d: the Builder wrote %d nodes, want 1", i, written)
		}
		compared := 0
		for range next.unsharedPositions(z).each {
			compared++
		}
		if compared != 1 {
			t.Fatalf("edit %d: Diff reads %d nodes, want 1", i, compared)
		}
		// Numbering derives two versions from each file, and serves the second.
		_, _ = next.Apply(&Changeset{Add: []wire.RR{rr(apex, wire.TypeTXT, 60, "\x01a")}})
		var err error
		z, err = next.Apply(&Changeset{Add: []wire.RR{rr(apex, wire.TypeTXT, 60, "\x01b")}})
		must(t, err)
		z, err = z.Apply(&Changeset{Del: []wire.RR{rr(apex, wire.TypeTXT, 60, "\x01b")}})
		must(t, err)
	}
	if z.Bytes() > first*5/4 {
		t.Errorf("after five edits, the zone takes %d octets, want about %d as at first", z.Bytes(), first)
	}
}

// A file may come to define another zone than the version that it is built on.
func TestBuildOnOtherZone(t *testing.T) {
	file := func(apex string) []wire.RR { return slices.Concat(basics(apex), plainHosts(apex, 2000)) }
	b := NewBuilder()
	z, problems := buildOn(b, compile(t, b, file(name("old"))), file(name("new")))
	if z == nil || string(z.Apex()) != name("new") {
		t.Errorf("got the zone %v and the problems %q, want the zone new.", z, problems)
	}
}

// A large edit starts a large chunk, which numbering then abandons.
func TestLargeEditsStayCompact(t *testing.T) {
	apex := name("example")
	file := slices.Concat(basics(apex), plainHosts(apex, 20_000))
	b := NewBuilder()
	z := compile(t, b, file)
	z.compact()
	first := z.Bytes()
	for edit := range 50 {
		for i := range 1000 {
			file[100+i].TTL++
		}
		next, _ := buildOn(b, z, file)
		numbering := &Changeset{Add: []wire.RR{rr(apex, wire.TypeTXT, 60, "\x01a")}}
		_, _ = next.Apply(numbering)
		var err error
		z, err = next.Apply(numbering)
		must(t, err)
		if z.Bytes() > first*3/2 {
			t.Fatalf("after edit %d, the zone takes %d octets, want at most half more than the %d at first", edit, z.Bytes(), first)
		}
	}
}

// If updates have added many names that the file lacks, sharing would be given up after all its work.
func TestBuildOnSkipsMuchLargerBase(t *testing.T) {
	apex := name("example")
	b := NewBuilder()
	z := compile(t, b, slices.Concat(basics(apex), plainHosts(apex, 2000)))
	for names, want := range map[int]bool{1800: false, 1950: true, 2100: true} {
		b.Reset(names)
		b.BuildOn(z)
		if got := b.base.Zone != nil; got != want {
			t.Errorf("a file of %d names is built on a zone of %d: got %t, want %t", names, z.Names(), got, want)
		}
	}
}
