package publish

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// fataler is the interface shared by *testing.T and *rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// zoneOf builds a zone from text, adding SOA and NS records.
func zoneOf(t fataler, origin, text string) *zone.Zone {
	t.Helper()
	text = fmt.Sprintf("$ORIGIN %s\n$TTL 300\n@ SOA ns1 hostmaster 1 2 3 4 60\n@ NS ns1\nns1 A 192.0.2.53\n", origin) + text
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil && !p.Warning {
			return p
		}
		return nil
	}, func(f zonefile.Finding) {
		if f.Severity == zonefile.Error {
			t.Fatalf("cannot parse the zone file: %s\n%s", f, text)
		}
	})
	if err != nil {
		t.Fatalf("cannot parse the zone file: %v\n%s", err, text)
	}
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("cannot build the zone: %v\n%s", problems, text)
	}
	return z
}

// watch is a Health that tracks each slot's target and checks that no slot is released while the
// Snapshot uses it.
type watch struct {
	probed   map[target]steer.Arrival
	retired  map[*uint32][]uint32 // by the address of the first slot
	t        fataler
	registry *health.Registry[target]
	bySlot   map[uint32]target // the target that each slot was last assigned to
	live     *snapshot.Current
	down     map[target]bool
}

type target struct {
	addr  netip.Addr
	check string
}

func newWatch(t fataler, h *snapshot.Current) *watch {
	return &watch{
		t: t, registry: health.NewRegistry[target](), live: h, bySlot: map[uint32]target{},
		down: map[target]bool{}, probed: map[target]steer.Arrival{}, retired: map[*uint32][]uint32{},
	}
}

func (w *watch) Bind(p *steer.Program, arrivals func() []steer.Arrival) []uint32 {
	return w.Extend(nil, p, arrivals)
}

func (w *watch) Extend(bound []uint32, p *steer.Program, arrivals func() []steer.Arrival) []uint32 {
	keys, list := keysOf(p)[len(bound):], arrivals()
	slots, added := w.registry.Acquire(keys)
	for _, slot := range added {
		i := slices.Index(slots, slot)
		w.probed[keys[i]] = list[i]
		w.bySlot[slot] = keys[i]
	}
	if slots = append(bound, slots...); len(bound) > 0 {
		w.retired[&slots[0]] = w.retired[&bound[0]]
	}
	return slots
}

func (w *watch) Retire(slots, locals []uint32) {
	w.retired[&slots[0]] = append(w.retired[&slots[0]], locals...)
	for _, local := range locals {
		for _, slot := range w.registry.Release(slots[local : local+1]) {
			delete(w.probed, w.bySlot[slot])
		}
	}
}

func keysOf(p *steer.Program) (keys []target) {
	for _, t := range p.Targets {
		keys = append(keys, target{t.Addr, p.Checks[t.Check].String()})
	}
	return keys
}

func (*watch) Preview(*steer.Program, []steer.Arrival) *health.Verdicts { return nil }

func (w *watch) Unbind(slots []uint32) {
	w.live.Load().Zones.Each(func(s *snapshot.Served) bool {
		if len(slots) > 0 && s.Steering != nil && len(s.Steering.Slots) > 0 && &s.Steering.Slots[0] == &slots[0] {
			w.t.Fatalf("the health slots of %s were released while it is served with them", wire.NameString(s.Apex()))
		}
		return true
	})
	for local := range slots {
		if !slices.Contains(w.retired[&slots[0]], uint32(local)) {
			w.Retire(slots, []uint32{uint32(local)})
		}
	}
}

func (w *watch) Verdicts() *health.Verdicts {
	states := make([]health.State, w.registry.Len())
	for k := range w.down {
		if s, ok := w.registry.Slot(k); ok {
			states[s] = health.Down
		}
	}
	return healthtest.Verdicts(states, nil)
}

// server bundles a Publisher with the state that it publishes to.
type server struct {
	t fataler
	*Publisher
	*conditions.SnapshotKeeper
	live     *snapshot.Current
	watch    *watch
	reported []string
}

func newServer(t fataler) *server { return newServerOf(t, nil) }

