package admin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
	"geodns/internal/service/settings"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/snapshot"
)

// fillWait is how long a new server that has some zones waits for most of the others. They may be
// missing on every server.
const fillWait = time.Minute

// topicRoute says whether a server fails /routez.
var topicRoute = fleet.Topic[bool]{
	Name: "route", Key: "route",
	Encode: func(out bool) []byte {
		if out {
			return []byte("out")
		}
		return nil
	},
	Decode: func(_ string, data []byte) (out, ok bool) { return len(data) > 0, true },
}

// Routing decides whether this server should get clients, and shares that with the fleet.
type Routing struct {
	Started  time.Time
	Settings *settings.Current
	Snapshot *snapshot.Current
	Monitor  *monitor.Monitor
	Fleet    *fleet.Fleet // nil without a fleet

	readiness *Readiness

	filled  atomic.Bool // see stillEmpty
	sharing sync.Mutex  // keeps an older state from being shared last
}

// Unroutable returns why clients are better off at another server, for /routez. A cause that all servers
// can share must never be among the reasons. Anyone may read them.
func (rt *Routing) Unroutable() (reasons []string) {
	if err := rt.readiness.Health(); err != nil {
		reasons = append(reasons, err.Error())
	}
	if _, err := os.Stat(rt.routeMarker()); err == nil {
		reasons = append(reasons, "taken out by geodns route out")
	}
	if rt.stillEmpty() {
		reasons = append(reasons, "still waiting for its zones")
	}
	if cutOff(rt.Monitor.AnchorsLost(), !rt.Monitor.Isolation().Since.IsZero(), rt.Fleet.Status().Servers) {
		reasons = append(reasons, "cut off: no anchor, remote node or name server at another site responds")
	}
	return reasons
}

// cutOff reports whether this server has lost its network. A silent fleet does not prove that, because the
// last survivor hears no other either. Nor does isolation alone, because anchors that never responded may be
// wrong on every server.
func cutOff(anchorsLost, isolated bool, servers []fleet.Server) bool {
	self := slices.IndexFunc(servers, func(s fleet.Server) bool { return s.Self })
	if self < 0 {
		return anchorsLost
	}
	remote := func(s fleet.Server) bool { return s.Site != servers[self].Site }
	oneSite := !slices.ContainsFunc(servers, remote)
	heard := slices.ContainsFunc(servers, func(s fleet.Server) bool { return s.Heard && !s.Self && (oneSite || remote(s)) })
	return !heard && (anchorsLost || isolated)
}

// stillEmpty reports whether this server has yet to get its zones. Losing them later does not count,
// because zones expire or are deleted on all servers at once.
func (rt *Routing) stillEmpty() bool {
	if rt.filled.Load() {
		return false
	}
	served, awaited := 0, 0
	for s := range rt.Snapshot.Load().Zones.Each {
		switch {
		case rt.Settings.Zones().Zone(s.Domain()).Catalog:
		case s.Zone != nil:
			served++
		case rt.Settings.Secondary(s.Domain()):
			awaited++
		}
	}
	filling := awaited > served && time.Since(rt.Started) < fillWait
	if served == 0 || filling {
		return true
	}
	rt.filled.Store(true)
	return false
}

// routeMarker returns the file that exists while this server is taken out. It is not part of the store,
// which may be restored on another machine.
func (rt *Routing) routeMarker() string {
	return rt.Settings.Start.WithdrawnFile()
}

func (rt *Routing) routeProblems() []problem.Problem {
	info, err := os.Stat(rt.routeMarker())
	if err != nil {
		return nil
	}
	p := problem.Problem{
		Code: problem.RouteWithdrawn,
		Text: "this server was taken out at " + info.ModTime().UTC().Format(time.RFC3339) + ", so /routez fails",
	}
	if rt.noOtherRoutable() {
		p.Code = problem.RouteNone
	}
	return []problem.Problem{p.Advise("to put it back, run", "geodns route in")}
}

// Route implements control.Commands.
func (rt *Routing) Route(o control.RouteRequest) (control.RouteResult, error) {
	var err error
	switch {
	case !o.Out:
		if err = os.Remove(rt.routeMarker()); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	case !o.Force && rt.Unroutable() == nil && rt.noOtherRoutable():
		return control.RouteResult{}, errors.New("refused (no changes made): no other server of the fleet is heard and passes /routez; " +
			"run geodns route in on another one first, or use --force")
	default:
		err = os.WriteFile(rt.routeMarker(), nil, 0o600)
	}
	if err != nil {
		return control.RouteResult{},
			fmt.Errorf("cannot save the change: %w; make that directory writable, or change the route by hand", err)
	}
	rt.shareRoute()
	reasons := rt.Unroutable()
	return control.RouteResult{OK: reasons == nil, Reasons: append([]string{}, reasons...)}, nil
}

func (rt *Routing) shareRoute() {
	rt.sharing.Lock()
	defer rt.sharing.Unlock()
	rt.sendRoute(rt.Unroutable() != nil)
}

func (rt *Routing) sendRoute(out bool) { topicRoute.Set(rt.Fleet, out) }

// noOtherRoutable reports whether this server is in a fleet, and hears no other that takes clients. A server that
// has shared nothing counts as taking them.
func (rt *Routing) noOtherRoutable() bool {
	out := topicRoute.ByServer(rt.Fleet)
	return rt.Fleet != nil &&
		!slices.ContainsFunc(rt.Fleet.Status().Servers, func(s fleet.Server) bool { return !s.Self && s.Heard && !out[s.Name] })
}
