package update

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// store is a fake Edit for the example. zone, with a write delay and injectable failures.
type store struct {
	mu    sync.Mutex
	cur   *zone.Zone
	takes time.Duration
	// brokenAt is the number of the edit whose write fails. poison is a name that makes steering
	// invalid, and crash is a name that causes a panic.
	brokenAt      int
	poison, crash []byte

	edits [][]publish.Version // stored edits
	tried int                 // number of non-empty edits
}

func (s *store) edit(_ wire.Domain, edit func(*zone.Zone) []publish.Version) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cur == nil {
		return publish.ErrNotServed
	}
	list := edit(s.cur)
	if len(list) == 0 {
		return nil
	}
	s.tried++
	next := list[len(list)-1].Zone
	if s.poison != nil && inUse(next, s.poison, wire.TypeANY) {
		return &publish.SteeringError{Problem: steer.Problem{Text: "no such site"}}
	}
	if s.crash != nil && inUse(next, s.crash, wire.TypeANY) {
		panic("crash")
	}
	time.Sleep(s.takes)
	if s.tried == s.brokenAt {
		return errors.New("disk full")
	}
	s.edits = append(s.edits, list)
	s.cur = next
	return nil
}

// answers records the results of updates, in order.
type answers struct {
	mu     sync.Mutex
	list   []string
	failed []string
	wg     sync.WaitGroup
}

func (a *answers) submit(t *testing.T, u *Updater, name string, grants Grants, ops ...string) {
	t.Helper()
	a.wg.Add(1)
	req := requestOf(t, ops...)
	u.Submit(wire.Domain(nameOf(t, "example.")), req, "key-"+name, grants, func(rcode wire.Rcode, err error) {
		defer a.wg.Done()
		if (rcode == wire.RcodeNoError) != (err == nil) {
			t.Errorf("%s: RCODE %d with %v", name, rcode, err)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.list = append(a.list, fmt.Sprintf("%s %d", name, rcode))
	})
}

func (a *answers) tell(apex wire.Domain, updates int, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failed = append(a.failed, fmt.Sprintf("%s %d %.20v", apex.String(), updates, err))
}

// results returns the results since the last call.
func (a *answers) results() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := a.list
	a.list = nil
	return list
}

func (a *answers) check(t *testing.T, want ...string) {
	t.Helper()
	a.wg.Wait()
	if got := a.results(); !slices.Equal(got, want) {
		t.Errorf("answers %q, want %q", got, want)
	}
}

func (a *answers) checkFailed(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Equal(a.failed, want) {
		t.Errorf("reported %q, want %q", a.failed, want)
	}
	a.failed = nil
}

func unbounded() int64 { return math.MaxInt64 }

// bubble runs a test in a synctest bubble, with a store that takes 5 ms per write.
func bubble(t *testing.T, test func(t *testing.T, s *store, u *Updater, a *answers)) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{cur: zoneOf(t, some...), takes: 5 * time.Millisecond}
		a := &answers{}
		u := NewUpdater(s.edit, a.tell, unbounded)
		test(t, s, u, a)
		a.wg.Wait()
		synctest.Wait()
		if len(u.queues) != 0 {
			t.Errorf("%d queues are left", len(u.queues))
		}
	})
}

// Updates that arrive during a write are stored in one batch, as consecutive versions. Refusals are
// also answered in order.
func TestTogether(t *testing.T) {
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		a.submit(t, u, "first", all, "+ n1.example. 60 A 192.0.2.1")
		synctest.Wait() // the write is in progress
		a.submit(t, u, "second", all, "! n2.example.", "+ n2.example. 60 A 192.0.2.1")
		a.submit(t, u, "again", all, "! n2.example.", "+ n2.example. 60 A 192.0.2.2")
		a.submit(t, u, "nothing", all, "+ n2.example. 60 A 192.0.2.1")
		a.submit(t, u, "stranger", nil, "- n2.example.")
		a.submit(t, u, "third", all, "? n2.example.", "? n1.example.", "- n1.example.", "+ n3.example. 60 A 192.0.2.1")
		a.submit(t, u, "late", all, "? n1.example.")
		synctest.Wait()
		if list := a.results(); len(list) != 0 {
			t.Errorf("%q was acknowledged before it was stored", list)
		}
		start := time.Now()
		a.check(t, "first 0", "second 0", "again 6", "nothing 0", "stranger 5", "third 0", "late 3")
		if took := time.Since(start); took != 10*time.Millisecond {
			t.Errorf("the updates took %v, want 10 ms for two batches", took)
		}
		a.checkFailed(t)
		var sizes []int
		var by []string
		serial := uint32(1)
		for _, list := range s.edits {
			sizes = append(sizes, len(list))
			for _, e := range list {
				by = append(by, e.By)
				if serial++; e.Zone.Serial() != serial {
					t.Errorf("serial %d, want %d", e.Zone.Serial(), serial)
				}
			}
		}
		if !slices.Equal(sizes, []int{1, 2}) || !slices.Equal(by, []string{"key-first", "key-second", "key-third"}) {
			t.Errorf("versions %v by %v", sizes, by)
		}
		if z := s.cur; inUse(z, nameOf(t, "n1.example."), wire.TypeANY) || !inUse(z, nameOf(t, "n3.example."), wire.TypeA) {
			t.Errorf("the zone has %q after the batch, want n3 and no n1", textsOf(z))
		}
	})
}

