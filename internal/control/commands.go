package control

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
)

// Commands is the set of operations on a running server. Each has a method here, an entry in routes
// and a method on Client. Methods may be called concurrently.
type Commands interface {
	// Status returns the server's status. Lists are truncated unless all is set.
	Status(all bool) Status
	// Peers returns the sync status of the secondaries. Zone lists are truncated unless all is set.
	Peers(all bool) Peers
	// Explain returns a JSON-encodable report of how a query is answered.
	Explain(Question) (any, error)
	// Story returns what happened in a period, and the availability.
	Story(StoryRequest) (Story, error)
	// Reload reloads the configuration and any changed zones.
	Reload(ReloadRequest) Reload
	// Upgrade starts replacing the process, and calls reply before the old one exits.
	Upgrade(o UpgradeRequest, reply func(UpgradeResult, error))

	// DrillPlan returns a JSON-encodable forecast for the loss of a site.
	DrillPlan(DrillPlanRequest) (any, error)
	// Drill runs a drill and passes each event to emit. It stops early if ctx is done or emit
	// fails, which means that the client has disconnected.
	Drill(ctx context.Context, o DrillRequest, emit func(any) error) error
	// DrillStop stops the running drill, or returns an error if there is none.
	DrillStop() (DrillState, error)

	// Drain removes a site or node from the answers. Undrain cancels a drain.
	Drain(DrainRequest) (DrainResult, error)
	Undrain(UndrainRequest) (DrainResult, error)
	// SwitchOff reports whether a drained site or node can be switched off.
	SwitchOff(zone, name string) (SwitchOff, error)
	// Failback switches the active step of a failover.
	Failback(FailbackRequest) (FailbackResult, error)

	// Promote makes this server the primary of fleet.servers.
	Promote(PromoteRequest) (Promotion, error)
	// FilesDeleted removes those of the named zones that a promoted server serves without a file.
	FilesDeleted(FilesDeletedRequest) (Reload, error)
	// FilesCurrent loads the files of those of the named zones that a promoted server holds.
	FilesCurrent(FilesCurrentRequest) (Reload, error)
	// RefusedFiles returns the zones whose files are broken or held, those with faults first.
	RefusedFiles() []Zone
	// Route takes this server out of anycast or a load balancer, or puts it back.
	Route(RouteRequest) (RouteResult, error)

	// The methods below return a *NotServedError for an unknown zone. The by parameter identifies
	// the caller.

	// Zones returns the named zones, or all zones if names is empty.
	Zones(names []string) ([]Zone, error)
	// ReloadZone reloads a zone file, even if it has not changed.
	ReloadZone(zone string, force bool) (Reload, error)
	// History returns the newest n versions of a zone. Change returns the diff for one version.
	History(zone string, n int) (History, error)
	Change(zone string, serial uint32) (ZoneChange, error)
	// Export looks up the requested version and returns a function that writes it.
	Export(zone string, o ExportRequest) (func(io.Writer) error, error)
	// WriteZone writes the served version of a zone to its zone file.
	WriteZone(zone string) (WriteResult, error)
	// Rollback republishes the content of an older version.
	Rollback(zone string, o RollbackRequest, by string) (RollbackResult, error)
	// Diff returns what updates have changed since the zone file was merged. Revert puts the file's records back.
	Diff(zone string) (ZoneDiff, error)
	Revert(zone string, o RevertRequest, by string) (RevertResult, error)
	// Restore recovers a zone whose newest version was lost.
	Restore(zone string, o RestoreRequest, by string) (RestoreResult, error)
	// Retransfer triggers a refresh of a secondary zone, by AXFR if full is set.
	Retransfer(zone string, full bool) error
	// Notify resends NOTIFY to all of a zone's secondaries.
	Notify(zone string) ([]NotifyStatus, error)
}

type retransferRequest struct {
	Full bool `json:"full"`
}

// zonePrefix is the path prefix of per-zone commands.
const zonePrefix = "/v1/zones/{name}/"

type route struct {
	method string
	handle http.HandlerFunc
}

