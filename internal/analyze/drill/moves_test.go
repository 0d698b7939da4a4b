package drill

import (
	"encoding/json"
	"testing"

	"geodns/internal/analyze/forecast"
	"geodns/internal/steer"
)

// The command prints a plan that it has received as JSON.
func TestBusyOutcomeSurvivesJSON(t *testing.T) {
	sent := new(subject).outcome(forecast.Answer{Choice: forecast.Choice{Stage: steer.AsIfLive, Spread: true}})
	sent.Sites = []SiteShare{{Site: "lon", Percent: 100}}
	data, err := json.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	var received Outcome
	if err := json.Unmarshal(data, &received); err != nil {
		t.Fatal(err)
	}
	if got, want := received.String(), "lon (busy)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
