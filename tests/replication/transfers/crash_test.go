package transfers

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// pairs tracks names that are always added and removed in pairs, and their expected state based on
// acknowledged updates.
type pairs struct {
	zone string
	mu   sync.Mutex
	want map[int]presence
	next int
	// acked and lost count updates.
	acked, lost int
}

type presence int

const (
	there presence = iota
	gone
	either // the update's outcome is unknown
)

func (p *pairs) record(half string, i int) string {
	return fmt.Sprintf("%s%d.%s 60 IN A 192.0.2.%d", half, i, p.zone, i%250)
}

// one sends an update and records the outcome.
func (p *pairs) one(at string, r *rand.Rand, timeout time.Duration) {
	p.mu.Lock()
	i, then := p.next, there
	if r.IntN(3) == 0 && p.next > 0 {
		if j := r.IntN(p.next); p.want[j] == there {
			i, then = j, gone
		}
	}
	if then == there {
		p.next++
	}
	p.want[i] = either
	p.mu.Unlock()

	u := new(dns.Msg).SetUpdate(p.zone)
	for _, half := range []string{"a", "b"} {
		rr, err := dns.NewRR(p.record(half, i))
		if err != nil {
			panic(err)
		}
		if then == there {
			u.Insert([]dns.RR{rr})
		} else {
			u.Remove([]dns.RR{rr})
		}
	}
	rcode, err := sendWithin(timeout, at, []string{"tcp", "udp"}[r.IntN(2)], u)
	if err != nil {
		time.Sleep(5 * time.Millisecond) // the server may be down
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil && rcode == dns.RcodeSuccess {
		p.want[i] = then
		p.acked++
		return
	}
	p.lost++
}

// judge compares a zone with the acknowledged updates, and resolves unknown outcomes.
func (p *pairs) judge(t *testing.T, c *content, base map[string]bool) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	rest := maps.Clone(c.records)
	for i, want := range p.want {
		a, b := c.records[p.record("a", i)], c.records[p.record("b", i)]
		delete(rest, p.record("a", i))
		delete(rest, p.record("b", i))
		switch {
		case a != b:
			t.Errorf("update %d is partly applied: first record %t, second record %t", i, a, b)
		case want == there && !a:
			t.Errorf("update %d was acknowledged and is lost", i)
		case want == gone && a:
			t.Errorf("the deletion of update %d was acknowledged, but its record is back", i)
		case a:
			p.want[i] = there
		default:
			p.want[i] = gone
		}
	}
	if d := differences(base, rest); d != "" {
		t.Errorf("records that no update touched have changed:\n%s", d)
	}
}

// editor continuously rewrites a zone file, keeping two records equal.
type editor struct {
	zone, dir string
	version   int
}

func (e *editor) records(version int) map[string]bool {
	return map[string]bool{
		e.zone + " 300 IN NS ns1." + e.zone: true, "ns1." + e.zone + " 300 IN A 127.0.0.8": true,
		fmt.Sprintf("one.%s 300 IN TXT \"%d\"", e.zone, version): true, fmt.Sprintf("two.%s 300 IN TXT \"%d\"", e.zone, version): true,
	}
}

func (e *editor) edit(t *testing.T) {
	e.version++
	text := fmt.Sprintf("%s 300 SOA ns1.%[1]s h.%[1]s 1 3600 2 604800 60\n", e.zone)
	for line := range e.records(e.version) {
		text += line + "\n"
	}
	write(t, text, e.dir, "zones", strings.TrimSuffix(e.zone, ".")+".zone")
}