// If a write fails, the updates that depend on it are not acknowledged. Independent ones are
// answered, and the failure is reported once.
func TestStoreFails(t *testing.T) {
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		s.brokenAt = 2
		a.submit(t, u, "ok", all, "+ n1.example. 60 A 192.0.2.1")
		synctest.Wait()
		a.submit(t, u, "before", all, "? no.example.")
		a.submit(t, u, "nothing", all, "- no.example.")
		a.submit(t, u, "lost", all, "+ n2.example. 60 A 192.0.2.1")
		a.submit(t, u, "refused because of it", all, "! n2.example.")
		a.submit(t, u, "nothing because of it", all, "+ n2.example. 60 A 192.0.2.1")
		a.submit(t, u, "lost too", all, "+ n3.example. 60 A 192.0.2.1")
		a.check(t, "ok 0", "before 3", "nothing 0", "lost 2", "refused because of it 2", "nothing because of it 2", "lost too 2")
		a.checkFailed(t, "example. 4 disk full")
		if s.cur.Serial() != 2 {
			t.Errorf("the serial is %d after the failed write, want 2", s.cur.Serial())
		}
		a.submit(t, u, "next", all, "! n2.example.", "+ n2.example. 60 A 192.0.2.1")
		a.check(t, "next 0")
		a.checkFailed(t)
	})
}

// If the edit fails before applying any update, none is acknowledged.
func TestNotServed(t *testing.T) {
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		s.cur = nil
		a.submit(t, u, "none", all, "+ n1.example. 60 A 192.0.2.1")
		a.check(t, "none 2")
		a.checkFailed(t, "example. 1 the zone is not serv")
	})
}

// Only the update that invalidates steering is refused, not the rest of its batch.
func TestInvalidSteering(t *testing.T) {
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		s.poison = nameOf(t, "bad.example.")
		a.submit(t, u, "0", all, "+ n0.example. 60 A 192.0.2.1")
		synctest.Wait()
		want := []string{"0 0"}
		for i := 1; i <= 100; i++ {
			op, rcode := fmt.Sprintf("+ n%d.example. 60 A 192.0.2.1", i), 0
			switch i {
			case 17, 60, 61:
				op, rcode = fmt.Sprintf("+ bad.example. 60 A 192.0.2.%d", i), 5
			case 62: // depends on a refused update
				op, rcode = "? bad.example.", 3
			}
			a.submit(t, u, fmt.Sprint(i), all, op)
			want = append(want, fmt.Sprintf("%d %d", i, rcode))
		}
		a.check(t, want...)
		a.checkFailed(t)
		if got := s.cur.Serial(); got != 1+101-4 {
			t.Errorf("the serial is %d, want 98: one step for each accepted update", got)
		}
		if s.tried > 60 {
			t.Errorf("%d edits for 100 updates of which three are refused", s.tried)
		}
	})
}

// A panic fails only the updates in the same batch.
func TestPanic(t *testing.T) {
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		s.crash = nameOf(t, "bad.example.")
		a.submit(t, u, "bad", all, "+ bad.example. 60 A 192.0.2.1")
		a.check(t, "bad 2")
		a.checkFailed(t, "example. 1 internal error: pani")
		a.submit(t, u, "good", all, "+ good.example. 60 A 192.0.2.1")
		a.check(t, "good 0")
	})
}

// Updates beyond the queue limit are rejected immediately, and the failure is reported once.
func TestBusy(t *testing.T) {
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		u.Reached = limittest.Expect(t, limit.UpdateQueue)
		waited := 0
		results := func() []string {
			list := a.results()
			n := len(list)
			list = slices.DeleteFunc(list, func(s string) bool { return s == "waits 0" })
			waited += n - len(list)
			return list
		}
		fill := func(op string) {
			t.Helper()
			a.submit(t, u, "waits", all, op)
			for range MaxWaiting - 1 {
				a.submit(t, u, "waits", all)
			}
			for range 3 {
				a.submit(t, u, "busy", all)
			}
			if want := []string{"busy 2", "busy 2", "busy 2"}; !slices.Equal(results(), want) {
				t.Fatal("the three updates beyond MaxWaiting did not all get SERVFAIL")
			}
			a.checkFailed(t, "example. 1 more than 4096 updat")
		}
		a.submit(t, u, "first", all, "+ n1.example. 60 A 192.0.2.1")
		synctest.Wait()
		fill("+ n2.example. 60 A 192.0.2.1")
		time.Sleep(7 * time.Millisecond) // the queued updates are being stored
		if list := a.results(); !slices.Equal(list, []string{"first 0"}) {
			t.Errorf("%q were answered during the write, want only the first", list)
		}
		fill("+ n3.example. 60 A 192.0.2.1")
		a.wg.Wait()
		if list := results(); len(list) != 0 || waited != 2*MaxWaiting {
			t.Errorf("%d were answered, and then %q", waited, list)
		}
		if s.cur.Serial() != 4 {
			t.Errorf("the serial is %d once the queue is empty, want 4", s.cur.Serial())
		}
		a.submit(t, u, "after", all)
		a.check(t, "after 0")
	})
}