// newServerOf starts a server from the state in store.
func newServerOf(t fataler, store conditions.Store) *server {
	s := &server{t: t, live: snapshot.NewCurrent()}
	s.watch = newWatch(t, s.live)
	table, err := geo.Load(geo.Options{})
	if err != nil {
		t.Fatalf("cannot load the geography: %v", err)
	}
	s.SnapshotKeeper = conditions.New(s.live, conditions.Options{Health: judged(s.watch.Verdicts), Store: store})
	if err := s.SnapshotKeeper.Start(); err != nil {
		t.Fatalf("cannot restore the stored state: %v", err)
	}
	s.Publisher = New(s.SnapshotKeeper, Options{
		Rankings: steer.NewRankings(func() *geo.Table { return table }), Health: s.watch,
		Failed: func(apex wire.Domain, _ Trouble, _ error) { s.reported = append(s.reported, apex.String()) },
	})
	return s
}

// drained sets the drained sites and nodes to exactly these names.
func (s *server) drained(names ...string) {
	var list health.Drains
	for _, name := range names {
		list = append(list, health.Drain{Name: name, From: time.Now()})
	}
	s.drainEverywhere(list)
}

// drainEverywhere gives a copy of the drains to each served zone, and to those that tests drain before serving them.
func (s *server) drainEverywhere(list health.Drains) {
	zones := []string{"example.", "a.example."}
	for served := range s.Snapshot().Zones.Each {
		zones = append(zones, served.Domain().String())
	}
	for _, name := range zones {
		copies := slices.Clone(list)
		for i := range copies {
			copies[i].Zone = name
		}
		s.SetForeign(name, copies)
	}
}

// put publishes zones atomically.
func (s *server) put(zones ...*zone.Zone) {
	s.t.Helper()
	fresh := map[wire.Domain]*zone.Zone{}
	for _, z := range zones {
		fresh[z.Domain()] = z
	}
	var changes []Change
	for _, z := range zones {
		p, problems := s.Programs.Compile(z, fresh)
		for i := range problems {
			if !problems[i].Warning {
				s.t.Fatalf("cannot compile the steering of %s: %s", wire.NameString(z.Apex()), problems[i].Error())
			}
		}
		changes = append(changes, Change{Apex: z.Domain(), Zone: z, Steering: p})
	}
	s.Publish(changes)
}

func (s *server) served(origin string) *snapshot.Served {
	s.t.Helper()
	var name wire.Name
	apex := []byte{}
	for label := range strings.SplitSeq(strings.TrimSuffix(origin, "."), ".") {
		apex = append(append(apex, byte(len(label))), label...)
	}
	if !name.Set(append(apex, 0)) {
		s.t.Fatalf("%s is not a valid name", origin)
	}
	return s.live.Load().Zones.Get(name.Bytes())
}

// answer returns the candidate addresses for a name's A records.
func (s *server) answer(origin, owner string) (list []string) {
	s.t.Helper()
	snap, z := s.live.Load(), s.served(origin)
	for _, r := range z.Steering.Rules() {
		if wire.NameString(append(slices.Clone(r.Owner), z.Apex()...)) != owner+"."+origin {
			continue
		}
		m := steer.Inputs{LiveProgram: z.Steering, Verdicts: snap.Verdicts, NoClient: true}
		members := m.Members(r, wire.TypeA)
		res := steer.NewChooser().Address(&m, r, steer.V4, nil)
		if res.Pick == nil {
			for i := range members {
				list = append(list, members[i].Name())
			}
		}
		for _, i := range res.Pick {
			list = append(list, members[i].Name())
		}
		slices.Sort(list)
		return list
	}
	s.t.Fatalf("nothing steers %s in %s", owner, origin)
	return nil
}

func (s *server) want(origin, owner string, want ...string) {
	s.t.Helper()
	if got := s.answer(origin, owner); !slices.Equal(got, want) {
		s.t.Fatalf("%s.%s is answered from %v, want %v", owner, origin, got, want)
	}
}

const twoSites = `www A 192.0.2.1
www A 198.51.100.1
www._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web"
web._check TXT "v=check2; type=tcp; port=80"
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
`

