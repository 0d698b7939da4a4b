package publish

import (
	"net/netip"
	"strings"
	"testing"

	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

func FuzzAudience(f *testing.F) {
	list := func(networks ...string) []byte {
		a := &snapshot.Access{Private: true}
		for _, n := range networks {
			a.Networks = append(a.Networks, netip.MustParsePrefix(n))
		}
		return queryACL{list: a}.encode()
	}
	f.Add(list("10.0.0.0/8", "fd00::/16"), list("10.1.0.0/16", "fd00::/8", "192.0.2.0/24"))
	f.Add(list(), []byte(nil))
	f.Add([]byte{1, 5, 10}, list("0.0.0.0/0"))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		a, b := decodeQueryACL(first), decodeQueryACL(second)
		if len(first) > 0 && a.list.IsPublic() {
			t.Fatalf("the record %x admits everyone, want a private zone", first)
		}
		if again := decodeQueryACL(a.encode()); !again.list.Equal(a.list) || again.pinned != a.pinned {
			t.Fatalf("%x reads %v after encoding it again, want %v", first, again.list, a.list)
		}
		both := a.list.Within(b.list)
		for _, source := range []*snapshot.Access{a.list, b.list} {
			for i := 0; source != nil && i < len(source.Networks); i++ {
				client := source.Networks[i].Addr()
				if got, want := both.Admits(client), a.list.Admits(client) && b.list.Admits(client); got != want {
					t.Fatalf("%v within %v admits %v: %t, want %t", a.list, b.list, client, got, want)
				}
			}
		}
	})
}

// numberedNetworks returns a list of IPv6 networks, or everyone for a count of 0.
func numberedNetworks(count int) *snapshot.Access {
	if count == 0 {
		return nil
	}
	list := &snapshot.Access{Private: true}
	for i := range count {
		address := netip.AddrFrom16([16]byte{0xfd, byte(i >> 16), byte(i >> 8), byte(i)})
		list.Networks = append(list.Networks, netip.PrefixFrom(address, 48))
	}
	return list
}

func mustApply(t *testing.T, z *zone.Zone, c *zone.Changeset) *zone.Zone {
	t.Helper()
	next, err := z.Apply(c)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func expectCarried(t *testing.T, z *zone.Zone, count int) {
	t.Helper()
	if got := CarriedList(z); !got.Equal(numberedNetworks(count)) {
		t.Fatalf("the zone carries another list, of %d octets, want the first %d networks", len(readQueryACL(z)), count)
	}
}

func TestRepeatedPeersAreCarried(t *testing.T) {
	for size := 1; size < 255; size++ {
		list := numberedNetworks(2)
		list.Repeated = []string{strings.Repeat("k", size)}
		if got := decodeList(encodeList(list)); !got.Equal(list) {
			t.Fatalf("a name of %d octets is decoded as %+v, want %+v", size, got, list)
		}
		var n netip.Prefix
		if n.UnmarshalBinary(append([]byte(list.Repeated[0]), peerMark)) == nil && n.IsValid() {
			t.Fatalf("a name of %d octets also reads as the network %v, want none", size, n)
		}
	}
}

func TestListsOfAnyLengthAreCarried(t *testing.T) {
	const mostInConfiguration = (1 << 20) / len("1::,")
	public := zoneOf(t, "a.example.", "")
	z := public
	for _, count := range []int{1, 3000, 3001, mostInConfiguration, 6001, 3000, 7000, 0} {
		z = mustApply(t, z, setQueryACL(z, queryACL{list: numberedNetworks(count)}))
		expectCarried(t, z, count)
	}
	if left := zone.Diff(public, z); !left.Empty() {
		t.Errorf("%d records are left in the opened zone, want none", len(left.Add))
	}
}

func TestRollbackRestoresTheEndOfALongList(t *testing.T) {
	z := zoneOf(t, "a.example.", "")
	narrow := mustApply(t, z, setQueryACL(z, queryACL{list: numberedNetworks(3001)}))
	wide := mustApply(t, narrow, setQueryACL(narrow, queryACL{list: numberedNetworks(6001)}))
	expectCarried(t, mustApply(t, wide, restoreQueryACL(wide, zone.Diff(wide, narrow))), 3001)
}
