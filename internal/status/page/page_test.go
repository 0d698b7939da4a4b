package page

import (
	"context"
	"errors"
	"fmt"
	"image"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
	"geodns/internal/control"
	"geodns/internal/resolver/explain"
	"geodns/tests/harness/suite"
)

// fixture is a Handler with a simulated CPU clock, which each call of a source advances by cost.
type fixture struct {
	*Handler
	overview control.Overview
	calls    atomic.Int64
}

func newFixture(cost time.Duration) *fixture {
	f := &fixture{overview: control.Overview{Incidents: []control.Incident{{Level: control.LevelOK}}}}
	f.Handler = newHandler(Sources{
		Overview: func() control.Overview {
			f.calls.Add(1)
			f.overview.At = time.Now()
			return f.overview
		},
		Status:     func() control.Status { f.calls.Add(1); return control.Status{} },
		Peers:      func() control.Peers { f.calls.Add(1); return control.Peers{} },
		Explain:    func(control.Question) (*explain.Report, error) { f.calls.Add(1); return nil, errors.New("invalid") },
		Allow:      func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} },
		ProbeAgent: "probe",
	}, func() time.Duration { return time.Duration(f.calls.Load()) * cost })
	return f
}

// get makes a request, and disconnects after almost 10 seconds.
func (f *fixture) get(path string, header ...string) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(context.Background(), 9900*time.Millisecond)
	defer cancel()
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	f.ServeHTTP(w, r)
	return w
}

func TestHeaders(t *testing.T) {
	f := newFixture(0)
	for header, want := range map[string]string{
		"User-Agent probe": "403 ",
		"Sec-Fetch-Site cross-site Sec-Fetch-Dest document": "200 ",
		"Sec-Fetch-Site cross-site Sec-Fetch-Dest iframe":   "403 ",
		"Sec-Fetch-Site same-site Sec-Fetch-Dest script":    "403 ",
		"Sec-Fetch-Site same-origin Sec-Fetch-Dest empty":   "200 ",
		"Origin http://evil.example":                        "403 ",
		"Accept-Encoding br,gzip":                           "200 gzip",
		"Accept-Encoding gzip;q=0.0":                        "200 ",
	} {
		w := f.get("/", strings.Fields(header)...)
		if got := fmt.Sprint(w.Code, " ", w.Header().Get("Content-Encoding")); got != want {
			t.Errorf("%s: %q, want %q", header, got, want)
		}
		if csp := w.Header().Get("Content-Security-Policy"); !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
			t.Errorf("%s: the policy is %q", header, csp)
		}
	}
}

func TestViewersShareWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(0)
		f.src.Reached = limittest.Expect(t, limit.PageViewers)
		var viewers sync.WaitGroup
		for range maxViewers {
			viewers.Go(func() {
				body := f.get("/events").Body.String()
				if zones, clocks := strings.Count(body, `id="zones"`), strings.Count(body, `id="clock"`); zones != 1 || clocks != 10 {
					t.Errorf("got the zones %d times and the clock %d times, want 1 and 10", zones, clocks)
				}
			})
		}
		synctest.Wait()
		if w := f.get("/events"); w.Code != http.StatusServiceUnavailable {
			t.Errorf("one viewer too many: %d", w.Code)
		}
		viewers.Wait()
		time.Sleep(time.Hour)
		if n := f.calls.Load(); n != 20 {
			t.Errorf("%d overviews, want 20", n)
		}
		if w := f.get("/events"); w.Code != http.StatusOK {
			t.Errorf("after all viewers left: %d", w.Code)
		}
	})
}

func TestBudget(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		const cost = 500 * time.Millisecond
		f, start := newFixture(cost), time.Now()
		f.src.Reached = limittest.Expect(t, limit.PageCPU)
		for range 1800 {
			for _, path := range []string{"overview", "status", "peers", "explain"} {
				f.get("/api/v1/" + path)
			}
			time.Sleep(time.Second)
		}
		if used := share(float64(f.calls.Load())*cost.Seconds(), time.Since(start).Seconds()); used < 4.5 || used > 5.5 {
			t.Errorf("used %.1f %% of a core, want about 5 %%", used)
		}
		if n := strings.Count(f.get("/events").Body.String(), "event: tick"); n < 5 {
			t.Errorf("%d heartbeats while the budget is exhausted, want at least 5", n)
		}
	})
}

