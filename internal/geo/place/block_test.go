package place

import (
	"net/netip"
	"testing"

	"geodns/tests/harness/suite"
)

// Each block gets the place with the most addresses, at both ends of the IPv4 and IPv6 address
// space.
func TestBlocksByCounting(t *testing.T) {
	r := suite.Rand(t, 2)
	const size = 4 * 256
	for round := range 400 {
		four, base := round&1 == 0, uint64(0)
		if round&2 != 0 {
			base -= size
		}
		key := func(i int) Key {
			if four {
				return Key{Lo: uint64(uint32(base) + uint32(i))}
			}
			return Key{Hi: base + uint64(i)}
		}
		b, places, now := NewBuilder(), make([]uint32, size), uint32(0)
		for i := range places {
			if r.IntN(150) == 0 || i%128 == 0 && r.IntN(3) == 0 {
				if now = r.Uint32N(4); four {
					b.AddIPv4(uint32(key(i).Lo), now)
				} else {
					b.AddIPv6(key(i), now)
				}
			}
			places[i] = now
		}
		table := NewBlockBuilder().Merge([]*Table{b.Table()}, nil)
		checkShape(t, table.all)
		for i := range size / 128 {
			a := key(i*128 + r.IntN(128)).Addr(four)
			got, scope := table.Find(a)
			if want := commonest(places[i/2*256:][:256]); got != want || scope > BlockBits6 || four && scope > BlockBits4 {
				t.Fatalf("round %d: %v is at %d with scope %d, want %d", round, a, got, scope, want)
			}
		}
	}
}

func commonest(places []uint32) (best uint32) {
	var count [4]int
	for _, p := range places {
		count[p]++
	}
	count[0] = 0
	for _, p := range places {
		if count[p] > count[best] {
			best = p
		}
	}
	return best
}

// In and around the embedded ranges, all addresses within a scope return the same class and scope.
func TestEmbeddedScopes(t *testing.T) {
	r := suite.Rand(t, 4)
	table := NewBlockBuilder().Merge([]*Table{largeTable(2000, 20)}, nil)
	v := table.View(fourClasses(table))
	for _, text := range []string{"2002::/15", "2000::/13", "2001::/31", "64:ff9b::/95", "64:ff9b::/63"} {
		for range 2000 {
			a := within(r, netip.MustParsePrefix(text))
			class, scope := v.Find(a)
			if want, _ := v.Find(Unwrap(a)); class != want {
				t.Fatalf("%v has class %d, but its embedded address %v has %d; want the same", a, class, Unwrap(a), want)
			}
			other := within(r, netip.PrefixFrom(a, scope).Masked())
			if c, s := v.Find(other); c != class || s != scope {
				t.Fatalf("%v has class %d and scope %d, but %v in that scope has %d and %d; want the same", a, class, scope, other, c, s)
			}
		}
	}
	if n := testing.AllocsPerRun(10, func() { v.Find6(sixToFour, 0) }); n != 0 {
		t.Errorf("Find6 made %v allocations, want 0", n)
	}
	if _, scope := table.View(make([]uint32, table.Len())).Find6(teredo, 0); scope != 0 {
		t.Errorf("a view with one class has scope %d, want 0", scope)
	}
}
