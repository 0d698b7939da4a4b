package steer

import (
	"slices"
	"testing"

	"geodns/tests/harness/suite"
)

// The fast path for answers=2 picks the same records as the full chain.
func TestDrawPairEqualsDraw(t *testing.T) {
	random := suite.Rand(t, 2)
	for range 20_000 {
		sites := make(recordSites, 3+random.IntN(10))
		var list []uint16
		for i := range sites {
			sites[i] = SiteID(random.IntN(3))
			if random.IntN(5) > 0 {
				list = append(list, uint16(i))
			}
		}
		if len(list) < 3 || !sitesToSpan(sites, 2).several(list) {
			continue
		}
		draw := random.Uint64()
		want := slices.Clone(list)
		sites.draw(want, 0, 2, draw)
		if first, second := sites.drawPair(list, draw); first != want[0] || second != want[1] {
			t.Fatalf("records %v at the sites %v, draw %d: got %d and %d, want %v", list, sites, draw, first, second, want[:2])
		}
	}
}

// The fast path for two sticky records orders them as the full chain does, also if their scores tie.
func TestStickyOfTwoEqualsSticky(t *testing.T) {
	random := suite.Rand(t, 4)
	chooser := NewChooser()
	for range 2000 {
		fam := &family{keys: []uint64{random.Uint64N(4), random.Uint64N(4), random.Uint64N(4)}}
		in := &Inputs{Client: Client{V4: true, Lo: uint64(random.Uint32())}}
		pair := []uint16{uint16(random.IntN(2)), 2}
		want := slices.Clone(pair)
		chooser.sticky(in, fam, want, 2)
		if got := pair[fam.stickyOfTwo(&in.Client, pair)]; got != want[0] {
			t.Fatalf("records %v with the keys %v, client %v: got %d first, want %d", pair, fam.keys, in.Client, got, want[0])
		}
	}
}