// routes maps paths to handlers. POST routes include an example body for error messages and a
// function that selects the fields to log.
func (h *Handlers) routes() map[string]route {
	all := h.keyRoutes()
	maps.Copy(all, h.driftRoutes())
	maps.Copy(all, map[string]route{
		"/v1/status": get(func(r *http.Request) (any, error) { return h.Status(wantsAll(r)), nil }),
		"/v1/peers":  get(func(r *http.Request) (any, error) { return h.Peers(wantsAll(r)), nil }),
		"/v1/explain": get(func(r *http.Request) (any, error) {
			v := r.URL.Query()
			return h.Explain(Question{
				Name: v.Get("name"), Type: v.Get("type"), Client: v.Get("client"), ECS: v.Get("ecs"), Draw: v.Get("draw"),
			})
		}),
		pathStory:  get(h.story),
		pathReload: {http.MethodPost, h.reload},
		PathDrain: post(h, "drain", Commands.Drain, `{"name": "lon", "zone": "example.org."}`, func(o *DrainRequest) []any {
			return []any{"name", o.Name, "zone", o.Zone, "force", o.Force, "dry-run", o.DryRun}
		}),
		PathUndrain: post(h, "undrain", Commands.Undrain, `{"name": "lon", "zone": "example.org."}`, func(o *UndrainRequest) []any {
			return []any{"name", o.Name, "zone", o.Zone, "dry-run", o.DryRun}
		}),
		PathSwitchOff: get(func(r *http.Request) (any, error) {
			return h.SwitchOff(r.URL.Query().Get("zone"), r.URL.Query().Get("name"))
		}),
		"/v1/failback": post(h, "failback", Commands.Failback, `{"name": "www.example.org.", "to": "lon"}`, func(o *FailbackRequest) []any {
			return []any{"name", o.Name, "zone", o.Zone, "to", o.To, "force", o.Force, "dry-run", o.DryRun}
		}),
		"/v1/route": post(h, "route", Commands.Route, `{"out": true, "force": false}`, func(o *RouteRequest) []any {
			return []any{"out", o.Out, "force", o.Force}
		}),

		pathTestNotifications: {http.MethodPost, h.testNotifications},
		pathStore:             {http.MethodGet, h.copyStore},

		pathPromote: post(h, "promote", Commands.Promote, `{"force": false, "dry-run": false}, or empty`, func(o *PromoteRequest) []any {
			return []any{"force", o.Force, "dry-run", o.DryRun, "new-etcd", o.NewEtcd}
		}),
		pathUpgrade:   {http.MethodPost, h.upgrade},
		pathDrill:     {http.MethodPost, h.drill},
		pathDrillPlan: {http.MethodPost, h.drillPlan},
		pathDrillStop: post(h, "drill stop", func(c Commands, _ struct{}) (DrillState, error) {
			s, err := c.DrillStop()
			return s, withStatus(http.StatusConflict, err)
		}, "{}", nil),

		"/v1/zones": get(func(*http.Request) (any, error) { return h.Zones(nil) }),
		"/v1/zones/{name}": get(func(r *http.Request) (any, error) {
			zones, err := h.Zones([]string{r.PathValue("name")})
			if err != nil {
				return nil, withStatus(http.StatusNotFound, err)
			}
			return zones[0], nil
		}),
		zonePrefix + "history":          get(h.history),
		zonePrefix + "history/{serial}": get(h.change),
		zonePrefix + "export":           {http.MethodGet, h.export},
		pathZoneReload: postZone(h, "zone reload", func(c Commands, zone string, o options, _ string) (Reload, error) {
			r, err := c.ReloadZone(zone, o.Force)
			return r, withStatus(http.StatusNotFound, err)
		}, exampleReload, (*options).logAttrs),
		zonePrefix + "write": postZone(h, "zone write", func(c Commands, zone string, _ struct{}, _ string) (WriteResult, error) {
			return c.WriteZone(zone)
		}, "{}, or empty", nil),
		zonePrefix + "rollback": postZone(h, "zone rollback", Commands.Rollback,
			`{"serial": 2026112001, "dry-run": false}`, func(o *RollbackRequest) []any {
				return []any{"serial", o.Serial, "dry-run", o.DryRun, "force", o.Force}
			}),
		zonePrefix + "restore": postZone(h, "zone restore", Commands.Restore,
			`{"from-file": false, "dry-run": false}`, func(o *RestoreRequest) []any {
				return []any{"from-file", o.FromFile, "dry-run", o.DryRun}
			}),
		zonePrefix + "retransfer": postZone(h, "zone retransfer",
			func(c Commands, zone string, o retransferRequest, _ string) (struct{}, error) {
				return struct{}{}, c.Retransfer(zone, o.Full)
			}, `{"full": false}, or empty`, func(o *retransferRequest) []any { return []any{"full", o.Full} }),
		zonePrefix + "notify": postZone(h, "zone notify", func(c Commands, zone string, _ struct{}, _ string) ([]NotifyStatus, error) {
			return c.Notify(zone)
		}, "{}, or empty", nil),
	})
	return all
}

// ReloadRequest says how far a reload trusts the files.
type ReloadRequest struct {
	// Force overrides the shrink limit and the judge.
	Force bool
	// Stale is true unless an operator or a successful pull vouches that the files are up to date.
	Stale bool
}

// reload takes Stale from the URL, where release 2.0.0 sends and expects it.
func (h *Handlers) reload(w http.ResponseWriter, r *http.Request) {
	stale := r.URL.Query().Get("stale") == "true"
	do := func(c Commands, o options) (Reload, error) {
		return c.Reload(ReloadRequest{Force: o.Force, Stale: stale}), nil
	}
	post(h, "reload", do, exampleReload, (*options).logAttrs).handle(w, r)
}