// Health stays attached to the right nodes when a zone is republished with different records.
func TestRebind(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "example.", twoSites))
	s.want("example.", "www", "192.0.2.1")
	s.watch.down[target{netip.MustParseAddr("192.0.2.1"), s.served("example.").Steering.Checks[0].String()}] = true
	s.ApplyVerdicts()
	s.want("example.", "www", "198.51.100.1")
	// Reorder the records and insert others before them.
	s.put(zoneOf(t, "example.", "a A 192.0.2.77\na._steer TXT \"v=steer2; check=web\"\nwww A 198.51.100.2\n"+twoSites))
	s.want("example.", "www", "198.51.100.1", "198.51.100.2")
	s.want("example.", "a", "192.0.2.77")
	if old := s.watch.registry.Len(); old > 6 {
		t.Errorf("%d slots for 4 targets", old)
	}
	s.Publish([]Change{{Apex: s.served("example.").Domain()}})
	if n := s.served("example."); n != nil {
		t.Error("the zone is still served after its removal")
	}
	if _, ok := s.watch.registry.Slot(target{netip.MustParseAddr("192.0.2.1"), "x"}); ok {
		t.Error("a target that nothing names has a slot")
	}
}

// Policies track changes to their with= zone. If they no longer compile, the old ones stay in use
// and an error is reported.
func TestDependents(t *testing.T) {
	s := newServer(t)
	infra := func(net string) *zone.Zone {
		return zoneOf(t, "infra.", "lon._site TXT \"v=site1; net="+net+"; at=51.51,-0.13\"\nweb._check TXT \"v=check2; type=tcp; port=80\"\n")
	}
	shop := zoneOf(t, "shop.", "www A 192.0.2.1\nwww A 192.0.2.129\nwww._steer TXT \"v=steer2; policy=failover; order=lon; check=web; with=infra\"\n")
	s.put(infra("192.0.2.0/25"), shop) // publish both together for the first time
	s.want("shop.", "www", "192.0.2.1")
	s.SetForeign("infra.", health.Drains{{Name: "lon", Zone: "infra.", From: time.Now()}})
	if s.served("shop.").Steering.Drained == nil {
		t.Error("a drain of the other zone's site is not in force")
	}
	s.put(infra("192.0.2.128/25"))
	s.want("shop.", "www", "192.0.2.129")
	if s.served("shop.").Steering.Drained == nil {
		t.Error("the drain was lost when the other zone changed")
	}
	s.put(zoneOf(t, "infra.", "nyc._site TXT \"v=site1; net=192.0.2.128/25; at=51.51,-0.13\"\nweb._check TXT \"v=check2; type=tcp; port=80\"\n"))
	s.want("shop.", "www", "192.0.2.129")
	if !slices.Equal(s.reported, []string{"shop."}) {
		t.Errorf("failures were reported for %v, want shop.", s.reported)
	}
}

// Secondary zones may arrive in any order or concurrently. A zone that uses with= is steered as
// soon as both have arrived.
func TestDependentCopies(t *testing.T) {
	infra := zoneOf(t, "infra.", "lon._site TXT \"v=site1; net=192.0.2.0/25; at=51.51,-0.13\"\nweb._check TXT \"v=check2; type=tcp; port=80\"\n")
	shop := zoneOf(t, "shop.", "www A 192.0.2.1\nwww A 192.0.2.129\nwww._steer TXT \"v=steer2; policy=failover; order=lon; check=web; with=infra\"\n")
	install := func(s *server, z *zone.Zone, meanwhile func()) {
		t.Helper()
		s.Install(z, nil, zonestore.FromTransfer, "AXFR", func([]steer.Problem) { meanwhile() })
	}
	t.Run("the other one first", func(t *testing.T) {
		s := newServer(t)
		s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
		install(s, infra, func() {})
		install(s, shop, func() {})
		s.want("shop.", "www", "192.0.2.1")
	})
	t.Run("the other one later", func(t *testing.T) {
		s := newServer(t)
		s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
		install(s, shop, func() {})
		install(s, infra, func() {})
		s.want("shop.", "www", "192.0.2.1")
	})
	t.Run("the other one meanwhile", func(t *testing.T) {
		s := newServer(t)
		for s.locks.stripe(shop.Domain()) == s.locks.stripe(infra.Domain()) {
			s = newServer(t) // zones that share a lock would deadlock in the nested install
		}
		s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
		reported := false
		// At this point, shop's steering has been compiled without the other zone.
		install(s, shop, func() {
			reported = true
			install(s, infra, func() {})
		})
		if s.want("shop.", "www", "192.0.2.1"); !reported {
			t.Error("the missing with= zone was not reported")
		}
	})
}