// The number of records per batch is limited, regardless of the backlog.
func TestLargeBatch(t *testing.T) {
	suite.Slow(t)
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		var ops []string
		for i := range 3000 {
			ops = append(ops, fmt.Sprintf("+ n.example. 60 A 10.0.%d.%d", i/250, i%250))
		}
		a.submit(t, u, "0", all, ops[0])
		synctest.Wait()
		const n = 25
		for i := range n {
			a.submit(t, u, "x", all, slices.Concat(ops, []string{fmt.Sprintf("+ n%d.example. 60 A 192.0.2.1", i)})...)
		}
		a.wg.Wait()
		kept := 0
		for _, list := range s.edits[1:] {
			kept += len(list)
			if len(list)*3001 > maxBatchRecords {
				t.Errorf("%d updates of 3,001 records were kept together", len(list))
			}
		}
		if kept != n || len(s.edits) != 1+(n*3001+maxBatchRecords-1)/(maxBatchRecords/3001*3001) {
			t.Errorf("%d versions in %d edits", kept, len(s.edits))
		}
	})
}

// Updates that grow a zone beyond the limit are refused, but an oversized zone may shrink. Otherwise
// a key restricted to one subtree could fill memory and disk.
func TestTooLarge(t *testing.T) {
	bubble(t, func(t *testing.T, s *store, u *Updater, a *answers) {
		most := int64(s.cur.Size()) + 2*104
		u.most = func() int64 { return most }
		a.submit(t, u, "deep", all, "+ "+strings.Repeat("a.", 100)+"example. 60 A 192.0.2.1")
		a.check(t, "deep 5")
		for _, name := range []string{"n1", "n2", "n3"} {
			a.submit(t, u, name, all, "+ "+name+".example. 60 A 192.0.2.1")
		}
		a.check(t, "n1 0", "n2 0", "n3 5")
		most = 1
		a.submit(t, u, "smaller", all, "- n1.example. A", "- n2.example. A", "+ n3.example. 60 A 192.0.2.1")
		a.check(t, "smaller 0")
	})
}

func ignoreFailure(wire.Domain, int, error) {}

// Zones do not block each other.
func TestZonesApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := zoneOf(t)
		u := NewUpdater(func(_ wire.Domain, edit func(*zone.Zone) []publish.Version) error {
			edit(z)
			time.Sleep(5 * time.Millisecond)
			return nil
		}, ignoreFailure, unbounded)
		start := time.Now()
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Add(1)
			u.Submit(wire.Domain([]byte{1, byte(i), 0}), requestOf(t, "+ n.example. 60 A 192.0.2.1"), "", all, func(rcode wire.Rcode, err error) {
				defer wg.Done()
				if err != nil {
					t.Errorf("the update failed with RCODE %d: %v", rcode, err)
				}
			})
		}
		wg.Wait()
		if took := time.Since(start); took != 5*time.Millisecond {
			t.Errorf("100 zones took %v", took)
		}
	})
}

// BenchmarkUpdater measures parsing and applying single-record updates from 500 clients to one
// zone, with a store that takes 5 ms per write.
func BenchmarkUpdater(b *testing.B) {
	s := &store{cur: zoneOf(b, some...), takes: 5 * time.Millisecond}
	u := NewUpdater(s.edit, ignoreFailure, unbounded)
	apex := nameOf(b, "example.")
	var messages [][]byte
	for i := range 100_000 {
		messages = append(messages, messageOf(apex, nil, []Record{recordOf(b, fmt.Sprintf("h%d.example. 60 A 192.0.2.1", i))}))
	}
	b.ReportAllocs()
	b.ResetTimer()
	next := make(chan []byte, 500)
	var wg sync.WaitGroup
	for range 500 {
		wg.Go(func() {
			for msg := range next {
				req, err := Parse(msg)
				if err != nil {
					b.Error(err)
				}
				answered := make(chan error, 1)
				u.Submit(wire.Domain(apex), req, "key.", all, func(_ wire.Rcode, err error) { answered <- err })
				if err := <-answered; err != nil {
					b.Error(err)
				}
			}
		})
	}
	for i := range b.N {
		next <- messages[i%len(messages)]
	}
	close(next)
	wg.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "updates/s")
}

// BenchmarkDo measures a single-record update, both next to and within a large RRset.
func BenchmarkDo(b *testing.B) {
	lines := make([]string, 9000)
	for i := range lines {
		lines[i] = fmt.Sprintf("big.example. 60 A 10.0.%d.%d", i/250, i%250)
	}
	z := zoneOf(b, lines...)
	for name, op := range map[string]string{"new": "+ n.example. 60 A 192.0.2.1", "large": "+ big.example. 60 A 192.0.2.1"} {
		b.Run(name, func(b *testing.B) {
			req := requestOf(b, op)
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := Do(z, req, all); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
