package admin

import (
	"context"
	"log/slog"
	"net/netip"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/problem"
	"geodns/internal/server"
	"geodns/internal/service/geography"
	"geodns/internal/service/settings"
	"geodns/internal/status/overview"
)

// trafficSampler feeds the meter from the server's counters, and counts where the queries come from.
type trafficSampler struct {
	Log       *slog.Logger
	Settings  *settings.Current
	Server    *server.Server
	Geography *geography.Data

	meter *overview.Meter

	clients clientTally
}

// measureTraffic samples the traffic counters every second until ctx is cancelled.
func (ts *trafficSampler) measureTraffic(ctx context.Context) {
	var logged sync.Once
	ts.sampleTraffic(&logged)
	for due.Rest(ctx, time.Second) {
		ts.sampleTraffic(&logged)
	}
}

// sampleTraffic records one reading. A panic only leaves a gap in the graphs.
func (ts *trafficSampler) sampleTraffic(logged *sync.Once) {
	defer func() {
		if cause := recover(); cause != nil {
			logged.Do(func() {
				ts.Log.Error("panic while sampling traffic; the status page may have gaps (logged only once)",
					"event", "sampler-panicked", "cause", cause, "stack", string(debug.Stack()))
			})
		}
	}()
	c := ts.Server.Counters()
	r := overview.Reading{
		At: time.Now(), Rcodes: c.ByRcode(), Bounds: server.DurationBounds(),
		Limited: c[server.RateLimited], Dropped: c[server.ReceiveDropped],
		Queries: c[server.UDP4Queries] + c[server.UDP6Queries] + c[server.TCP4Queries] + c[server.TCP6Queries],
	}
	r.Durations, _ = c.Durations(server.OverUDP)
	tcp, _ := c.Durations(server.OverTCP)
	for i, n := range tcp {
		r.Durations[i] += n // add the TCP counts to the UDP counts
	}
	ts.meter.Record(r, ts.clients.observe(r.At, ts.Server.Samples, ts.isKnownSource))
}

// isKnownSource reports whether the configuration explains an address. Own networks give it a place, or it
// is a balancer in proxy-allow, whose address appears only in its own health checks.
func (ts *trafficSampler) isKnownSource(a netip.Addr) bool {
	if table := ts.Geography.Loaded(); table != nil {
		if place, _ := table.Find(a); place != 0 {
			return true
		}
	}
	return slices.ContainsFunc(ts.Settings.Config().ProxyAllow, func(p netip.Prefix) bool { return p.Contains(a) })
}

// clientProblems warns if a proxy or NAT hides the clients.
func (ts *trafficSampler) clientProblems() []problem.Problem {
	return ts.clients.problems(time.Now(), ts.isKnownSource)
}
