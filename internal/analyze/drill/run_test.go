package drill

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/geo/place"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer/snapshot"
)

// An intercepted probe sends nothing and takes as long to fail as a real one would. A probe still
// waiting when the drill ends has no result.
func TestLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Loss
		known, elsewhere := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.11")
		within, beyond, far := netip.MustParseAddr("192.0.2.12"), netip.MustParseAddr("192.0.2.200"), netip.MustParseAddr("203.0.113.1")
		meets := func(a netip.Addr) (Result, bool, time.Duration) {
			begin := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			r, lost := l.Intercept(ctx, a.String())
			return r, lost, time.Since(begin)
		}
		if _, lost, _ := meets(known); lost {
			t.Error("a probe was intercepted before any drill")
		}
		x := &lost{
			site: "lon", how: HowTimeout, nodes: map[string]bool{known.String(): true, elsewhere.String(): false},
			nets: []siteNet{{netip.MustParsePrefix("192.0.2.0/24"), true}, {netip.MustParsePrefix("192.0.2.128/25"), false}},
		}
		if !l.begin(x) || l.begin(&lost{}) {
			t.Fatal("begin refused the first outage, or accepted a second one")
		}
		for a, want := range map[netip.Addr]bool{known: true, elsewhere: false, within: true, beyond: false, far: false} {
			r, lost, took := meets(a)
			if lost != want || l.Lost(a.String()) != want {
				t.Errorf("%s: lost %t, want %t", a, lost, want)
			}
			if want && (r != Result{Reason: "drill: lon is lost"} || took != 2*time.Second) || !want && took != 0 {
				t.Errorf("probing %s gave %+v after %v, want a timeout after 2s at the lost site and no delay elsewhere", a, r, took)
			}
		}
		var r Result
		var took time.Duration
		done := make(chan struct{})
		go func() { defer close(done); r, _, took = meets(known) }()
		time.Sleep(time.Second)
		l.finish(x)
		<-done
		if !r.Over || took != time.Second {
			t.Errorf("a probe at the end of the drill gave %+v after %v, want Over after 1s", r, took)
		}
		if _, lost, _ := meets(known); lost || l.Lost(known.String()) {
			t.Error("a probe was intercepted after the drill")
		}
		x.how = HowRefused
		l.begin(x)
		if _, lost, took := meets(known); !lost || took != 0 {
			t.Errorf("with HowRefused, lost = %t after %v; want true at once", lost, took)
		}
		if n := x.intercepted.Load(); n != 4 {
			t.Errorf("%d probes were not sent, want 4", n)
		}
	})
}

// theatre is a fake server whose targets go down and recover with a delay.
type theatre struct {
	loss     Loss
	runner   *Runner
	up, down *snapshot.Snapshot
	// falls and rises are the delays before targets go down and come back up.
	falls, rises time.Duration
	lostAt       atomic.Int64 // 0 if there is no outage
	backAt       atomic.Int64
}

const stageZone = `$ORIGIN c.example.
$TTL 300
@ SOA ns1 hostmaster 1 60 60 60 60
@ NS ns1
ns1 A 192.0.2.53
www 60 A 192.0.2.10
www 60 A 198.51.100.10
order A 192.0.2.10
order A 198.51.100.10
blind A 192.0.2.60
far A 198.51.100.80
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
web._check TXT "v=check2; type=http; port=80; every=200ms; timeout=150ms; fall=2; rise=1"
www._steer TXT "v=steer2; policy=nearest; check=web"
order._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web"
blind._steer TXT "v=steer2; check=none"
far._steer TXT "v=steer2; check=web"
`

const soloZone = "solo A 192.0.2.30\nsolo._steer TXT \"v=steer2; check=web\"\n"

