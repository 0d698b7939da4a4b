package role

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/publish"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// The model runs RoleKeepers, stamps and the comparison of files as they ship, on a simulated clock. The network,
// the store and the transfer of the one zone are modelled.

const (
	zoneName = "example."
	apex     = "\x07example\x00"
)

func record(label string) wire.RR {
	return wire.RR{Owner: fmt.Appendf(nil, "%c%s%s", len(label), label, apex), Type: wire.TypeA, TTL: 60, Data: []byte{192, 0, 2, 1}}
}

func has(z *zone.Zone, label string) bool {
	if z == nil {
		return false
	}
	_, ok := z.Find(record(label).Owner)
	return ok
}

// fileOf returns the zone file of a commit, which has one record named after it.
func fileOf(commit int) *zone.Zone {
	b := zone.NewBuilder()
	b.Add(new(wire.RR{Owner: []byte(apex), Type: wire.TypeSOA, Data: make([]byte, 22)}.WithSerial(1)))
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeNS, Data: []byte{0}})
	b.Add(new(record(fmt.Sprint("commit", commit))))
	z, _ := b.Finish()
	return z
}

// commitOf returns the commit that a version was loaded from.
func commitOf(z *zone.Zone, last int) int {
	for last > 0 && !has(z, fmt.Sprint("commit", last)) {
		last--
	}
	return last
}

// disk is what a server has stored.
type disk struct {
	role lineage.Role
	zone *zone.Zone
	// inherited is true if no file was loaded here since the last transfer.
	inherited bool
	// updated is the serial of the zone's last update. lost is the serial of a damaged zone, or 0.
	updated, lost uint32
}

// fleet is the simulated world. mu guards it and all its servers.
type fleet struct {
	t       *testing.T
	mu      sync.Mutex
	servers []*server
	cut     map[[2]string]bool
	commits int
	acked   []string
	exports []*zone.Zone
	trace   []string
	begin   time.Time
	etcd    *cluster // nil without fleet.etcd
}

type server struct {
	*fleet
	name string
	disk
	backup   *disk
	checkout int
	deaf     bool // it is heard, but takes no connections
	machine

	// These belong to the running process. keeper is nil if there is none.
	keeper  *RoleKeeper
	alive   context.Context
	stop    func()
	state   State
	reports map[string]timedReport
	changed due.Signal
	looks   int  // at the reports
	whole   bool // the next transfer ignores serials
}

type timedReport struct {
	Report
	at time.Time
}

func newFleet(t *testing.T, size int) *fleet { return newFleetWith(t, size, nil) }

func newFleetWith(t *testing.T, size int, etcd *cluster) *fleet {
	f := &fleet{t: t, etcd: etcd, cut: map[[2]string]bool{}, begin: time.Now()}
	for i := range size {
		f.servers = append(f.servers, &server{fleet: f, name: fmt.Sprint("ns", i+1), changed: due.NewSignal()})
	}
	for _, s := range f.servers {
		s.start()
	}
	t.Cleanup(func() {
		for _, s := range f.servers {
			s.crash()
		}
		if t.Failed() {
			for _, line := range f.trace {
				t.Log(line)
			}
		}
	})
	return f
}

func (f *fleet) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// note adds a line to the trace. The lock is held.
func (f *fleet) note(format string, args ...any) {
	f.trace = append(f.trace, fmt.Sprint(time.Since(f.begin), " ", fmt.Sprintf(format, args...)))
}

func (f *fleet) setLink(a, b *server, works bool) {
	f.locked(func() { f.cut[[2]string{a.name, b.name}], f.cut[[2]string{b.name, a.name}] = !works, !works })
}

func (s *server) isolate(isolated bool) {
	for _, other := range s.servers {
		s.setLink(s, other, !isolated)
	}
}

// reach returns a running server that s can connect to, or nil. The lock is held.
func (s *server) reach(name string) *server {
	for _, other := range s.servers {
		listens := other.keeper != nil && other.frozenFor() <= 0 && !other.receivesNothing
		if other.name == name && other != s && listens && !s.cut[[2]string{s.name, name}] {
			return other
		}
	}
	return nil
}