// The primary or secondary gets SIGKILL at random times during updates, transfers and reloads.
func TestCrashes(t *testing.T) {
	t.Parallel()
	n, r := newNetwork(t), suite.Rand(t, 0)
	dir := n.home(1)
	e := &editor{zone: "file.example.", dir: dir}
	e.edit(t)
	seed := newModel(r, "farm.example.")
	p := &pairs{zone: seed.zone, want: map[int]presence{}}
	main := n.geodns(1, setup{zones: map[string]string{"farm.example": seed.text(1)}, notify: []int{2}, more: takesUpdates})
	second := n.geodns(2, setup{secondary: map[string][]int{"file.example": {1}, "farm.example": {1}}})
	follow := map[string]*content{}
	for _, zone := range []string{seed.zone, e.zone} {
		reaches(t, second, zone, 1)
		c, err := axfr(main.at(), zone)
		if err != nil {
			t.Fatal(err)
		}
		follow[zone] = c
	}
	changes := 0 // incremental transfers received by the follower
	for round := range suite.Count(t, 6, 30) {
		victim, timeout := main, time.Second
		if r.IntN(4) == 0 {
			// The primary survives, and would apply an abandoned update while its zone is compared.
			victim, timeout = second, patience
		}
		disturb(t, r, p, e, main, timeout, follow, func() {
			time.Sleep(time.Duration(r.IntN(250)) * time.Millisecond) // to kill at a random moment
			victim.Kill()
			// Sometimes kill it again during startup.
			if r.IntN(3) == 0 {
				victim.launch()
				time.Sleep(time.Duration(r.IntN(40)) * time.Millisecond) // to kill at a random moment
				victim.Kill()
			}
		})
		victim.boot()
		until(t, "the last file is served", func() bool {
			c, err := axfr(main.at(), e.zone)
			return err == nil && differences(e.records(e.version), c.records) == ""
		}, main.log)
		for zone, c := range follow {
			before := c.serial
			incremental, err := c.replay(main.at(), zone)
			if err != nil {
				t.Errorf("IXFR of %s from %d: %v", zone, before, err)
			} else if incremental && c.serial != before {
				changes++
			} else if !incremental && zone == p.zone {
				// A file's content from before startup is not kept, so its history restarts if it
				// changed while the server was down.
				t.Errorf("IXFR of %s from %d to %d came as a whole", zone, before, c.serial)
			}
			whole := has(t, main, zone, c.records)
			if whole == nil {
				continue
			}
			if whole.serial != c.serial || int32(whole.serial-before) < 0 {
				t.Errorf("the serial of %s went from %d to %d, and by AXFR to %d", zone, before, c.serial, whole.serial)
			}
			reaches(t, second, zone, whole.serial)
			if there := has(t, second, zone, whole.records); there != nil && there.serial != whole.serial {
				t.Errorf("%s has serial %d at the secondary, not %d", zone, there.serial, whole.serial)
			}
			if zone == p.zone {
				p.judge(t, whole, seed.content())
			}
		}
		if t.Failed() {
			t.Fatalf("after crash %d of %s:\n%s", round+1, victim.addr(), victim.log())
		}
	}
	t.Logf("%d updates acknowledged, %d without an answer, %d versions of a file, %d times IXFR over a crash", p.acked, p.lost, e.version, changes)
	if p.acked == 0 || changes == 0 {
		t.Error("no update was acknowledged, or no change was transferred, so the crashes tested nothing")
	}
}

// disturb runs updates, edits, reloads and transfers until crash returns.
func disturb(t *testing.T, r *rand.Rand, p *pairs, e *editor, main *server, timeout time.Duration, follow map[string]*content, crash func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	loop := func(do func(*rand.Rand)) {
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		wg.Go(func() {
			for ctx.Err() == nil {
				do(own)
			}
		})
	}
	for range 3 {
		loop(func(r *rand.Rand) { p.one(main.at(), r, timeout) })
	}
	process, _ := os.FindProcess(main.Pid()) // on Unix, it cannot fail
	loop(func(r *rand.Rand) {
		e.edit(t)
		if r.IntN(2) == 0 {
			_ = process.Signal(syscall.SIGHUP)
		}
		time.Sleep(time.Duration(r.IntN(60)) * time.Millisecond) // paces the edits
	})
	loop(func(r *rand.Rand) {
		for zone, c := range follow {
			copied := &content{serial: c.serial, records: maps.Clone(c.records)}
			if _, err := copied.replay(main.at(), zone); err == nil {
				follow[zone] = copied
			}
		}
	})
	crash()
	cancel()
	wg.Wait()
}