func open(t *testing.T, text string) *theatre {
	t.Helper()
	table := geography(t)
	th := &theatre{falls: 500 * time.Millisecond, rises: 300 * time.Millisecond, up: serve(t, table, []string{text})}
	n := *th.up
	th.down = &n
	states := make([]health.State, 0, 16)
	th.up.Zones.Each(func(s *snapshot.Served) bool {
		for _, x := range s.Steering.Targets {
			state := health.Up
			if strings.HasPrefix(x.Addr.String(), "192.0.2.") {
				state = health.Down
			}
			states = append(states, state)
		}
		return true
	})
	th.down.Verdicts = healthtest.Verdicts(states, nil)
	th.runner = NewRunner(&th.loss, Server{
		Snapshot: th.snapshot, Refused: always, Table: func() *place.Table { return table },
		PerSecond: func() float64 { return 42 }, Log: slog.New(slog.DiscardHandler),
	})
	return th
}

// snapshot returns the current Snapshot.
func (th *theatre) snapshot() *snapshot.Snapshot {
	lost := th.loss.Lost("192.0.2.10")
	now := time.Now().UnixNano()
	switch {
	case lost && th.lostAt.Load() == 0:
		th.lostAt.Store(now)
		th.backAt.Store(0)
	case !lost && th.lostAt.Load() != 0 && th.backAt.Load() == 0:
		th.backAt.Store(now)
	}
	since := func(at *atomic.Int64) time.Duration { return time.Duration(now - at.Load()) }
	switch {
	case lost && since(&th.lostAt) >= th.falls, !lost && th.backAt.Load() != 0 && since(&th.backAt) < th.rises:
		return th.down
	}
	return th.up
}

// play runs a drill and returns its events.
func (th *theatre) play(ctx context.Context, o Order) (events []Event, err error) {
	if o.Site.Name == "" {
		o.Site.Name = "lon"
	}
	if o.How == "" {
		o.How = HowTimeout
	}
	err = th.runner.Run(ctx, o, func(e Event) error { events = append(events, e); return nil })
	return events, err
}

func reportOf(t *testing.T, events []Event) *Report {
	t.Helper()
	if len(events) == 0 || events[len(events)-1].Report == nil {
		t.Fatalf("no report in %d events", len(events))
	}
	return events[len(events)-1].Report
}

func of(t *testing.T, r *Report, name string) *Measured {
	t.Helper()
	for i := range r.Names {
		if r.Names[i].Name == name+".c.example." {
			return &r.Names[i]
		}
	}
	t.Fatalf("the report has no entry for %s", name)
	return nil
}

func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := open(t, stageZone)
		events, err := th.play(t.Context(), Order{For: 5 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		if events[0].Plan == nil || events[1].Begun == nil || events[1].Begun.Until.Sub(events[1].Begun.Since) != 5*time.Second {
			t.Fatalf("the first events are %+v and %+v, want the plan and the start of a 5s drill", events[0], events[1])
		}
		tick := events[3].Tick
		if tick == nil || tick.Names != 2 || tick.Gone != 2 || tick.Over || tick.PerSecond != 42 || len(tick.Answers) == 0 {
			t.Errorf("the progress during the drill is %+v, want 2 of 2 names gone, some answers and 42 queries a second", tick)
		}
		r := reportOf(t, events)
		if !r.OK() || r.End != "the drill ended on schedule" || len(r.Names) != 3 || r.NamesAll != 3 || r.Targets != 2 {
			t.Errorf("the report is %+v, want a successful drill of 3 names and 2 targets that ended on schedule", r)
		}
		for _, name := range []string{"www", "order"} {
			m := of(t, r, name)
			if m.Result != Held || m.Promise != 650 || m.Gone == nil || *m.Gone < 500 || *m.Gone > 510 || *m.FirstOut != *m.Gone {
				t.Errorf("%s: measured %+v, want a failover after 500 to 510 ms, with a deadline of 650", name, m)
			}
			if m.Back == nil || *m.Back < 300 || *m.Back > 310 || m.FirstBack == nil || *m.FirstBack != *m.Back {
				t.Errorf("%s: measured %+v, want a recovery after 300 to 310 ms", name, m)
			}
			sites := func(list []Answers) (out []string) {
				for _, a := range list {
					out = append(out, a.Site)
				}
				slices.Sort(out)
				return out
			}
			if !slices.Contains(sites(m.Before), "lon") || !slices.Equal(sites(m.During), []string{"lon", "nyc"}) || !slices.Contains(sites(m.After), "lon") {
				t.Errorf("%s: measured %+v, want lon before and after the drill, and lon and nyc during it", name, m)
			}
		}
		if m := of(t, r, "blind"); m.Result != NotJudged || !strings.Contains(m.Why, "no health check covers") {
			t.Errorf("measured %+v for a name without a check, want it not judged", m)
		}
		if _, on := th.runner.Now(); on || th.loss.Lost("192.0.2.10") {
			t.Error("the drill is still running, or its node is still marked, after the report")
		}
	})
}