func (s *server) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keeper != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := process{s, ctx}
	k := New(p.withEtcd(Options{Name: s.name, Host: p, Network: p, Log: slog.New(slog.DiscardHandler), Role: s.role}))
	var work sync.WaitGroup
	s.keeper, s.alive, s.state, s.reports, s.whole = k, ctx, k.State(), map[string]timedReport{}, false
	s.stop = func() {
		s.locked(cancel)
		work.Wait()
	}
	work.Go(func() { k.Run(ctx) })
	work.Go(func() {
		for due.Sleep(ctx, 300*time.Millisecond) {
			p.do(s.transfer)
		}
	})
}

// crash ends the process at once: nothing that it still does has an effect.
func (s *server) crash() {
	var stop func()
	s.locked(func() { stop, s.keeper, s.stop, s.state = s.stop, nil, nil, State{} })
	if stop != nil {
		stop()
	}
}

func (s *server) promote(force bool) (p Promotion, err error) {
	var k *RoleKeeper
	var ctx context.Context
	if s.locked(func() { k, ctx = s.keeper, s.alive }); k == nil {
		return p, errors.New("not running")
	}
	return k.Promote(ctx, force, false)
}

// publish makes a version, as the publisher does. The lock is held.
func (s *server) publish(c *zone.Changeset, file *zone.Zone) {
	var from lineage.Version
	z := file
	if s.zone != nil {
		from, z = lineage.VersionOf(s.zone), s.zone
		next, _, err := publish.Advance(z, c)
		if err == nil && from.Role != s.state.Role && !s.state.Exact {
			next, _, err = publish.WithSerial(next, z.Serial()+100_000)
		}
		if z = next; err != nil {
			panic(err)
		}
	}
	stamp := from.Next(s.state.Writer)
	if file != nil {
		stamp.File = file.Digest()
	}
	s.zone, _ = z.Apply(lineage.Set(z, stamp))
}

// update reports whether the server acknowledges an update.
func (s *server) update() (ok bool) {
	s.locked(func() {
		if ok = s.state.Phase == Writing && s.lost == 0; ok {
			label := fmt.Sprint("update", len(s.acked))
			s.publish(&zone.Changeset{Add: []wire.RR{record(label)}}, nil)
			s.acked, s.updated = append(s.acked, label), s.zone.Serial()
			s.note("%s acknowledges %s, serial %d", s.name, label, s.zone.Serial())
		}
	})
	return ok
}

// renew makes a version without an edit, as a drain or a signature does.
func (s *server) renew() {
	s.locked(func() {
		if s.zone != nil && s.keeper != nil && s.state.MakesVersions() {
			s.publish(&zone.Changeset{}, nil)
		}
	})
}

// load reads the checkout, unless it is held. The lock is held.
func (s *server) load(accept bool) {
	file := fileOf(s.checkout)
	switch {
	case s.state.Phase != Writing, s.lost != 0:
	case s.zone == nil:
		s.publish(nil, file)
	case publish.Matches(s.zone, file):
		s.inherited = false
	case !s.inherited || accept:
		was := commitOf(s.zone, s.commits)
		s.publish(&zone.Changeset{Del: []wire.RR{record(fmt.Sprint("commit", was))}, Add: []wire.RR{record(fmt.Sprint("commit", s.checkout))}}, file)
		if s.inherited = false; s.checkout < was {
			s.t.Errorf("%s replaced commit %d by its stale checkout of %d", s.name, was, s.checkout)
		}
	}
}

func (s *server) pull(accept bool) {
	s.locked(func() {
		s.checkout = s.commits
		s.load(accept)
	})
}

// install replaces the zone by another server's version. The lock is held.
func (s *server) install(from *server) {
	if r, _ := lineage.Relate(lineage.VersionOf(from.zone), lineage.VersionOf(s.zone)); !r.Includes() {
		s.exports = append(s.exports, s.zone)
		s.note("%s exports serial %d", s.name, s.zone.Serial())
	}
	s.zone, s.inherited, s.updated, s.lost = from.zone, true, from.updated, 0
}

