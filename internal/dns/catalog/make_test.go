package catalog

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// list returns a Member for each name.
func list(t testing.TB, names ...string) (out []Member) {
	t.Helper()
	for _, n := range names {
		out = append(out, Member{Name: name(t, n)})
	}
	return out
}

// dump returns a zone's records as sorted text, without the SOA.
func dump(z *zone.Zone) string {
	var lines []string
	z.Each(func(owner []byte, s *zone.RRset) bool {
		for data := range wire.Records(s.Records) {
			if s.Type != wire.TypeSOA {
				lines = append(lines, string(zonefile.AppendRR(nil, &wire.RR{Owner: owner, Type: s.Type, TTL: s.TTL, Data: data})))
			}
		}
		return true
	})
	slices.Sort(lines)
	return strings.ReplaceAll(strings.Join(lines, "\n"), "\t", " ")
}

func TestMakeNew(t *testing.T) {
	members := list(t, "domain.example.", "B.example.", "domain.EXAMPLE.", "catalog.invalid.")
	members[1].Groups = []string{"b", "a", "b", strings.Repeat("x", 300)}
	members[1].Coo = name(t, "New.Invalid.")
	z, c, err := Make(nil, name(t, "Catalog.Invalid."), 2026, members)
	if err != nil {
		t.Fatal(err)
	}
	if c != nil || z.Serial() != 2026 {
		t.Errorf("Make of a new catalog gives changes %v and serial %d, want none and 2026", c, z.Serial())
	}
	sum := sha1.Sum([]byte("\x01b\x07example\x00"))
	b := hex.EncodeToString(sum[:])
	// This is the label for domain.example in the BIND manual.
	want := []string{
		"5960775ba382e7a4e09263fc06e7c00569b6a05c.zones.catalog.invalid. 0 IN PTR domain.example.",
		b + ".zones.catalog.invalid. 0 IN PTR b.example.",
		"catalog.invalid. 0 IN NS invalid.",
		"coo." + b + ".zones.catalog.invalid. 0 IN PTR new.invalid.",
		"group." + b + `.zones.catalog.invalid. 0 IN TXT "` + strings.Repeat("x", 255) + `" "` + strings.Repeat("x", 45) + `"`,
		"group." + b + `.zones.catalog.invalid. 0 IN TXT "a"`,
		"group." + b + `.zones.catalog.invalid. 0 IN TXT "b"`,
		`version.catalog.invalid. 0 IN TXT "2"`,
	}
	slices.Sort(want)
	if diff := cmp.Diff(strings.Join(want, "\n"), dump(z)); diff != "" {
		t.Errorf("the new catalog differs (-want +got):\n%s", diff)
	}
	if z, _, err := Make(nil, name(t, origin), 0, nil); err != nil || z.Serial() != 1 {
		t.Errorf("Make without a serial gives %v and serial %d, want serial 1", err, z.Serial())
	}
}

func TestMakeRefuses(t *testing.T) {
	a := name(t, "a.")
	other := load(t, strings.ReplaceAll(basics, "@", "other.catalog.invalid."))
	tests := []struct {
		name    string
		old     *zone.Zone
		apex    wire.Domain
		members []Member
		want    string
	}{
		{"apex", nil, "\x01a", nil, "invalid catalog name"},
		{"no apex", nil, "", nil, "invalid catalog name"},
		{"long apex", nil, name(t, strings.Repeat("aaaaaaaaa.", 21)), nil, "the limit is 202"},
		{"another zone", other, name(t, origin), nil, "the previous version belongs to zone other.catalog.invalid."},
		{"no name", nil, a, []Member{{}}, "not a valid name"},
		{"bad name", nil, a, []Member{{Name: wire.Domain("\x40a")}}, "not a valid name"},
		{"bad coo", nil, a, []Member{{Name: a, Coo: wire.Domain("\x01")}}, "not a valid name"},
		{"long label", nil, a, []Member{{Name: name(t, "b."), ID: strings.Repeat("l", 64)}}, "exceeds 63 bytes"},
		{"long label and apex", nil, name(t, strings.Repeat("aaaaaaaaa.", 20)), []Member{{Name: name(t, "b."), ID: strings.Repeat("l", 63)}}, "too long"},
		{"a label twice", nil, a, []Member{{Name: name(t, "b."), ID: "x"}, {Name: name(t, "c."), ID: "X"}}, `b. and c. have the same label "x"`},
		{"too many groups", nil, a, []Member{{Name: name(t, "b."), Groups: manyGroups()}}, "exceeds the maximum message size"},
	}
	for _, tt := range tests {
		if _, _, err := Make(tt.old, tt.apex, 1, tt.members); err == nil || !strings.Contains(err.Error(), tt.want) || !strings.HasPrefix(err.Error(), "catalog ") {
			t.Errorf("%s: %v; want ..%s..", tt.name, err, tt.want)
		}
	}
}

