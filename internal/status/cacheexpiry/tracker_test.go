package cacheexpiry

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

const head = `@ 60 SOA ns hostmaster 1 3600 600 604800 60
@ 60 NS ns
lon._site 60 TXT "v=site1; net=10.0.1.0/24; at=51.5,0"
nyc._site 60 TXT "v=site1; net=10.0.2.0/24; at=40.7,-74"
web._check 60 TXT "v=check2; type=tcp; port=80"
`

// stage serves zones through a real SnapshotKeeper, and revises their programs as updates do.
type stage struct {
	*testing.T
	keeper       *conditions.SnapshotKeeper
	cacheTracker *Tracker
	rankings     *steer.Rankings
	slots        map[string]uint32 // by target
	states       []health.State
	revised      int
	file         string
}

func (s *stage) Verdicts() *health.Verdicts { return healthtest.Verdicts(s.states, nil) }
func (s *stage) Ask([]uint32)               {}
func (s *stage) Isolated() bool             { return false }

func inSync(string, time.Time) (at time.Time, late netip.AddrPort) { return at, late }

func newStage(t *testing.T) *stage {
	table := place.NewBlockBuilder().Table()
	s := &stage{
		T: t, cacheTracker: New(nil, inSync), slots: map[string]uint32{}, file: filepath.Join(t.TempDir(), "answers"),
		rankings: steer.NewRankings(func() *place.Table { return table }),
	}
	current := snapshot.NewCurrent()
	s.keeper = conditions.New(current, conditions.Options{Health: s})
	s.keeper.EndStartup()
	go s.keeper.Run(t.Context())
	current.Observe(s.cacheTracker.Serve)
	return s
}

func (s *stage) flush() { s.cacheTracker.Flush(s.file, filepath.Dir(s.file)) }

// serve makes a zone have these records, by a change if it is served already.
func (s *stage) serve(origin, text string) {
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader("$ORIGIN "+origin+"\n"+head+text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(f zonefile.Finding) { s.Error(f) })
	z, problems := b.Finish()
	if err != nil || z == nil {
		s.Fatal(err, problems)
	}
	o := steer.Options{Rankings: s.rankings, Dynamic: true, Revisable: true}
	var p *steer.Program
	var slots []uint32
	if old := s.keeper.Snapshot().Zones.Get(z.Apex()); old != nil {
		c := zone.Diff(old.Zone, z)
		if z, err = old.Zone.Apply(c); err != nil {
			s.Fatal(err)
		}
		if p, _ = old.Program().Revise(z, slices.Concat(c.Del, c.Add), o); p != nil {
			s.revised, slots = s.revised+1, old.Steering.Slots
		}
	}
	if p == nil {
		var problems []steer.Problem
		if p, problems = steer.Compile(z, o); p == nil {
			s.Fatal(problems[0].Text, text)
		}
	}
	for _, target := range p.Targets[len(slots):] {
		if _, ok := s.slots[target.Name()]; !ok {
			s.slots[target.Name()], s.states = uint32(len(s.states)), append(s.states, health.Up)
		}
		slots = append(slots, s.slots[target.Name()])
	}
	next := snapshot.Steered(p)
	next.Steering.Slots = slots
	s.keeper.Serve(snapshot.Change{Put: []*snapshot.Served{next}})
}

