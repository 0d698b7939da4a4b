package main

// This file turns the areas of all addresses into few segments.

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/geo"
	"geodns/internal/geo/anycast"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/geo/towns"
)

// stretch is a run of blocks in one area.
type stretch struct {
	area
	blocks uint64
}

func appendStretch(list []stretch, s stretch) []stretch {
	if last := len(list) - 1; last >= 0 && list[last].area == s.area {
		list[last].blocks += s.blocks
		return list
	}
	return append(list, s)
}

// reduceFamily returns the areas of all blocks. A block gets the area of its first address.
func (s *sources) reduceFamily(f builtin.Family) ([]stretch, error) {
	var all []stretch
	for block := uint64(0); block < f.Blocks(); {
		found, scope := s.findArea(f.Start(block).Addr(f == builtin.IPv4))
		inPrefix := (f.Blocks() - 1) >> scope // masks the blocks of the prefix
		end := (block | inPrefix) + 1
		all = appendStretch(all, stretch{found, end - block})
		block = end
	}
	if !slices.ContainsFunc(all, func(s stretch) bool { return s.state != "" }) {
		return nil, fmt.Errorf("no /%d has a state; specify DB-IP's City edition, and all files for IPv4 and IPv6", f)
	}
	if f == builtin.IPv4 {
		return dropIslands(all), nil
	}
	return evenOutPools(all), nil
}

// dropIslands moves a lone /24 into the state that surrounds it. Such an island is wrong more often than right,
// unless it lies in another country or belongs to a public resolver.
func dropIslands(all []stretch) (kept []stretch) {
	const leastAround = 3 // blocks on both sides together
	var block uint64
	for i, s := range all {
		if i > 0 && i+1 < len(all) && s.blocks == 1 {
			before := all[i-1]
			after := all[i+1]
			surrounded := before.area == after.area && before.blocks+after.blocks >= leastAround
			inOtherState := before.country == s.country && before.state != ""
			if surrounded && inOtherState && !anycast.Contains(builtin.IPv4.Start(block).Addr(true)) {
				s.area = before.area
			}
		}
		kept = appendStretch(kept, s)
		block += s.blocks
	}
	return kept
}

// evenOutPools applies evenOutStates to each /40. That saves over half of the ranges of IPv6.
func evenOutPools(all []stretch) (kept []stretch) {
	const poolBlocks = 1 << (builtin.IPv6 - 40)
	var pool []stretch
	var block uint64
	for _, s := range all {
		for s.blocks > 0 {
			part := stretch{s.area, min(s.blocks, poolBlocks-block%poolBlocks)}
			if part.blocks == poolBlocks {
				part.blocks = s.blocks - s.blocks%poolBlocks // whole pools need no work
			}
			pool = append(pool, part)
			s.blocks -= part.blocks
			block += part.blocks
			if block%poolBlocks != 0 {
				continue
			}
			if !anycast.Contains(builtin.IPv6.Start(block - 1).Addr(false)) {
				pool = evenOutStates(pool)
			}
			for _, even := range pool {
				kept = appendStretch(kept, even)
			}
			pool = nil
		}
	}
	return kept
}

// evenOutStates gives a pool its commonest state, if the pool lies in one country and keeps changing its state.
func evenOutStates(pool []stretch) []stretch {
	const manyChanges = 4
	if len(pool) < manyChanges {
		return pool
	}
	whole := stretch{area: pool[0].area}
	blocks := map[area]uint64{}
	for _, s := range pool {
		if s.country != whole.country {
			return pool
		}
		whole.blocks += s.blocks
		blocks[s.area] += s.blocks
		if blocks[s.area] > blocks[whole.area] {
			whole.area = s.area
		}
	}
	return []stretch{whole}
}

type areaNumbers map[area]uint16

// numberAreas puts the unknown area first, and then the frequent ones, whose numbers fit into a byte.
func numberAreas(four, six []stretch) ([]builtin.Area, areaNumbers) {
	uses := map[area]int{}
	for _, s := range slices.Concat(four, six) {
		uses[s.area]++
	}
	uses[area{}] = math.MaxInt
	byUses := func(a, b area) int {
		return cmp.Or(cmp.Compare(uses[b], uses[a]), cmp.Compare(a.country+a.state, b.country+b.state))
	}
	var areas []builtin.Area
	numbers := areaNumbers{}
	for i, a := range slices.SortedFunc(maps.Keys(uses), byUses) {
		areas = append(areas, builtin.Area{Country: a.country, State: a.state})
		numbers[a] = uint16(i)
	}
	return areas, numbers
}

func (n areaNumbers) toSegments(list []stretch) []builtin.Segment {
	return lists.Map(list, func(s stretch) builtin.Segment { return builtin.Segment{Blocks: s.blocks, Area: n[s.area]} })
}

// locateStates gives each state whose centre of population is unknown the median position of its places in DB-IP.
func (s *sources) locateStates(areas []builtin.Area) {
	lats := map[area][]float64{}
	lons := map[area][]float64{}
	for _, p := range s.cities.Each() {
		if a := areaOf(p); p.Located && a.state != "" {
			lats[a] = append(lats[a], p.Lat)
			lons[a] = append(lons[a], p.Lon)
		}
	}
	for i := range areas {
		if a := (area{areas[i].Country, areas[i].State}); lats[a] != nil && !hasCentre(a) {
			areas[i].Lat = roundMedian(lats[a])
			areas[i].Lon = roundMedian(lons[a])
		}
	}
}

func hasCentre(a area) bool {
	p := geo.Place{Country: a.country, Subdivision: a.state}
	p.Lat, p.Lon, p.Located = country.Centre(a.country)
	return towns.BasisOf(new(towns.Locate(p))) == towns.FromSubdivision
}

func roundMedian(degrees []float64) float64 {
	slices.Sort(degrees)
	return math.Round(10*degrees[len(degrees)/2]) / 10
}
