package publish

import (
	"net/netip"
	"testing"

	"geodns/internal/steer/world"
)

func FuzzAudience(f *testing.F) {
	list := func(networks ...string) []byte {
		a := &world.Access{Private: true}
		for _, n := range networks {
			a.Networks = append(a.Networks, netip.MustParsePrefix(n))
		}
		return audience{list: a}.encode()
	}
	f.Add(list("10.0.0.0/8", "fd00::/16"), list("10.1.0.0/16", "fd00::/8", "192.0.2.0/24"))
	f.Add(list(), []byte(nil))
	f.Add([]byte{1, 5, 10}, list("0.0.0.0/0"))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		a, b := decodeAudience(first), decodeAudience(second)
		if len(first) > 0 && a.list.IsPublic() {
			t.Fatalf("the record %x admits everyone, want a private zone", first)
		}
		if again := decodeAudience(a.encode()); !again.list.Equal(a.list) || again.pinned != a.pinned {
			t.Fatalf("%x reads %v after encoding it again, want %v", first, again.list, a.list)
		}
		both := a.list.Within(b.list)
		for _, source := range []*world.Access{a.list, b.list} {
			for i := 0; source != nil && i < len(source.Networks); i++ {
				client := source.Networks[i].Addr()
				if got, want := both.Admits(client), a.list.Admits(client) && b.list.Admits(client); got != want {
					t.Fatalf("%v within %v admits %v: %t, want %t", a.list, b.list, client, got, want)
				}
			}
		}
	})
}