// fill sets every string in v to text, and gives every list n entries.
func fill(v reflect.Value, text string, n int) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case kind == reflect.String:
		v.SetString(text)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), text, n)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).Type() != reflect.SliceOf(v.Type()) { // that would never end
				fill(v.Field(i), text, n)
			}
		}
	case v.Type() == reflect.TypeFor[map[string]control.SitePast]():
		var past control.SitePast
		fill(reflect.ValueOf(&past).Elem(), text, min(n, 2))
		v.Set(reflect.ValueOf(map[string]control.SitePast{text + "0": past})) // the ID of the first site
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fill(v.Index(i), fmt.Sprint(text, i), n)
		}
	}
}

// Zones and nodes control much of the text. Long lists also reach the folded parts of the templates.
func TestHostileText(t *testing.T) {
	for _, n := range []int{1, namedNodes + 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(0)
			fill(reflect.ValueOf(&f.overview).Elem(), "\"><evil>\n\nevil:\revil:\u202e\u2067\x1b", n)
			f.src.Overview = func() control.Overview { time.Sleep(9 * time.Second); return f.overview } // fewer updates
			for _, path := range []string{"/", "/wall", "/events", "/explain?name=<evil>&type=<evil>"} {
				body := f.get(path).Body.String()
				if !strings.Contains(body, "&lt;evil&gt;") {
					t.Errorf("%s lacks the text", path)
				}
				for _, bad := range []string{"<evil", "\nevil", "\r", "\u202e", "\u2067", "\x1b", "cannot render this section", "NaN"} {
					if _, after, found := strings.Cut(body, bad); found {
						t.Errorf("%s contains %q%.200s", path, bad, after)
					}
				}
			}
		})
	}
}

// Regression: only geodns status said that a check probes less than expected.
func TestNotes(t *testing.T) {
	const note = "probes of check web in example.org pass at a redirect"
	f := newFixture(0)
	f.overview.Notes = []string{note}
	if body := f.get("/").Body.String(); !strings.Contains(body, note) {
		t.Errorf("the page is %s, want it to contain %q", body, note)
	}
}

func TestUnprobedSitesStayOffTheMap(t *testing.T) {
	o := newFixture(0).overview
	for _, health := range []control.Health{control.HealthUnprobed, control.HealthUp} {
		o.Sites = append(o.Sites, control.SiteView{ID: string(health), Health: health, At: &[2]float64{}})
		if pins := newView(o).Map().Pins; len(pins) != 1 || pins[0].Class != string(health) {
			t.Errorf("pins %v, want only the site that is %s", pins, health)
		}
	}
}

func TestServersOnTheMap(t *testing.T) {
	london, auckland := &[2]float64{51.5, 0}, &[2]float64{-37, 175}
	servers := append(slices.Repeat([]control.FleetServer{{At: london}}, shownServers), control.FleetServer{Name: "nowhere"},
		control.FleetServer{At: auckland}, control.FleetServer{At: auckland}, control.FleetServer{At: london, Problems: []control.FleetProblem{control.FleetSilent}})
	m := newView(control.Overview{
		Incidents: []control.Incident{{}}, Fleet: &control.Fleet{Servers: servers}, Sites: []control.SiteView{{Name: "London", At: london}},
	}).Map()
	if len(m.Servers) != shownServers+2 || m.Servers[0].State != "silent" || m.Pins[0].Plate.Empty() {
		t.Fatalf("the map is %+v; want a limited row of servers, the silent one first, and room for the site's label", m)
	}
	taken := []image.Rectangle{m.Pins[0].Plate}
	for _, s := range m.Servers {
		if slices.ContainsFunc(taken, s.Box.Overlaps) || !s.Box.In(image.Rect(0, 0, mapWidth, mapHeight)) {
			t.Errorf("%v is off the map, or overlaps one of %v", s.Box, taken)
		}
		taken = append(taken, s.Box)
	}
}

func TestCountdownHasTheSecondsOfTheHeadline(t *testing.T) {
	now := time.Date(2026, 11, 20, 2, 14, 0, 5e8, time.UTC)
	x := control.Incident{Since: now.Add(-5 * time.Minute), Until: now.Add(time.Second / 2)}
	c := newView(control.Overview{At: now, Incidents: []control.Incident{x}}).Verdict().Countdown()
	if c.To != "02:14:01" || c.Left != "1 second" {
		t.Errorf("the countdown is %+v, want 1 second left until 02:14:01", c)
	}
}

// Regression: the title ended at the first full stop, even within a name.
func TestTitle(t *testing.T) {
	x := control.Incident{Level: control.LevelWarning, Headline: "St. Louis is down."}
	const want = "WARNING: St. Louis is down · ns1 · geodns"
	if got := newView(control.Overview{Server: "ns1", Incidents: []control.Incident{x}}).Title(); got != want {
		t.Errorf("Title() = %q, want %q", got, want)
	}
}