// A zone's query count survives everything that replaces its entry.
func TestQueryCountsStay(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "example.", twoSites))
	s.served("example.").Queries.Add(7)
	for what, act := range map[string]func(){
		"an edit":              func() { s.put(zoneOf(t, "example.", "x A 192.0.2.9\n"+twoSites)) },
		"a drain":              func() { s.drained("lon") },
		"new geolocation data": func() { s.Programs.SetRankings(steer.NewRankings(s.Programs.Rankings().Table)) },
	} {
		if act(); s.served("example.").QueryCount() != 7 {
			t.Fatalf("the count is %d after %s", s.served("example.").QueryCount(), what)
		}
	}
}

// Drains also apply to zones published later, until they end.
func TestDrainsStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.drainEverywhere(health.Drains{{Name: "lon", From: time.Now(), Until: time.Now().Add(time.Hour)}})
		z := zoneOf(t, "example.", twoSites)
		s.put(z)
		s.want("example.", "www", "198.51.100.1")
		s.put(zoneOf(t, "example.", "x A 192.0.2.9\n"+twoSites))
		s.want("example.", "www", "198.51.100.1")
		// Changing the geolocation data also recompiles everything.
		s.Programs.SetRankings(steer.NewRankings(s.Programs.Rankings().Table))
		s.want("example.", "www", "198.51.100.1")
		before := s.live.Load()
		synctest.Sleep(time.Hour)
		s.want("example.", "www", "192.0.2.1")
		if s.live.Load().Clock != 0 {
			t.Error("Snapshot.Clock is set although no change is scheduled, want 0")
		}
		// The old Snapshot is unchanged.
		if before.Zones.Get(z.Apex()).Steering.Drained == nil || before.Clock == 0 {
			t.Error("a Snapshot was changed")
		}
		same := s.live.Load()
		time.Sleep(time.Minute)
		if s.drainEverywhere(nil); s.live.Load() != same {
			t.Error("a Snapshot was replaced by an equal one")
		}
	})
}

// No answer may be cached past the start or end of a drain.
func TestCountdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		text := twoSites + "other A 203.0.113.1\nother._steer TXT \"v=steer2; check=none\"\n"
		s.put(zoneOf(t, "example.", strings.ReplaceAll(text, "v=steer2", "v=steer2; ttl=300")))
		begin, end := time.Now().Add(100*time.Second), time.Now().Add(200*time.Second)
		ttl := func(owner string) uint32 {
			t.Helper()
			snap, z := s.live.Load(), s.served("example.")
			for _, r := range z.Steering.Rules() {
				if strings.HasPrefix(string(r.Owner[1:]), owner) {
					return z.Steering.TTL(r, 300, false, snap.Clock)
				}
			}
			t.Fatalf("no rule of %s", owner)
			return 0
		}
		s.drainEverywhere(health.Drains{{Name: "lon", From: begin, Until: end}})
		for at := time.Now(); at.Before(end.Add(5 * time.Second)); at = time.Now() {
			got, change := ttl("www"), begin
			if !at.Before(begin) {
				change = end
			}
			if !at.Before(end) {
				if got != 300 {
					t.Fatalf("the TTL is %d after the drain has ended, want 300", got)
				}
			} else {
				// Assume that the answer is sent at the last possible moment.
				if last := at.Add(time.Second + time.Duration(got)*time.Second); last.After(change) {
					t.Fatalf("%v before the change, an answer is kept for %d s", change.Sub(at), got)
				}
				if left := change.Sub(at); got+2 < uint32(left/time.Second) {
					t.Fatalf("%v before the change, an answer is kept for %d s only", left, got)
				}
				if got := ttl("other"); got != 300 {
					t.Fatalf("a name that stays as it is has a TTL of %d", got)
				}
			}
			synctest.Sleep(time.Second)
		}
	})
}

