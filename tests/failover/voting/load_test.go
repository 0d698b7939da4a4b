package voting

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// Many targets become local-only while every server's roster changes in a different way. A vote that
// is read against the wrong roster would hit the healthy targets between them.
func TestManyTargets(t *testing.T) {
	names, check, limit := 4, timing, deadline
	if measuring {
		names, check, limit = 834, "every=8s; timeout=2s; fall=2; rise=1", (2*8+2)*time.Second+heardFor
	}
	w := newWorld(t, 3)
	farm := fmt.Sprintf("10.%d.128.0/17", w.id)
	harness.MustRun(t, "ip", "route", "add", farm, "via", w.node(2))
	w.sites[2].IP("route add local " + farm + " dev lo")
	w.listen(2, ":81")
	// Each name has eight targets, of which six will fail. The gaps are for targets that are added later.
	address := func(name, i int) string { return fmt.Sprintf("10.%d.%d.%d", w.id, 128+name/16, name%16*16+i) }
	var zone strings.Builder
	fmt.Fprintf(&zone, "%sfarm._check TXT \"v=check2; type=tcp; port=81; %s\"\n", w.zone(), check)
	for name := range names {
		fmt.Fprintf(&zone, "n%d._steer TXT \"v=steer2; check=farm\"\n", name)
		for i := range 8 {
			fmt.Fprintf(&zone, "n%d A %s\n", name, address(name, i))
		}
	}
	for site := range 3 {
		w.add(site).serve(zone.String())
	}
	w.start()

	healthy := func(s *server) error {
		for name := range names {
			want := []string{address(name, 0), address(name, 4)}
			slices.Sort(want)
			if err := s.expect(fmt.Sprint("n", name), strings.Join(want, " ")); err != nil {
				return err
			}
		}
		return nil
	}
	edits := 0
	changeRosters := func() {
		for i, s := range w.servers {
			edits++
			text := zone.String() + "more._steer TXT \"v=steer2; check=farm\"\n"
			for n := range min(names, i+1) {
				text += "more A " + address((edits+n)%names, 8) + "\n"
			}
			s.serve(text)
		}
	}
	began := w.firewall("ip daddr " + farm + " ip daddr & 0.0.0.3 != 0.0.0.0")
	var edited time.Time
	done := w.await("only healthy targets are answered", func() error {
		if time.Since(edited) > 2*time.Second {
			changeRosters()
			edited = time.Now()
		}
		return w.each(healthy)()
	})
	w.figure(fmt.Sprint(6*names, " targets are out everywhere"), done.Sub(began), limit)
	for end := time.Now().Add(20 * time.Second); measuring && time.Now().Before(end); time.Sleep(time.Second) { // paces the changes
		changeRosters()
		w.must(w.each(healthy)())
	}
}

// Three servers with uneven traffic together get twice what a site can take.
func TestOverload(t *testing.T) {
	capacity := 40
	if measuring {
		capacity = 200
	}
	w := newWorld(t, 3)
	zone := strings.NewReplacer(".0.0/24", fmt.Sprint(".0.0/24; at=51,0; fleet-capacity=", capacity), ".1.0/24", ".1.0/24; at=48,2").Replace(w.zone())
	zone += fmt.Sprintf("near A %s\nnear A %s\nnear._steer TXT \"v=steer2; check=none; policy=nearest; default=s0\"\n", w.node(0), w.node(1))
	for site := range 3 {
		w.add(site).serve(zone) // a zone that arrives after startup is measured one interval later
	}
	var admitted, diverted [3]atomic.Int64
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	// No server exceeds the capacity alone.
	for i, percent := range []int{95, 85, 20} {
		perSecond := capacity * percent / 100
		w.servers[i].start()
		clients.Go(func() {
			for began, n := time.Now(), 0; t.Context().Err() == nil; n++ {
				time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(perSecond)))) // paces the queries
				m := question("near").SetEdns0(1232, false)
				subnet := net.IPv4(86, byte(16*i+n>>8%16), byte(n), 0)
				m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: subnet}}
				clients.Go(func() { // slow responses must not lower the load
					switch got, _ := w.servers[i].exchange(m); got {
					case w.node(0):
						admitted[i].Add(1)
					case w.node(1):
						diverted[i].Add(1)
					}
				})
			}
		})
	}
	began := time.Now()
	spilling := w.await("every server diverts clients", func() error {
		counts := []int64{diverted[0].Load(), diverted[1].Load(), diverted[2].Load()}
		return unless(slices.Min(counts) > 0, counts)
	})
	w.figure("every server diverts clients", spilling.Sub(began), 25*time.Second)
	if !measuring {
		return
	}
	total := func(n *[3]atomic.Int64) int64 { return n[0].Load() + n[1].Load() + n[2].Load() }
	time.Sleep(time.Until(began.Add(25 * time.Second))) // the measurement begins once the shares have settled
	for range 3 {
		before, elsewhere := total(&admitted), total(&diverted)
		time.Sleep(10 * time.Second) // a measurement
		used := 100 * float64(total(&admitted)-before) / 10 / float64(capacity)
		if w.Logf("the site gets %.0f %% of its capacity; %d answers a second go elsewhere", used, (total(&diverted)-elsewhere)/10); used < 85 || used > 105 {
			w.Error("want 85 to 105 %")
		}
	}
}
