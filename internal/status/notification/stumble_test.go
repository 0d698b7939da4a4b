package notification

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

// siteLoss is the loss of London, after which New York's web server fails for a moment. All times are in seconds.
type siteLoss struct {
	// effect is the ID of a critical consequence of the loss, or "".
	effect                       string
	stumbleAt, stumbleFor, rises int
	lowest                       severity
}

// listIncidents returns what the status has some time after the loss.
func (l siteLoss) listIncidents(second int) []control.Incident {
	if second < 0 {
		return nil
	}
	list := []control.Incident{{ID: "site-down:lon", Kind: "site-down", Level: control.LevelWarning, Failed: []string{"web1"}}}
	if l.effect != "" {
		list = append(list, control.Incident{ID: l.effect, Kind: l.effect, Level: control.LevelCritical, Cause: list[0].ID})
	}
	since := second - l.stumbleAt
	if l.stumbleFor == 0 || since < 0 || since >= l.stumbleFor+l.rises {
		return list
	}
	list = append(list, control.Incident{ID: "site-down:nyc", Kind: "site-down", Level: control.LevelWarning, Failed: []string{"web2"}})
	www := control.Incident{ID: "name-down", Kind: "name-down", Level: control.LevelCritical, Failed: []string{"www A"}}
	if since >= l.stumbleFor {
		www.Level = control.LevelWarning
		www.Downgraded = true
		list[len(list)-1].Recovering = true
	}
	for i := range list {
		list[i].Cause = www.ID
	}
	return append(list, www)
}

// play returns the second of the first message, all messages, and whether no alert was open at some time after the first.
func (l siteLoss) play(seed uint64) (first int, got []string, lapsed bool) {
	w := newSimulation(seed)
	w.lowest = l.lowest
	lags := w.Perm(len(w.servers))
	open := map[string]bool{}
	for second := range 400 {
		for i, s := range w.servers {
			s.sees = l.listIncidents(second - lags[i])
		}
		before := len(w.got)
		w.pass(1)
		for _, m := range w.got[before:] {
			open[m[1:]] = true
			if m[0] == '-' || m[0] == 'v' {
				delete(open, m[1:])
			}
			lapsed = lapsed || len(open) == 0
		}
		if len(w.got) == 0 {
			first = second + 1
		}
	}
	return first, w.got, lapsed
}

// Regression: the page came after over two minutes, or it ended a minute before the next one.
func TestStumbleDelaysNoMessage(t *testing.T) {
	suite.Slow(t)
	for seed := range suite.Seeds(t, suite.Count(t, 60, 600)) {
		random := rand.New(rand.NewPCG(seed, 1))
		calm := siteLoss{effect: []string{"", "primary", "name-down"}[random.IntN(3)]}
		if calm.effect != "" && random.IntN(2) == 0 {
			calm.lowest = critical
		}
		l := calm
		l.stumbleAt = random.IntN(50) - 5
		l.stumbleFor = 1 + random.IntN(20)
		l.rises = random.IntN(50)
		want, _, _ := calm.play(seed)
		first, got, lapsed := l.play(seed)
		if first > want+15 || lapsed || !slices.Contains(got, "+site-down:lon") {
			t.Errorf("seed %d, %+v: got %q from second %d on, want the first by second %d, one about London, and always an open alert",
				seed, l, got, first, want+15)
		}
	}
}

func TestWhatWaitsForItsCause(t *testing.T) {
	const warn, crit = control.LevelWarning, control.LevelCritical
	type phase struct {
		seconds   int
		incidents []control.Incident
	}
	of := func(seconds int, incidents ...control.Incident) phase { return phase{seconds, incidents} }
	makeIncident := func(id string, level control.Level, cause string) control.Incident {
		kind, _, _ := strings.Cut(id, ":")
		return control.Incident{ID: id, Kind: kind, Level: level, Cause: cause}
	}
	london := makeIncident("site-down:lon", warn, "")
	primary := makeIncident("primary", crit, "")
	under := func(cause, x control.Incident) control.Incident { x.Cause = cause.ID; return x }
	silent, behind := makeIncident("fleet-silent:ns2", warn, ""), makeIncident("secondary:ns2", warn, "")
	isolated, www := makeIncident("isolated:ns1", warn, ""), makeIncident("name-down", crit, "")
	repaired := under(www, london)
	repaired.Recovering = true
	drain := makeIncident("drain:lon", control.LevelPlanned, "")
	drain.Continues = london.ID

	for name, tt := range map[string]struct {
		phases []phase
		want   string
	}{
		"a critical incident passes to another cause": {
			[]phase{of(20, london, under(london, primary)), of(100, silent, under(silent, primary))},
			"30 fleet-silent:ns2 critical;",
		},
		"a warning remains of a brief cause": {[]phase{of(20, london, under(london, behind)), of(80, behind), of(100)}, ""},
		"a warning remains of a reported cause": {
			[]phase{of(40, london, under(london, behind)), of(80, behind)},
			"30 site-down:lon warning;69 site-down:lon ended;",
		},
		"a critical incident remains of a reported cause": {
			[]phase{of(40, london, under(london, primary)), of(200, primary)},
			"30 site-down:lon critical;129 primary critical;159 site-down:lon ended;",
		},
		"a critical incident remains of a drained site": {
			[]phase{of(40, london, under(london, primary)), of(200, drain, primary)},
			"30 site-down:lon critical;129 primary critical;160 site-down:lon warning;",
		},
		"a deploy reaches the second site":  {[]phase{of(15, london), of(25, www, repaired), of(100)}, ""},
		"probes lag after a long isolation": {[]phase{of(100, isolated, under(isolated, www)), of(60, www), of(100)}, ""},
	} {
		tr := &tracker{self: "ns1", entries: map[string]*entry{}}
		second, got := 0, ""
		for _, p := range tt.phases {
			for range p.seconds {
				now := time.Unix(1e9+int64(second), 0)
				if id, r, ok := tr.next(view{now: now, wait: wait, incidents: p.incidents}); ok {
					isDelivered := id != isolated.ID
					if isDelivered {
						got += fmt.Sprintf("%d %s %s;", second, id, map[bool]control.Level{true: r.Level, false: "ended"}[r.Open])
					}
					tr.done(now, id, r, isDelivered)
				}
				second++
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