// A drain's effects are predicted in advance, as of its start time.
func TestWouldDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.put(
			zoneOf(t, "example.", twoSites+`@ MX 10 mx1
@ MX 20 mx2
mx1 A 192.0.2.25
mx2 A 198.51.100.25
solo A 192.0.2.7
alias CNAME elsewhere.example.net.
_steer TXT "v=steer2; type=MX; check=none"
solo._steer TXT "v=steer2; check=none"
alias._steer TXT "v=steer2; policy=failover; order=lon,nyc; cname=lon:l.example.net.; cname=nyc:n.example.net.; check=none"
`),
			zoneOf(t, "b.", "www A 192.0.2.1\nwww._steer TXT \"v=steer2; check=none\"\nlon._site TXT \"v=site1; net=192.0.2.0/24\"\n"),
		)
		reported := func(zone, name string, in time.Duration) map[string]string {
			t.Helper()
			before := s.live.Load()
			out := map[string]string{}
			got, err := s.Drain(conditions.DrainOrder{Zone: zone, Name: name, At: time.Now().Add(in), DryRun: true})
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range got.Effects {
				out[e.Name+" "+wire.TypeString(e.Before.Type)] = fmt.Sprintf("%d/%d to %d/%d %s %t", e.Before.Live, e.Before.All, e.After.Live, e.After.All, e.After.Stage, e.Lost)
			}
			if s.live.Load() != before {
				t.Error("asking changed the Snapshot")
			}
			return out
		}
		lon := map[string]string{
			"www.example. A": "2/2 to 1/2 normal false", "example. MX": "2/2 to 1/2 normal false",
			"solo.example. A": "1/1 to 0/1 as-if-undrained true", "alias.example. CNAME": "2/2 to 1/2 normal false",
		}
		check := func(what string, got, want map[string]string) {
			t.Helper()
			if !maps.Equal(got, want) {
				t.Errorf("%s: %v, want %v", what, got, want)
			}
		}
		check("lon of one zone", reported("example.", "lon", 0), lon)
		all := maps.Clone(lon)
		all["www.b. A"] = "1/1 to 0/1 as-if-undrained true"
		check("lon of all zones", reported("", "lon", 0), all)
		check("later", reported("", "lon", time.Hour), all)
		// While New York is drained for an hour, London is the only site left.
		if _, err := s.Drain(conditions.DrainOrder{Name: "nyc", For: time.Hour}); err != nil {
			t.Fatal(err)
		}
		if got := reported("example.", "lon", 0)["www.example. A"]; got != "1/2 to 0/2 as-if-undrained true" {
			t.Errorf("while the other site is drained: %s", got)
		}
		if got := reported("example.", "lon", time.Hour)["www.example. A"]; got != "2/2 to 1/2 normal false" {
			t.Errorf("after the other drain: %s", got)
		}
	})
}

func TestPlaces(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "example.", twoSites+"n1._node TXT \"v=node2; addr=192.0.2.1; drain=yes\"\n"), zoneOf(t, "plain.", ""))
	var got []string
	for _, p := range s.Places() {
		got = append(got, fmt.Sprintf("%s %s %t %t %d/%d/%d", p.Zone, p.Name, p.Node, p.Declared, p.Live, p.Drained, p.All))
	}
	want := []string{"example. lon false false 0/1/1", "example. n1 true true 0/1/1", "example. nyc false false 1/0/1"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	b := s.served("example.").Steering
	if rules := b.Rules(); len(rules) != 1 || rules[0].PolicyName() != "failover" {
		t.Fatalf("%d steered names, want one failover", len(rules))
	}
	census := report.CensusOf(b, b.Rule(0), s.Snapshot().Verdicts, steer.NewChooser())
	if len(census) != 1 || census[0].Live != 1 || len(census[0].Sites) != 2 || census[0].Sites[0].Name != "lon" {
		t.Errorf("CensusOf = %+v, want one live record and two sites, lon first", census)
	}
}