func manyGroups() (list []string) {
	for i := range 300 {
		list = append(list, strconv.Itoa(i)+strings.Repeat("g", 250))
	}
	return list
}

func TestSerial(t *testing.T) {
	tests := []struct{ old, hint, want uint32 }{
		{5, 0, 6},
		{5, 5, 6},
		{5, 4, 6},
		{5, 2026, 2026},
		{1<<32 - 1, 0, 1}, // skips 0, which some servers treat as unset
		{1<<32 - 1, 3, 3},
		{1<<32 - 2, 0, 1<<32 - 1}, // 0 means no hint, even though it is the newer serial
		{1, 1<<31 + 1, 2},         // RFC 1982 3.2: neither is greater
		{1, 1 << 31, 1 << 31},
	}
	for _, tt := range tests {
		old, _, err := Make(nil, name(t, origin), tt.old, nil)
		if err != nil {
			t.Fatal(err)
		}
		z, c, err := Make(old, name(t, origin), tt.hint, list(t, "a."))
		if err != nil || z.Serial() != tt.want {
			t.Errorf("%d and %d: %d, %v; want %d", tt.old, tt.hint, z.Serial(), err, tt.want)
		}
		if again, err := old.Apply(c); err != nil || dump(again) != dump(z) || again.Serial() != z.Serial() {
			t.Errorf("the changes do not lead to the zone: %v", err)
		}
		// Without changes, Make returns the same zone regardless of the serial hint.
		if same, c, err := Make(z, name(t, origin), tt.want+9, list(t, "A.")); err != nil || same != z || !c.Empty() {
			t.Errorf("Make with the same members = %v, %v; want the same zone and no changes", c, err)
		}
	}
}

