package zone

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// EachChanged finds exactly the changed names through growth and compaction, and reads only what a change has touched.
func TestEachChanged(t *testing.T) {
	const apex = "\x07example\x00"
	b, r := NewBuilder(), suite.Rand(t, 2)
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeSOA, Data: make([]byte, 22)})
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeNS, Data: []byte(apex)})
	z, _ := b.Finish()
	have, read := map[[2]int]bool{}, 0
	const steps = 400
	for range steps {
		var c Changeset
		for _, n := range r.Perm(4000)[:1+r.IntN(30)] {
			k := [2]int{n, r.IntN(2)}
			rr := wire.RR{Owner: fmt.Appendf(nil, "\x04%04d%s", n, apex), Type: wire.TypeA, Data: []byte{10, 0, 0, byte(k[1])}}
			if have[k] = !have[k]; have[k] {
				c.Add = append(c.Add, rr)
			} else {
				c.Del = append(c.Del, rr)
			}
		}
		next, err := z.Apply(&c)
		if err != nil {
			t.Fatal(err)
		}
		got, want := map[string]bool{apex: true}, map[string]bool{apex: true} // the apex counts its children
		EachChanged(z, next, func(rel []byte) { got[string(rel)+apex] = true })
		for _, rr := range append(c.Add, c.Del...) {
			want[string(rr.Owner)] = true
		}
		if !maps.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		next.eachUnshared(z, func(_, _ Node) { read++ })
		z = next
	}
	if read > steps*z.Names()/10 {
		t.Errorf("%d changes read %d nodes of a zone with %d", steps, read, z.Names())
	}
}

// Two versions that were each read from a file share no memory. One name may go while another comes.
func TestEachChangedBetweenFiles(t *testing.T) {
	file := func(addresses map[string]int) *Zone {
		list := basics(name("example"))
		for host, n := range addresses {
			list = append(list, rr(name(host, "example"), wire.TypeA, 60, address(n)))
		}
		return compile(t, NewBuilder(), list)
	}
	old := file(map[string]int{"same": 1, "edited": 2, "removed": 3})
	z := file(map[string]int{"same": 1, "edited": 4, "added": 3})
	var got []string
	EachChanged(old, z, func(rel []byte) { got = append(got, string(rel)) })
	slices.Sort(got)
	if want := []string{"\x05added", "\x06edited", "\x07removed"}; !slices.Equal(got, want) {
		t.Errorf("EachChanged reports %q, want %q", got, want)
	}
}