// After any sequence of publications, each program's slots refer to its own targets and their
// health.
func TestSlotsNeverMixed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newServer(t)
		addresses := []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "198.51.100.1", "198.51.100.2"}
		origins := []string{"a.", "b.", "c."}
		random := func(origin string) *zone.Zone {
			var b strings.Builder
			for i := range rapid.IntRange(0, 3).Draw(t, "names") {
				n := rapid.IntRange(1, len(addresses)).Draw(t, "records")
				for _, a := range rapid.Permutation(addresses).Draw(t, "addresses")[:n] {
					fmt.Fprintf(&b, "w%d A %s\n", i, a)
				}
				fmt.Fprintf(&b, "w%d._steer TXT \"v=steer2; check=%s\"\n", i, rapid.SampledFrom([]string{"p", "q", "p,q"}).Draw(t, "check"))
			}
			fmt.Fprintf(&b, "p._check TXT \"v=check2; type=tcp; port=%d\"\n", rapid.IntRange(80, 82).Draw(t, "port"))
			b.WriteString("q._check TXT \"v=check2; type=tcp; port=81\"\n")
			return zoneOf(t, origin, b.String())
		}
		t.Repeat(map[string]func(*rapid.T){
			"publish": func(t *rapid.T) {
				var zones []*zone.Zone
				for _, o := range origins {
					if rapid.Bool().Draw(t, o) {
						zones = append(zones, random(o))
					}
				}
				s.put(zones...)
			},
			"remove": func(t *rapid.T) {
				if z := s.served(rapid.SampledFrom(origins).Draw(t, "zone")); z != nil {
					s.Publish([]Change{{Apex: z.Domain(), Vacant: rapid.Bool().Draw(t, "vacant")}})
				}
			},
			"verdict": func(t *rapid.T) {
				k := target{netip.MustParseAddr(rapid.SampledFrom(addresses).Draw(t, "address")), fmt.Sprintf("v=check2; type=tcp; port=%d", rapid.IntRange(80, 82).Draw(t, "port"))}
				s.watch.down[k] = !s.watch.down[k]
				if !s.watch.down[k] {
					delete(s.watch.down, k)
				}
				if rapid.Bool().Draw(t, "published") {
					s.ApplyVerdicts()
				}
			},
			"drain": func(t *rapid.T) {
				s.drained(rapid.SampledFrom([]string{"lon", "nyc"}).Draw(t, "site"))
			},
			"geography": func(*rapid.T) { s.Programs.SetRankings(steer.NewRankings(s.Programs.Rankings().Table)) },
			"": func(t *rapid.T) {
				s.ApplyVerdicts()
				snap := s.live.Load()
				used := map[target]bool{}
				snap.Zones.Each(func(z *snapshot.Served) bool {
					if z.Steering == nil {
						return true
					}
					keys := keysOf(z.Steering.Program)
					if len(keys) != len(z.Steering.Slots) {
						t.Fatalf("%s has %d targets and %d slots", wire.NameString(z.Apex()), len(keys), len(z.Steering.Slots))
					}
					for i, slot := range z.Steering.Slots {
						used[keys[i]] = true
						if got := s.watch.bySlot[slot]; got != keys[i] {
							t.Fatalf("the slot of %v is that of %v", keys[i], got)
						}
						if down := snap.Verdicts.State(slot) == health.Down; down != s.watch.down[keys[i]] {
							t.Fatalf("%v is down: %t, and should be: %t", keys[i], down, s.watch.down[keys[i]])
						}
					}
					return true
				})
				// Slots that no Snapshot uses are released.
				for slot := range s.watch.registry.Len() {
					k := s.watch.bySlot[uint32(slot)]
					if at, ok := s.watch.registry.Slot(k); ok && at == uint32(slot) && !used[k] {
						t.Fatalf("%v is watched, and nothing names it", k)
					}
				}
			},
		})
	})
}

// rules is a set of Rules that lends everything.
type rules func(apex []byte) ZoneSettings

func (f rules) ZoneSettings(apex wire.Domain) ZoneSettings { return f([]byte(apex)) }
func (rules) Lends(_, _ wire.Domain) bool                  { return true }
func (rules) HasPrimary(wire.Domain, string) bool          { return false }

var transferable = rules(func([]byte) ZoneSettings { return ZoneSettings{Transferable: true} })

// judged is a conditions.Health that never probes.
type judged func() *health.Verdicts

func (f judged) Verdicts() *health.Verdicts { return f() }
func (judged) Ask([]uint32)                 {}
func (judged) Isolated() bool               { return false }

// turned reports whether stored state has changed since the last call.
func (s *server) turned() bool {
	select {
	case <-s.Pending.Save:
		return true
	default:
		return false
	}
}