// Make preserves records in the previous version that it did not create.
func TestMakeKeeps(t *testing.T) {
	const (
		front = "other.catalog.invalid. 0 IN TXT \"x\"\n"
		rest  = "version.catalog.invalid. 0 IN TXT \"2\""
	)
	tests := []struct {
		name, old string
		members   []Member
		want      string
	}{
		{
			"labels of others, and custom properties", "version TXT 2\nzones TXT z\nuu.zones PTR A.\nx.ext.uu.zones TXT e\nuu.zones TXT y\n",
			list(t, "a."),
			"uu.zones.catalog.invalid. 0 IN PTR A.\nuu.zones.catalog.invalid. 0 IN TXT \"y\"\n%vx.ext.uu.zones.catalog.invalid. 0 IN TXT \"e\"\nzones.catalog.invalid. 0 IN TXT \"z\"",
		},
		{
			"all that is below a member that goes", "version TXT 2\nuu.zones PTR a.\nx.ext.uu.zones TXT e\ngroup.uu.zones TXT g\ncoo.uu.zones PTR n.\nuu.zones TXT y\nstray.vv.zones TXT s\n",
			nil, "%v",
		},
		{
			"a broken one is mended", "version TXT 1\nversion TXT 3\nu2.zones PTR a.\nu1.zones PTR a.\nu3.zones PTR b.\nu3.zones PTR a.\n",
			[]Member{{Name: wire.Domain("\x01a\x00")}},
			"u1.zones.catalog.invalid. 0 IN PTR a.\n%v",
		},
		{
			"a label that goes to another", "version TXT 2\nuu.zones PTR a.\nx.ext.uu.zones TXT e\nvv.zones PTR b.\n",
			[]Member{{Name: wire.Domain("\x01b\x00"), ID: "UU"}},
			"uu.zones.catalog.invalid. 0 IN PTR b.\n%v",
		},
		{
			"groups and coo", "version TXT 2\nuu.zones PTR a.\ngroup.uu.zones 5 TXT g\ngroup.uu.zones 5 TXT h\ncoo.uu.zones PTR n.\n",
			[]Member{{Name: wire.Domain("\x01a\x00"), Groups: []string{"i", "h"}, Coo: wire.Domain("\x01m\x00")}},
			"coo.uu.zones.catalog.invalid. 0 IN PTR m.\ngroup.uu.zones.catalog.invalid. 5 IN TXT \"h\"\ngroup.uu.zones.catalog.invalid. 5 IN TXT \"i\"\nuu.zones.catalog.invalid. 0 IN PTR a.\n%v",
		},
	}
	for _, tt := range tests {
		old := load(t, basics+"other TXT x\n"+tt.old)
		z, c, err := Make(old, name(t, origin), 0, tt.members)
		if err != nil {
			t.Errorf("%s: Make: %v", tt.name, err)
			continue
		}
		want := strings.Split(strings.Replace("catalog.invalid. 0 IN NS invalid.\n"+front+tt.want, "%v", rest+"\n", 1), "\n")
		want = slices.DeleteFunc(want, func(s string) bool { return s == "" })
		slices.Sort(want)
		if diff := cmp.Diff(strings.Join(want, "\n"), dump(z)); diff != "" {
			t.Errorf("%s: the catalog differs (-want +got):\n%s", tt.name, diff)
		}
		if c.Empty() != (z == old) {
			t.Errorf("%s: Make gives the changes %v, want a new zone exactly if there are any", tt.name, c)
		}
	}
}

// poorLabel generates one-octet labels to force collisions.
func poorLabel(name []byte, attempt int) string {
	sum := sha1.Sum(append(bytes.Clone(name), byte(attempt), byte(attempt>>8)))
	return string('a' + sum[0]%26)
}

// Across a series of member lists, each catalog matches its input, the changes are accurate, and
// labels are stable.
func TestMakeModel(t *testing.T) {
	someName := rapid.SampledFrom([]string{".", "a.", "A.", "b.", "a.b.", "c.", "d.", "e.", "f.", "g.", "catalog.invalid.", `\000.`, "*.a."})
	someGroups := rapid.SliceOfN(rapid.SampledFrom([]string{"g", "h", "", "G"}), 0, 2)
	rapid.Check(t, func(r *rapid.T) {
		// When a label is reused for another zone, identical records may be deleted and added
		// again.
		label, exact := hashLabel, true
		if rapid.Bool().Draw(r, "poor") {
			label, exact = poorLabel, false
		}
		apex := name(t, origin)
		var old *zone.Zone
		labels := map[wire.Domain]string{}
		for range rapid.IntRange(1, 5).Draw(r, "steps") {
			want := map[wire.Domain]Member{}
			var members []Member
			for range rapid.IntRange(0, 8).Draw(r, "members") {
				m := Member{Name: name(t, someName.Draw(r, "name")), Groups: someGroups.Draw(r, "groups")}
				if rapid.Bool().Draw(r, "coo") {
					m.Coo = name(t, someName.Draw(r, "new"))
				}
				members = append(members, m)
				key := wire.Domain(wire.AppendLower(nil, []byte(m.Name)))
				if _, twice := want[key]; !twice && key != apex {
					want[key] = m
				}
			}
			z, c, err := makeBy(label, old, []byte(apex), 0, members)
			if err != nil {
				r.Fatal(err)
			}
			checkMade(r, z, want, labels)
			if old != nil {
				checkChanges(r, old, z, c, exact)
			}
			old = z
		}
	})
}