// transfer is a secondary's refresh. The lock is held.
func (s *server) transfer() {
	from := s.reach(s.state.Primary)
	if s.state.Phase != Following || from == nil || from.zone == nil || from.state.Phase.Compares() || from.zone == s.zone {
		return
	}
	if have, next := lineage.VersionOf(s.zone), lineage.VersionOf(from.zone); Accepts(s.state.Role, have, next) != nil || s.state.Keeps(have, next) {
		return
	}
	if s.zone == nil || !s.inherited || s.whole || wire.NewerSerial(from.zone.Serial(), s.zone.Serial()) {
		s.install(from)
		s.whole = false
	}
}

// process implements Host and Network for one run of a server.
type process struct {
	*server
	ctx context.Context
}

// do calls f with the lock held, unless the process has crashed.
func (p process) do(f func()) {
	p.thaw()
	p.locked(func() {
		if p.ctx.Err() == nil {
			f()
		}
	})
}

func (p process) Announce(r Report) {
	p.do(func() {
		for _, to := range p.servers {
			viaThird := slices.ContainsFunc(p.servers, func(third *server) bool { return p.reach(third.name) != nil && third.reach(to.name) != nil })
			if r.Relayed = p.reach(to.name) == nil; to != p.server && to.keeper != nil && (!r.Relayed || viaThird) {
				if last := to.reports[p.name]; last.Report != r || time.Since(last.at) > HeardFor {
					to.changed.Wake()
				}
				to.reports[p.name] = timedReport{r, time.Now()}
			}
		}
	})
}

func (p process) Changed() <-chan struct{} { return p.changed }

func (p process) Heard() map[string]Report {
	heard := map[string]Report{}
	p.do(func() {
		p.looks++
		for name, r := range p.reports {
			if time.Since(r.at) <= HeardFor {
				heard[name] = r.Report
			}
		}
	})
	return heard
}

func (p process) Others() (names []string) {
	for _, other := range p.servers {
		if other != p.server {
			names = append(names, other.name)
		}
	}
	return names
}

func (p process) Save(r lineage.Role) error {
	if p.fullDisk.Load() {
		return errDiskFull
	}
	p.do(func() { p.role = r })
	return p.ctx.Err()
}

func (p process) Enter(s State) {
	p.do(func() {
		p.state = s
		p.note("%s is %s in term %d of %s", p.name, s.Phase, s.Term, s.Primary)
		if s.Phase == Writing && p.zone != nil && lineage.Of(p.zone).Role != s.Role {
			p.publish(&zone.Changeset{}, nil)
		}
		p.load(false)
	})
}

func (s *server) versions() Versions {
	if s.zone == nil {
		return Versions{}
	}
	return Versions{zoneName: lineage.VersionOf(s.zone)}
}

func (p process) Versions() (v Versions) {
	p.do(func() { v = p.versions() })
	return maps.Clone(v)
}

func (p process) History() (h History) {
	p.do(func() {
		updated := p.updated
		h = History{Versions: p.versions(), UpdatedSince: func(_ string, serial uint32) bool { return updated > serial }}
		if p.lost != 0 {
			h.Lost = map[string]uint32{zoneName: p.lost}
		}
	})
	return h
}

// call runs f on another server after a delay, and fails after a timeout if that is out of reach.
func (p process) call(ctx context.Context, member string, f func(*server)) error {
	reached := false
	due.Sleep(ctx, 100*time.Millisecond)
	p.do(func() {
		if other := p.reach(member); other != nil && !other.deaf && !p.receivesNothing {
			reached = true
			f(other)
		}
	})
	if reached {
		return nil
	}
	due.Sleep(ctx, 2*time.Second)
	return errors.New("timed out")
}

func (p process) VersionsOf(ctx context.Context, member string) (v Versions, err error) {
	err = p.call(ctx, member, func(other *server) { v = other.versions() })
	return v, err
}

func (p process) Take(ctx context.Context, copies []Copy) (err error) {
	for _, c := range copies {
		refused := false
		err = p.call(ctx, c.Member, func(other *server) {
			changed := p.state.Auto && lineage.VersionOf(other.zone).Digest != c.Version.Digest
			if refused = changed || other.zone == nil || other.state.Phase.Compares(); !refused {
				p.install(other)
			}
		})
		if refused {
			err = errors.New("refused")
		}
	}
	return err
}

func (p process) Refresh(_ string, whole bool) { p.do(func() { p.whole = p.whole || whole }) }