// Missed failover deadlines and names that do not recover are reported.
func TestRunBroken(t *testing.T) {
	tests := []struct {
		name         string
		falls, rises time.Duration
		lasts        time.Duration
		verdict      string
		held, back   bool
	}{
		{"late", 700 * time.Millisecond, 0, 5 * time.Second, Broken, false, true},
		{"never", time.Hour, 0, 5 * time.Second, Broken, false, true},
		{"just in time", 640 * time.Millisecond, 0, 5 * time.Second, Held, true, true},
		{"never back", 500 * time.Millisecond, time.Hour, 5 * time.Second, Held, true, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				th := open(t, stageZone)
				th.falls, th.rises = tt.falls, tt.rises
				events, err := th.play(t.Context(), Order{For: tt.lasts})
				if err != nil {
					t.Fatal(err)
				}
				r := reportOf(t, events)
				if m := of(t, r, "www"); m.Result != tt.verdict || r.Held != tt.held || r.Back != tt.back || r.OK() != (tt.held && tt.back) {
					t.Errorf("verdict %s, held %t, back %t; want %s, %t, %t; measured %+v", m.Result, r.Held, r.Back, tt.verdict, tt.held, tt.back, m)
				}
			})
		})
	}
}

// However a drill ends, the site is restored and another drill can start.
func TestRunEnds(t *testing.T) {
	const after = 300 * time.Millisecond // before the failover deadline
	tests := []struct {
		name string
		end  func(th *theatre, gone func())
		why  string
	}{
		{"stopped", func(th *theatre, _ func()) { th.runner.Stop("it was stopped") }, "it was stopped"},
		{"its client is gone", func(_ *theatre, gone func()) { gone() }, "the client disconnected"},
		{"the server ends", func(th *theatre, _ func()) { th.runner.Close("the server ends") }, "the server ends"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				th := open(t, stageZone)
				ctx, gone := context.WithCancel(t.Context())
				defer gone()
				done := make(chan *Report)
				go func() {
					events, _ := th.play(ctx, Order{For: time.Hour})
					done <- reportOf(t, events)
				}()
				time.Sleep(after)
				s, on := th.runner.Now()
				if !on || s.Site != "lon" || s.Over {
					t.Errorf("the state is %+v, want a running drill of lon", s)
				}
				if _, err := th.play(t.Context(), Order{For: time.Minute}); err == nil || !strings.Contains(err.Error(), "a drill is already running for site lon") {
					t.Errorf("starting a second drill gave %v, want: already running", err)
				}
				begin := time.Now()
				tt.end(th, gone)
				r := <-done
				if r.End != tt.why || r.Held || of(t, r, "www").Result != NotJudged || !strings.Contains(of(t, r, "www").Why, "ended before") {
					t.Errorf("the report is %+v, want the end %q and www not judged", r, tt.why)
				}
				if took := time.Since(begin); took > time.Second || th.loss.Lost("192.0.2.10") {
					t.Errorf("ending the drill took %v, want the site restored within 1s", took)
				}
				if _, on := th.runner.Stop(""); on {
					t.Error("Stop found a running drill after the report")
				}
				_, err := th.play(t.Context(), Order{For: time.Second})
				if closed := tt.why == "the server ends"; (err != nil) != closed {
					t.Errorf("starting the next drill gave %v, want an error only after Close", err)
				}
			})
		})
	}
}