// exampleReload is the example body shown when a reload request is invalid.
const exampleReload = `{"force": false}, or empty`

func (o *options) logAttrs() []any { return []any{"force", o.Force} }

func wantsAll(r *http.Request) bool { return r.URL.Query().Get("all") == "true" }

// Status returns the server's status. Lists are truncated unless all is set.
func (c *Client) Status(ctx context.Context, all bool) (s Status, err error) {
	return s, c.do(ctx, http.MethodGet, "/v1/status?all="+strconv.FormatBool(all), nil, &s)
}

// Peers returns the sync status of the secondaries. Zone lists are truncated unless all is set.
func (c *Client) Peers(ctx context.Context, all bool) (p Peers, err error) {
	return p, c.do(ctx, http.MethodGet, "/v1/peers?all="+strconv.FormatBool(all), nil, &p)
}

// Zones returns the status of all zones.
func (c *Client) Zones(ctx context.Context) (z []Zone, err error) {
	return z, c.do(ctx, http.MethodGet, "/v1/zones", nil, &z)
}

// Zone returns the status of one zone.
func (c *Client) Zone(ctx context.Context, name string) (z Zone, err error) {
	return z, c.do(ctx, http.MethodGet, "/v1/zones/"+url.PathEscape(name), nil, &z)
}

// Explain fetches the explanation of a query and decodes it into report.
func (c *Client) Explain(ctx context.Context, q Question, report any) error {
	v := url.Values{"name": {q.Name}, "type": {q.Type}, "client": {q.Client}, "ecs": {q.ECS}, "draw": {q.Draw}}
	return c.do(ctx, http.MethodGet, "/v1/explain?"+v.Encode(), nil, report)
}

// Reload reloads the configuration and the zones, and waits for the result.
func (c *Client) Reload(ctx context.Context, force bool) (r Reload, err error) {
	return r, c.do(ctx, http.MethodPost, pathReload, options{force}, &r)
}

// ReloadCheckout is like Reload for geodns pull. stale is true if the pull has failed.
func (c *Client) ReloadCheckout(ctx context.Context, stale bool) (r Reload, err error) {
	return r, c.do(ctx, http.MethodPost, pathReload+"?stale="+strconv.FormatBool(stale), options{}, &r)
}

// ReloadZone reloads one zone file and waits for the result.
func (c *Client) ReloadZone(ctx context.Context, name string, force bool) (r Reload, err error) {
	return r, c.do(ctx, http.MethodPost, zonePath(name, "reload"), options{force}, &r)
}

// Drain takes a site or node out of the answers.
func (c *Client) Drain(ctx context.Context, o DrainRequest) (r DrainResult, err error) {
	return r, c.do(ctx, http.MethodPost, "/v1/drain", o, &r)
}

// Undrain cancels a drain.
func (c *Client) Undrain(ctx context.Context, o UndrainRequest) (r DrainResult, err error) {
	return r, c.do(ctx, http.MethodPost, "/v1/undrain", o, &r)
}

// SwitchOff asks whether a drained site or node can be switched off.
func (c *Client) SwitchOff(ctx context.Context, zone, name string) (r SwitchOff, err error) {
	return r, c.do(ctx, http.MethodGet, "/v1/switch-off?"+url.Values{"name": {name}, "zone": {zone}}.Encode(), nil, &r)
}

// Failback switches the active step of a failover.
func (c *Client) Failback(ctx context.Context, o FailbackRequest) (r FailbackResult, err error) {
	return r, c.do(ctx, http.MethodPost, "/v1/failback", o, &r)
}

// WriteZone writes the served version of a zone to its zone file.
func (c *Client) WriteZone(ctx context.Context, name string) (r WriteResult, err error) {
	return r, c.do(ctx, http.MethodPost, zonePath(name, "write"), struct{}{}, &r)
}

// Rollback republishes the content of an older version.
func (c *Client) Rollback(ctx context.Context, name string, o RollbackRequest) (r RollbackResult, err error) {
	return r, c.do(ctx, http.MethodPost, zonePath(name, "rollback"), o, &r)
}

// Restore recovers a zone whose newest version was lost.
func (c *Client) Restore(ctx context.Context, name string, o RestoreRequest) (r RestoreResult, err error) {
	return r, c.do(ctx, http.MethodPost, zonePath(name, "restore"), o, &r)
}

// Retransfer triggers a refresh of a secondary zone without waiting for the result.
func (c *Client) Retransfer(ctx context.Context, name string, full bool) error {
	return c.do(ctx, http.MethodPost, zonePath(name, "retransfer"), retransferRequest{full}, &struct{}{})
}

// Notify resends NOTIFY for a zone without waiting for acknowledgements.
func (c *Client) Notify(ctx context.Context, name string) (list []NotifyStatus, err error) {
	return list, c.do(ctx, http.MethodPost, zonePath(name, "notify"), struct{}{}, &list)
}