func (s *stage) judge(address string, state health.State) {
	if slot, ok := s.slots[address]; ok {
		s.states[slot] = state
		s.keeper.ApplyVerdicts()
	}
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func anyAddress(r *rand.Rand) string { return fmt.Sprintf("10.0.%d.%d", 1+r.IntN(2), 1+r.IntN(3)) }

// anyRecords returns the records of a name. Hosts have the longest TTL, as the scan of all zones ignores theirs.
func anyRecords(r *rand.Rand, owner string) string {
	if strings.HasPrefix(owner, "host") {
		return "\n" + owner + " 900 A " + anyAddress(r) + "\n"
	}
	addresses := fmt.Sprintf("@@ %d A 10.0.1.%d\n@@ %[1]d A 10.0.2.%[3]d\n", pick(r, 5, 60, 300), 1+r.IntN(3), 1+r.IntN(3))
	policy := func(tags ...string) string { return `@@._steer 60 TXT "v=steer2; ` + pick(r, tags...) + "\"\n" }
	steered := addresses + policy("check=web", "policy=nearest; check=web", "check=web; empty=10.0.3.1", "check=web; empty=hold",
		"policy=failover; order=lon,nyc; check=web", "policy=failover; order=nyc,lon; check=web; failback=manual",
		"policy=failover; order=lon,nyc; check=web; failback=30s", "check=web; empty=host2")
	return strings.ReplaceAll(pick(r, steered, steered, steered, steered, addresses, "",
		"@@ 70 CNAME "+pick(r, "host1", "host.b.example.", "host.sub.a.example.")+"\n",
		"@@ 70 MX 10 host1\n@@ 70 MX 20 host2\n@@ 70 MX 30 host.sub.a.example.\n"+policy("type=MX; check=web"),
		"@@ 80 CNAME host1\n"+policy("policy=nearest; cname=lon:host1; cname=nyc:host.b.example.; check=none"),
		pick(r, steered, steered, steered, policy("empty=10.0.3.2; check=none")),
	), "@@", owner)
}

// covers reports whether a withdrawn offer accounts for want, which left at a time. Those that lead to a
// host's address may be on record under the host, and those of unsteered names have no name.
func covers(got, want Offer, at time.Time) bool {
	same := got.Key == want.Key || got.Plain && got.Addr == want.Addr && (want.Addr.IsValid() || want.Plain && got.Host == want.Host)
	return same && !got.Left.IsZero() && !got.Expires.Before(want.expiry(at))
}

// The oracle scans all zones of every Snapshot. The tracker sees several Snapshots at a time, and must miss none.
func TestChangesAgreeWithScans(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	withdrawn, revised := 0, 0
	for seed := range suite.Seeds(t, suite.Count(t, 15, 30)) {
		synctest.Test(t, func(t *testing.T) {
			s, r := newStage(t), rand.New(rand.NewPCG(seed, 49))
			s.file = "" // nothing reads it here, and each write waits for the disk
			owners := map[string][]string{
				"a.example.": {"host1", "host2", "host.sub", "n1", "n2", "n3", "n4"}, "b.example.": {"host", "host1", "host2", "n1", "n2"},
				"sub.a.example.": {"host"},
			}
			texts := map[string][]string{}
			edit := func(origin string) {
				for _, owner := range owners[origin][len(texts[origin]):] {
					texts[origin] = append(texts[origin], anyRecords(r, owner))
				}
				i := r.IntN(len(owners[origin]))
				texts[origin][i] = anyRecords(r, owners[origin][i])
				s.serve(origin, "keep 60 A 10.0.1.9\nkeep 60 A 10.0.2.9\n"+
					"keep._steer 60 TXT \"v=steer2; policy=failover; order=lon,nyc; check=web\"\n"+strings.Join(texts[origin], ""))
			}
			type left struct {
				Offer
				at time.Time
			}
			var want []left
			was, ever := newScan(), map[Key]bool{}
			compare := func() {
				is := offersOf(s.keeper.Snapshot(), false, 0)
				for key, o := range was.offers {
					n, ok := is.offers[key]
					// An unsteered name that becomes a host, or no longer leads to one, is answered as before.
					if (!ok || n.TTL < o.TTL || !n.Until.Equal(o.Until)) && (!key.Plain || gone(s.keeper.Snapshot(), key)) {
						want = append(want, left{o.offer(key), time.Now()})
					}
				}
				for key := range is.offers {
					ever[key] = true
				}
				was = is
			}
			for step := range 150 {
				switch origin, site := pick(r, "a.example.", "a.example.", "b.example.", "sub.a.example."), pick(r, "lon", "nyc"); r.IntN(12) {
				case 0, 1, 2, 3:
					edit(origin)
				case 4:
					s.keeper.Serve(snapshot.Change{Remove: []wire.Domain{zonefile.Apex(pick(r, "b.example.", "sub.a.example."))}})
				case 5:
					_, _ = s.keeper.Drain(conditions.DrainOrder{Name: site, Force: true}) // fails if no zone has the site
				case 6, 7:
					_, _ = s.keeper.UndrainAs(conditions.Caller{}, "", site, false) // fails if it is not drained
				case 8:
					// A timer can change the answers meanwhile, and the oracle must note when.
					for range pick(r, 1, 60) {
						before := s.keeper.Snapshot()
						synctest.Sleep(time.Second)
						if s.keeper.Snapshot() != before {
							compare()
						}
					}
				default:
					s.judge(anyAddress(r), pick(r, health.Up, health.Down))
				}
				if compare(); r.IntN(4) > 0 {
					continue
				}
				s.flush()
				list, _ := s.cacheTracker.Offers()
				for _, o := range want {
					if !slices.ContainsFunc(list, func(got Offer) bool { return covers(got, o.Offer, o.at) }) {
						t.Fatalf("seed %d, step %d: the offer %+v was served, but the tracker lacks it", seed, step, o)
					}
				}
				for _, o := range list {
					if !o.Left.IsZero() && !o.Plain && !ever[o.Key] {
						t.Fatalf("seed %d, step %d: the tracker has the offer %+v, which was never served", seed, step, o)
					}
				}
				if fmt.Sprint(s.cacheTracker.steered) != fmt.Sprint(was.steered) || s.cacheTracker.rules != was.rules {
					t.Fatalf("seed %d, step %d: the counts of steered addresses or rules are wrong", seed, step)
				}
				withdrawn, want = withdrawn+len(want), nil
			}
			revised += s.revised
		})
	}
	if withdrawn < 1000 || revised < 100 {
		t.Errorf("only %d withdrawn offers and %d revisions were tried", withdrawn, revised)
	}
}

// gone reports whether the unsteered name of a key no longer has its address or host.
func gone(snap *snapshot.Snapshot, key Key) bool {
	if key.Name == "" {
		return false // stands for several names
	}
	s := newScan()
	apex := zonefile.Apex(key.Zone)
	s.scanName(snap, name{apex, strings.TrimSuffix(string(zonefile.Apex(key.Name)), string(apex))})
	_, ok := s.offers[key]
	return !ok
}

func failovers(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "n%d 60 A 10.0.1.%d\n 60 A 10.0.2.1\nn%[1]d._steer 60 TXT \"v=steer2; policy=failover; order=lon,nyc; check=web; ttl=60\"\n", i, 1+i%250)
	}
	return b.String()
}

func TestWorkFollowsTheChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, text := newStage(t), failovers(2000)
		s.serve("a.example.", text)
		for i := range 200 {
			s.serve(fmt.Sprintf("z%d.example.", i), strings.ReplaceAll(failovers(1), "10.0.1.1", "10.0.1.251"))
		}
		s.flush()
		before, _ := os.ReadFile(s.file)
		for _, c := range []struct {
			what  string
			do    func()
			names int
		}{
			{"an unsteered name", func() { text += "new 60 A 192.0.2.1\n"; s.serve("a.example.", text) }, 2}, // and its parent
			{"a steered name", func() { text += "n7 60 A 10.0.1.252\n"; s.serve("a.example.", text) }, 1},
			{"a verdict", func() { s.judge("10.0.1.9", health.Down) }, 2000 / 250},
			{"its end", func() { s.judge("10.0.1.9", health.Up) }, 2000 / 250},
		} {
			if c.do(); s.cacheTracker.Update() != c.names {
				t.Errorf("%s: the names examined are not the %d that changed", c.what, c.names)
			}
			s.flush()
		}
		after, _ := os.ReadFile(s.file)
		if added, ok := strings.CutPrefix(string(after), strings.TrimSuffix(string(before), listEnd)); !ok || strings.Count(added, "Zone") > 50 {
			t.Errorf("the file was rewritten, or grew from %d to %d bytes", len(before), len(after))
		}

		// After a crash, the file has what was added to it: the standby served for a moment.
		restarted := New(after, inSync)
		restarted.Serve(s.keeper.Snapshot())
		list, _ := restarted.Offers()
		if !slices.ContainsFunc(list, func(o Offer) bool {
			return o.Name == "n8.a.example." && o.Addr.String() == "10.0.2.1" && !o.Spare && o.Expires.After(time.Now())
		}) {
			t.Error("the short failover is not on record after a crash")
		}
	})
}

// If Snapshots are dropped, nothing is claimed of the time before.
func TestGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.serve("a.example.", failovers(1))
		s.cacheTracker.Update()
		time.Sleep(time.Hour)
		for range maxQueue + 1 {
			s.keeper.ApplyVerdicts()
		}
		list, since := s.cacheTracker.Offers()
		if !since.Equal(time.Now()) || !slices.ContainsFunc(list, func(o Offer) bool { return o.Addr.String() == "10.0.2.1" && !o.Left.IsZero() }) {
			t.Errorf("after a gap, the tracker starts at %v with %+v; want now, and 10.0.2.1 withdrawn", since, list)
		}
	})
}

// The old process of an upgrade may apply any number of verdicts after Run has ended.
func TestWatchLeavesNoGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, began := newStage(t), time.Now()
		go s.cacheTracker.Watch(t.Context())
		s.serve("a.example.", failovers(1))
		time.Sleep(time.Hour)
		for range maxQueue + 1 {
			s.keeper.ApplyVerdicts()
			synctest.Wait()
		}
		if _, since := s.cacheTracker.Offers(); !since.Equal(began) {
			t.Errorf("the tracker starts at %v, want %v", since, began)
		}
	})
}

// During an upgrade, the old process neither publishes its failovers nor watches the secondaries. They may
// answer as before until the next process has served them.
func TestFailoverDuringUpgradeStaysOpen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.serve("a.example.", failovers(1))
		s.judge("10.0.1.1", health.Down)
		time.Sleep(30 * time.Second)
		s.flush()
		data, _ := os.ReadFile(s.file)
		arrived := time.Now()
		next := New(data, func(string, time.Time) (at time.Time, late netip.AddrPort) { return arrived, late })
		next.Serve(s.keeper.Snapshot())
		list, _ := next.Offers()
		if !slices.ContainsFunc(list, func(o Offer) bool {
			return o.Addr.String() == "10.0.1.1" && o.Expires.Equal(arrived.Add(time.Minute))
		}) {
			t.Errorf("the TTL does not count from %v: %+v", arrived, list)
		}
	})
}
