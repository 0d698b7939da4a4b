package admin

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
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

// Unroutable returns why clients are better off at another server, for /routez. A cause that all servers
// can share must never be among the reasons. Anyone may read them.
func (ad *Admin) Unroutable() (reasons []string) {
	if err := ad.Health(); err != nil {
		reasons = append(reasons, err.Error())
	}
	if _, err := os.Stat(ad.routeMarker()); err == nil {
		reasons = append(reasons, "taken out by geodns route out")
	}
	if ad.stillEmpty() {
		reasons = append(reasons, "still waiting for its zones")
	}
	if cutOff(ad.Monitor.AnchorsLost(), !ad.Monitor.Isolation().Since.IsZero(), ad.Fleet.Status().Servers) {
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
func (ad *Admin) stillEmpty() bool {
	if ad.filled.Load() {
		return false
	}
	served, awaited := 0, 0
	for s := range ad.World.Load().Zones.Each {
		switch {
		case ad.Settings.Zones().Zone(s.Apex()).Catalog:
		case s.Zone != nil:
			served++
		case ad.Settings.Secondary(s.Apex()):
			awaited++
		}
	}
	filling := awaited > served && time.Since(ad.Started) < fillWait
	if served == 0 || filling {
		return true
	}
	ad.filled.Store(true)
	return false
}

// routeMarker returns the file that exists while this server is taken out. It is not part of the store,
// which may be restored on another machine.
func (ad *Admin) routeMarker() string {
	return cmp.Or(ad.Settings.Start.Store, ad.Settings.Start.Control) + ".withdrawn"
}

func (ad *Admin) routeProblems() []problem.Problem {
	info, err := os.Stat(ad.routeMarker())
	if err != nil {
		return nil
	}
	p := problem.Problem{
		Code: problem.RouteWithdrawn, Remedy: "to put it back, run geodns route in",
		Text: "this server was taken out at " + info.ModTime().UTC().Format(time.RFC3339) + ", so /routez fails",
	}
	if ad.noOtherRoutable() {
		p.Code = problem.RouteNone
	}
	return []problem.Problem{p}
}

// Route implements control.Commands.
func (ad *Admin) Route(o control.RouteRequest) (control.RouteResult, error) {
	var err error
	switch {
	case !o.Out:
		if err = os.Remove(ad.routeMarker()); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	case !o.Force && ad.Unroutable() == nil && ad.noOtherRoutable():
		return control.RouteResult{}, errors.New("refused (no changes made): no other server of the fleet is heard and passes /routez; " +
			"run geodns route in on another one first, or use --force")
	default:
		err = os.WriteFile(ad.routeMarker(), nil, 0o600)
	}
	if err != nil {
		return control.RouteResult{},
			fmt.Errorf("cannot save the change: %w; make that directory writable, or change the route by hand", err)
	}
	ad.shareRoute()
	reasons := ad.Unroutable()
	return control.RouteResult{OK: reasons == nil, Reasons: append([]string{}, reasons...)}, nil
}

func (ad *Admin) shareRoute() {
	ad.sharingRoute.Lock()
	defer ad.sharingRoute.Unlock()
	ad.sendRoute(ad.Unroutable() != nil)
}

func (ad *Admin) sendRoute(out bool) { topicRoute.Set(ad.Fleet, out) }

// noOtherRoutable reports whether this server is in a fleet, and hears no other that takes clients. Older releases
// share nothing, and count as taking them.
func (ad *Admin) noOtherRoutable() bool {
	out := topicRoute.ByServer(ad.Fleet)
	return ad.Fleet != nil &&
		!slices.ContainsFunc(ad.Fleet.Status().Servers, func(s fleet.Server) bool { return !s.Self && s.Heard && !out[s.Name] })
}
