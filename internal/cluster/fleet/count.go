package fleet

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
)

// roster is a server's list of targets. It is immutable, and servers with the same targets share it.
type roster struct {
	hash    uint64
	encoded []byte
	ids     []health.TargetID
	index   map[health.TargetID]int
}

func encodeRoster(ids []health.TargetID) (b []byte) {
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return b
}

// intern returns the roster with the given encoding. f.mu is held, as for all of this file but count.
func (f *Fleet) intern(encoded []byte) *roster {
	sum := sha256.Sum256(encoded)
	hash := binary.BigEndian.Uint64(sum[:])
	if r := f.find(hash, &peer{}); r != nil {
		return r
	}
	r := &roster{hash: hash, encoded: encoded, index: make(map[health.TargetID]int, len(encoded)/8)}
	for b := encoded; len(b) >= 8; b = b[8:] {
		id := health.TargetID(binary.BigEndian.Uint64(b))
		r.index[id] = len(r.ids)
		r.ids = append(r.ids, id)
	}
	return r
}

// find returns the roster with a hash, or nil. likely is the peer to look at first.
func (f *Fleet) find(hash uint64, likely *peer) *roster {
	is := func(r *roster) bool { return r != nil && r.hash == hash }
	if is(likely.roster) {
		return likely.roster
	}
	for _, p := range f.peers {
		if is(p.roster) {
			return p.roster
		} else if is(p.offered) {
			return p.offered
		}
	}
	if is(f.roster) {
		return f.roster
	}
	return nil
}

// setRoster moves a peer's verdicts to another roster, or drops them if r is nil.
func (f *Fleet) setRoster(p *peer, r *roster) {
	if r == p.roster {
		return
	}
	var verdicts []health.State
	if r != nil {
		verdicts = make([]health.State, len(r.ids))
		for i, id := range r.ids {
			verdicts[i] = p.verdict(id)
		}
	}
	f.touch(p.roster)
	p.roster, p.verdicts = r, verdicts
}

func (p *peer) verdict(id health.TargetID) health.State {
	if p.roster != nil {
		if i, ok := p.roster.index[id]; ok {
			return p.verdicts[i]
		}
	}
	return health.Unknown
}

// dirtyOf returns the marks of the targets in r that need a recount, and schedules it.
func (f *Fleet) dirtyOf(r *roster) []bool {
	if f.dirty[r] == nil {
		f.dirty[r] = make([]bool, len(r.ids))
	}
	f.countNow.Wake()
	return f.dirty[r]
}

// touch schedules a recount of all targets in r, which may be nil.
func (f *Fleet) touch(r *roster) {
	if r != nil {
		copy(f.dirtyOf(r), slices.Repeat([]bool{true}, len(r.ids)))
	}
}

func (f *Fleet) countLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.countNow:
		}
		began := time.Now()
		f.count()
		due.Sleep(ctx, min(reportGap, 10*time.Since(began))) // in a large fleet, count the reports of many peers at once
	}
}

// count passes the tallies of the marked targets to the Voter.
func (f *Fleet) count() {
	f.counting.Lock()
	defer f.counting.Unlock()
	var ids []health.TargetID
	var tallies []health.Tally
	f.locked(func() {
		for r, marks := range f.dirty {
			var positions []int
			for i, marked := range marks {
				if marked {
					ids = append(ids, r.ids[i])
					positions = append(positions, i)
				}
			}
			tallies = append(tallies, f.tally(r, positions)...)
		}
		clear(f.dirty)
	})
	f.o.Voter.SetTallies(ids, tallies)
}

// tally sums up the peers' verdicts on the targets at some positions of r.
func (f *Fleet) tally(r *roster, positions []int) []health.Tally {
	tallies := make([]health.Tally, len(positions))
	site := make([]health.Count, len(positions)) // the verdicts from the current site so far
	for n, p := range f.peers {
		before := p.Name < f.o.Name
		add := func(i int, verdict health.State) {
			site[i] = site[i].With(verdict)
			if before && verdict != health.Unknown {
				tallies[i].Before++
			}
		}
		if p.roster == r { // the usual case needs no look-up
			for i, at := range positions {
				add(i, p.verdicts[at])
			}
		} else if p.roster != nil {
			for i, at := range positions {
				add(i, p.verdict(r.ids[at]))
			}
		}
		if p.roster != nil && !p.HearsUs {
			for i, at := range positions {
				tallies[i].OneWay = tallies[i].OneWay || p.verdict(r.ids[at]) == health.Down
			}
		}
		// The peers are sorted by site, so a site is complete after its last peer.
		lastOfSite := n+1 == len(f.peers) || f.peers[n+1].Site != p.Site
		if lastOfSite {
			ownSite := p.Site == f.o.Site
			for i := range site {
				tallies[i] = tallies[i].WithSite(site[i], ownSite)
				site[i] = health.Count{}
			}
		}
	}
	return tallies
}
