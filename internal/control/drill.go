package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// DrillRequest is the body of POST /v1/drill.
type DrillRequest struct {
	Site string `json:"site"`
	Zone string `json:"zone"` // empty for all zones that declare the site
	// Seconds is the maximum duration. Zero means five minutes.
	Seconds float64 `json:"seconds"`
	// How is the simulated probe failure: "timeout" (the default) or "refused".
	How   string `json:"how"`
	Force bool   `json:"force"`
	// Fleet runs the drill on all members.
	Fleet bool `json:"fleet,omitempty"`
	// Weight is as in DrillPlanRequest.
	Weight string `json:"-"`
}

// DrillPlanRequest is the body of POST /v1/drill/plan.
type DrillPlanRequest struct {
	Site  string   `json:"site"`
	Zone  string   `json:"zone"`
	Names []string `json:"names"`
	// Weight is how clients count without a log: "addresses" (the default) or "users". It travels in the URL,
	// where release 2.0.0 sends and expects it.
	Weight string `json:"-"`
	// Log is the optional query log, as parsed and encoded by geodns drill plan.
	Log json.RawMessage `json:"log"`
}

// DrillState describes a running drill.
type DrillState struct {
	Site  string    `json:"site"`
	Zone  string    `json:"zone"`
	How   string    `json:"how"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// Over is set once probing has resumed and the drill is waiting for nodes to recover.
	Over bool `json:"over"`
}

const (
	pathDrill     = "/v1/drill"
	pathDrillPlan = "/v1/drill/plan"
	pathDrillStop = "/v1/drill/stop"

	// maxPlanBody limits a plan request, including its query log, in octets.
	maxPlanBody = 64 << 20
	// eventTimeout is the write timeout for one drill event.
	eventTimeout = 10 * time.Second

	exampleDrill     = `{"site": "lon", "seconds": 300}`
	exampleDrillPlan = `{"site": "lon"}`
)

func (h *Handlers) drillPlan(w http.ResponseWriter, r *http.Request) {
	// Allow extra time, since a large query log is looked up name by name.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(writeTimeout))
	q := DrillPlanRequest{Weight: r.URL.Query().Get("weight")}
	if !h.command(w, r, &q, exampleDrillPlan) {
		return
	}
	plan, err := h.DrillPlan(q)
	respond(w, plan, err)
}

// drill streams one line of JSON per event.
func (h *Handlers) drill(w http.ResponseWriter, r *http.Request) {
	o := DrillRequest{Weight: r.URL.Query().Get("weight")}
	if !h.command(w, r, &o, exampleDrill) {
		return
	}
	h.logCommand(r, "drill run", "site", o.Site, "zone", o.Zone, "seconds", o.Seconds, "force", o.Force, "fleet", o.Fleet)
	c := http.NewResponseController(w)
	// A pending read detects client disconnects, so it must not time out.
	_ = c.SetReadDeadline(time.Time{})
	begun := false
	lines := json.NewEncoder(w)
	err := h.Drill(r.Context(), o, func(v any) error {
		if !begun {
			w.Header().Set("Content-Type", "application/x-ndjson")
			begun = true
		}
		_ = c.SetWriteDeadline(time.Now().Add(eventTimeout))
		return errors.Join(lines.Encode(v), c.Flush())
	})
	if err != nil && !begun {
		fail(w, http.StatusBadRequest, err.Error())
	}
}

// DrillPlan fetches the forecast for the loss of a site and decodes it into plan.
func (c *Client) DrillPlan(ctx context.Context, q DrillPlanRequest, plan any) error {
	return c.do(ctx, http.MethodPost, pathDrillPlan+"?weight="+url.QueryEscape(q.Weight), q, plan)
}

// DrillStop stops the running drill.
func (c *Client) DrillStop(ctx context.Context) (s DrillState, err error) {
	return s, c.do(ctx, http.MethodPost, pathDrillStop, struct{}{}, &s)
}

// Drill runs a drill and passes every event to the callback. The drill stops early if ctx is done
// or the callback returns an error.
func (c *Client) Drill(ctx context.Context, o DrillRequest, each func(json.RawMessage) error) error {
	return c.exchange(ctx, http.MethodPost, pathDrill+"?weight="+url.QueryEscape(o.Weight), o, func(in io.Reader) error {
		for d := json.NewDecoder(in); ; {
			var line json.RawMessage
			switch err := d.Decode(&line); {
			case errors.Is(err, io.EOF):
				return nil
			case err != nil && ctx.Err() != nil:
				return ctx.Err()
			case err != nil && o.Fleet:
				return fmt.Errorf("the server at %s disconnected: %w; unless it has shut down cleanly, the other members go on with the drill; "+
					"run geodns drill stop on one of them", c.path, cause(err))
			case err != nil:
				return fmt.Errorf("the server at %s disconnected, which ended the drill: %w", c.path, cause(err))
			}
			if err := each(line); err != nil {
				return err
			}
		}
	})
}