// A drill ends on time even if the client stops reading.
func TestRunDeaf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := open(t, stageZone)
		done := make(chan error)
		deaf := make(chan struct{})
		go func() {
			done <- th.runner.Run(t.Context(), Order{Site: Site{Name: "lon"}, For: 3 * time.Second, How: HowTimeout}, func(e Event) error {
				if e.Tick != nil {
					<-deaf
					return errors.New("gone")
				}
				return nil
			})
		}()
		time.Sleep(3*time.Second + lookEvery)
		if th.loss.Lost("192.0.2.10") {
			t.Error("with the events unread, Lost = true after the drill's end, want false")
		}
		time.Sleep(time.Minute)
		if state, on := th.runner.Now(); on {
			t.Errorf("with the events unread, Now = %+v a minute after the drill's end, want no drill", state)
		}
		close(deaf)
		if err := <-done; err == nil {
			t.Error("Run returned nil although sending an event failed, want an error")
		}
	})
}

// A drill that cannot run is refused with a suggested fix.
func TestRunRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := open(t, stageZone+soloZone)
		events, err := th.play(t.Context(), Order{For: time.Minute})
		if err != nil || len(events) != 1 || !events[0].Refused || events[0].Plan.Lost != 1 || th.loss.Lost("192.0.2.10") {
			t.Errorf("losing the last node of a name gave %v and %+v, want a refusal and no outage", err, events)
		}
		if events, err = th.play(t.Context(), Order{For: 2 * time.Second, Force: true}); err != nil {
			t.Fatal(err)
		}
		r := reportOf(t, events)
		if m := of(t, r, "solo"); m.Result != NotJudged || !strings.Contains(m.Why, "no other node is live: all records are served") || m.Gone != nil || !r.OK() {
			t.Errorf("the forced drill measured %+v (OK %t), want success with solo not judged", m, r.OK())
		}
		for _, tt := range []struct {
			o    Order
			want string
		}{
			{Order{For: time.Millisecond}, "--for must be between 1s and 1h0m0s"},
			{Order{For: 2 * time.Hour}, "--for must be between 1s and 1h0m0s"},
			{Order{For: time.Minute, How: "soon"}, `invalid --how "soon"`},
			{Order{For: time.Minute, Site: Site{Name: "par"}}, `site "par" not found`},
		} {
			if events, err := th.play(t.Context(), tt.o); err == nil || !strings.Contains(err.Error(), tt.want) || len(events) > 0 {
				t.Errorf("%+v: %v, want %s", tt.o, err, tt.want)
			}
		}
		th = open(t, strings.ReplaceAll(stageZone, "; check=web", "; check=none"))
		if _, err := th.play(t.Context(), Order{For: time.Minute}); err == nil || !strings.Contains(err.Error(), "no nodes are probed at lon") {
			t.Errorf("a drill without checks gave %v, want: no nodes are probed", err)
		}
	})
}

func TestRunWithBackupMX(t *testing.T) {
	const mail = `mx1 A 192.0.2.25
mx2 A 198.51.100.25
mail MX 10 mx1
mail MX 20 mx2
mail._steer TXT "v=steer2; type=MX; check=web"
`
	synctest.Test(t, func(t *testing.T) {
		events, err := open(t, stageZone+mail).play(t.Context(), Order{For: 2 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		r := reportOf(t, events)
		if m := of(t, r, "mail"); !r.OK() || m.Before[0].Site == "" {
			t.Errorf("measured %+v (OK %t), want a pass, and the sites of the hosts", m, r.OK())
		}
	})
}