// checkMade compares a catalog with its input. labels holds the previous version's labels and is
// updated in place.
func checkMade(r *rapid.T, z *zone.Zone, want map[wire.Domain]Member, labels map[wire.Domain]string) {
	got, problems := Members(z)
	if got == nil || len(problems) > 0 || len(got.Members) != len(want) {
		r.Fatalf("%v, %v; want %d members", show(got), problems, len(want))
	}
	next := map[wire.Domain]string{}
	for _, m := range got.Members {
		w, ok := want[m.Name]
		groups := slices.Clone(w.Groups)
		slices.Sort(groups)
		if !ok || !slices.Equal(slices.Compact(groups), m.Groups) || !bytes.Equal(wire.AppendLower(nil, []byte(w.Coo)), []byte(m.Coo)) {
			r.Fatalf("%s; want %+v", showMember(&m), w)
		}
		if id, had := labels[m.Name]; had && id != m.ID {
			r.Fatalf("%s had the label %s", showMember(&m), id)
		}
		next[m.Name] = m.ID
	}
	clear(labels)
	maps.Copy(labels, next)
}

func checkChanges(r *rapid.T, old, z *zone.Zone, c *zone.Changeset, exact bool) {
	diff := zone.Diff(old, z)
	if exact && (len(diff.Del) != len(c.Del) || len(diff.Add) != len(c.Add)) || diff.Empty() != c.Empty() {
		r.Fatalf("%d go and %d come; the difference is %d and %d", len(c.Del), len(c.Add), len(diff.Del), len(diff.Add))
	}
	if c.Empty() {
		return
	}
	if z.Serial() != old.Serial()+1 {
		r.Fatalf("from serial %d to %d", old.Serial(), z.Serial())
	}
	if again, err := old.Apply(c); err != nil || dump(again) != dump(z) {
		r.Fatalf("the changes do not lead there: %v", err)
	}
}

// The same zones produce the same catalog regardless of input order.
func TestMakeOrder(t *testing.T) {
	var members []Member
	for i := range 12 {
		members = append(members, Member{Name: name(t, fmt.Sprintf("z%d.example.", i))})
	}
	first, _, err := makeBy(poorLabel, nil, []byte(name(t, origin)), 1, members)
	if err != nil {
		t.Fatal(err)
	}
	random := suite.Rand(t, 1)
	for range 20 {
		random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		z, _, err := makeBy(poorLabel, nil, []byte(name(t, origin)), 1, members)
		if err != nil || dump(z) != dump(first) {
			t.Fatalf("Make with shuffled members: error %v, zone\n%s\nwant\n%s", err, dump(z), dump(first))
		}
	}
}

func many(n int) []Member {
	members := make([]Member, n)
	for i := range members {
		label := "zone" + strconv.Itoa(i)
		members[i].Name = wire.Domain(append([]byte{byte(len(label))}, label+"\x07example\x00"...))
	}
	return members
}

const manyZones = 100_000

func BenchmarkMake(b *testing.B) {
	apex := wire.Domain("\x07catalog\x07invalid\x00")
	all := many(manyZones)
	full, _, err := Make(nil, apex, 1, all)
	if err != nil {
		b.Fatal(err)
	}
	empty, _, err := Make(nil, apex, 1, nil)
	if err != nil {
		b.Fatal(err)
	}
	for _, bm := range []struct {
		name    string
		old     *zone.Zone
		members []Member
	}{{"new", nil, all}, {"one", full, all[1:]}, {"same", full, all}, {"all", empty, all}} {
		b.Run(bm.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := Make(bm.old, apex, 0, bm.members); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("read", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if c, _ := Members(full); c == nil || len(c.Members) != manyZones {
				b.Fatal("Members did not return all zones")
			}
		}
	})
	b.Run("compare", func(b *testing.B) {
		c, _ := Members(full)
		b.ReportAllocs()
		for b.Loop() {
			if d := Compare(c, c); !d.Empty() {
				b.Fatal("Compare finds changes between a catalog and itself")
			}
		}
	})
}
