package control

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

// weights answers each drill request with its weight.
type weights struct{ fixed }

func (weights) DrillPlan(q DrillPlanRequest) (any, error) { return q.Weight, nil }

func (weights) Drill(_ context.Context, o DrillRequest, emit func(any) error) error {
	return emit(o.Weight)
}

// askWithWeight returns the responses to a plan and a drill that weight by users.
func askWithWeight(t *testing.T, path string) (plan, event json.RawMessage) {
	t.Helper()
	c := NewClient(path)
	if err := c.DrillPlan(t.Context(), DrillPlanRequest{Site: "lon", Weight: "users"}, &plan); err != nil {
		t.Fatal(err)
	}
	keep := func(line json.RawMessage) error {
		event = line
		return nil
	}
	if err := c.Drill(t.Context(), DrillRequest{Site: "lon", Weight: "users"}, keep); err != nil {
		t.Fatal(err)
	}
	return plan, event
}

func TestDrillWeight(t *testing.T) {
	path := filepath.Join(t.TempDir(), "control.sock")
	start(t, path, Handlers{Commands: weights{}, Log: silent()})
	if plan, event := askWithWeight(t, path); string(plan) != `"users"` || string(event) != `"users"` {
		t.Errorf("the plan got the weight %s, and the drill %s", plan, event)
	}
}

// A package upgrade replaces the command before the server, and release 2.0.0 refuses this field in the body.
func TestDrillWeightIsNotInTheBody(t *testing.T) {
	path := filepath.Join(t.TempDir(), "control.sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	echo := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	})}
	go func() { _ = echo.Serve(l) }()
	defer echo.Close()
	if plan, drill := askWithWeight(t, path); strings.Contains(string(plan)+string(drill), "weight") {
		t.Errorf("the bodies are %s and %s", plan, drill)
	}
}
