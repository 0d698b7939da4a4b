package control

import (
	"encoding/json"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"geodns/tests/harness"
)

// Requests and results round-trip unchanged, and the caller is logged.
func TestDrain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	var log harness.Output
	h := handlers(slog.New(slog.NewTextHandler(&log, nil)))
	var drained DrainRequest
	var undrained UndrainRequest
	want := DrainResult{
		Drains: []Drain{{Name: "lon", Zone: "example.", Active: true, From: time.Unix(1800000000, 0).UTC(), Until: time.Unix(1800003600, 0).UTC(), Reason: "why"}},
		Places: []Place{{Kind: KindSite, Name: "lon", Zone: "example.", Records: Records{Live: 1, Drained: 2, All: 3}}},
		Changed: []NameChange{{
			Before: Name{Name: "www.example.", Zone: "example.", Type: "A", Policy: "nearest", Stage: StageNormal, Records: Records{Live: 3, All: 3}, Sites: []SiteRecord{{"lon", Records{Live: 3, All: 3}}}},
			After:  Name{Name: "www.example.", Zone: "example.", Type: "A", Policy: "nearest", Stage: "nothing", Records: Records{Drained: 3, All: 3}},
			Lost:   true,
		}},
		ChangedAll: 1, Lost: 1, Refused: true, DryRun: true, Unstored: "no store",
	}
	var do fakeCommands
	h.Commands = &do
	do.drain = func(o DrainRequest) (DrainResult, error) {
		drained = o
		if o.Name == "" {
			return DrainResult{}, errors.New("nothing is called that")
		}
		return want, nil
	}
	do.undrain = func(o UndrainRequest) (DrainResult, error) {
		undrained = o
		return want, nil
	}
	start(t, path, h)
	c, ctx := NewClient(path), t.Context()

	order := DrainRequest{Name: "lon", Zone: "example.", At: time.Unix(1800000000, 0).UTC(), Seconds: 3600, Reason: "why", Force: true, DryRun: true}
	if res, err := c.Drain(ctx, order); err != nil || cmp.Diff(want, res) != "" || !cmp.Equal(drained, order) {
		t.Errorf("drain %+v: %v %s", drained, err, cmp.Diff(want, res))
	}
	undo := UndrainRequest{Name: "lon", Zone: "example.", DryRun: true}
	if res, err := c.Undrain(ctx, undo); err != nil || cmp.Diff(want, res) != "" || !cmp.Equal(undrained, undo) {
		t.Errorf("undrain %+v: %v %s", undrained, err, cmp.Diff(want, res))
	}
	if _, err := c.Drain(ctx, DrainRequest{}); err == nil || err.Error() != "nothing is called that" {
		t.Errorf("Drain without a name: %v, want the server's error", err)
	}
	for _, want := range []string{"command=drain name=lon zone=example. force=true dry-run=true uid=", "command=undrain name=lon zone=example. dry-run=true uid="} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, log.String())
		}
	}
	for _, body := range []string{`{"name":"lon","for":"1h"}`, `{"name":3}`} {
		res, err := c.http.Post("http://x/v1/drain", "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		var f Refusal
		if err := json.NewDecoder(res.Body).Decode(&f); err != nil || res.StatusCode != 400 || !strings.HasPrefix(f.Text, `invalid request body, expected JSON such as {"name": "lon"`) {
			t.Errorf("posting %s: status %d, decoding error %v, message %q; want 400 with an example body", body, res.StatusCode, err, f.Text)
		}
		res.Body.Close()
	}
}

// Full lists are requested only when all is set.
func TestStatusAll(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	h := handlers(silent())
	h.Commands = &fakeCommands{status: func(all bool) Status {
		if all {
			return Status{PID: 2}
		}
		return Status{PID: 1}
	}}
	start(t, path, h)
	for all, want := range map[bool]int{false: 1, true: 2} {
		if s, err := NewClient(path).Status(t.Context(), all); err != nil || s.PID != want {
			t.Errorf("all %t: %d %v, want %d", all, s.PID, err, want)
		}
	}
}

// Scripts rely on these JSON keys.
func TestNodesKeys(t *testing.T) {
	n := Nodes{
		Drains: []Drain{{}}, Sides: []FailoverState{{}}, Places: []Place{{}}, Targets: []Target{{}}, Names: []Name{{Sites: []SiteRecord{{}}}},
	}
	data, err := json.Marshal(n)
	if err != nil {
		t.Fatal(err)
	}
	const zero = `"0001-01-01T00:00:00Z"`
	want := `{"counts":{"up":0,"down":0,"ineligible":0,"unknown":0,"refused":0,"stale":0,"joining":0,"damped":0,"flaky":0,"probes":0},"own":null,"isolation":null,` +
		`"drains":[{"name":"","zone":"","active":false,"by-primary":false,"from":` + zero + `,"until":` + zero + `,"reason":"","while-isolated":false}],"drains-unstored":"",` +
		`"sides":[{"name":"","zone":"","types":"","step":"","first":false,"since":` + zero + `,"by":"","reason":"",` +
		`"server":"","why":"","next":"","commands":0,"turns":0,"primary-lost":false,"held":false,"back":` + zero + `,` +
		`"role":false,"writers":null,"alarm":` + zero + `}],"sides-all":0,"sides-unstored":"",` +
		`"places":[{"kind":"","name":"","zone":"","drained-by":"","records":{"live":0,"drained":0,"all":0}}],"places-all":0,` +
		`"targets":[{"address":"","check":"","zone":"","type":"","check-text":"","verdict":"","since":` + zero + `,"stale":false,"joining":false,"held":false,"refused":"",` +
		`"ok":false,"reason":"","seconds":0,"at":` + zero + `,"next":` + zero + `,"fails":0,"successes":0,"fall":0,"rise":0,"damped":false}],"targets-all":0,` +
		`"names":[{"name":"","zone":"","type":"","policy":"","stage":"","writer":false,"records":{"live":0,"drained":0,"all":0},"sites":[{"site":"","records":{"live":0,"drained":0,"all":0}}]}],` +
		`"names-all":0,"loads":null,"loads-all":0,"ramps":null,"ramps-all":0,"names-troubled":0}`
	if string(data) != want {
		t.Errorf("got\n%s\nwant\n%s", data, want)
	}
}
